//! What a broker reports about its use of the object store, beyond tiered partitions: the value of
//! [`STORE_REPORT`](crate::extensions::fields::STORE_REPORT). New fields must be tagged.

use crate::codec::{self, CodecError, StrBytes};

/// In [`PartitionLoss`]: the bucket has every committed record.
pub const LOSES_NOTHING: i64 = 0;
/// In [`PartitionLoss`]: a restore would create an empty partition, or none.
pub const LOSES_EVERYTHING: i64 = i64::MAX;

crate::structs! {
    versions 0..=0, flexible 0;
    pub struct StoreReport {
        /// Why `topics` is empty although the broker has topics to report.
        topics_error: Option<StrBytes> = None,
        /// The requested topics that the principal may describe.
        topics: Vec<TopicReport>,
        /// The period that all counts cover.
        uptime_ms: i64,
        /// `diskless.upload.interval.ms`
        upload_interval_ms: i64,
        /// The shared objects that this broker has written.
        uploaded_objects: i64,
        /// The records of diskless topics that it has sent directly to caught-up followers.
        fallback_bytes: i64,
        /// Why a request for a shared object failed within the last minute.
        diskless_error: Option<StrBytes> = None,
        /// Why shared objects are not deleted.
        sweep_error: Option<StrBytes> = None,
        /// Whether it sends all records directly until a probe of the store succeeds.
        is_suspended: bool [tag 0],
        /// `log.diskless.enable` as 0 or 1; -1 if it is unknown.
        diskless_default: i8 [tag 1] = -1,
        /// `log.remote.backup.enable`, likewise.
        backup_default: i8 [tag 2] = -1,
    }
    pub struct TopicReport {
        name: StrBytes,
        /// The led partitions whose loss is known.
        partitions: Vec<PartitionLoss>,
        /// The loss that the settings of its backup allow; -1 without a backup.
        backup_target_ms: i64 = -1,
        /// Bytes appended as the leader.
        bytes_in: i64,
        /// Bytes sent to followers in other racks that `diskless.enable` would avoid.
        avoidable_bytes: i64,
        /// The partitions that are offline until this broker has downloaded their backups.
        downloading: Vec<i32> [tag 0],
        /// Why one of those downloads fails.
        download_error: Option<StrBytes> [tag 1] = None,
    }
    pub struct PartitionLoss {
        index: i32,
        /// The age of the oldest record that a restore would lose, [`LOSES_NOTHING`] or [`LOSES_EVERYTHING`].
        loss_ms: i64,
    }
}

impl codec::packed::Packed for StoreReport {
    fn pack(&self, out: &mut Vec<u8>) {
        codec::encode(self, out, 0).expect("version 0 has every field, and no length exceeds that of a response");
    }

    fn unpack(input: &mut &[u8]) -> Result<Self, CodecError> {
        codec::decode(input, 0)
    }
}

//! The structures in [our own tagged fields](super::fields).

use uuid::Uuid;

use crate::PartitionId;
use crate::codec::packed::Packed;
use crate::codec::{CodecError, Problem};

/// Generates structures whose members are packed in order. Traits after a name are derived, and `as` gives a wider type on the wire.
macro_rules! packed_structs {
    ($($(#[doc = $doc:literal])+ $name:ident $(: $($derived:ident),+)? { $($member:ident: $type:ty $(as $wire:ty)?),+ })*) => {
        /// The name, members and description of each structure, for the reference page.
        pub const ALL: &[[&str; 3]] = &[$([stringify!($name), stringify!($($member: $type $(as $wire)?),+), concat!($($doc),+)]),*];
        $(
            $(#[doc = $doc])+
            #[derive(Clone, Debug, PartialEq, Eq, $($($derived),+)?)]
            #[allow(missing_docs, reason = "the description of the structure covers its members")]
            pub struct $name { $(pub $member: $type),+ }

            impl Packed for $name {
                const MIN_BYTES: usize = 0 $(+ <packed_structs!(@first $($wire,)? $type)>::MIN_BYTES)+;

                fn pack(&self, out: &mut Vec<u8>) {
                    $($(<$wire>::from)?(self.$member).pack(out);)+
                }

                fn unpack(input: &mut &[u8]) -> Result<Self, CodecError> {
                    $(let $member = <packed_structs!(@first $($wire,)? $type)>::unpack(input)?;)+
                    Ok($name { $($member: $member.try_into().map_err(|_| Problem::TooLong)?),+ })
                }
            }
        )*
    };
    (@first $first:ty $(, $other:ty)?) => { $first };
}

/// A leader epoch and its end offset.
pub type EpochEnd = (i32, i64);

packed_structs! {
    /// A replica that joins the ELR if its broker is still in this broker epoch, and the partition in this partition epoch.
    Resumption: Copy { partition: PartitionId, broker: i32 as i64, broker_epoch: i64, partition_epoch: i32 as i64 }
    /// A log of a partition without a leader. Its state is 0 (intact), 1 (recreated), 2 (corrupt), 3 (offline) or 4 (outdated).
    LogReport { partition: PartitionId, leader_epoch: i32, state: u8, last_epoch: Option<i32>, end_offset: i64 }
    /// The id of a log's current copy, and that of a move's target.
    CopyIds { partition: PartitionId, id: i64, next: Option<i64> }
    /// A leader's log before it was read for a follower. The leader has removed nothing ahead of that follower since the
    /// follower's log ended at `kept_from`. The latest epoch is first.
    CopySource { cleaned_offset: i64, kept_from: Option<i64>, epochs: Vec<EpochEnd> }
    /// A slice of a shared object. It has a checksum because that of a batch covers neither offset, leader epoch nor partition.
    Pointer: Copy { object: Uuid, position: u32, len: u32, crc: u32 }
    /// A replica's local start offset, its first local offset within `local.retention.ms` or `i64::MAX`, and whether it has
    /// `local.retention.bytes`, so that all earlier records are past that limit.
    LocalLog: Copy { start: i64, first_recent: i64, is_full: bool as i64 }
    /// A partition in one partition epoch.
    PartitionInEpoch: Copy, Hash { topic_id: Uuid, index: i32 as i64, partition_epoch: i32 as i64 }
    /// A partition's leader epoch, and the earlier epochs of its log, the latest first.
    LeaderEpochs { leader_epoch: i32, earlier: Vec<EpochEnd> }
    /// The leader epoch of a mirror's rewind, and the offset's expiry time, because the record version with that time has no tags.
    Rewind { epoch: i32, expire_timestamp_ms: Option<i64> }
}

//! Jackdaw's additions to Kafka's protocol, for its nodes and tools: APIs, and tagged fields in Kafka's messages.
//!
//! Look here before an upgrade: nodes of two releases speak to each other then. No entry changes its meaning; a new field gets the
//! next free tag of its message.

use std::ops::Range;

use bytes::{Buf, BufMut, Bytes, BytesMut};
use uuid::Uuid;

/// Key of the API Quorum, far from Kafka's. It is served on controller listeners only.
pub const QUORUM_KEY: i16 = 31_000;
/// The version of Quorum that carries what the parts of the metadata quorum say to each other.
pub const QUORUM_MESSAGE: i16 = 0;
/// The version of Quorum that asks a node who it is.
pub const QUORUM_WHO: i16 = 1;

/// The keys of the APIs that only our tools and nodes use: DescribeClients, DescribeNode, and those of mirrors,
/// of tiered storage and of the Schema Registry.
pub const MONITORING_KEYS: Range<i16> = 20_000..20_009;
/// The software name that our tools send in ApiVersions. No other client is offered [`MONITORING_KEYS`].
pub const OWN_SOFTWARE_NAME: &str = "jackdaw";

/// Our first tag, far from Kafka's, which count from 0.
const FIRST_TAG: i32 = 0x4a44;

/// BrokerRegistration: what Kafka's request has no field for, as JSON; in the answer, why the registration was refused.
pub const REGISTRATION_TAG: i32 = FIRST_TAG;
/// BrokerRegistration: the partitions whose replicas on this broker may have lost records, see [`write_partitions`]. Internal to
/// Jackdaw.
#[doc(hidden)]
pub const SUSPECTS_TAG: i32 = FIRST_TAG + 1;
/// BrokerRegistration: partitions, each with the id and epoch of a broker that continues this broker's log; see
/// [`write_partition_values`]. Internal.
#[doc(hidden)]
pub const SUCCESSORS_TAG: i32 = FIRST_TAG + 2;
/// BrokerRegistration: the partitions whose ELR the broker leaves, if another replica is eligible; see [`write_partitions`].
/// Internal.
#[doc(hidden)]
pub const SUSPEND_TAG: i32 = FIRST_TAG + 3;
/// BrokerRegistration: partitions, each with the id and epoch of the broker that joins the ELR, and the expected partition epoch;
/// see [`write_partition_values`]. Internal.
#[doc(hidden)]
pub const RESUME_TAG: i32 = FIRST_TAG + 4;
/// BrokerHeartbeat: the last write time of each log directory by its id, as JSON. The response to BrokerRegistration: those that
/// the controller has recorded. Internal.
#[doc(hidden)]
pub const WRITE_TIMES_TAG: i32 = FIRST_TAG + 9;

/// BrokerHeartbeat: the partitions that the broker cannot serve, see [`write_partitions`].
pub const OFFLINE_TAG: i32 = FIRST_TAG;
/// BrokerHeartbeat: the offset after the last entry of the metadata's log that the broker has, 8 bytes.
pub const END_TAG: i32 = FIRST_TAG + 1;
/// BrokerHeartbeat: whether all log directories are cordoned, 1 byte.
pub const CORDONED_TAG: i32 = FIRST_TAG + 2;
/// The answer to BrokerHeartbeat: the version of the metadata that the controller has, 8 bytes. The broker may rely on the answer
/// for two seconds.
pub const VERSION_TAG: i32 = FIRST_TAG + 3;
/// BrokerHeartbeat: the brokers that this one follows and that do not answer it, see [`write_brokers`].
pub const MISSED_TAG: i32 = FIRST_TAG + 4;
/// As [`VERSION_TAG`], in an answer on which the broker may rely for one second.
pub const SURE_TAG: i32 = FIRST_TAG + 5;
/// BrokerHeartbeat: the partitions that the broker cannot append to because their log directories are full, see
/// [`write_partitions`].
pub const FULL_TAG: i32 = FIRST_TAG + 6;
/// BrokerHeartbeat: where the controller is reached that runs in the broker's process, `host:port`.
pub const CONTROLLER_TAG: i32 = FIRST_TAG + 7;
/// BrokerHeartbeat: those of the offline partitions whose disk only hangs. A controller of an earlier release ignores it.
#[doc(hidden)]
pub const HUNG_TAG: i32 = FIRST_TAG + 8;

/// AlterPartition: the `min.insync.replicas` by which the leader acknowledges, 4 bytes. Kafka's brokers have it from the metadata
/// alone.
pub const MIN_ISR_TAG: i32 = FIRST_TAG;
/// AlterPartition without topics: the broker's logs of partitions that have no leader. In the response: the term of the
/// controller that has stored them, 8 bytes. Internal.
#[doc(hidden)]
pub const LOG_REPORTS_TAG: i32 = FIRST_TAG + 1;
/// AlterPartition without topics: the ids of the current copies of the broker's logs, each with that of a move's target or -1; see
/// [`write_partition_values`]. Internal.
#[doc(hidden)]
pub const COPY_IDS_TAG: i32 = FIRST_TAG + 2;
/// With [`COPY_IDS_TAG`]: the version of the broker's metadata, 8 bytes. In the response: the version that has the ids. Internal.
#[doc(hidden)]
pub const COPY_IDS_VERSION_TAG: i32 = FIRST_TAG + 3;
/// AlterPartition without topics: the broker's disks, and the partitions whose load has changed, as JSON. In the response: 1 if
/// the controller has stored them, or 0 if it needs a full report first. Internal.
#[doc(hidden)]
pub const LOAD_REPORT_TAG: i32 = FIRST_TAG + 4;

/// ElectLeaders: the election type that elects the replica in [`REPLICA_TAG`], uncleanly. It is a type of its own so that
/// a controller that does not know the tag rejects the request. Internal.
#[doc(hidden)]
pub const ELECT_REPLICA: i8 = 0x4a;
/// ElectLeaders: the broker to elect, 4 bytes. Internal.
#[doc(hidden)]
pub const REPLICA_TAG: i32 = FIRST_TAG;
/// ListPartitionReassignments: empty. In the response: the pending elections of the requested partitions, as JSON. Internal.
#[doc(hidden)]
pub const ELECTIONS_TAG: i32 = FIRST_TAG;
/// ListPartitionReassignments: empty. In the response: the balancer's status, as JSON. Internal.
#[doc(hidden)]
pub const BALANCER_TAG: i32 = FIRST_TAG + 1;
/// ListPartitionReassignments: a broker's id, 4 bytes. In the response: the number of its replicas, 8 bytes. Internal.
#[doc(hidden)]
pub const REPLICA_COUNT_TAG: i32 = FIRST_TAG + 2;

/// A partition in ListOffsets: offsets, 8 bytes each. In the response: for each of them, the timestamp of the first record
/// from there on, 8 bytes; `i64::MAX` if there is none below the high watermark, and negative if it is unknown.
pub const RECORD_TIMES_TAG: i32 = FIRST_TAG;
/// ListOffsets without topics: partitions, see [`write_partitions`]. In the response: for each, the high watermark of this broker's
/// replica and the leader epoch of the record before it, 8 bytes each, or -1. Internal.
#[doc(hidden)]
pub const COMMITTED_ENDS_TAG: i32 = FIRST_TAG;
/// ListOffsets without topics: partitions, each with the start offset, end offset and last leader epoch of a log, and its high
/// watermark with the epoch before it; see [`write_partition_values`].
/// In the response: those whose log on this broker continues that one, each with the broker epoch, the
/// last leader epoch and the end offset. Internal.
#[doc(hidden)]
pub const LONGER_LOGS_TAG: i32 = FIRST_TAG + 1;
/// In the response to [`LONGER_LOGS_TAG`]: the other logs that were compared, each with the same values and its relation to the
/// caller's log. Internal.
#[doc(hidden)]
pub const RELATIONS_TAG: i32 = FIRST_TAG + 2;
/// In the response to [`LONGER_LOGS_TAG`]: the replicas that have left the ELR to wait, and can rejoin it; see
/// [`write_partitions`]. Internal.
#[doc(hidden)]
pub const SUSPENDED_TAG: i32 = FIRST_TAG + 3;
/// In the same response: the replicas whose logs may be on a disk that the broker lacks. Internal.
#[doc(hidden)]
pub const MISSING_LOGS_TAG: i32 = FIRST_TAG + 4;

/// WriteTxnMarkers: the `transaction.version` of the transaction, 1 byte. In Kafka's protocol it comes with version 2.
pub const TRANSACTION_VERSION_TAG: i32 = FIRST_TAG;

/// A partition in the Fetch response to a follower: every assigned replica has the log below this offset, 8 bytes. Sent with
/// the records of compacted topics.
pub const REPLICATED_OFFSET_TAG: i32 = FIRST_TAG;
/// A partition in the Fetch response to a follower: the leader's log may lack tombstones and markers below this offset, 8
/// bytes. Sent if the fetch offset is below it.
pub const REMOVAL_OFFSET_TAG: i32 = FIRST_TAG + 1;
/// A partition in the Fetch response to a follower: the follower must discard its log and fetch from the leader's log start
/// offset; empty. A follower of an earlier release ignores it and appends the records.
pub const START_OVER_TAG: i32 = FIRST_TAG + 2;
/// Internal. A partition in the Fetch response to a follower that is behind the leader's cleaned offset: that offset, the one
/// from which the leader keeps markers for this follower or -1, and the latest leader epochs with their end offsets; 8, 8, and 4
/// and 8 bytes each. With these, a follower may find that it need not obey [`START_OVER_TAG`].
#[doc(hidden)]
pub const COPY_SOURCE_TAG: i32 = FIRST_TAG + 3;
/// Internal. A partition in the Fetch response to a follower, with OFFSET_MOVED_TO_TIERED_STORAGE: the leader's local start
/// offset, 8 bytes.
#[doc(hidden)]
pub const LOCAL_START_TAG: i32 = FIRST_TAG + 4;
/// Internal. A follower's Fetch request: it accepts pointers into the shared objects of diskless topics; their format number,
/// 2 bytes. A partition in the response: such pointers, instead of records.
#[doc(hidden)]
pub const POINTERS_TAG: i32 = FIRST_TAG + 5;

/// DescribeTiering: tiered partitions, see [`write_partitions`]. In the response: for each, the local start offset of
/// this broker's replica, its first offset within `local.retention.ms`, and 1 if it has `local.retention.bytes`; 8 bytes each, or
/// -1. Internal.
#[doc(hidden)]
pub const LOCAL_LOGS_TAG: i32 = FIRST_TAG;
/// DescribeTiering: empty. In the response: a [`StoreReport`](crate::store_report::StoreReport). Internal.
#[doc(hidden)]
pub const STORE_REPORT_TAG: i32 = FIRST_TAG + 1;

/// Envelope: the partitions whose replicas allow tiering to be disabled. For each, the topic id, the index and the partition
/// epoch; 16, 8 and 8 bytes. Internal.
#[doc(hidden)]
pub const COMPARED_TAG: i32 = FIRST_TAG;

/// DescribeLogDirs: our tools ask for facts of logs with it, and each partition of the answer has them in it, see
/// [`log_facts`](crate::log_facts). It is far from Kafka's tags, too.
pub const LOG_FACTS_TAG: i32 = 10_000;

/// Internal. A partition in InitializeShareGroupState and ReadShareGroupState, and a snapshot or update in `__share_group_state`:
/// the partition's leader epoch, and earlier epochs of its log with their end offsets; 4, and 4 and 8 bytes each.
#[doc(hidden)]
pub const EPOCH_HISTORY_TAG: i32 = FIRST_TAG;

/// Internal. An offset in `__consumer_offsets`: a mirror has copied it. Empty.
#[doc(hidden)]
pub const COPY_TAG: u32 = FIRST_TAG as u32;
/// Internal. An offset in `__consumer_offsets`: the leader epoch of a mirror's rewind, and the expiry time or -1, because the
/// version with that time has no tags; 4 and 8 bytes.
#[doc(hidden)]
pub const REWIND_TAG: u32 = FIRST_TAG as u32 + 1;

/// Internal. The DescribeNode response: the time until which a restored cluster deletes nothing, in milliseconds, 8 bytes.
#[doc(hidden)]
pub const DELETION_HOLD_TAG: i32 = 1;
/// Internal. The DescribeNode response: the number of stored ACLs that no authorizer enforces, 8 bytes.
#[doc(hidden)]
pub const UNENFORCED_ACLS_TAG: i32 = 2;
/// Internal. The DescribeNode response: the last write time of a log directory that was rolled back, or 1 if it has none, 8 bytes.
#[doc(hidden)]
pub const ROLLED_BACK_TAG: i32 = 4;
/// Internal. The DescribeNode response: the number of partitions that may have lost records, 8 bytes.
#[doc(hidden)]
pub const POSSIBLE_LOSSES_TAG: i32 = 5;
/// Internal. The DescribeNode response: the absent log directories that may have the logs of eligible replicas, as UTF-8 text.
#[doc(hidden)]
pub const ABSENT_DIRS_TAG: i32 = 6;
/// Internal. The DescribeNode response: the number of partitions with records that are unreadable because of corruption, 8 bytes.
#[doc(hidden)]
pub const CORRUPT_PARTITIONS_TAG: i32 = 7;
/// Internal. The DescribeNode response: 1 if the cluster is a restore drill, 8 bytes.
#[doc(hidden)]
pub const DRILL_TAG: i32 = 9;
/// Internal. The DescribeNode response: 1 if the object store ignores the condition of a write, 8 bytes.
#[doc(hidden)]
pub const IGNORED_CONDITIONS_TAG: i32 = 10;

/// Bytes of a partition: its topic's id and its index.
const PARTITION_BYTES: usize = 20;

/// The form in which a heartbeat names partitions.
pub fn write_partitions(partitions: &[(Uuid, i32)]) -> Bytes {
    let mut bytes = BytesMut::with_capacity(partitions.len() * PARTITION_BYTES);
    for (id, index) in partitions {
        bytes.put_u128(id.as_u128());
        bytes.put_i32(*index);
    }
    bytes.freeze()
}

/// The partitions that a heartbeat names. An entry that is cut short at the end is left out.
pub fn read_partitions(bytes: &Bytes) -> Vec<(Uuid, i32)> {
    let partition = |mut entry: &[u8]| (Uuid::from_u128(entry.get_u128()), entry.get_i32());
    bytes.chunks_exact(PARTITION_BYTES).map(partition).collect()
}

/// The form in which a heartbeat names brokers: 4 bytes each.
pub fn write_brokers(brokers: &[i32]) -> Bytes {
    brokers.iter().flat_map(|id| id.to_be_bytes()).collect()
}

/// The brokers that a heartbeat names.
pub fn read_brokers(bytes: &Bytes) -> Vec<i32> {
    bytes.as_chunks().0.iter().map(|id| i32::from_be_bytes(*id)).collect()
}

/// The encoding of offsets and timestamps in [`RECORD_TIMES_TAG`].
pub fn write_longs(values: &[i64]) -> Bytes {
    values.iter().flat_map(|value| value.to_be_bytes()).collect()
}

/// The values of [`write_longs`]. An incomplete one at the end is ignored.
pub fn read_longs(bytes: &Bytes) -> Vec<i64> {
    bytes.as_chunks().0.iter().map(|value| i64::from_be_bytes(*value)).collect()
}

/// As [`write_partitions`], with `N` values of 8 bytes after each partition. Internal.
#[doc(hidden)]
pub fn write_partition_values<const N: usize>(entries: impl Iterator<Item = ((Uuid, i32), [i64; N])>) -> Bytes {
    let mut bytes = BytesMut::new();
    for ((id, index), values) in entries {
        bytes.put_u128(id.as_u128());
        bytes.put_i32(index);
        values.into_iter().for_each(|value| bytes.put_i64(value));
    }
    bytes.freeze()
}

/// The entries of [`write_partition_values`]. An incomplete one at the end is ignored. Internal.
#[doc(hidden)]
pub fn read_partition_values<const N: usize>(bytes: &Bytes) -> Vec<((Uuid, i32), [i64; N])> {
    let entry = |mut entry: &[u8]| {
        ((Uuid::from_u128(entry.get_u128()), entry.get_i32()), std::array::from_fn(|_| entry.get_i64()))
    };
    bytes.chunks_exact(PARTITION_BYTES + N * size_of::<i64>()).map(entry).collect()
}

#[cfg(test)]
mod tests;

//! The problems that a broker cannot fix by itself, in a tagged field of DescribeNode.

use serde::{Deserialize, Serialize};

/// The current problems of one broker.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
#[serde(default)]
pub struct ProblemReport {
    /// The led partitions whose oldest open transaction has outlived every timeout, so that no coordinator will end it.
    pub late_transactions: Partitions,
    /// The other led partitions whose oldest open transaction has had no record for several minutes.
    pub idle_transactions: Partitions,
    /// The partitions whose last compaction on this broker has failed.
    pub uncleanable: Partitions,
    /// The listeners that do not use their current TLS files or settings.
    pub rejected_tls: Vec<RejectedTls>,
    /// The records that share groups have recently archived at the delivery limit, without a dead letter. Releases before
    /// 0.6.0 do not report them.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub dropped_records: Option<DroppedRecords>,
}

/// The records that share groups have dropped on one broker.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
#[serde(default)]
pub struct DroppedRecords {
    /// Some share partitions whose group and topic the principal may describe.
    pub partitions: Vec<DroppedInPartition>,
    /// The number of records in all others.
    pub other_records: u64,
}

/// The records that one share group has dropped in one partition.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
#[serde(default)]
pub struct DroppedInPartition {
    /// The share group.
    pub group: String,
    /// The topic.
    pub topic: String,
    /// The partition's index.
    pub partition: i32,
    /// The number of records.
    pub records: u64,
    /// The lowest of their offsets.
    pub first_offset: i64,
}

/// The partitions that have one problem.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
#[serde(default)]
pub struct Partitions {
    /// Their number, including those that the principal may not describe.
    pub count: usize,
    /// The topic and the index of some that the principal may describe.
    pub examples: Vec<(String, i32)>,
}

/// A keystore, truststore or revocation list that a broker has rejected.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
#[serde(default)]
pub struct RejectedTls {
    /// The listener's name.
    pub listener: String,
    /// The cause and the fix.
    pub reason: String,
}

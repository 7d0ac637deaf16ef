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

//! How long brokers delay commits, in tagged fields of BrokerHeartbeat and DescribeNode.

use serde::{Deserialize, Serialize};

/// In a heartbeat, the sender's own values. In the response, those of the cluster.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
#[serde(default)]
pub struct DelayReport {
    /// The longest recent delay of a log directory. In a response it covers the other brokers, and is missing unless there are
    /// two, and all have reported.
    pub delay_ms: Option<u64>,
    /// The log directories that are degraded.
    pub degraded: Vec<DegradedDirectory>,
    /// In a response, the recent verdicts against the broker, which set its backoff.
    #[serde(skip_serializing_if = "is_zero")]
    pub verdicts: u32,
}

/// A log directory whose replicas stay out of the ISRs, because it alone has delayed commits.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
#[serde(default)]
pub struct DegradedDirectory {
    /// The broker that has the directory.
    pub broker: i32,
    /// The directory's path on that broker.
    pub path: String,
    /// Whether the cause was a lack of CPU time, and not the disk.
    pub is_starved: bool,
    /// Its delay when it was last slow.
    pub delay_ms: u64,
    /// The delay of the slowest other broker at that time.
    pub peers_delay_ms: u64,
    /// How much longer it must be healthy before its replicas rejoin.
    pub rejoins_in_ms: u64,
    /// What the broker's logs were receiving just before the verdict.
    #[serde(skip_serializing_if = "is_zero")]
    pub bytes_per_second: u64,
    /// The background work that the directory had then, such as "a catch-up".
    #[serde(skip_serializing_if = "Option::is_none")]
    pub background_work: Option<String>,
    /// If it is no longer degraded, the time since.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub ended_ms_ago: Option<u64>,
}

fn is_zero<T: Default + PartialEq>(number: &T) -> bool {
    *number == T::default()
}

//! How long brokers delay commits, in tagged fields of BrokerHeartbeat and DescribeNode. Internal to Jackdaw.

use serde::{Deserialize, Serialize};

/// In a heartbeat, the sender's own values. In the response, those of the cluster.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
#[serde(default)]
pub struct DelayReport {
    /// The longest delay of a log directory that is not degraded. In a response it covers the other brokers, and is missing
    /// unless there are two, and all have reported.
    pub delay_ms: Option<u64>,
    pub degraded: Vec<DegradedDirectory>,
}

/// A log directory whose replicas stay out of the ISRs, because it alone has delayed commits.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
#[serde(default)]
pub struct DegradedDirectory {
    pub broker: i32,
    pub path: String,
    /// Whether the cause was a lack of CPU time, and not the disk.
    pub is_starved: bool,
    /// Its delay when it was last slow, and that of the slowest other broker then.
    pub delay_ms: u64,
    pub peers_delay_ms: u64,
    /// How much longer it must be healthy before its replicas rejoin.
    pub rejoins_in_ms: u64,
}

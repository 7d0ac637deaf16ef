//! The balancer's state, as the active controller sends it to the tools in JSON.

use serde::{Deserialize, Serialize};

use crate::disks::Space;

/// The most entries in each list of moves.
pub const LISTED_MOVES: usize = 1_000;

#[derive(Debug, Clone, Default, PartialEq, Eq, Serialize, Deserialize)]
#[serde(default)]
pub struct Status {
    /// `balancer.mode` in effect.
    pub mode: String,
    /// `balancer.paused`.
    pub paused: bool,
    /// Why it does not plan at the moment.
    pub waiting: Option<String>,
    /// What may need an operator, one sentence each.
    pub warnings: Vec<String>,
    pub brokers: Vec<BrokerStatus>,
    /// The first reassignments in progress, also those that users have requested.
    pub moving: Vec<MoveStatus>,
    pub moving_count: usize,
    /// The first moves that have not started.
    pub planned: Vec<MoveStatus>,
    pub planned_count: usize,
    pub planned_bytes: u64,
    /// The replicas that are lost or on cordoned brokers, and that the balancer cannot move. While it starts no moves, the lost ones.
    pub blocked_replicas: usize,
}

impl Status {
    /// Whether the settings let the balancer start moves.
    pub fn is_enabled(&self) -> bool {
        matches!(&*self.mode, "heal" | "on") && !self.paused
    }

    /// Why there are [`Status::blocked_replicas`].
    pub fn blocked_cause(&self) -> String {
        match &self.waiting {
            _ if self.paused => "the balancer is paused".to_owned(),
            _ if !self.is_enabled() => format!("balancer.mode is {}", self.mode),
            Some(cause) => cause.clone(),
            None => "no other broker can take them below balancer.disk.max.percent; or their partitions are pinned, \
                     offline or under-replicated, have fewer replicas than min.insync.replicas, or had a move cancelled"
                .to_owned(),
        }
    }
}

/// A broker's load once the reassignments in progress are complete.
#[derive(Debug, Clone, Default, PartialEq, Eq, Serialize, Deserialize)]
#[serde(default)]
pub struct BrokerStatus {
    pub id: i32,
    pub rack: Option<String>,
    /// `active`, `new`, `cordoned`, `down` or `lost`.
    pub state: String,
    pub replicas: usize,
    /// The partitions whose preferred leader it is.
    pub leaders: usize,
    /// Unknown until the leaders of all its partitions have reported.
    pub bytes: Option<u64>,
    /// Unknown until the controller has measured for `balancer.load.window.ms`.
    pub bytes_per_second: Option<u64>,
    pub disks: Vec<Disk>,
}

/// An online log directory.
#[derive(Debug, Clone, Default, PartialEq, Eq, Serialize, Deserialize)]
#[serde(default)]
pub struct Disk {
    pub path: String,
    /// Without discarded records, which are evicted when space is needed.
    pub space: Space,
    pub cordoned: bool,
    /// The number of logs that are moving here from the broker's other directories.
    pub arriving_logs: usize,
}

#[derive(Debug, Clone, Default, PartialEq, Eq, Serialize, Deserialize)]
#[serde(default)]
pub struct MoveStatus {
    pub topic: String,
    pub partition: i32,
    pub from: Vec<i32>,
    pub to: Vec<i32>,
    /// What it copies in total, if that is known.
    pub bytes: Option<u64>,
    pub reason: String,
}

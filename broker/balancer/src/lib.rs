//! Plans which replicas and leaders move. Pure, and shared by the active controller and the commands.
//!
//! Reading order: [`plan`] moves replicas between brokers, [`disks`] moves logs between the disks of one broker, and [`status`] is
//! what the controller reports to the tools.

pub mod disks;
pub mod plan;
pub mod status;

/// The topic setting that keeps the planner from moving a topic.
pub const PINNED: &str = "balancer.pinned";
/// The topic setting with the preferred racks of its leaders.
pub const LEADER_RACKS: &str = "preferred.leader.racks";
/// The cluster's setting that `cluster balancer pause` changes.
pub const PAUSED: &str = "balancer.paused";
/// The cluster's setting that `--throttle` changes.
pub const THROTTLE: &str = "replica.recovery.override.bytes.per.second";

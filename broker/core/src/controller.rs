//! What the active controller decides: pure functions of the metadata. Their records go through
//! the broker's `Topics::change`.
//!
//! - `isr`: changes of in-sync replicas that leaders ask for.
//! - `registration`: the registration, the heartbeats and the removal of brokers.
//! - `disks`: what brokers have said of their disks, and how partitions go on without them.
//! - `liveness`: which brokers to probe and to fence.
//! - `size_rule`: every broker can fetch what any broker or topic accepts.
//! - `reassign`: partitions move to other brokers, and back.
//! - `balancer`: which reassignments the cluster starts by itself.
//! - `leaders`: elections that were asked for, and preferred leaders.
//! - `log_election`: elections that compare the logs of the replicas.
//! - `default_replication`: the replicas and the minimum ISR size of a topic that is created without a replication factor.
//! - `internal_topics`: the coordinators' topics grow to their replication factor.
//! - `deleted_topics`: which deleted topics are kept, for how long, and how they return.
//! - `features`: feature levels rise only when all nodes support them.
//! - `mirrors`: topics that are copied from another cluster, and their states.
//! - `recovery`: what changes when a new quorum is formed from one surviving controller.
//! - `restore`: the metadata of a cluster that is restored from its bucket.

pub mod balancer;
pub mod default_replication;
pub mod deleted_topics;
pub mod disks;
pub mod features;
pub mod internal_topics;
pub mod isr;
pub mod leaders;
pub mod liveness;
pub mod log_election;
pub mod mirrors;
pub mod reassign;
pub mod recovery;
pub mod registration;
pub mod restore;
pub mod size_rule;
pub mod tiered;

use crate::config::Config;
use crate::metadata::record::ElectionDefaults;

/// What holds for partitions whose topic says nothing, as this node is configured.
pub fn election_defaults(config: &Config) -> ElectionDefaults {
    let topics = &config.topic_defaults;
    ElectionDefaults { min_insync_replicas: topics.min_insync_replicas, unclean: topics.unclean_leader_election_enable }
}

#[cfg(any(test, feature = "testing"))]
pub mod testing;

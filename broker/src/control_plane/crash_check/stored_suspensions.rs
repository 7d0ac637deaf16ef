//! Keeps [suspensions](super::suspensions) across a restart, in a file of each log directory.
//!
//! A stored suspension holds only while the partition is in the same leader epoch without a leader, and the log has the same end.
//! Losing the file loses no record: the partition then waits for the other replica or for an operator.

use std::sync::atomic::Ordering;

use jackdaw_broker_core::controller::log_election::PartitionId;
use jackdaw_broker_core::controller::registration::successors::Suspension;
use jackdaw_storage::LogDir;
use serde::{Deserialize, Serialize};
use uuid::Uuid;

use super::{is_eligible, locate, wait_for_registration};
use crate::broker::Broker;

#[derive(Default, Serialize, Deserialize)]
struct Stored {
    has_lost_records: bool,
    replicas: Vec<Replica>,
}

#[derive(Serialize, Deserialize)]
struct Replica {
    topic_id: Uuid,
    partition: i32,
    leader_epoch: i32,
    end_offset: i64,
}

/// Restores the suspensions that still hold.
pub(super) async fn load(broker: &Broker) {
    let files: Vec<Stored> = broker.blocking(|| available_dirs(broker).filter_map(read).collect());
    if files.is_empty() {
        return;
    }
    // Older metadata could hide an election. The broker cannot be unfenced before this either.
    wait_for_registration(broker).await;
    let image = broker.topics.image();
    let restored = |replica: &Replica| {
        let id = (replica.topic_id, replica.partition);
        let (partition, rules) = locate(broker, &image, id)?;
        let end_offset = broker.topics.partition_by_id(id.0, id.1)?.log().log_end_offset();
        let suspension = Suspension::restore(partition, replica.leader_epoch, rules)?;
        (end_offset == replica.end_offset && !is_eligible(&image, id, broker.node_id())).then_some((id, suspension))
    };
    let suspensions: Vec<_> = files.iter().flat_map(|it| &it.replicas).filter_map(restored).collect();
    if !suspensions.is_empty() {
        tracing::info!(partitions = suspensions.len(), "these logs still wait for another replica to confirm them");
        broker.lifecycle.has_lost_records.fetch_or(files.iter().any(|it| it.has_lost_records), Ordering::Relaxed);
        broker.lifecycle.suspensions.lock().extend(suspensions);
    }
}

fn available_dirs(broker: &Broker) -> impl Iterator<Item = &LogDir> {
    broker.flushers().iter().filter(|it| it.is_available()).map(|it| &**it.dir())
}

fn read(dir: &LogDir) -> Option<Stored> {
    let parsed = match dir.read_suspensions() {
        Ok(bytes) => serde_json::from_slice(&bytes?).map_err(|error| error.to_string()),
        Err(error) => Err(error.to_string()),
    };
    let warn = |error: &String| {
        tracing::warn!(
            dir = %dir.path().display(), error,
            "cannot read the file suspended-replicas; a partition that waits after a crash may need \
             `jackdaw topic elect --unclean`"
        );
    };
    parsed.inspect_err(warn).ok()
}

/// Stores the current suspensions, in the directories where they have changed.
pub(super) fn store(broker: &Broker) {
    let suspensions: Vec<(PartitionId, Suspension)> = broker.lifecycle.suspensions.lock().clone().into_iter().collect();
    let has_lost_records = broker.lifecycle.has_lost_records.load(Ordering::Relaxed);
    for dir in available_dirs(broker) {
        let replica = |&((topic_id, partition), suspension): &(PartitionId, Suspension)| {
            let open = broker.topics.partition_by_id(topic_id, partition)?;
            let (leader_epoch, end_offset) = (suspension.leaderless_epoch()?, open.log().log_end_offset());
            let is_here = open.flusher().dir().path() == dir.path();
            is_here.then_some(Replica { topic_id, partition, leader_epoch, end_offset })
        };
        let stored = Stored { has_lost_records, replicas: suspensions.iter().filter_map(replica).collect() };
        let bytes = serde_json::to_vec(&stored).ok().filter(|_| !stored.replicas.is_empty());
        if let Err(error) = broker.blocking(|| dir.write_suspensions(bytes.as_deref())) {
            tracing::warn!(
                dir = %dir.path().display(), %error,
                "cannot write the file suspended-replicas; keep this broker running until its partitions have leaders"
            );
        }
    }
}

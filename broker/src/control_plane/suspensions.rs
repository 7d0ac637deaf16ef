//! Resumes the eligibility that this broker has suspended under version 0.1.0, and stored in the file `suspended-replicas`.
//!
//! A stored suspension holds only while the partition is in the same leader epoch without a leader, and the log has the same end.
//! Losing the file loses no record: the partition then waits for the other replica or for an operator.

use std::sync::Arc;
use std::time::Duration;

use jackdaw_broker_core::controller::log_election::locate;
use jackdaw_broker_core::controller::registration::suspects::{REPORTED_AT_ONCE, is_counted_on};
use jackdaw_broker_core::metadata::eligibility::crash_wait;
use jackdaw_broker_core::metadata::image::PartitionImage;
use jackdaw_protocol::extensions::fields::{self, Extended};
use jackdaw_protocol::extensions::values::Resumption;
use jackdaw_storage::LogDir;
use serde::Deserialize;
use uuid::Uuid;

use crate::broker::Broker;
use crate::control_plane::lifecycle::register;

const POLL_INTERVAL: Duration = Duration::from_millis(500);

#[derive(Deserialize)]
struct Stored {
    /// Another log of the broker had lost committed records, so these are not resumed.
    has_lost_records: bool,
    replicas: Vec<Replica>,
}

#[derive(Deserialize)]
struct Replica {
    topic_id: Uuid,
    partition: i32,
    leader_epoch: i32,
    end_offset: i64,
}

/// Resumes the replicas of `dir` after `crash.leader.election.wait.ms`, and removes the file once none is left.
pub(crate) async fn resume(broker: Arc<Broker>, dir: Arc<LogDir>) {
    let Some(stored) = broker.blocking(|| read(&dir)) else { return };
    let began = broker.clock.monotonic();
    while !stored.has_lost_records && broker.topics.rolled_back_to_ms().is_none() {
        tokio::time::sleep(POLL_INTERVAL).await;
        let entries: Vec<_> =
            stored.replicas.iter().filter_map(|it| entry(&broker, it)).take(REPORTED_AT_ONCE).collect();
        if entries.is_empty() {
            break;
        }
        let is_due = broker.clock.monotonic() - began >= crash_wait(&broker.topics.image(), broker.node_id());
        // The controller ignores an outdated entry without an error, so only the metadata shows the result.
        if is_due && let Err(refused) = register(&broker, &|it| it.with_field(fields::RESUME, entries.clone())).await {
            return broker.lifecycle.give_up(refused.reason);
        }
    }
    if let Err(error) = broker.blocking(|| dir.write_suspensions(None)) {
        tracing::warn!(dir = %dir.path().display(), %error, "cannot remove the file suspended-replicas");
    }
}

/// The entry for [`fields::RESUME`], if the suspension still holds.
fn entry(broker: &Broker, replica: &Replica) -> Option<Resumption> {
    let (id, image) = ((replica.topic_id, replica.partition), broker.topics.image());
    let (_, partition) = locate(&image, id)?;
    let holds = (partition.leader, partition.leader_epoch) == (PartitionImage::NO_LEADER, replica.leader_epoch)
        && !is_counted_on(partition, broker.node_id())
        && broker.topics.partition_by_id(id.0, id.1)?.log().log_end_offset() == replica.end_offset;
    holds.then_some(Resumption {
        partition: id,
        broker: broker.node_id(),
        broker_epoch: broker.lifecycle.epoch(),
        partition_epoch: partition.partition_epoch,
    })
}

fn read(dir: &LogDir) -> Option<Stored> {
    let warn = |error: &dyn std::fmt::Display| {
        tracing::warn!(
            dir = %dir.path().display(), %error,
            "cannot read the file suspended-replicas; a partition that waits after a crash may need \
             `jackdaw topic elect --unclean`"
        );
    };
    let bytes = dir.read_suspensions().inspect_err(|error| warn(error)).ok()??;
    serde_json::from_slice(&bytes).inspect_err(|error| warn(error)).ok()
}

//! After an unclean shutdown, compares the eligible replicas of this broker with the other replicas.
//!
//! Startup cannot see every loss: a snapshot of a running broker, or a disk that dropped synced writes, leaves a consistent log. A
//! replica that ends below another one's high watermark has lost committed records, and is reported as suspect. A high watermark
//! can be outdated, so a replica whose log is continued by another one also yields to it (`longer_logs`).
//!
//! The check runs after the listeners are open and before the broker is unfenced, so brokers that start together can respond to
//! each other. A broker that is down is awaited only briefly, because an ordinary crash loses nothing.

mod longer_logs;

use std::collections::{BTreeMap, BTreeSet};
use std::time::Duration;

use bytes::Bytes;
use futures_util::future::join_all;
use jackdaw_broker_core::controller::log_election::PartitionId;
use jackdaw_broker_core::controller::registration::successors::Successor;
use jackdaw_broker_core::controller::registration::suspects::{REPORTED_AT_ONCE, is_counted_on};
use jackdaw_broker_core::metadata::image::Image;
use jackdaw_protocol::extensions::{COMMITTED_ENDS_TAG, read_longs, read_partitions, write_longs, write_partitions};
use jackdaw_protocol::messages::ListOffsetsRequest;
use jackdaw_storage::Log;

use crate::broker::Broker;
use crate::replication::leader_offsets::LIST_OFFSETS_VERSION;

pub(crate) use longer_logs::longer_logs;

/// How long a fenced broker that does not respond delays startup.
const TIMEOUT: Duration = Duration::from_secs(2);
/// The same for one that the controller considers alive.
const ACTIVE_TIMEOUT: Duration = Duration::from_secs(10);
const POLL_INTERVAL: Duration = Duration::from_millis(20);
/// Syncs and other comparisons hold the append lock briefly, which must not hide a log's epochs.
const LOCK_TIMEOUT: Duration = Duration::from_millis(20);
const UNKNOWN: i64 = -1;

/// Whether a broker that registers with `previous_epoch` must run the check before it is unfenced.
pub(super) fn is_needed(image: &Image, node: i32, previous_epoch: i64) -> bool {
    previous_epoch < 0 && image.topics().any(|topic| topic.partitions.iter().any(|it| is_counted_on(it, node)))
}

/// The eligible replicas of this broker that should not lead.
pub(super) struct Findings {
    /// They lack committed records.
    pub(super) incomplete: Vec<PartitionId>,
    /// For those that may lack some.
    pub(super) successors: Vec<Successor>,
}

pub(super) async fn run(broker: &Broker) -> Findings {
    let (node, deadline) = (broker.node_id(), broker.clock.monotonic() + TIMEOUT);
    // The registration ends the eligibility of most replicas, and those need no check.
    while broker.topics.image().broker_of_epoch(node, broker.lifecycle.epoch()).is_none()
        && broker.clock.monotonic() < deadline
    {
        tokio::time::sleep(POLL_INTERVAL).await;
    }
    let (image, mut by_broker) = (broker.topics.image(), BTreeMap::<i32, Vec<PartitionId>>::new());
    for topic in image.topics() {
        for (index, partition) in (0..).zip(&topic.partitions).filter(|(_, it)| is_counted_on(it, node)) {
            for other in partition.replicas.iter().filter(|replica| **replica != node) {
                by_broker.entry(*other).or_default().push((topic.id, index));
            }
        }
    }
    let mut comparisons = Vec::new();
    for (other, partitions) in &by_broker {
        for partitions in partitions.chunks(REPORTED_AT_ONCE) {
            comparisons.push(async move {
                let incomplete = compare(broker, *other, partitions).await?;
                Some((incomplete, longer_logs::candidates(broker, *other, partitions).await.unwrap_or_default()))
            });
        }
    }
    let (mut incomplete, mut candidates) = (BTreeSet::new(), Vec::new());
    for (partitions, longer) in join_all(comparisons).await.into_iter().flatten() {
        incomplete.extend(partitions);
        candidates.extend(longer);
    }
    let mut successors = longer_logs::best(&broker.topics.image(), candidates);
    successors.retain(|partition, _| !incomplete.contains(partition));
    Findings { incomplete: incomplete.into_iter().collect(), successors: successors.into_values().collect() }
}

/// The partitions of which broker `other` has committed records that this one lacks; none without a response.
async fn compare(broker: &Broker, other: i32, partitions: &[PartitionId]) -> Option<Vec<PartitionId>> {
    let request =
        ListOffsetsRequest::default().with_unknown_tagged_field(COMMITTED_ENDS_TAG, write_partitions(partitions));
    let began = broker.clock.monotonic();
    let response = loop {
        let peer = broker.channel.broker(&broker.topics.image(), other)?;
        let error = match peer.call(&request, LIST_OFFSETS_VERSION, TIMEOUT).await {
            Ok(response) => break response,
            Err(error) => error,
        };
        let timeout = if broker.topics.image().is_active(other) { ACTIVE_TIMEOUT } else { TIMEOUT };
        if broker.clock.monotonic() >= began + timeout {
            tracing::warn!(other_broker = other, %error, "cannot compare logs after an unclean shutdown; trusting the local ones");
            return None;
        }
        tokio::time::sleep(POLL_INTERVAL).await;
    };
    let ends = read_longs(response.unknown_tagged_fields.get(&COMMITTED_ENDS_TAG)?);
    let mut incomplete = Vec::new();
    for (&(id, index), &[high_watermark, epoch]) in partitions.iter().zip(ends.as_chunks().0) {
        let Some(partition) = broker.topics.partition_by_id(id, index) else { continue };
        let log = partition.log();
        let end = log.log_end_offset();
        // A high watermark in an earlier leader epoch is from before an unclean election.
        let last_epoch = epoch_before(&log, end);
        let is_short = end < high_watermark && !(0..last_epoch).contains(&epoch);
        // An uncommitted tail can reach beyond the records that replaced it.
        let lacks_epoch = (0..epoch).contains(&last_epoch);
        if (is_short || lacks_epoch) && log.quarantine().is_none() {
            tracing::warn!(
                topic = %partition.topic(), partition = index, end, high_watermark, other_broker = other,
                "the log has lost records: it lacks some below the high watermark of another replica"
            );
            incomplete.push((id, index));
        }
    }
    Some(incomplete)
}

/// The response to [`COMMITTED_ENDS_TAG`].
pub(crate) fn committed_ends(broker: &Broker, requested: &Bytes) -> Bytes {
    let end_of = |(id, index): PartitionId| {
        let Some(partition) = broker.topics.partition_by_id(id, index) else { return [UNKNOWN; 2] };
        let log = partition.log();
        let high_watermark = log.high_watermark();
        [high_watermark, epoch_before(&log, high_watermark)]
    };
    write_longs(&read_partitions(requested).into_iter().take(REPORTED_AT_ONCE).flat_map(end_of).collect::<Vec<_>>())
}

/// The leader epoch of the record before `offset`. Does not wait for a slow write.
fn epoch_before(log: &Log, offset: i64) -> i64 {
    log.pause(LOCK_TIMEOUT).and_then(|log| log.epoch_at(offset - 1)).map_or(UNKNOWN, i64::from)
}

//! Sends the markers of a decided transaction to each of its partitions, and retries across leader failovers.
//!
//! The decision is stored in `__transaction_state`, so the next coordinator resumes where this broker stopped.

use std::collections::BTreeMap;
use std::sync::Arc;
use std::time::Duration;

use futures_util::future::join_all;
use jackdaw_broker_core::TopicPartition;
use jackdaw_broker_core::metadata::image::Image;
use jackdaw_broker_core::metadata::names::is_internal;
use jackdaw_broker_core::txn::Shard;
use jackdaw_protocol::backoff::Backoff;
use jackdaw_protocol::messages::write_txn_markers_request::WritableTxnMarkerTopic;
use jackdaw_protocol::messages::{ResponseError, StrBytes, TopicName, WriteTxnMarkersRequest};

use super::write_marker::{Marker, write_markers};
use crate::broker::Broker;
use crate::coordinator::machine::Unserved;
use crate::coordinator::shards::Shards;
use crate::coordinator::transactions::Transactions;
use crate::coordinator::transactions::machine::Decided;
use crate::peer::Peer;
use crate::spawn;

const BACKOFF: Backoff = Backoff::new(Duration::from_millis(10), Duration::from_secs(1));
/// The version of WriteTxnMarkers between brokers, which every release serves.
const VERSION: i16 = 1;

impl Transactions {
    /// Starts a task that sends the markers of each decided transaction. Runs until the future is dropped.
    pub(crate) async fn run_markers(self: Arc<Self>, broker: Arc<Broker>) {
        let Some(mut decided) = self.decided.lock().take() else { return };
        while let Some(decided) = decided.recv().await {
            drop(tokio::spawn(spawn::job(send_markers(self.shards.clone(), broker.clone(), decided))));
        }
    }
}

async fn send_markers(shards: Arc<Shards<Shard>>, broker: Arc<Broker>, Decided { ending, cell, until }: Decided) {
    let mut backoff = BACKOFF;
    // A marker cannot be undone, so first wait until the decision is replicated and survives a failover.
    while let Err(error) = cell.when_durable(until, Ok::<_, Unserved>(())).wait().await {
        if error == Unserved::NotHere {
            return;
        }
        tokio::time::sleep(backoff.next_pause(rand::random())).await;
    }
    let mut pending = ending.partitions.clone();
    let mut backoff = BACKOFF;
    loop {
        let Some(is_ending) = cell.is_ready_and(|shard| shard.is_ending(&ending)) else {
            // A slow append holds the shard's lock. Keep waiting, because no other task would send these markers.
            tokio::time::sleep(backoff.next_pause(rand::random())).await;
            continue;
        };
        // After a failover or a reload, another task completes the transaction. A producer that keeps its epoch may have
        // begun its next transaction by then, and a marker would end that one.
        if !is_ending {
            return;
        }
        let marker = Marker {
            producer_id: ending.producer_id,
            producer_epoch: ending.producer_epoch,
            coordinator_epoch: cell.coordinator_epoch(),
            commit: ending.commit,
            transaction_version: ending.version.level() as i8,
        };
        let (by_leader, mut ended) = by_leader(&broker.topics.image(), &pending);
        let results =
            by_leader.into_iter().map(|(leader, partitions)| send_to_leader(&broker, leader, marker, partitions));
        for (partition, result) in join_all(results).await.into_iter().flatten() {
            match result {
                Ok(()) => ended.push(partition),
                Err(ResponseError::TransactionCoordinatorFenced) => {
                    let TopicPartition { topic, partition: index } = &partition;
                    tracing::warn!(
                        topic = %topic, partition = index, id = ?ending.id, coordinator_epoch = marker.coordinator_epoch,
                        "transaction marker rejected with TRANSACTION_COORDINATOR_FENCED: the partition has a marker of a \
                         higher coordinator epoch; the transaction completes once a coordinator has at least that epoch"
                    );
                    return;
                }
                Err(ResponseError::InvalidProducerEpoch) => {
                    let TopicPartition { topic, partition: index } = &partition;
                    tracing::warn!(topic = %topic, partition = index, id = %ending.id, "transaction marker rejected: the partition already has a later transaction of the producer");
                    ended.push(partition);
                }
                Err(_) => {}
            }
        }
        shards.housekeeping(&cell, |shard, step| shard.markers_written(&ending, &ended, step));
        ended.sort();
        pending.retain(|partition| ended.binary_search(partition).is_err());
        if pending.is_empty() {
            return;
        }
        tokio::time::sleep(backoff.next_pause(rand::random())).await;
    }
}

/// Groups the partitions by their current leader, and omits those without a leader. Also returns the partitions that no longer
/// exist.
fn by_leader(
    image: &Image,
    partitions: &[TopicPartition],
) -> (BTreeMap<i32, Vec<TopicPartition>>, Vec<TopicPartition>) {
    let (mut by_leader, mut deleted) = (BTreeMap::<i32, Vec<_>>::new(), Vec::new());
    for partition in partitions {
        match leader_of(image, partition) {
            Some(leader) if leader >= 0 => by_leader.entry(leader).or_default().push(partition.clone()),
            Some(_) => {}
            None => deleted.push(partition.clone()),
        }
    }
    (by_leader, deleted)
}

/// The partition's leader, which is negative if it has none; `None` if the partition does not exist.
fn leader_of(image: &Image, TopicPartition { topic, partition }: &TopicPartition) -> Option<i32> {
    Some(image.topic(topic)?.partitions.get(usize::try_from(*partition).ok()?)?.leader)
}

type MarkerResults = Vec<(TopicPartition, Result<(), ResponseError>)>;

/// Sends a marker to `leader`, which may be this broker, and returns the result for each of its partitions.
async fn send_to_leader(
    broker: &Arc<Broker>,
    leader: i32,
    marker: Marker,
    partitions: Vec<TopicPartition>,
) -> MarkerResults {
    if leader == broker.node_id() {
        let results = write_markers(broker.clone(), marker, &partitions).await;
        return partitions.into_iter().zip(results).collect();
    }
    match send_to_peer(broker, leader, marker, &partitions).await {
        Some(results) => results,
        None => partitions.into_iter().map(|partition| (partition, Err(ResponseError::NetworkException))).collect(),
    }
}

fn peer_for(broker: &Broker, leader: i32, partitions: &[TopicPartition]) -> Option<Arc<Peer>> {
    let registry = broker.topics.registry();
    let is_diskless = |name: &str| !is_internal(name) && registry.topic(name).is_some_and(|it| it.config.is_diskless());
    if broker.tiering.is_some() && partitions.iter().any(|partition| is_diskless(&partition.topic)) {
        broker.channel.broker_for_diskless_markers(&registry.image, leader)
    } else {
        broker.channel.broker_for_markers(&registry.image, leader)
    }
}

async fn send_to_peer(
    broker: &Arc<Broker>,
    leader: i32,
    marker: Marker,
    partitions: &[TopicPartition],
) -> Option<MarkerResults> {
    let peer = peer_for(broker, leader, partitions)?;
    let topics = partitions.chunk_by(|a, b| a.topic == b.topic).map(|topic| {
        let name = topic.first().map_or("", |first| &first.topic);
        WritableTxnMarkerTopic::default()
            .with_name(TopicName(StrBytes::from_string(name.to_owned())))
            .with_partition_indexes(topic.iter().map(|it| it.partition).collect())
    });
    let request = WriteTxnMarkersRequest::default().with_markers(vec![marker.to_request(topics.collect())]);
    let timeout = Duration::from_millis(broker.config().request_timeout_ms);
    let leads_all = |image: &Image| partitions.iter().all(|partition| leader_of(image, partition) == Some(leader));
    let response = match broker.topics.call_while(leads_all, peer.call(&request, VERSION, timeout)).await? {
        Ok(response) => response,
        Err(error) => {
            tracing::debug!(leader, %error, "cannot send transaction markers to a broker");
            return None;
        }
    };
    let topics = response.markers.into_iter().flat_map(|marker| marker.topics);
    let results = topics.flat_map(|topic| {
        let name: Arc<str> = topic.name.as_str().into();
        let result = |code| ResponseError::try_from_code(code).map_or(Ok(()), Err);
        topic
            .partitions
            .into_iter()
            .map(move |it| (TopicPartition::new(name.clone(), it.partition_index), result(it.error_code)))
    });
    Some(results.collect())
}

#[cfg(test)]
mod tests;

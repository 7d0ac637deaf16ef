//! Verifies with the transaction coordinator that a partition led by this broker belongs to a transaction, or adds it
//! (KIP-890).
//!
//! A partition accepts the first batch of a transaction only after that. Otherwise a record could be appended after its
//! transaction ended, and leave a hanging transaction. Verifications for one broker are batched, with one request in
//! flight.

use std::collections::{BTreeMap, HashMap, HashSet};
use std::sync::Arc;
use std::time::Duration;

use jackdaw_broker_core::TopicPartition;
use jackdaw_broker_core::config::Config;
use jackdaw_broker_core::metadata::image::{Image, PartitionImage};
use jackdaw_broker_core::metadata::names::TRANSACTION_STATE;
use jackdaw_broker_core::txn::TxnVersion;
use jackdaw_protocol::messages::add_partitions_to_txn_request::{
    AddPartitionsToTxnTopic, AddPartitionsToTxnTransaction,
};
use jackdaw_protocol::messages::add_partitions_to_txn_response::AddPartitionsToTxnResult;
use jackdaw_protocol::messages::{
    AddPartitionsToTxnRequest, AddPartitionsToTxnResponse, ProducerId, ResponseError, StrBytes, TopicName,
    TransactionalId,
};
use jackdaw_protocol::placement::partition_for;
use tokio::sync::oneshot;

use crate::broker::Broker;
use crate::coordinator::verification_state::{PendingWrite, Verdicts, Waiting};
use crate::errors;
use crate::spawn;

/// The version of AddPartitionsToTxn between brokers. It supports all error codes.
const VERSION: i16 = 5;

/// Verifies a write with its transaction's coordinator, which may be this broker.
///
/// A request that adds partitions is retried briefly while the previous transaction completes. One that only verifies is
/// not: its producer keeps its epoch and writes only after AddPartitionsToTxn has succeeded, so the write belongs to the
/// transaction that is ending, and a retry could admit it to the next one.
pub(crate) async fn verify(broker: &Arc<Broker>, write: &PendingWrite) -> Verdicts {
    if !write.adds {
        return verify_once(broker, write).await;
    }
    let policy = RetryPolicy::of(&broker.config());
    let started_at = broker.clock.monotonic();
    loop {
        let verdicts = verify_once(broker, write).await;
        let is_busy = verdicts.contains(&Err(ResponseError::ConcurrentTransactions));
        match policy.pause_after(broker.clock.monotonic() - started_at) {
            Some(pause) if is_busy => tokio::time::sleep(pause).await,
            _ => return verdicts,
        }
    }
}

/// The backoff and the time limit for retries while the coordinator returns CONCURRENT_TRANSACTIONS.
struct RetryPolicy {
    pause: Duration,
    max_duration: Duration,
}

impl RetryPolicy {
    fn of(config: &Config) -> RetryPolicy {
        RetryPolicy {
            pause: Duration::from_millis(config.transactions.add_partitions_backoff_ms),
            max_duration: Duration::from_millis(config.transactions.add_partitions_backoff_max_ms),
        }
    }

    /// The pause before the next retry; `None` if `elapsed` has reached the time limit.
    fn pause_after(&self, elapsed: Duration) -> Option<Duration> {
        (elapsed < self.max_duration).then_some(self.pause)
    }
}

async fn verify_once(broker: &Arc<Broker>, write: &PendingWrite) -> Verdicts {
    let rejected = |error| vec![Err(error); write.partitions.len()];
    let leader = coordinator_of(&broker.topics.image(), &write.transactional_id);
    if leader == PartitionImage::NO_LEADER {
        return rejected(ResponseError::CoordinatorNotAvailable);
    }
    if leader == broker.node_id() {
        return verify_locally(broker, write).await;
    }
    let (response, receiver) = oneshot::channel();
    let waiting = Waiting { write: write.clone(), response };
    let is_first = {
        let mut nodes = broker.verification.nodes.lock();
        let is_first = !nodes.contains_key(&leader);
        nodes.entry(leader).or_default().push(waiting);
        is_first
    };
    if is_first {
        drop(spawn::task(send_queued(broker.clone(), leader)));
    }
    receiver.await.unwrap_or_else(|_| rejected(ResponseError::NetworkException))
}

/// The broker that coordinates a transactional id according to `image`, or [`PartitionImage::NO_LEADER`].
fn coordinator_of(image: &Image, transactional_id: &str) -> i32 {
    let partition = image.topic(TRANSACTION_STATE).and_then(|topic| {
        let index = partition_for(transactional_id, topic.partitions.len());
        topic.partitions.get(index)
    });
    partition.map_or(PartitionImage::NO_LEADER, |partition| partition.leader)
}

/// Verifies a write whose coordinator is this broker, without a network request.
async fn verify_locally(broker: &Arc<Broker>, write: &PendingWrite) -> Verdicts {
    let PendingWrite { transactional_id, producer_id, producer_epoch, partitions, adds } = write;
    let version = if *adds { TxnVersion::V2 } else { TxnVersion::V0 };
    let producer = (*producer_id, *producer_epoch);
    let (image, transactions) = (broker.topics.image(), &broker.transactions);
    let outcome =
        transactions.add_or_verify_partitions(&image, transactional_id, producer, partitions.clone(), version, !*adds);
    outcome.wait().await.into_iter().map(|added| added.map_err(|error| errors::not_added(&error))).collect()
}

/// Sends the queued verifications for one coordinator in batches, until its queue is empty.
async fn send_queued(broker: Arc<Broker>, node: i32) {
    loop {
        let queued = {
            let mut nodes = broker.verification.nodes.lock();
            let queued = nodes.get_mut(&node).map(take_distinct).unwrap_or_default();
            if queued.is_empty() {
                nodes.remove(&node);
                return;
            }
            queued
        };
        let writes: Vec<&PendingWrite> = queued.iter().map(|waiting| &waiting.write).collect();
        let verdicts = match call(&broker, node, &writes).await {
            Ok(response) => read(response, &writes),
            Err(error) => writes.iter().map(|write| vec![Err(error); write.partitions.len()]).collect(),
        };
        for (waiting, verdicts) in queued.into_iter().zip(verdicts) {
            // The send fails only if the waiting request was dropped, as during shutdown.
            let _ = waiting.response.send(verdicts);
        }
    }
}

/// Takes the writes for the next request from the queue. A request can contain each transactional id only once, so further
/// writes of an id stay queued.
fn take_distinct(queue: &mut Vec<Waiting>) -> Vec<Waiting> {
    let mut ids = HashSet::new();
    let (now, later) =
        std::mem::take(queue).into_iter().partition(|queued| ids.insert(queued.write.transactional_id.clone()));
    *queue = later;
    now
}

async fn call(
    broker: &Arc<Broker>,
    node: i32,
    writes: &[&PendingWrite],
) -> Result<AddPartitionsToTxnResponse, ResponseError> {
    let peer = broker.channel.broker(&broker.topics.image(), node).ok_or(ResponseError::CoordinatorNotAvailable)?;
    let timeout = Duration::from_millis(broker.config().request_timeout_ms);
    let coordinates_all =
        |image: &Image| writes.iter().all(|write| coordinator_of(image, &write.transactional_id) == node);
    let request = request(writes);
    let response = broker.topics.call_while(coordinates_all, peer.call(&request, VERSION, timeout)).await;
    let response = response.ok_or(ResponseError::NotCoordinator)?.map_err(|error| {
        tracing::debug!(node, %error, "cannot reach a transaction coordinator to verify partitions");
        ResponseError::NetworkException
    })?;
    match ResponseError::try_from_code(response.error_code) {
        None => Ok(response),
        // This broker lacks a permission, not the client, so the client must not get an authorization error.
        Some(ResponseError::ClusterAuthorizationFailed) => Err(ResponseError::InvalidTxnState),
        Some(error) => Err(error),
    }
}

fn request(writes: &[&PendingWrite]) -> AddPartitionsToTxnRequest {
    let transactions = writes.iter().map(|write| {
        let mut by_topic: BTreeMap<&str, Vec<i32>> = BTreeMap::new();
        write.partitions.iter().for_each(|it| by_topic.entry(&it.topic).or_default().push(it.partition));
        let topics = by_topic.into_iter().map(|(name, indexes)| {
            let name = TopicName(StrBytes::from_string(name.to_owned()));
            AddPartitionsToTxnTopic::default().with_name(name).with_partitions(indexes)
        });
        AddPartitionsToTxnTransaction::default()
            .with_transactional_id(TransactionalId(StrBytes::from_string(write.transactional_id.to_string())))
            .with_producer_id(ProducerId(write.producer_id))
            .with_producer_epoch(write.producer_epoch)
            .with_verify_only(!write.adds)
            .with_topics(topics.collect())
    });
    AddPartitionsToTxnRequest::default().with_transactions(transactions.collect())
}

/// Extracts the verdicts for each write from a response. A partition that the response omits gets a retriable error.
fn read(response: AddPartitionsToTxnResponse, writes: &[&PendingWrite]) -> Vec<Verdicts> {
    let results = response.results_by_transaction;
    let by_id: HashMap<&str, &AddPartitionsToTxnResult> =
        results.iter().map(|result| (result.transactional_id.as_str(), result)).collect();
    let verdicts = writes.iter().map(|write| {
        let topics = by_id.get(&*write.transactional_id).map_or(&[][..], |result| &result.topic_results[..]);
        let codes: HashMap<(&str, i32), i16> = topics
            .iter()
            .flat_map(|topic| topic.results_by_partition.iter().map(|partition| (topic.name.as_str(), partition)))
            .map(|(topic, partition)| ((topic, partition.partition_index), partition.partition_error_code))
            .collect();
        let verdict = |it: &TopicPartition| match codes.get(&(&*it.topic, it.partition)) {
            Some(code) => ResponseError::try_from_code(*code).map_or(Ok(()), Err),
            None => Err(ResponseError::NetworkException),
        };
        write.partitions.iter().map(verdict).collect()
    });
    verdicts.collect()
}

#[cfg(test)]
mod tests;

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
use crate::coordinator::verification_state::{Question, Verdicts, Waiting};
use crate::errors;
use crate::spawn;

/// The version of AddPartitionsToTxn between brokers: it knows all error codes.
const VERSION: i16 = 5;

/// Sends the request to the transaction's coordinator, which may be this broker.
///
/// A request that adds partitions is retried briefly while the previous transaction completes. One that only verifies is
/// not: its producer keeps its epoch and writes only after AddPartitionsToTxn has succeeded, so the write belongs to the
/// transaction that is ending, and a retry could admit it to the next one.
pub(crate) async fn ask(broker: &Arc<Broker>, question: &Question) -> Verdicts {
    if !question.adds {
        return ask_once(broker, question).await;
    }
    let patience = Patience::of(&broker.config());
    let begun = broker.clock.monotonic();
    loop {
        let verdicts = ask_once(broker, question).await;
        let is_busy = verdicts.contains(&Err(ResponseError::ConcurrentTransactions));
        match patience.pause_after(broker.clock.monotonic() - begun) {
            Some(pause) if is_busy => tokio::time::sleep(pause).await,
            _ => return verdicts,
        }
    }
}

/// How long a busy coordinator is asked again, and how often.
struct Patience {
    pause: Duration,
    at_most: Duration,
}

impl Patience {
    fn of(config: &Config) -> Patience {
        let ms = |name| Duration::from_millis(config.get(name).and_then(|ms| ms.parse().ok()).unwrap_or(0));
        Patience {
            pause: ms("add.partitions.to.txn.retry.backoff.ms"),
            at_most: ms("add.partitions.to.txn.retry.backoff.max.ms"),
        }
    }

    /// The pause until the next question, after so long; none if that was enough.
    fn pause_after(&self, asked_for: Duration) -> Option<Duration> {
        (asked_for < self.at_most).then_some(self.pause)
    }
}

async fn ask_once(broker: &Arc<Broker>, question: &Question) -> Verdicts {
    let refused = |error| vec![Err(error); question.partitions.len()];
    let leader = coordinator_of(&broker.topics.image(), &question.transactional_id);
    if leader == PartitionImage::NO_LEADER {
        return refused(ResponseError::CoordinatorNotAvailable);
    }
    if leader == broker.node_id() {
        return ask_here(broker, question).await;
    }
    let (answer, coming) = oneshot::channel();
    let waiting = Waiting { question: question.clone(), answer };
    let is_first = {
        let mut nodes = broker.verification.nodes.lock();
        let is_first = !nodes.contains_key(&leader);
        nodes.entry(leader).or_default().push(waiting);
        is_first
    };
    if is_first {
        drop(spawn::task(ask_node(broker.clone(), leader)));
    }
    coming.await.unwrap_or_else(|_| refused(ResponseError::NetworkException))
}

/// The broker that coordinates a transaction by the metadata, or [`PartitionImage::NO_LEADER`].
fn coordinator_of(image: &Image, transactional_id: &str) -> i32 {
    let partition = image.topic(TRANSACTION_STATE).and_then(|topic| {
        let index = partition_for(transactional_id, topic.partitions.len());
        topic.partitions.get(index)
    });
    partition.map_or(PartitionImage::NO_LEADER, |partition| partition.leader)
}

/// The coordinator is this broker.
async fn ask_here(broker: &Arc<Broker>, question: &Question) -> Verdicts {
    let Question { transactional_id, producer_id, producer_epoch, partitions, adds } = question;
    let version = if *adds { TxnVersion::V2 } else { TxnVersion::V0 };
    let producer = (*producer_id, *producer_epoch);
    let (image, transactions) = (broker.topics.image(), &broker.transactions);
    let asked =
        transactions.add_or_verify_partitions(&image, transactional_id, producer, partitions.clone(), version, !*adds);
    asked.wait().await.into_iter().map(|added| added.map_err(|why| errors::not_added(&why))).collect()
}

/// Sends what waits for one broker until nothing does.
async fn ask_node(broker: Arc<Broker>, node: i32) {
    loop {
        let asked = {
            let mut nodes = broker.verification.nodes.lock();
            let asked = nodes.get_mut(&node).map(take_distinct).unwrap_or_default();
            if asked.is_empty() {
                nodes.remove(&node);
                return;
            }
            asked
        };
        let questions: Vec<&Question> = asked.iter().map(|waiting| &waiting.question).collect();
        let verdicts = match call(&broker, node, &questions).await {
            Ok(response) => read(response, &questions),
            Err(error) => questions.iter().map(|question| vec![Err(error); question.partitions.len()]).collect(),
        };
        for (waiting, verdicts) in asked.into_iter().zip(verdicts) {
            // Nobody listens if the broker stops.
            let _ = waiting.answer.send(verdicts);
        }
    }
}

/// A request names each transactional id once: a second question for one waits for the next.
fn take_distinct(queue: &mut Vec<Waiting>) -> Vec<Waiting> {
    let mut ids = HashSet::new();
    let (now, later) =
        std::mem::take(queue).into_iter().partition(|asked| ids.insert(asked.question.transactional_id.clone()));
    *queue = later;
    now
}

async fn call(
    broker: &Arc<Broker>,
    node: i32,
    questions: &[&Question],
) -> Result<AddPartitionsToTxnResponse, ResponseError> {
    let peer = broker.channel.broker(&broker.topics.image(), node).ok_or(ResponseError::CoordinatorNotAvailable)?;
    let within = Duration::from_millis(broker.config().request_timeout_ms);
    let coordinates_all =
        |image: &Image| questions.iter().all(|question| coordinator_of(image, &question.transactional_id) == node);
    let request = request(questions);
    let answer = broker.topics.call_while(coordinates_all, peer.call(&request, VERSION, within)).await;
    let response = answer.ok_or(ResponseError::NotCoordinator)?.map_err(|error| {
        tracing::debug!(node, %error, "cannot reach a transaction coordinator to verify partitions");
        ResponseError::NetworkException
    })?;
    match ResponseError::try_from_code(response.error_code) {
        None => Ok(response),
        // A client is not told that one broker may not ask another.
        Some(ResponseError::ClusterAuthorizationFailed) => Err(ResponseError::InvalidTxnState),
        Some(error) => Err(error),
    }
}

fn request(questions: &[&Question]) -> AddPartitionsToTxnRequest {
    let transactions = questions.iter().map(|question| {
        let mut by_topic: BTreeMap<&str, Vec<i32>> = BTreeMap::new();
        question.partitions.iter().for_each(|it| by_topic.entry(&it.topic).or_default().push(it.partition));
        let topics = by_topic.into_iter().map(|(name, indexes)| {
            let name = TopicName(StrBytes::from_string(name.to_owned()));
            AddPartitionsToTxnTopic::default().with_name(name).with_partitions(indexes)
        });
        AddPartitionsToTxnTransaction::default()
            .with_transactional_id(TransactionalId(StrBytes::from_string(question.transactional_id.to_string())))
            .with_producer_id(ProducerId(question.producer_id))
            .with_producer_epoch(question.producer_epoch)
            .with_verify_only(!question.adds)
            .with_topics(topics.collect())
    });
    AddPartitionsToTxnRequest::default().with_transactions(transactions.collect())
}

/// The verdicts of an answer; a partition that it does not name is not confirmed.
fn read(response: AddPartitionsToTxnResponse, questions: &[&Question]) -> Vec<Verdicts> {
    let results = response.results_by_transaction;
    let by_id: HashMap<&str, &AddPartitionsToTxnResult> =
        results.iter().map(|result| (result.transactional_id.as_str(), result)).collect();
    let verdicts = questions.iter().map(|question| {
        let topics = by_id.get(&*question.transactional_id).map_or(&[][..], |result| &result.topic_results[..]);
        let codes: HashMap<(&str, i32), i16> = topics
            .iter()
            .flat_map(|topic| topic.results_by_partition.iter().map(|partition| (topic.name.as_str(), partition)))
            .map(|(topic, partition)| ((topic, partition.partition_index), partition.partition_error_code))
            .collect();
        let verdict = |it: &TopicPartition| match codes.get(&(&*it.topic, it.partition)) {
            Some(code) => ResponseError::try_from_code(*code).map_or(Ok(()), Err),
            None => Err(ResponseError::NetworkException),
        };
        question.partitions.iter().map(verdict).collect()
    });
    verdicts.collect()
}

#[cfg(test)]
mod tests;

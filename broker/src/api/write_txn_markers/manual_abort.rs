//! Keeps an administrator's abort marker (KIP-664) from aborting only one partition of a live transaction.
//!
//! The coordinator would not learn of that marker, so the producer could still commit in the other partitions. The leader
//! therefore searches all coordinators for the producer's transaction. If that contains the partition, the leader aborts it
//! through its coordinator, which bumps the producer epoch and sends a marker to every partition.

use std::collections::{BTreeMap, BTreeSet, HashMap};
use std::sync::Arc;
use std::time::Duration;

use bytes::BytesMut;
use jackdaw_broker_core::TopicPartition;
use jackdaw_broker_core::metadata::names::TRANSACTION_STATE;
use jackdaw_broker_core::txn::State;
use jackdaw_protocol::messages::describe_transactions_response::TransactionState;
use jackdaw_protocol::messages::{
    Decodable, DescribeTransactionsRequest, EndTxnRequest, ListTransactionsRequest, ProducerId, Request, ResponseError,
    StrBytes, TransactionalId,
};
use jackdaw_protocol::placement::probe_keys;

use crate::api::shared::local_dispatch;
use crate::broker::Broker;
use crate::transactions::write_marker::Marker;

/// The first version of EndTxn that bumps the producer epoch.
const END_TXN_VERSION: i16 = 5;

/// A transaction that may still commit.
pub(super) struct LiveTransaction {
    coordinator: i32,
    state: TransactionState,
}

/// Finds the live transactions of these producers, by producer id. Fails unless all partitions of `__transaction_state` are served.
pub(super) async fn find_live(
    broker: &Arc<Broker>,
    producer_ids: BTreeSet<i64>,
) -> Result<HashMap<i64, LiveTransaction>, ResponseError> {
    let mut probes: BTreeMap<i32, Vec<TransactionalId>> = BTreeMap::new();
    if let Some(topic) = broker.topics.image().topic(TRANSACTION_STATE) {
        for (partition, key) in topic.partitions.iter().zip(probe_keys(topic.partitions.len())) {
            probes.entry(partition.leader).or_default().push(TransactionalId(StrBytes::from_string(key)));
        }
    }
    let states = [State::Ongoing, State::PrepareCommit].map(|state| StrBytes::from_static_str(state.name()));
    let list = ListTransactionsRequest::default()
        .with_state_filters(states.into())
        .with_producer_id_filters(producer_ids.into_iter().map(ProducerId).collect());
    let mut live = HashMap::new();
    for (coordinator, probes) in probes {
        let probes = DescribeTransactionsRequest::default().with_transactional_ids(probes);
        check_served(broker, coordinator, &probes).await?;
        let listed = call(broker, coordinator, &list, 0).await?;
        check(listed.error_code)?;
        check_served(broker, coordinator, &probes).await?;
        let ids = listed.transaction_states.into_iter().map(|it| it.transactional_id).collect();
        let describe = DescribeTransactionsRequest::default().with_transactional_ids(ids);
        for state in call(broker, coordinator, &describe, 0).await?.transaction_states {
            check(state.error_code)?;
            live.insert(state.producer_id.0, LiveTransaction { coordinator, state });
        }
    }
    Ok(live)
}

/// Checks that a coordinator serves the partitions of these ids. ListTransactions omits other partitions without an error, such as
/// one that is corrupt, or whose leader has not learned of its election yet.
async fn check_served(
    broker: &Arc<Broker>,
    coordinator: i32,
    probes: &DescribeTransactionsRequest,
) -> Result<(), ResponseError> {
    let states = call(broker, coordinator, probes, 0).await?.transaction_states;
    let is_served = |it: &TransactionState| [0, ResponseError::TransactionalIdNotFound.code()].contains(&it.error_code);
    if states.iter().all(is_served) { Ok(()) } else { Err(ResponseError::CoordinatorNotAvailable) }
}

impl LiveTransaction {
    /// Aborts the whole transaction if `marker` would abort a part of it, and returns one result for each of `partitions`.
    /// Returns `None` if the marker ends another, hanging transaction of the producer, and may be written.
    pub(super) async fn abort_instead(
        &self,
        broker: &Arc<Broker>,
        marker: Marker,
        partitions: &[TopicPartition],
    ) -> Option<Vec<Result<(), ResponseError>>> {
        if !partitions.iter().any(|partition| self.contains(partition)) {
            return None;
        }
        let result = if self.is_in(State::PrepareCommit) {
            Err(ResponseError::ConcurrentTransactions)
        } else if self.is_in(State::Ongoing) && marker.producer_epoch >= self.state.producer_epoch {
            self.abort(broker).await
        } else {
            // The transaction is already aborted, or has a later epoch. A log with records of that epoch rejects the marker.
            return None;
        };
        // The administrator must retry the other partitions without those of this transaction.
        let result_of = |it| if self.contains(it) { result } else { Err(ResponseError::ConcurrentTransactions) };
        Some(partitions.iter().map(result_of).collect())
    }

    fn is_in(&self, state: State) -> bool {
        self.state.transaction_state.as_str() == state.name()
    }

    fn contains(&self, TopicPartition { topic, partition }: &TopicPartition) -> bool {
        self.state.topics.iter().any(|it| it.topic.as_str() == &**topic && it.partitions.contains(partition))
    }

    async fn abort(&self, broker: &Arc<Broker>) -> Result<(), ResponseError> {
        let request = EndTxnRequest::default()
            .with_transactional_id(self.state.transactional_id.clone())
            .with_producer_id(self.state.producer_id)
            .with_producer_epoch(self.state.producer_epoch)
            .with_committed(false);
        check(call(broker, self.coordinator, &request, END_TXN_VERSION).await?.error_code)?;
        tracing::info!(
            id = ?self.state.transactional_id.as_str(),
            "aborted a transaction in all its partitions and fenced its producer: an administrator aborted it in one"
        );
        Ok(())
    }
}

fn check(code: i16) -> Result<(), ResponseError> {
    ResponseError::try_from_code(code).map_or(Ok(()), Err)
}

/// Sends a request to a coordinator, which may be this broker.
async fn call<R: Request>(
    broker: &Arc<Broker>,
    coordinator: i32,
    request: &R,
    version: i16,
) -> Result<R::Response, ResponseError> {
    let attempt = async {
        if coordinator == broker.node_id() {
            let mut body = BytesMut::new();
            request.encode(&mut body, version).map_err(|error| error.to_string())?;
            let mut response = local_dispatch::answer(broker.clone(), R::KEY, version, body.freeze()).await?;
            return R::Response::decode(&mut response, version).map_err(|error| error.to_string());
        }
        let peer = broker.channel.broker(&broker.topics.image(), coordinator);
        let peer = peer.ok_or("a partition of __transaction_state has no leader")?;
        let timeout = Duration::from_millis(broker.config().request_timeout_ms);
        peer.call(request, version, timeout).await.map_err(|error| error.to_string())
    };
    attempt.await.map_err(|error: String| {
        tracing::warn!(coordinator, %error, "rejected an administrator's abort marker: cannot reach a coordinator");
        ResponseError::CoordinatorNotAvailable
    })
}

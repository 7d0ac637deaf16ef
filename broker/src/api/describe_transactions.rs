//! DescribeTransactions, 0 (KIP-664): where the transactions of these ids are, and what they wrote to.

use jackdaw_broker_core::TopicPartition;
use jackdaw_broker_core::txn::{Described, TxnError};
use jackdaw_protocol::messages::describe_transactions_response::{TopicData, TransactionState};
use jackdaw_protocol::messages::{
    DescribeTransactionsRequest, DescribeTransactionsResponse, ProducerId, ResponseError, StrBytes, TopicName,
    TransactionalId,
};
use jackdaw_security::acl::{Operation, ResourceType};

use super::shared::authorization::Viewer;
use super::shared::group::{owned, reply, wire};
use super::shared::response_budget::{ResponseLimit, once};
use super::{Context, Handler, Reply, errors};
use crate::coordinator::Outcome;

impl Handler for DescribeTransactionsRequest {
    fn handle(self, ctx: &Context<'_>) -> Reply<DescribeTransactionsResponse> {
        let ids = once(self.transactional_ids, TransactionalId::clone, |_, _| {});
        let describe = |id: &TransactionalId| {
            if let Err(denied) = ctx.check(Operation::Describe, ResourceType::TransactionalId, id) {
                return Outcome::Now(TransactionState::default().with_error_code(denied.error.code()));
            }
            let viewer = ctx.viewer();
            let described = match id.is_empty() {
                true => {
                    Outcome::Now(Err(TxnError::InvalidRequest("the transactional id must not be empty".to_owned())))
                }
                false => ctx.broker.transactions.describe(&owned(id)),
            };
            described.map(move |answer| state(answer, &viewer))
        };
        let mut limit = ResponseLimit::new(ctx);
        reply(Outcome::all(ids.iter().map(describe).collect()), move |answers| {
            let states = ids.into_iter().zip(answers).map(|(id, state)| {
                limit.admit(|| state.with_transactional_id(id.clone())).unwrap_or_else(|too_large| {
                    TransactionState::default().with_error_code(too_large.error().code()).with_transactional_id(id)
                })
            });
            DescribeTransactionsResponse::default().with_transaction_states(states.collect())
        })
    }
}

fn state(answer: Result<Option<Described>, TxnError>, viewer: &Viewer) -> TransactionState {
    let state = TransactionState::default();
    let described = match answer {
        Ok(Some(described)) => described,
        Ok(None) => return state.with_error_code(ResponseError::TransactionalIdNotFound.code()),
        Err(error) => return state.with_error_code(errors::transaction(&error).error.code()),
    };
    let seen = |topic: &&[TopicPartition]| viewer.sees_topic(&topic[0].topic);
    let topics = described.partitions.chunk_by(|a, b| a.topic == b.topic).filter(seen).map(|topic| {
        TopicData::default()
            .with_topic(TopicName(wire(&topic[0].topic)))
            .with_partitions(topic.iter().map(|it| it.partition).collect())
    });
    state
        .with_transaction_state(StrBytes::from_static_str(described.state.name()))
        .with_transaction_timeout_ms(described.timeout_ms)
        .with_transaction_start_time_ms(described.started_ms)
        .with_producer_id(ProducerId(described.producer_id))
        .with_producer_epoch(described.producer_epoch)
        .with_topics(topics.collect())
}

//! ListTransactions, 0 to 2 (KIP-664): the transactional ids that this broker coordinates. Version 1 adds a filter for how long
//! their transactions take (KIP-994), 2 one for their names (KIP-1152).
//!
//! An id without a transaction began none, which counts as very long ago. A name must match as a whole.

use jackdaw_broker_core::txn::{Listed, State};
use jackdaw_protocol::messages::list_transactions_response::TransactionState;
use jackdaw_protocol::messages::{
    ListTransactionsRequest, ListTransactionsResponse, ProducerId, ResponseError, StrBytes, TransactionalId,
};
use jackdaw_security::acl::{Operation, ResourceType};
use regex_lite::{Regex, RegexBuilder};

use super::shared::group::wire;
use super::shared::response_budget::ResponseLimit;
use super::{Context, Handler, Reply, errors};

/// Kafka's states that no transaction is ever seen in here.
const PASSING: [&str; 2] = ["PrepareEpochFence", "Dead"];
/// The largest program that a pattern may become, in bytes: it runs over every id.
const PATTERN_BYTES: usize = 32 << 10;

impl Handler for ListTransactionsRequest {
    fn handle(self, ctx: &Context<'_>) -> Reply<ListTransactionsResponse> {
        let refused =
            |error: ResponseError| Reply::Now(ListTransactionsResponse::default().with_error_code(error.code()));
        let Ok(names) = names(self.transactional_id_pattern.as_deref().unwrap_or_default()) else {
            return refused(ResponseError::InvalidRegularExpression);
        };
        let listed = match ctx.broker.transactions.list() {
            Ok(listed) => listed,
            Err(error) => return refused(errors::transaction(&error).error),
        };
        let now_ms = ctx.broker.clock.now_ms();
        let selected = listed.into_iter().filter(|listed| {
            selects(&self, listed, now_ms) && names.as_ref().is_none_or(|names| names.is_match(&listed.id))
        });
        let is_seen =
            |listed: &Listed| ctx.would_be_allowed(Operation::Describe, ResourceType::TransactionalId, &listed.id);
        let states = selected.filter(is_seen).map(|listed| {
            TransactionState::default()
                .with_transactional_id(TransactionalId(wire(&listed.id)))
                .with_producer_id(ProducerId(listed.producer_id))
                .with_transaction_state(StrBytes::from_static_str(listed.state.name()))
        });
        let answer = match ResponseLimit::new(ctx).collect(states) {
            Ok(states) => ListTransactionsResponse::default().with_transaction_states(states),
            Err(too_large) => return refused(too_large.error()),
        };
        let mut unknown = self.state_filters;
        unknown.retain(|state| !is_known(state));
        Reply::Now(answer.with_unknown_state_filters(unknown))
    }
}

fn is_known(state: &str) -> bool {
    PASSING.contains(&state) || State::ALL.iter().any(|known| known.name() == state)
}

/// What the filters say but for that of names. Empty ones select everything.
fn selects(request: &ListTransactionsRequest, listed: &Listed, now_ms: i64) -> bool {
    let (states, producers) = (&request.state_filters, &request.producer_id_filters);
    let took_ms = now_ms.saturating_sub(listed.started_ms);
    (states.is_empty() || states.iter().any(|state| state.as_str() == listed.state.name()))
        && (producers.is_empty() || producers.contains(&ProducerId(listed.producer_id)))
        && (request.duration_filter < 0 || took_ms > request.duration_filter)
}

/// `None` selects all names.
fn names(pattern: &str) -> Result<Option<Regex>, regex_lite::Error> {
    if pattern.is_empty() {
        return Ok(None);
    }
    let build = |pattern: &str| RegexBuilder::new(pattern).size_limit(PATTERN_BYTES).build();
    // By itself first: it must not reach out of the brackets.
    build(pattern)?;
    build(&format!(r"\A(?:{pattern})\z")).map(Some)
}

#[cfg(test)]
mod tests;

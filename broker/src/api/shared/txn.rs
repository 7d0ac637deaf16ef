//! Conversions between the wire types and the types of the transaction coordinator.

use std::sync::Arc;

use jackdaw_broker_core::metadata::names::TRANSACTION_STATE;
use jackdaw_broker_core::txn::{TransactionalId, TxnError};
use jackdaw_protocol::messages::ResponseError;

use crate::api::{Context, errors};
use crate::control_plane::auto_create;

/// The code of a refusal. Clients of versions before `fenced_since` know PRODUCER_FENCED by the name INVALID_PRODUCER_EPOCH.
pub(crate) fn refusal(error: &TxnError, version: i16, fenced_since: i16) -> ResponseError {
    match errors::transaction(error).error {
        ResponseError::ProducerFenced if version < fenced_since => ResponseError::InvalidProducerEpoch,
        error => error,
    }
}

/// An id that outlives the request.
pub(crate) fn owned(id: &str) -> TransactionalId {
    Arc::from(id)
}

/// Makes `__transaction_state`, if this broker may, and opens what it leads of it; else the controller is asked for it, and
/// the client comes again.
pub(crate) fn ensure_topic(ctx: &Context<'_>) -> Result<(), TxnError> {
    let broker = ctx.broker;
    auto_create::check_coordinators_topic(broker, TRANSACTION_STATE).map_err(TxnError::NotAvailable)?;
    broker.blocking(|| broker.transactions.ensure_open(&broker.topics, broker.cluster.is_alone()))
}

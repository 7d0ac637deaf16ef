//! InitProducerId, 0 to 5: an id for an idempotent producer (KIP-98), or the ownership of a transactional id.
//!
//! Version 3 lets a producer name the id it has (KIP-360); without a transactional id it gets a new one. Version 4 knows
//! PRODUCER_FENCED.

use std::sync::Arc;

use jackdaw_broker_core::txn::shard::Requester;
use jackdaw_broker_core::txn::{InitProducer, TransactionalId, TxnError};
use jackdaw_protocol::messages::{
    InitProducerIdRequest, InitProducerIdResponse, ProducerId, Request as _, ResponseError,
};
use jackdaw_security::acl::{Operation, ResourceType};

use super::shared::txn::{owned, refusal};
use super::{ConnectionInfo, Context, Handler, Reply};
use crate::broker::Broker;
use crate::control_plane::producer_ids;

const NO_ID: i64 = -1;
const NO_EPOCH: i16 = -1;
const FENCED_SINCE: i16 = 4;

impl Handler for InitProducerIdRequest {
    fn handle(self, ctx: &Context<'_>) -> Reply<InitProducerIdResponse> {
        let (broker, version) = (ctx.broker.clone(), ctx.api_version);
        let denied = match &self.transactional_id {
            Some(id) if !ctx.is_allowed(Operation::Write, ResourceType::TransactionalId, id) => {
                Some(ResponseError::TransactionalIdAuthorizationFailed)
            }
            None if !ctx.may_write_idempotently() => Some(ResponseError::ClusterAuthorizationFailed),
            _ => None,
        };
        if let Some(denied) = denied {
            return Reply::Now(refused(denied));
        }
        let current = (self.producer_id.0, self.producer_epoch);
        if (current.0 == NO_ID) != (current.1 == NO_EPOCH) {
            return Reply::Now(refused(ResponseError::InvalidRequest));
        }
        match self.transactional_id {
            None => Reply::later(async move {
                match producer_ids::next(&broker).await {
                    Ok(id) => given(id, 0),
                    Err(error) => unavailable(&error),
                }
            }),
            Some(id) if id.is_empty() => Reply::Now(refused(ResponseError::InvalidRequest)),
            Some(id) => {
                let init = InitProducer {
                    timeout_ms: self.transaction_timeout_ms,
                    current: (current.0 != NO_ID).then_some(current),
                    fresh_id: None,
                };
                let id = owned(&id);
                Reply::later(transactional(broker, ctx.connection.clone(), id, init, version))
            }
        }
    }
}

async fn transactional(
    broker: Arc<Broker>,
    connection: Arc<ConnectionInfo>,
    id: TransactionalId,
    init: InitProducer,
    version: i16,
) -> InitProducerIdResponse {
    let may_write = |id: &str| {
        let api_key = InitProducerIdRequest::KEY;
        let ctx = Context { broker: &broker, connection: &connection, client_id: None, api_key, api_version: version };
        ctx.would_be_allowed(Operation::Write, ResourceType::TransactionalId, id)
    };
    let principal = connection.share_holder(&broker);
    let requester = principal.as_deref().map(|principal| Requester { principal, may_write: &may_write });
    match broker.transactions.init(requester, &id, init, producer_ids::next(&broker)).await {
        Ok((producer_id, epoch)) => given(producer_id, epoch),
        // The id is new, so no record depends on a retry.
        Err(TxnError::OverBudget(_)) => refused(ResponseError::PolicyViolation),
        Err(error) => refused(refusal(&error, version, FENCED_SINCE)),
    }
}

fn given(id: i64, epoch: i16) -> InitProducerIdResponse {
    InitProducerIdResponse::default().with_producer_id(ProducerId(id)).with_producer_epoch(epoch)
}

/// With the code that every client takes for a reason to try again.
fn unavailable(error: &dyn std::fmt::Display) -> InitProducerIdResponse {
    tracing::warn!(%error, "cannot allocate a producer id");
    refused(ResponseError::CoordinatorLoadInProgress)
}

fn refused(error: ResponseError) -> InitProducerIdResponse {
    InitProducerIdResponse::default()
        .with_error_code(error.code())
        .with_producer_id(ProducerId(NO_ID))
        .with_producer_epoch(NO_EPOCH)
}

//! EndTxn, 0 to 5: commits or aborts. It is answered when the decision is durable; the markers follow.
//!
//! Version 2 knows PRODUCER_FENCED. From 5 on the producer's epoch rises with every end, and the answer names it (KIP-890).

use jackdaw_broker_core::txn::{EndTxn, TxnVersion};
use jackdaw_protocol::messages::{EndTxnRequest, EndTxnResponse, ProducerId};
use jackdaw_security::acl::{Operation, ResourceType};

use super::shared::txn::{owned, refusal};
use super::{Context, Handler, Reply};
use crate::control_plane::producer_ids;

const FENCED_SINCE: i16 = 2;
const EPOCH_RISES_SINCE: i16 = 5;

impl Handler for EndTxnRequest {
    fn handle(self, ctx: &Context<'_>) -> Reply<EndTxnResponse> {
        let (broker, version) = (ctx.broker.clone(), ctx.api_version);
        if let Err(denied) = ctx.check(Operation::Write, ResourceType::TransactionalId, &self.transactional_id) {
            return Reply::Now(EndTxnResponse::default().with_error_code(denied.error.code()));
        }
        let id = owned(&self.transactional_id);
        let end = EndTxn {
            producer_id: self.producer_id.0,
            producer_epoch: self.producer_epoch,
            commit: self.committed,
            version: if version >= EPOCH_RISES_SINCE { TxnVersion::V2 } else { TxnVersion::V0 },
            fresh_id: None,
        };
        Reply::later(async move {
            let response = EndTxnResponse::default();
            match broker.transactions.end(&id, end, producer_ids::next(&broker)).await {
                Ok((producer_id, epoch)) if version >= EPOCH_RISES_SINCE => {
                    response.with_producer_id(ProducerId(producer_id)).with_producer_epoch(epoch)
                }
                Ok(_) => response,
                Err(error) => response.with_error_code(refusal(&error, version, FENCED_SINCE).code()),
            }
        })
    }
}

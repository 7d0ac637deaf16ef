//! SyncSchemas, 0: a node reads `_schemas` from its leader, or appends to it if it has read all of it. The API is specific to
//! Jackdaw.

use jackdaw_protocol::messages::{SyncSchemasRequest, SyncSchemasResponse};
use jackdaw_security::acl::Operation;

use super::errors::Failure;
use super::{Context, Handler, Reply};
use crate::schemas::leader;

impl Handler for SyncSchemasRequest {
    fn handle(self, ctx: &Context<'_>) -> Reply<SyncSchemasResponse> {
        if let Err(denied) = ctx.check_cluster(Operation::ClusterAction) {
            return Reply::Now(failed(denied));
        }
        let served = leader::serve(ctx.broker.clone(), self);
        Reply::later(async move { served.await.unwrap_or_else(failed) })
    }
}

fn failed(failure: Failure) -> SyncSchemasResponse {
    let message = failure.reason().into();
    SyncSchemasResponse::default().with_error_code(failure.error.code()).with_error_message(Some(message))
}

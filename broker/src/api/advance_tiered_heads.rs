//! AdvanceTieredHeads, 0: leaders commit uploads and log start offsets of tiered partitions. Only the controller serves it.
//! The API is specific to Jackdaw.

use jackdaw_broker_core::controller::tiered;
use jackdaw_broker_core::metadata::catalog::Catalog;
use jackdaw_protocol::messages::advance_tiered_heads_response::TieredHeadResult;
use jackdaw_protocol::messages::{AdvanceTieredHeadsRequest, AdvanceTieredHeadsResponse, ResponseError};
use jackdaw_security::acl::Operation;

use super::{Context, Handler, Reply, errors};
use crate::tiering::heads::{MAX_PARTITIONS, code, decode};

impl Handler for AdvanceTieredHeadsRequest {
    fn handle(self, ctx: &Context<'_>) -> Reply<AdvanceTieredHeadsResponse> {
        let failed = |error: ResponseError| AdvanceTieredHeadsResponse::default().with_error_code(error.code());
        Reply::Now(apply(&self, ctx).unwrap_or_else(failed))
    }
}

fn apply(request: &AdvanceTieredHeadsRequest, ctx: &Context<'_>) -> Result<AdvanceTieredHeadsResponse, ResponseError> {
    ctx.check_cluster(Operation::ClusterAction).map_err(|denied| denied.error)?;
    if request.partitions.len() > MAX_PARTITIONS {
        return Err(ResponseError::InvalidRequest);
    }
    let advances: Vec<_> = request.partitions.iter().map(decode).collect();
    let decide = |catalog: &Catalog| {
        let image = catalog.image();
        if image.broker_of_epoch(request.broker_id, request.broker_epoch).is_none() {
            return (Vec::new(), Err(ResponseError::StaleBrokerEpoch));
        }
        let (records, results) = tiered::decide(image, request.broker_id, &advances);
        let version = image.version + records.len() as u64;
        (records, Ok((version, results)))
    };
    let decided = ctx.broker.blocking(|| ctx.broker.topics.store().change(decide));
    let (version, results) = decided.map_err(|error| errors::change(&error).error)??;
    let partitions = results.into_iter().map(|result| TieredHeadResult::default().with_error_code(code(result)));
    Ok(AdvanceTieredHeadsResponse::default()
        .with_metadata_version(version as i64)
        .with_partitions(partitions.collect()))
}

//! AdvanceTieredHeads, 0: leaders commit uploads and log start offsets of tiered partitions. Only the controller serves it.
//! The API is specific to Jackdaw.
//!
//! Replicas delete the local copy of a committed upload, so the controller first renews the cluster's claim to the bucket.

use std::sync::Arc;
use std::time::Duration;

use jackdaw_broker_core::controller::tiered::{self, Advance, Change};
use jackdaw_broker_core::metadata::catalog::Catalog;
use jackdaw_broker_core::metadata::tiered::Owner;
use jackdaw_protocol::messages::advance_tiered_heads_response::TieredHeadResult;
use jackdaw_protocol::messages::{AdvanceTieredHeadsRequest, AdvanceTieredHeadsResponse, ResponseError};
use jackdaw_security::acl::Operation;

use super::{Context, Handler, Reply, errors};
use crate::broker::Broker;
use crate::spawn;
use crate::tiering::heads::{MAX_PARTITIONS, code, decode};
use crate::tiering::tasks::bucket::renewal;

/// How long a response waits for the store. Brokers of earlier releases send ISR changes over the same connection.
const MAX_WAIT: Duration = Duration::from_secs(2);

type Outcome = Result<AdvanceTieredHeadsResponse, ResponseError>;

impl Handler for AdvanceTieredHeadsRequest {
    fn handle(self, ctx: &Context<'_>) -> Reply<AdvanceTieredHeadsResponse> {
        let failed = |error: ResponseError| AdvanceTieredHeadsResponse::default().with_error_code(error.code());
        if let Err(denied) = ctx.check_cluster(Operation::ClusterAction) {
            return Reply::Now(failed(denied.error));
        }
        if self.partitions.len() > MAX_PARTITIONS {
            return Reply::Now(failed(ResponseError::InvalidRequest));
        }
        let advances: Vec<_> = self.partitions.iter().map(decode).collect();
        if !advances.iter().any(|advance| matches!(advance.change, Change::Upload(_))) {
            return Reply::Now(apply(ctx.broker, &self, &advances, |_| true).unwrap_or_else(failed));
        }
        // The task outlives the response, so that with a slow store a retry finds its upload committed.
        let task = spawn::task(renew_and_apply(ctx.broker.clone(), self, advances));
        Reply::later(async move {
            match tokio::time::timeout(MAX_WAIT, task).await {
                Ok(Ok(outcome)) => outcome.unwrap_or_else(failed),
                _ => failed(ResponseError::RequestTimedOut),
            }
        })
    }
}

async fn renew_and_apply(broker: Arc<Broker>, request: AdvanceTieredHeadsRequest, advances: Vec<Advance>) -> Outcome {
    let catalog = broker.topics.store().active_catalog().map_err(|error| errors::change(&error).error)?;
    let owner = catalog.image().tiered.owner;
    let has_changes = !tiered::decide(catalog.image(), request.broker_id, &advances).0.is_empty();
    let is_renewed = match broker.tiering.as_deref() {
        // The task of renewals retries, and reports the error.
        Some(tiering) if has_changes => renewal::renew(&broker, tiering, owner).await.is_ok(),
        _ => false,
    };
    apply(&broker, &request, &advances, |current| is_renewed && current == owner)
}

fn apply(
    broker: &Broker,
    request: &AdvanceTieredHeadsRequest,
    advances: &[Advance],
    may_change: impl Fn(Owner) -> bool,
) -> Outcome {
    let decide = |catalog: &Catalog| {
        let image = catalog.image();
        if image.broker_of_epoch(request.broker_id, request.broker_epoch).is_none() {
            return (Vec::new(), Err(ResponseError::StaleBrokerEpoch));
        }
        let (records, results) = tiered::decide(image, request.broker_id, advances);
        if !records.is_empty() && !may_change(image.tiered.owner) {
            return (Vec::new(), Err(ResponseError::KafkaStorageError));
        }
        let version = image.version + records.len() as u64;
        (records, Ok((version, results)))
    };
    let decided = broker.blocking(|| broker.topics.store().change(decide));
    let (version, results) = decided.map_err(|error| errors::change(&error).error)??;
    let partitions = results.into_iter().map(|result| TieredHeadResult::default().with_error_code(code(result)));
    Ok(AdvanceTieredHeadsResponse::default()
        .with_metadata_version(version as i64)
        .with_partitions(partitions.collect()))
}

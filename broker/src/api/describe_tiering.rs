//! DescribeTiering, 0: the state of tiered storage on this node, with the sizes and the upload lag of the partitions that it
//! leads. The API is specific to Jackdaw.
//!
//! The response is built on a blocking thread. It sends no request to the object store.
//!
//! Other brokers send [`fields::WANTS_LOCAL_LOGS`] before tiering is disabled. It is ignored without CLUSTER_ACTION on the cluster.
//! Our tools send [`fields::WANTS_STORE_REPORT`] for the [`report`].

mod report;

use std::collections::HashSet;

use jackdaw_broker_core::metadata::image::Image;
use jackdaw_protocol::extensions::fields::{self, Extended};
use jackdaw_protocol::messages::describe_tiering_response::{DescribedTieredPartition, DescribedTieredTopic};
use jackdaw_protocol::messages::{DescribeTieringRequest, DescribeTieringResponse, ResponseError, TopicName};
use jackdaw_security::acl::{Operation, ResourceType};

use super::shared::group::wire;
use super::shared::response_budget::{ResponseLimit, TooLarge};
use super::{Context, Handler, Reply};
use crate::errors;
use crate::partition::Partition;
use crate::tiering::Tiering;
use crate::tiering::disabling::local_logs;
use crate::topics::Topic;

impl Handler for DescribeTieringRequest {
    fn handle(self, ctx: &Context<'_>) -> Reply<DescribeTieringResponse> {
        if self.has_field(fields::WANTS_LOCAL_LOGS) && ctx.check_cluster(Operation::ClusterAction).is_ok() {
            let logs = local_logs(ctx.broker.clone(), self.field(fields::WANTS_LOCAL_LOGS).unwrap_or_default());
            return Reply::later(async move {
                DescribeTieringResponse::default().with_field(fields::LOCAL_LOGS, logs.await)
            });
        }
        let failed = |error: ResponseError| DescribeTieringResponse::default().with_error_code(error.code());
        if let Err(denied) = ctx.check_cluster(Operation::Describe) {
            return Reply::Now(failed(denied.error));
        }
        let response = ctx.offload(move |ctx| describe(ctx, &self));
        Reply::later(async move {
            match response.await {
                Some(response) => response.unwrap_or_else(|too_large| failed(too_large.error())),
                None => failed(errors::job_failed()),
            }
        })
    }
}

fn describe(ctx: &Context<'_>, request: &DescribeTieringRequest) -> Result<DescribeTieringResponse, TooLarge> {
    let names: HashSet<&str> = request.topics.iter().map(|name| name.as_str()).collect();
    let is_wanted = |topic: &Topic| {
        let name: &str = topic.name();
        (names.is_empty() || names.contains(name))
            && ctx.would_be_allowed(Operation::Describe, ResourceType::Topic, name)
    };
    let mut limit = ResponseLimit::new(ctx);
    let response = tiers(ctx, is_wanted, &mut limit)?;
    let report = request.field(fields::WANTS_STORE_REPORT).and_then(|()| report::of(ctx.broker, is_wanted, &mut limit));
    Ok(response.with_field(fields::STORE_REPORT, report))
}

fn tiers(
    ctx: &Context<'_>,
    is_wanted: impl Fn(&Topic) -> bool,
    limit: &mut ResponseLimit,
) -> Result<DescribeTieringResponse, TooLarge> {
    let Some(tiering) = ctx.broker.tiering.as_deref() else { return Ok(DescribeTieringResponse::default()) };
    let (registry, now_ms) = (ctx.broker.topics.registry(), ctx.broker.clock.now_ms());
    let image = &registry.image;
    let topics = image.tiered.topics().filter_map(|id| registry.topic_by_id(id));
    let topics = topics.filter(|topic| topic.config.remote.enabled && is_wanted(topic)).map(|topic| {
        let led = topic.partitions().filter(|partition| partition.is_leader());
        DescribedTieredTopic::default()
            .with_name(TopicName(wire(topic.name())))
            .with_is_copy_disabled(topic.config.remote.copy_disabled)
            .with_partitions(led.map(|led| partition(tiering, image, led, now_ms)).collect())
    });
    let may_describe = |name: &str| ctx.would_be_allowed(Operation::Describe, ResourceType::Topic, name);
    let checkpoint_age_ms = tiering.checkpoints.age_ms(now_ms).filter(|_| ctx.broker.cluster.is_active_controller());
    Ok(DescribeTieringResponse::default()
        .with_is_enabled(true)
        .with_is_fenced(image.tiered.owner.fenced)
        .with_store_error(tiering.remote.store().stats().last_error.as_deref().map(wire))
        .with_checkpoint_age_ms(checkpoint_age_ms.unwrap_or(-1))
        .with_checkpoint_error(tiering.checkpoints.error_for(may_describe).as_deref().map(wire))
        .with_topics(limit.collect(topics)?))
}

fn partition(tiering: &Tiering, image: &Image, partition: &Partition, now_ms: i64) -> DescribedTieredPartition {
    let (id, index, log) = (partition.topic_id(), partition.index(), partition.log());
    let head = image.tiered.head(id, index).filter(|head| !head.is_empty());
    let progress = tiering.progress.partition(id, index);
    let size = |bytes: u64| i64::try_from(bytes).unwrap_or(i64::MAX);
    DescribedTieredPartition::default()
        .with_index(index)
        .with_local_start_offset(log.local_start_offset())
        .with_tiered_end_offset(head.map_or(-1, |head| head.end))
        .with_local_bytes(size(log.size_bytes()))
        .with_remote_bytes(head.map_or(0, |head| size(head.bytes)))
        .with_pending_bytes(log.untiered_bytes(head.map_or(0, |head| head.end)).map_or(-1, size))
        .with_lag_ms(progress.as_ref().map_or(0, |progress| now_ms.saturating_sub(progress.pending_since_ms).max(0)))
        .with_error(progress.and_then(|progress| progress.error).as_deref().map(wire))
}

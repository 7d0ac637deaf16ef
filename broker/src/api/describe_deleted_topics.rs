//! DescribeDeletedTopics, 0: the topics that can be undeleted, with this broker's copies of their partitions. The API is specific to
//! Jackdaw. The response is built on a blocking thread. If the request selects topics, its cost does not depend on the others.

use std::collections::BTreeSet;

use jackdaw_broker_core::config::TopicConfig;
use jackdaw_broker_core::controller::deleted_topics::{is_enabled, retention_ms};
use jackdaw_broker_core::metadata::backups;
use jackdaw_broker_core::metadata::deleted_topics::{self, DeletedTopic};
use jackdaw_broker_core::metadata::image::Image;
use jackdaw_protocol::messages::describe_deleted_topics_response::{
    DeletedLog, DescribedDeletedPartition, DescribedDeletedTopic,
};
use jackdaw_protocol::messages::{DescribeDeletedTopicsRequest, DescribeDeletedTopicsResponse, ResponseError};
use jackdaw_security::acl::{Operation, ResourceType};
use uuid::Uuid;

use super::shared::response_budget::ResponseLimit;
use super::shared::topology::topic_name;
use super::{Context, Handler, Reply};
use crate::errors;
use crate::topics::DeletedCopy;

impl Handler for DescribeDeletedTopicsRequest {
    fn handle(self, ctx: &Context<'_>) -> Reply<DescribeDeletedTopicsResponse> {
        let response = ctx.offload(move |ctx| describe(ctx, &self));
        Reply::later(async move {
            let response = response.await.unwrap_or_else(|| Err(errors::job_failed()));
            response.unwrap_or_else(|error| DescribeDeletedTopicsResponse::default().with_error_code(error.code()))
        })
    }
}

fn describe(
    ctx: &Context<'_>,
    request: &DescribeDeletedTopicsRequest,
) -> Result<DescribeDeletedTopicsResponse, ResponseError> {
    let (image, config) = (ctx.broker.topics.image(), ctx.broker.config());
    let response = DescribeDeletedTopicsResponse::default()
        .with_metadata_version(image.version.cast_signed())
        .with_is_enabled(is_enabled(&image, &config))
        .with_retention_ms(retention_ms(&image, &config));
    if !request.include_topics {
        let mut dirs = ctx.broker.topics.dirs().iter().filter(|dir| dir.is_available());
        return Ok(response.with_is_short_of_space(dirs.any(|it| it.dir().is_short_of_space().unwrap_or(false))));
    }
    let is_selective = !(request.names.is_empty() && request.topic_ids.is_empty());
    let topics = if is_selective { selected(&image, request) } else { deleted_topics::all(&image).collect() };
    let topics = topics
        .into_iter()
        .filter(|(_, topic)| ctx.would_be_allowed(Operation::Describe, ResourceType::Topic, &topic.name))
        .map(|(id, topic)| match request.omit_partitions {
            true => identified(id, topic),
            false => {
                described(ctx, id, topic).with_is_past_retention(is_selective && is_past_retention(ctx, id, topic))
            }
        });
    Ok(response.with_topics(ResponseLimit::new(ctx).collect(topics).map_err(|too_large| too_large.error())?))
}

/// Each topic once, the oldest deletion first.
fn selected<'a>(image: &'a Image, request: &DescribeDeletedTopicsRequest) -> Vec<(Uuid, &'a DeletedTopic)> {
    let names = BTreeSet::from_iter(request.names.iter().map(|name| name.as_str()));
    let ids = names.into_iter().flat_map(|name| deleted_topics::named(image, name));
    let ids = BTreeSet::from_iter(ids.chain(request.topic_ids.iter().copied()));
    let mut topics = Vec::from_iter(ids.into_iter().filter_map(|id| Some((id, deleted_topics::get(image, id)?))));
    topics.sort_by_key(|(_, topic)| topic.deleted_ms);
    topics
}

fn identified(id: Uuid, topic: &DeletedTopic) -> DescribedDeletedTopic {
    let name = topic_name(&topic.name);
    DescribedDeletedTopic::default().with_name(name).with_topic_id(id).with_deleted_ms(topic.deleted_ms)
}

fn is_past_retention(ctx: &Context<'_>, id: Uuid, topic: &DeletedTopic) -> bool {
    let config = TopicConfig::resolve(&topic.configs, &ctx.broker.config()).shared_log();
    let horizon_ms = ctx.broker.clock.now_ms().saturating_sub(config.retention_ms);
    let is_past = |index| {
        // Only the bucket has the age of tiered records, so they count as past.
        topic.tiered.head(id, index).is_some_and(|head| !head.is_empty())
            || DeletedCopy::first_timestamp(ctx.broker.topics.dirs(), (id, index), config.retention_from_arrival)
                .is_some_and(|ms| ms < horizon_ms)
    };
    config.delete && config.retention_ms >= 0 && (0..).take(topic.partitions.len()).any(is_past)
}

fn described(ctx: &Context<'_>, id: Uuid, topic: &DeletedTopic) -> DescribedDeletedTopic {
    let dirs = ctx.broker.topics.dirs();
    let log = |DeletedCopy { committed, kept, .. }| {
        DeletedLog::default()
            .with_log_start_offset(committed.start)
            .with_high_watermark(committed.end)
            .with_kept_start_offset(kept.start)
            .with_kept_end_offset(kept.end)
    };
    let partitions = (0..).zip(&topic.partitions).map(|(index, partition)| {
        let copy = DeletedCopy::find(dirs, topic, (id, index));
        let head = topic.tiered.head(id, index).filter(|head| !head.is_empty());
        let in_bucket = head.or_else(|| backups::of(&topic.tiered, id, index));
        DescribedDeletedPartition::default()
            .with_eligible_replicas([&partition.isr[..], &partition.elr].concat())
            .with_copies(Vec::from_iter(copy.filter(|_| partition.replicas.contains(&ctx.broker.node_id())).map(log)))
            .with_remote_records(in_bucket.map_or(0, |it| it.next_offset() - it.log_start))
    });
    let bytes: u64 = (0..).take(topic.partitions.len()).map(|index| DeletedCopy::disk_bytes(dirs, (id, index))).sum();
    identified(id, topic).with_partitions(partitions.collect()).with_disk_bytes(bytes.cast_signed())
}

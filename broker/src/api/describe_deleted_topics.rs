//! DescribeDeletedTopics, 0: the topics that can be undeleted, with this broker's copies of their partitions. The API is specific to
//! Jackdaw. The response is built on a blocking thread.

use jackdaw_broker_core::controller::deleted_topics::{is_enabled, retention_ms};
use jackdaw_broker_core::metadata::deleted_topics::{self, DeletedTopic};
use jackdaw_protocol::messages::describe_deleted_topics_response::{
    DeletedLog, DescribedDeletedPartition, DescribedDeletedTopic,
};
use jackdaw_protocol::messages::{DescribeDeletedTopicsRequest, DescribeDeletedTopicsResponse, ResponseError};
use jackdaw_security::acl::{Operation, ResourceType};
use uuid::Uuid;

use super::shared::response_budget::ResponseLimit;
use super::shared::topology::topic_name;
use super::{Context, Handler, Reply};
use crate::topics::DeletedCopy;

impl Handler for DescribeDeletedTopicsRequest {
    fn handle(self, ctx: &Context<'_>) -> Reply<DescribeDeletedTopicsResponse> {
        let response = ctx.offload(move |ctx| describe(ctx, self.include_topics));
        Reply::later(async move {
            let response = response.await.unwrap_or(Err(ResponseError::UnknownServerError));
            response.unwrap_or_else(|error| DescribeDeletedTopicsResponse::default().with_error_code(error.code()))
        })
    }
}

fn describe(ctx: &Context<'_>, include_topics: bool) -> Result<DescribeDeletedTopicsResponse, ResponseError> {
    let (image, config) = (ctx.broker.topics.image(), ctx.broker.config());
    let topics = deleted_topics::all(&image)
        .take_while(|_| include_topics)
        .filter(|(_, topic)| ctx.would_be_allowed(Operation::Describe, ResourceType::Topic, &topic.name))
        .map(|(id, topic)| described(ctx, id, topic));
    Ok(DescribeDeletedTopicsResponse::default()
        .with_metadata_version(image.version.cast_signed())
        .with_is_enabled(is_enabled(&image, &config))
        .with_retention_ms(retention_ms(&image, &config))
        .with_topics(ResponseLimit::new(ctx).collect(topics).map_err(|too_large| too_large.error())?))
}

fn described(ctx: &Context<'_>, id: Uuid, topic: &DeletedTopic) -> DescribedDeletedTopic {
    let log = |DeletedCopy { committed, kept, .. }| {
        DeletedLog::default()
            .with_log_start_offset(committed.start)
            .with_high_watermark(committed.end)
            .with_kept_start_offset(kept.start)
            .with_kept_end_offset(kept.end)
    };
    let partitions = (0..).zip(&topic.partitions).map(|(index, partition)| {
        let copy = DeletedCopy::find(ctx.broker.topics.dirs(), topic, (id, index));
        DescribedDeletedPartition::default()
            .with_eligible_replicas([&partition.isr[..], &partition.elr].concat())
            .with_copies(Vec::from_iter(copy.filter(|_| partition.replicas.contains(&ctx.broker.node_id())).map(log)))
    });
    DescribedDeletedTopic::default()
        .with_name(topic_name(&topic.name))
        .with_topic_id(id)
        .with_deleted_ms(topic.deleted_ms)
        .with_partitions(partitions.collect())
}

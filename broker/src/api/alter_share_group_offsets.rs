//! AlterShareGroupOffsets, 0: sets the start offsets of a share group without members, and discards the delivery state of those
//! partitions. A missing group is created. Unlike in Kafka, a positive start offset needs the partition's leader.

use jackdaw_broker_core::group::share::Job;
use jackdaw_broker_core::metadata::image::TopicImage;
use jackdaw_broker_core::share::state::UNINITIALIZED_OFFSET;
use jackdaw_protocol::messages::alter_share_group_offsets_request::AlterShareGroupOffsetsRequestPartition as RequestPartition;
use jackdaw_protocol::messages::alter_share_group_offsets_response::{
    AlterShareGroupOffsetsResponsePartition as ResponsePartition, AlterShareGroupOffsetsResponseTopic as ResponseTopic,
};
use jackdaw_protocol::messages::{AlterShareGroupOffsetsRequest, AlterShareGroupOffsetsResponse, ResponseError};
use jackdaw_security::acl::Operation;

use super::errors::{self, Failure};
use super::shared::group::{owned, wire};
use super::shared::response_budget::Room;
use super::shared::share_offsets::{check_group, readable_topic};
use super::{Context, Handler, Reply};
use crate::share::state::jobs::{self, StartOffsets};

const NO_LEADER: &str =
    "the partition's leader did not respond, so the start offset is unchanged: retry when it is online";

impl Handler for AlterShareGroupOffsetsRequest {
    fn handle(self, ctx: &Context<'_>) -> Reply<AlterShareGroupOffsetsResponse> {
        if let Err(failure) = check_group(ctx, Operation::Read, &self.group_id) {
            return Reply::Now(rejected(&failure));
        }
        let (mut offsets, mut topics, mut messages) = (StartOffsets::new(), Vec::new(), Room::for_messages());
        for requested in self.topics {
            let found = readable_topic(ctx, &requested.topic_name);
            let id = found.as_ref().map(|topic| topic.id).unwrap_or_default();
            let partitions = requested.partitions.iter().map(|requested| {
                let mut partition = ResponsePartition::default().with_partition_index(requested.partition_index);
                match found.clone().and_then(|topic| check_partition(&topic, requested)) {
                    Ok(()) => offsets.extend([((id, requested.partition_index), requested.start_offset)]),
                    Err(failure) => fail(&mut partition, &failure, &mut messages),
                }
                partition
            });
            let topic = ResponseTopic::default().with_topic_id(id).with_partitions(partitions.collect());
            topics.push(topic.with_topic_name(requested.topic_name));
        }
        if offsets.is_empty() {
            return Reply::Now(AlterShareGroupOffsetsResponse::default().with_responses(topics));
        }
        let principal = ctx.connection.principal().name.clone();
        let altered = jobs::alter(ctx.broker.clone(), principal, owned(&self.group_id), offsets, Job::Alter);
        Reply::later(async move {
            let report = match altered.await {
                Ok(report) => report,
                Err(error) => return rejected(&errors::group(&error)),
            };
            for topic in &mut topics {
                for partition in &mut topic.partitions {
                    let id = (topic.topic_id, partition.partition_index);
                    if report.leaderless.contains(&id) {
                        fail(
                            partition,
                            &Failure::with(ResponseError::LeaderNotAvailable, NO_LEADER.to_owned()),
                            &mut messages,
                        );
                    } else if let Some(error) = report.failures.get(&id) {
                        fail(partition, &errors::share_state(error), &mut messages);
                    }
                }
            }
            AlterShareGroupOffsetsResponse::default().with_responses(topics)
        })
    }
}

fn check_partition(topic: &TopicImage, partition: &RequestPartition) -> Result<(), Failure> {
    if !usize::try_from(partition.partition_index).is_ok_and(|index| index < topic.partitions.len()) {
        return Err(ResponseError::UnknownTopicOrPartition.into());
    }
    if partition.start_offset < UNINITIALIZED_OFFSET {
        let message = format!("start offset {} is negative", partition.start_offset);
        return Err(Failure::with(ResponseError::InvalidRequest, message));
    }
    Ok(())
}

fn fail(partition: &mut ResponsePartition, failure: &Failure, messages: &mut Room) {
    (partition.error_code, partition.error_message) = (failure.error.code(), messages.message(failure));
}

fn rejected(failure: &Failure) -> AlterShareGroupOffsetsResponse {
    AlterShareGroupOffsetsResponse::default()
        .with_error_code(failure.error.code())
        .with_error_message(failure.message.as_deref().map(wire))
}

//! OffsetDelete, 0: forgets committed offsets of topics that no member of the group reads any more (KIP-496).

use jackdaw_broker_core::TopicPartition;
use jackdaw_protocol::messages::offset_delete_response::{OffsetDeleteResponsePartition, OffsetDeleteResponseTopic};
use jackdaw_protocol::messages::{OffsetDeleteRequest, OffsetDeleteResponse, ResponseError};
use jackdaw_security::acl::{Operation, ResourceType};

use super::errors;
use super::shared::group::{owned, reply};
use super::{Context, Handler, Reply};

impl Handler for OffsetDeleteRequest {
    fn handle(self, ctx: &Context<'_>) -> Reply<OffsetDeleteResponse> {
        if let Err(denied) = ctx.check(Operation::Delete, ResourceType::Group, &self.group_id) {
            return Reply::Now(OffsetDeleteResponse::default().with_error_code(denied.error.code()));
        }
        if self.group_id.is_empty() {
            return Reply::Now(OffsetDeleteResponse::default().with_error_code(ResponseError::InvalidGroupId.code()));
        }
        let mut wanted: Vec<TopicPartition> = Vec::new();
        let mut response = OffsetDeleteResponse::default();
        let mut places = Vec::new();
        for topic in &self.topics {
            let allowed = ctx.check(Operation::Read, ResourceType::Topic, &topic.name);
            let known = ctx.broker.topics.topic(&topic.name);
            let partitions = known.map_or(0, |known| known.image.partitions.len());
            let name = owned(&topic.name);
            let mut answers = Vec::with_capacity(topic.partitions.len());
            for partition in &topic.partitions {
                let index = partition.partition_index;
                let mut answer = OffsetDeleteResponsePartition::default().with_partition_index(index);
                if let Err(denied) = &allowed {
                    answer.error_code = denied.error.code();
                } else if usize::try_from(index).is_ok_and(|index| index < partitions) {
                    places.push((response.topics.len(), answers.len()));
                    wanted.push(TopicPartition::new(name.clone(), index));
                } else {
                    answer.error_code = ResponseError::UnknownTopicOrPartition.code();
                }
                answers.push(answer);
            }
            let topic = OffsetDeleteResponseTopic::default().with_name(topic.name.clone()).with_partitions(answers);
            response.topics.push(topic);
        }
        let outcome = ctx.broker.groups.delete_partition_offsets(&owned(&self.group_id), &wanted);
        reply(outcome, move |answer| match answer {
            Err(error) => OffsetDeleteResponse::default().with_error_code(errors::group(&error).error.code()),
            Ok(verdicts) => {
                for ((topic, partition), verdict) in places.into_iter().zip(verdicts) {
                    if let Err(error) = verdict {
                        response.topics[topic].partitions[partition].error_code = errors::group(&error).error.code();
                    }
                }
                response
            }
        })
    }
}

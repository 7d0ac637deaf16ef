//! OffsetForLeaderEpoch, 0 to 4: where an epoch of leadership ended in the log, by which a consumer notices that what it
//! has read was lost (KIP-320). Version 1 returns the epoch too, 2 adds the current leader epoch, 3 the replica id.

use jackdaw_protocol::messages::offset_for_leader_epoch_request::OffsetForLeaderPartition;
use jackdaw_protocol::messages::offset_for_leader_epoch_response::{EpochEndOffset, OffsetForLeaderTopicResult};
use jackdaw_protocol::messages::{OffsetForLeaderEpochRequest, OffsetForLeaderEpochResponse, ResponseError};
use jackdaw_security::acl::{CLUSTER, Operation, ResourceType};

use super::errors;
use super::{Context, Handler, Reply};

impl Handler for OffsetForLeaderEpochRequest {
    fn handle(self, ctx: &Context<'_>) -> Reply<OffsetForLeaderEpochResponse> {
        // Replicas ask too.
        let may_all = ctx.would_be_allowed(Operation::ClusterAction, ResourceType::Cluster, CLUSTER);
        let topics = self.topics.into_iter().map(|topic| {
            let is_allowed = may_all || ctx.is_allowed(Operation::Describe, ResourceType::Topic, &topic.topic);
            let allowed = if is_allowed { Ok(()) } else { Err(ResponseError::TopicAuthorizationFailed) };
            let partitions = topic.partitions.iter().map(|asked| {
                let answer = EpochEndOffset::default().with_partition(asked.partition);
                match allowed.and_then(|()| end_offset(&topic.topic, asked, ctx)) {
                    Ok(Some((epoch, end))) => answer.with_leader_epoch(epoch).with_end_offset(end),
                    Ok(None) => answer.with_leader_epoch(-1).with_end_offset(-1),
                    // Only Kafka 0.11 and 1.x send version 0, and the former does not know this code.
                    Err(ResponseError::KafkaStorageError) if ctx.api_version == 0 => {
                        answer.with_error_code(ResponseError::NotLeaderOrFollower.code())
                    }
                    Err(error) => answer.with_error_code(error.code()).with_leader_epoch(-1).with_end_offset(-1),
                }
            });
            let partitions = partitions.collect();
            OffsetForLeaderTopicResult::default().with_topic(topic.topic).with_partitions(partitions)
        });
        Reply::Now(OffsetForLeaderEpochResponse::default().with_topics(topics.collect()))
    }
}

/// The largest epoch not above the one asked for, and where it ended; none if the log knows none.
fn end_offset(
    topic: &str,
    asked: &OffsetForLeaderPartition,
    ctx: &Context<'_>,
) -> Result<Option<(i32, i64)>, ResponseError> {
    let partition = ctx.broker.topics.find(topic, asked.partition).map_err(errors::find)?;
    partition.check_leader(asked.current_leader_epoch).map_err(|error| errors::not_served(&error))?;
    partition.known_epoch_end(asked.leader_epoch).map_err(|error| errors::not_served(&error))
}

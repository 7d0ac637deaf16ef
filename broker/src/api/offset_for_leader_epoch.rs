//! OffsetForLeaderEpoch, 0 to 4: where an epoch of leadership ended in the log, by which a consumer notices that what it
//! has read was lost (KIP-320). Version 1 returns the epoch too, 2 adds the current leader epoch, 3 the replica id.
//!
//! For a consumer, a mirrored epoch includes the control batches that follow it, such as those of the stop. franz-go takes its
//! epoch only from records, so it would report their offsets as lost after every promotion.

use std::collections::HashMap;
use std::sync::Arc;

use jackdaw_broker_core::controller::mirrors::is_epoch_too_close;
use jackdaw_protocol::messages::offset_for_leader_epoch_request::OffsetForLeaderPartition;
use jackdaw_protocol::messages::offset_for_leader_epoch_response::{EpochEndOffset, OffsetForLeaderTopicResult};
use jackdaw_protocol::messages::{OffsetForLeaderEpochRequest, OffsetForLeaderEpochResponse, ResponseError};
use jackdaw_protocol::records::Batch;
use jackdaw_security::acl::{CLUSTER, Operation, ResourceType};

use super::errors;
use super::{Context, Handler, Reply};
use crate::partition::{Acks, Partition};

const CONSUMER: i32 = -1;
/// Enough for the markers of 200 open transactions.
const CONTROL_BYTES: usize = 16 << 10;

impl Handler for OffsetForLeaderEpochRequest {
    fn handle(self, ctx: &Context<'_>) -> Reply<OffsetForLeaderEpochResponse> {
        // Replicas ask too.
        let may_all = ctx.would_be_allowed(Operation::ClusterAction, ResourceType::Cluster, CLUSTER);
        let (mut topics, mut mirrored) = (Vec::new(), Vec::new());
        let mut confirmations = Acks::default();
        let mut unknown = Vec::new();
        for topic in self.topics {
            let is_allowed = may_all || ctx.is_allowed(Operation::Describe, ResourceType::Topic, &topic.topic);
            let allowed = if is_allowed { Ok(()) } else { Err(ResponseError::TopicAuthorizationFailed) };
            let partitions = topic.partitions.iter().enumerate().map(|(at, asked)| {
                let answer = EpochEndOffset::default().with_partition(asked.partition);
                match allowed.and_then(|()| find_leader(&topic.topic, asked, ctx)) {
                    Ok(partition) => {
                        let Some((epoch, end)) = partition.known_epoch_end(asked.leader_epoch) else {
                            // The consumer will reset its position, but it may have read this epoch from a new leader.
                            partition.add_confirmation(&mut confirmations, unknown.len());
                            unknown.push((topics.len(), at));
                            return answer.with_leader_epoch(-1).with_end_offset(-1);
                        };
                        let is_mirrored = !is_epoch_too_close(partition.leader_epoch(), epoch);
                        if self.replica_id.0 == CONSUMER && is_mirrored && end < partition.log().log_end_offset() {
                            mirrored.push((topics.len(), at, partition));
                        }
                        answer.with_leader_epoch(epoch).with_end_offset(end)
                    }
                    // Only Kafka 0.11 and 1.x send version 0, and the former does not know this code.
                    Err(ResponseError::KafkaStorageError) if ctx.api_version == 0 => {
                        answer.with_error_code(ResponseError::NotLeaderOrFollower.code())
                    }
                    Err(error) => answer.with_error_code(error.code()).with_leader_epoch(-1).with_end_offset(-1),
                }
            });
            let partitions = partitions.collect();
            topics.push(OffsetForLeaderTopicResult::default().with_topic(topic.topic).with_partitions(partitions));
        }
        let mut response = OffsetForLeaderEpochResponse::default().with_topics(topics);
        if mirrored.is_empty() && confirmations.is_empty() {
            return Reply::Now(response);
        }
        Reply::later(async move {
            for number in confirmations.failed().await {
                let (topic, at) = unknown[number];
                response.topics[topic].partitions[at].error_code = ResponseError::NotLeaderOrFollower.code();
            }
            let mut known = HashMap::new();
            for (topic, at, partition) in mirrored {
                let end = &mut response.topics[topic].partitions[at].end_offset;
                let key = (partition.topic_id(), partition.index(), *end);
                *end = match known.get(&key) {
                    Some(after) => *after,
                    None => partition.on_disk_thread(|| after_control_batches(&partition, *end)).await,
                };
                known.insert(key, *end);
            }
            response
        })
    }
}

/// The requested partition, if this broker leads it in the client's leader epoch.
fn find_leader(
    topic: &str,
    asked: &OffsetForLeaderPartition,
    ctx: &Context<'_>,
) -> Result<Arc<Partition>, ResponseError> {
    let partition = ctx.broker.topics.find(topic, asked.partition).map_err(errors::find)?;
    partition.check_leader(asked.current_leader_epoch).map_err(|error| errors::not_served(&error))?;
    Ok(partition)
}

/// The end of the control batches that begin at `offset`. It is `offset` if there are none, or they are not on the local disk.
fn after_control_batches(partition: &Partition, mut offset: i64) -> i64 {
    let batches = partition.log().read_copy(offset, CONTROL_BYTES, i64::MAX).unwrap_or_default();
    for batch in Batch::split_all(batches).map_while(Result::ok) {
        if !batch.header().is_control() || batch.header().base_offset() != offset {
            break;
        }
        offset = batch.header().last_offset() + 1;
    }
    offset
}

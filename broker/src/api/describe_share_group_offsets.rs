//! DescribeShareGroupOffsets, 0 to 1: the start offsets of share groups. Version 1 adds the lag.
//!
//! Null topics select all partitions for which a group has state. A partition without a start offset has -1, and no error.

use std::sync::Arc;

use jackdaw_broker_core::group::assignors::Assignment;
use jackdaw_broker_core::metadata::features::SHARE_VERSION;
use jackdaw_broker_core::share::coordinator::State;
use jackdaw_protocol::messages::describe_share_group_offsets_request::{
    DescribeShareGroupOffsetsRequestGroup as RequestGroup, DescribeShareGroupOffsetsRequestTopic as RequestTopic,
};
use jackdaw_protocol::messages::describe_share_group_offsets_response::{
    DescribeShareGroupOffsetsResponseGroup as ResponseGroup,
    DescribeShareGroupOffsetsResponsePartition as ResponsePartition,
    DescribeShareGroupOffsetsResponseTopic as ResponseTopic,
};
use jackdaw_protocol::messages::{DescribeShareGroupOffsetsRequest, DescribeShareGroupOffsetsResponse, TopicName};
use jackdaw_security::acl::{Operation, ResourceType};

use super::errors::{self, Failure};
use super::shared::group::{owned, wire};
use super::shared::response_budget::{ResponseLimit, Room, once};
use super::{Context, Handler, Reply};
use crate::broker::Broker;
use crate::replication::leader_offsets::ByPartition;
use crate::share::state::lag::{high_watermarks, lag, summaries};

const LAG_SINCE: i16 = 1;
const UNKNOWN_LAG: i64 = -1;

impl Handler for DescribeShareGroupOffsetsRequest {
    fn handle(self, ctx: &Context<'_>) -> Reply<DescribeShareGroupOffsetsResponse> {
        let (mut limit, mut messages) = (ResponseLimit::new(ctx), Room::for_messages());
        let groups = once(self.groups, |group| group.group_id.clone(), |_, _| {}).into_iter().map(|requested| {
            let group = ResponseGroup::default().with_group_id(requested.group_id.clone());
            match select(ctx, requested, &mut limit) {
                Ok(topics) => group.with_topics(topics),
                Err(failure) => {
                    group.with_error_code(failure.error.code()).with_error_message(messages.message(&failure))
                }
            }
        });
        let mut groups: Vec<ResponseGroup> = groups.collect();
        let (broker, with_lag) = (ctx.broker.clone(), ctx.api_version >= LAG_SINCE);
        Reply::later(async move {
            for group in groups.iter_mut().filter(|group| !group.topics.is_empty()) {
                fill(&broker, group, with_lag, &mut messages).await;
            }
            DescribeShareGroupOffsetsResponse::default().with_groups(groups)
        })
    }
}

/// The group's entries in the response, still without offsets. A missing or hidden topic has no id.
fn select(ctx: &Context<'_>, group: RequestGroup, limit: &mut ResponseLimit) -> Result<Vec<ResponseTopic>, Failure> {
    ctx.check_feature(&SHARE_VERSION)?;
    ctx.check(Operation::Describe, ResourceType::Group, &group.group_id)?;
    let image = ctx.broker.topics.image();
    let requested = match group.topics {
        Some(topics) => topics,
        None => {
            let all = ctx.broker.groups.share_partitions(&group.group_id).map_err(|error| errors::group(&error))?;
            let visible = all.into_iter().filter_map(|(id, partitions)| {
                let name = &image.topic_by_id(id)?.name;
                let topic = RequestTopic::default().with_partitions(partitions.into_iter().collect());
                let is_visible = ctx.would_be_allowed(Operation::Describe, ResourceType::Topic, name);
                is_visible.then(|| topic.with_topic_name(TopicName(wire(name))))
            });
            visible.collect()
        }
    };
    let mut topics = Vec::with_capacity(requested.len());
    for RequestTopic { topic_name, partitions, .. } in requested {
        let denied = ctx.check(Operation::Describe, ResourceType::Topic, &topic_name).err();
        let id = image.topic(&topic_name).filter(|_| denied.is_none()).map(|topic| topic.id).unwrap_or_default();
        let unknown = with_state(ResponsePartition::default(), &State::default(), None)
            .with_error_code(denied.map_or(0, |denied| denied.error.code()));
        let partitions =
            limit.collect(partitions.into_iter().map(|index| unknown.clone().with_partition_index(index)))?;
        limit.take(topic_name.len())?;
        topics.push(ResponseTopic::default().with_topic_name(topic_name).with_topic_id(id).with_partitions(partitions));
    }
    Ok(topics)
}

async fn fill(broker: &Arc<Broker>, group: &mut ResponseGroup, with_lag: bool, messages: &mut Room) {
    let (image, mut existing) = (broker.topics.image(), Assignment::new());
    for topic in &group.topics {
        let count = image.topic_by_id(topic.topic_id).map_or(0, |topic| topic.partitions.len() as i32);
        let indexes = topic.partitions.iter().map(|partition| partition.partition_index);
        existing.entry(topic.topic_id).or_default().extend(indexes.filter(|index| (0..count).contains(index)));
    }
    let states = summaries(broker, &owned(&group.group_id), &existing).await;
    let ends = if with_lag { high_watermarks(broker, &existing).await } else { ByPartition::new() };
    for topic in &mut group.topics {
        for partition in &mut topic.partitions {
            let key = (topic.topic_id, partition.partition_index);
            match states.get(&key) {
                Some(Ok(state)) => *partition = with_state(partition.clone(), state, ends.get(&key).copied()),
                Some(Err(error)) => {
                    let failure = errors::share_state(error);
                    (partition.error_code, partition.error_message) =
                        (failure.error.code(), messages.message(&failure));
                }
                None => {}
            }
        }
    }
}

fn with_state(partition: ResponsePartition, state: &State, high_watermark: Option<i64>) -> ResponsePartition {
    let lag = high_watermark.and_then(|high_watermark| lag(state, high_watermark)).unwrap_or(UNKNOWN_LAG);
    // Kafka reports 0 for state that no leader has read.
    partition.with_start_offset(state.start_offset).with_leader_epoch(state.leader_epoch.max(0)).with_lag(lag)
}

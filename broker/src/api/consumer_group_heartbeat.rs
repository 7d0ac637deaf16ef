//! ConsumerGroupHeartbeat, 0 to 1: a member of a consumer group (KIP-848) joins, stays or leaves, and gets its assignment.
//! Version 1 adds regular expressions, and requires the client to generate its member id.

use jackdaw_broker_core::group::GroupError;
use jackdaw_broker_core::group::consumer::{Heartbeat, HeartbeatResponse, JOIN_EPOCH, TopicFilter};
use jackdaw_broker_core::metadata::features::GROUP_VERSION;
use jackdaw_protocol::messages::consumer_group_heartbeat_response::{Assignment, TopicPartitions};
use jackdaw_protocol::messages::{ConsumerGroupHeartbeatRequest, ConsumerGroupHeartbeatResponse, StrBytes};
use jackdaw_security::acl::{Operation, ResourceType};
use uuid::Uuid;

use super::errors::{self, Failure};
use super::shared::group::{check_heartbeat_hold, ensure_open, error_fields, reply};
use super::shared::misuse;
use super::{Context, Handler, Reply};
use crate::coordinator::Outcome;
use crate::net::Software;

const CLIENT_MEMBER_ID_SINCE: i16 = 1;
const UNCHANGED_TIMEOUT: i32 = -1;

impl Handler for ConsumerGroupHeartbeatRequest {
    fn handle(mut self, ctx: &Context<'_>) -> Reply<ConsumerGroupHeartbeatResponse> {
        if ctx.api_version < CLIENT_MEMBER_ID_SINCE && self.member_id.is_empty() && self.member_epoch == JOIN_EPOCH {
            self.member_id = StrBytes::from_string(Uuid::new_v4().to_string());
        }
        match admit(&self, ctx).and_then(|()| run(&self, ctx).map_err(|error| errors::group(&error))) {
            Ok(outcome) => {
                if self.member_epoch == JOIN_EPOCH && self.instance_id.is_none() {
                    misuse::joined(ctx.broker, &self.group_id);
                }
                let member_id = self.member_id;
                reply(outcome, move |result| response(member_id, result))
            }
            Err(failure) => {
                let message = failure.message.map(|message| StrBytes::from_string(message.into_owned()));
                let response = ConsumerGroupHeartbeatResponse::default().with_error_code(failure.error.code());
                Reply::Now(response.with_error_message(message))
            }
        }
    }
}

fn admit(request: &ConsumerGroupHeartbeatRequest, ctx: &Context<'_>) -> Result<(), Failure> {
    ctx.check(Operation::Read, ResourceType::Group, &request.group_id)?;
    ctx.check_heartbeat_feature(&GROUP_VERSION)?;
    let mut topics = request.subscribed_topic_names.iter().flatten();
    topics.try_for_each(|topic| ctx.check(Operation::Describe, ResourceType::Topic, topic))?;
    check_heartbeat_hold(ctx.broker, &request.group_id, request.member_epoch)
}

fn run(
    request: &ConsumerGroupHeartbeatRequest,
    ctx: &Context<'_>,
) -> Result<Outcome<Result<HeartbeatResponse, GroupError>>, GroupError> {
    let names = request.subscribed_topic_names.as_ref();
    let owned = request.topic_partitions.as_ref().map(|topics| {
        topics.iter().flat_map(|topic| topic.partitions.iter().map(|index| (topic.topic_id, *index))).collect()
    });
    let client_host = ctx.client_host();
    let heartbeat = Heartbeat {
        member_id: &request.member_id,
        member_epoch: request.member_epoch,
        instance_id: request.instance_id.as_deref(),
        rack_id: request.rack_id.as_deref(),
        client_id: ctx.client_id(),
        client_host: &client_host,
        rebalance_timeout_ms: Some(request.rebalance_timeout_ms).filter(|timeout| *timeout != UNCHANGED_TIMEOUT),
        topics: names.map(|names| Heartbeat::subscription(names.iter().map(|name| name.as_str()))).transpose()?,
        regex: request.subscribed_topic_regex.as_deref(),
        assignor: request.server_assignor.as_deref(),
        owned,
        interval_is_timeout: ctx.client_software().is_some_and(|software| is_librdkafka(&software)),
    };
    let group = request.group_id.as_str();
    heartbeat.validate(group, &ctx.broker.config().consumer_groups)?;
    ensure_open(ctx)?;
    let filter = || -> TopicFilter {
        let viewer = ctx.viewer();
        Box::new(move |topic| viewer.sees_topic(topic))
    };
    Ok(ctx.broker.groups.member_step(&ctx.connection.principal().name, group, |shard, step| {
        shard.consumer_heartbeat(group, &heartbeat, &filter, step)
    }))
}

/// librdkafka times a ConsumerGroupHeartbeat out after one interval, even if it is queued after a slow commit, and then fails
/// that commit too. Its ShareGroupHeartbeat has the usual timeout. Most bindings replace the software name with their own.
fn is_librdkafka(Software { name, version }: &Software) -> bool {
    name.starts_with("confluent-kafka") || name.contains("rdkafka") || version.contains("rdkafka")
}

fn response(member_id: StrBytes, result: Result<HeartbeatResponse, GroupError>) -> ConsumerGroupHeartbeatResponse {
    let response = ConsumerGroupHeartbeatResponse::default();
    let result = match result {
        Ok(result) => result,
        Err(error) => {
            let (code, message) = error_fields(&error);
            return response.with_error_code(code).with_error_message(message);
        }
    };
    let assignment = result.assignment.map(|assignment| {
        let topics = assignment.into_iter().map(|(id, indexes)| {
            TopicPartitions::default().with_topic_id(id).with_partitions(indexes.into_iter().collect())
        });
        Assignment::default().with_topic_partitions(topics.collect())
    });
    response
        .with_member_id(Some(member_id))
        .with_member_epoch(result.member_epoch)
        .with_heartbeat_interval_ms(result.heartbeat_interval_ms)
        .with_assignment(assignment)
}

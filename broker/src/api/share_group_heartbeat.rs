//! ShareGroupHeartbeat, 1: a member of a share group joins, leaves, or receives its assignment.

use std::sync::Arc;

use jackdaw_broker_core::group::share::{Heartbeat, HeartbeatResult};
use jackdaw_broker_core::metadata::features::SHARE_VERSION;
use jackdaw_protocol::messages::share_group_heartbeat_response::{Assignment, TopicPartitions};
use jackdaw_protocol::messages::{ShareGroupHeartbeatRequest, ShareGroupHeartbeatResponse, StrBytes, TopicName};
use jackdaw_security::acl::{Operation, ResourceType};

use super::errors::{self, Failure};
use super::shared::group::{ensure_open, owned, owned_or_none, reply, wire};
use super::{Context, Handler, Reply};
use crate::share::state::jobs;
use crate::spawn;

impl Handler for ShareGroupHeartbeatRequest {
    fn handle(self, ctx: &Context<'_>) -> Reply<ShareGroupHeartbeatResponse> {
        let heartbeat = match admit(&self, ctx) {
            Ok(heartbeat) => heartbeat,
            Err(failure) => return Reply::Now(rejected(&failure)),
        };
        let (broker, token, member_id) = (ctx.broker, heartbeat.token, wire(&heartbeat.member_id));
        let start_job = || drop(spawn::task(jobs::initialize(broker.clone(), owned(&self.group_id), token)));
        let principal = &ctx.connection.principal().name;
        reply(
            broker.groups.share_heartbeat(principal, &self.group_id, heartbeat, start_job),
            move |result| match result {
                Ok(result) => accepted(member_id, result),
                Err(error) => rejected(&errors::group(&error)),
            },
        )
    }
}

fn admit(request: &ShareGroupHeartbeatRequest, ctx: &Context<'_>) -> Result<Heartbeat, Failure> {
    ctx.check_heartbeat_feature(&SHARE_VERSION)?;
    ctx.check(Operation::Read, ResourceType::Group, &request.group_id)?;
    let topics = request.subscribed_topic_names.as_deref().map(|names| subscription(ctx, names)).transpose()?;
    ensure_open(ctx).map_err(|error| errors::group(&error))?;
    Ok(Heartbeat {
        token: ctx.broker.groups.token(),
        member_id: owned(&request.member_id),
        member_epoch: request.member_epoch,
        rack_id: owned_or_none(request.rack_id.as_ref()),
        client_id: ctx.client_id().into(),
        client_host: ctx.client_host().into(),
        topics,
    })
}

/// The names, sorted and each once, if the client may describe all these topics.
fn subscription(ctx: &Context<'_>, names: &[TopicName]) -> Result<Arc<[Arc<str>]>, Failure> {
    let mut names: Vec<&str> = names.iter().map(|name| name.as_str()).collect();
    names.sort_unstable();
    names.dedup();
    names.iter().try_for_each(|name| ctx.check(Operation::Describe, ResourceType::Topic, name))?;
    Ok(names.into_iter().map(Arc::from).collect())
}

fn accepted(member_id: StrBytes, result: HeartbeatResult) -> ShareGroupHeartbeatResponse {
    let assignment = result.assignment.map(|assigned| {
        let topics = assigned.into_iter().map(|(topic_id, partitions)| {
            TopicPartitions::default().with_topic_id(topic_id).with_partitions(partitions.into_iter().collect())
        });
        Assignment::default().with_topic_partitions(topics.collect())
    });
    ShareGroupHeartbeatResponse::default()
        .with_member_id(Some(member_id))
        .with_member_epoch(result.member_epoch)
        .with_heartbeat_interval_ms(result.heartbeat_interval_ms)
        .with_assignment(assignment)
}

fn rejected(failure: &Failure) -> ShareGroupHeartbeatResponse {
    ShareGroupHeartbeatResponse::default()
        .with_error_code(failure.error.code())
        .with_error_message(failure.message.as_deref().map(wire))
}

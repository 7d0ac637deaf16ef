//! JoinGroup, 0 to 9: a member asks to be in the group's next generation. The answer waits for the other members.
//!
//! Version 0 has no rebalance timeout and takes the session timeout for it. From version 4 a member without an id is given
//! one and must come back with it (KIP-394). Version 5 adds static members (KIP-345), 7 the protocol type and a nullable
//! protocol name in the answer, 8 the reason, 9 `skip_assignment` (KIP-814).

use std::sync::Arc;
use std::time::Duration;

use jackdaw_broker_core::group::classic::Join;
use jackdaw_broker_core::group::{GroupId, JoinRefused, Joined, subscription};
use jackdaw_protocol::messages::join_group_response::JoinGroupResponseMember;
use jackdaw_protocol::messages::{JoinGroupRequest, JoinGroupResponse, ResponseError, StrBytes};
use jackdaw_security::acl::{Operation, ResourceType};
use uuid::Uuid;

use super::errors;
use super::shared::group::{check_hold, ensure_open, owned, owned_bytes, owned_or_none, reply, wire, wire_or_null};
use super::shared::misuse;
use super::{ConnectionInfo, Context, Handler, Reply};
use crate::broker::Broker;
use crate::coordinator::Outcome;

const REBALANCE_TIMEOUT_SINCE: i16 = 1;
const KNOWN_MEMBER_ID_SINCE: i16 = 4;
const PROTOCOL_TYPE_SINCE: i16 = 7;
const SKIP_ASSIGNMENT_SINCE: i16 = 9;
/// A member that a mirror holds back is told to join again after this time.
const HOLD_TIMEOUT: Duration = Duration::from_secs(2);

impl Handler for JoinGroupRequest {
    fn handle(self, ctx: &Context<'_>) -> Reply<JoinGroupResponse> {
        let version = ctx.api_version;
        let ready = ctx.check(Operation::Read, ResourceType::Group, &self.group_id);
        if let Err(failure) = ready.and_then(|()| ensure_open(ctx).map_err(|error| errors::group(&error))) {
            return Reply::Now(refused(failure.error, &self.member_id, version));
        }
        let rebalance_timeout_ms =
            if version >= REBALANCE_TIMEOUT_SINCE { self.rebalance_timeout_ms } else { self.session_timeout_ms };
        let protocols = self.protocols.iter().map(|protocol| (owned(&protocol.name), owned_bytes(&protocol.metadata)));
        let join = Join {
            token: ctx.broker.groups.token(),
            member_id: owned(&self.member_id),
            instance_id: owned_or_none(self.group_instance_id.as_ref()),
            client_id: ctx.client_id().into(),
            client_host: ctx.client_host().into(),
            session_timeout_ms: self.session_timeout_ms,
            rebalance_timeout_ms,
            protocol_type: owned(&self.protocol_type),
            protocols: protocols.collect(),
            fresh: Uuid::new_v4(),
            requires_known_id: version >= KNOWN_MEMBER_ID_SINCE,
            can_skip_assignment: version >= SKIP_ASSIGNMENT_SINCE,
        };
        let group = owned(&self.group_id);
        let asks_for_id = join.requires_known_id && is_new(&join);
        if check_hold(ctx.broker, &group, asks_for_id).is_ok() {
            return reply(enter(ctx.broker, ctx.connection, &group, join), move |result| response(result, version));
        }
        // After UNKNOWN_MEMBER_ID, franz-go joins again and keeps consuming. Any other error makes it release its partitions.
        if join.member_id.is_empty() && self.protocols.iter().any(|it| subscription::owns_partitions(&it.metadata)) {
            return Reply::Now(refused(ResponseError::RebalanceInProgress, "", version));
        }
        let (broker, connection) = (ctx.broker.clone(), ctx.connection.clone());
        Reply::later(async move {
            if tokio::time::timeout(HOLD_TIMEOUT, await_release(&broker, &group, asks_for_id)).await.is_err() {
                // sarama and franz-go would pass COORDINATOR_LOAD_IN_PROGRESS to the application.
                return refused(ResponseError::UnknownMemberId, "", version);
            }
            response(enter(&broker, &connection, &group, join).wait().await, version)
        })
    }
}

fn is_new(join: &Join) -> bool {
    join.member_id.is_empty() && join.instance_id.is_none()
}

async fn await_release(broker: &Broker, group: &str, asks_for_id: bool) {
    loop {
        let reading = broker.mirror_holds.next_reading();
        if check_hold(broker, group, asks_for_id).is_ok() {
            return;
        }
        reading.await;
    }
}

fn enter(
    broker: &Arc<Broker>,
    connection: &ConnectionInfo,
    group: &GroupId,
    join: Join,
) -> Outcome<Result<Joined, JoinRefused>> {
    let is_new = is_new(&join);
    let outcome = broker.groups.join(&connection.principal().name, group, join);
    if is_new {
        misuse::joined(broker, group);
    }
    outcome
}

fn response(result: Result<Joined, JoinRefused>, version: i16) -> JoinGroupResponse {
    let joined = match result {
        Ok(joined) => joined,
        Err(refusal) => return refused(errors::group(&refusal.error).error, &refusal.member_id, version),
    };
    let member = |member: jackdaw_broker_core::group::JoinedMember| {
        JoinGroupResponseMember::default()
            .with_member_id(wire(&member.member_id))
            .with_group_instance_id(wire_or_null(member.instance_id.as_ref()))
            .with_metadata(member.metadata)
    };
    let protocol = joined.protocol.unwrap_or_default();
    let mut response = JoinGroupResponse::default()
        .with_generation_id(joined.generation)
        .with_protocol_name(Some(wire(&protocol)))
        .with_leader(wire(&joined.leader))
        .with_member_id(wire(&joined.member_id))
        .with_members(joined.members.into_iter().map(member).collect());
    if version >= PROTOCOL_TYPE_SINCE {
        response.protocol_type = wire_or_null(joined.protocol_type.as_ref());
    }
    if version >= SKIP_ASSIGNMENT_SINCE {
        response.skip_assignment = joined.skip_assignment;
    }
    response
}

fn refused(error: ResponseError, member_id: &str, version: i16) -> JoinGroupResponse {
    JoinGroupResponse::default()
        .with_error_code(if version == 0 { errors::Release::V0_9.code(error.code()) } else { error.code() })
        .with_generation_id(-1)
        .with_protocol_name(if version >= PROTOCOL_TYPE_SINCE { None } else { Some(StrBytes::new()) })
        .with_member_id(wire(member_id))
}

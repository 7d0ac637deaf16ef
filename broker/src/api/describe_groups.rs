//! DescribeGroups, 0 to 6: state and members of groups. Version 3 adds authorized operations, 4 instance ids, 6 an error
//! for unknown groups with a message; before, they are in state Dead.

use jackdaw_broker_core::group::classic::{DescribedMember, StateName};
use jackdaw_broker_core::group::{GroupError, shard};
use jackdaw_protocol::messages::describe_groups_response::{DescribedGroup, DescribedGroupMember};
use jackdaw_protocol::messages::{DescribeGroupsRequest, DescribeGroupsResponse, GroupId, ResponseError, StrBytes};
use jackdaw_security::acl::{Operation, ResourceType};

use super::errors;
use super::shared::group::{describe_failure, owned, reply, wire, wire_or_null};
use super::shared::response_budget::{ResponseLimit, once};
use super::shared::topology::OPERATIONS_NOT_ASKED;
use super::{Context, Handler, Reply};
use crate::coordinator::Outcome;

const INSTANCE_ID_SINCE: i16 = 4;
const UNKNOWN_GROUP_SINCE: i16 = 6;

impl Handler for DescribeGroupsRequest {
    fn handle(mut self, ctx: &Context<'_>) -> Reply<DescribeGroupsResponse> {
        self.groups = once(self.groups, GroupId::clone, |_, _| {});
        let version = ctx.api_version;
        // What may be done to each; none for those that the client may not describe.
        let rights = |group: &GroupId| {
            let is_allowed = ctx.is_allowed(Operation::Describe, ResourceType::Group, group);
            is_allowed.then(|| match self.include_authorized_operations {
                true => ctx.operations(ResourceType::Group, group),
                false => OPERATIONS_NOT_ASKED,
            })
        };
        let rights: Vec<Option<i32>> = self.groups.iter().map(rights).collect();
        let describe = |(group, right): (&GroupId, &Option<i32>)| match right {
            Some(_) => ctx.broker.groups.describe(&owned(group)),
            None => Outcome::Now(Ok(None)),
        };
        let outcome = Outcome::all(self.groups.iter().zip(&rights).map(describe).collect());
        let mut limit = ResponseLimit::new(ctx);
        reply(outcome, move |answers| {
            let groups = self.groups.into_iter().zip(rights).zip(answers).map(|((group_id, right), answer)| {
                let Some(operations) = right else {
                    let denied = ResponseError::GroupAuthorizationFailed.code();
                    return DescribedGroup::default().with_error_code(denied).with_group_id(group_id);
                };
                let described = limit
                    .admit(|| describe_one(&group_id, answer, version))
                    .unwrap_or_else(|too_large| DescribedGroup::default().with_error_code(too_large.error().code()))
                    .with_group_id(group_id);
                let is_described = described.error_code == 0;
                if is_described { described.with_authorized_operations(operations) } else { described }
            });
            DescribeGroupsResponse::default().with_groups(groups.collect())
        })
    }
}

fn describe_one(id: &str, answer: Result<Option<shard::DescribedGroup>, GroupError>, version: i16) -> DescribedGroup {
    let described = DescribedGroup::default();
    match answer {
        Ok(Some(group)) => described
            .with_group_state(StrBytes::from_static_str(group.state.as_str()))
            .with_protocol_type(wire(&group.protocol_type))
            .with_protocol_data(wire(&group.protocol))
            .with_members(group.members.into_iter().map(|of| member(of, version)).collect()),
        Ok(None) | Err(GroupError::WrongGroupType(_)) => {
            let dead = described.with_group_state(StrBytes::from_static_str(StateName::Dead.as_str()));
            if version < UNKNOWN_GROUP_SINCE {
                return dead;
            }
            let failure = describe_failure(id, &answer.err().unwrap_or(GroupError::GroupIdNotFound));
            dead.with_error_code(failure.error.code()).with_error_message(failure.message.as_deref().map(wire))
        }
        Err(error) => {
            let failure = errors::group(&error);
            let described = described.with_error_code(failure.error.code());
            if version < UNKNOWN_GROUP_SINCE {
                return described;
            }
            described.with_error_message(failure.message.map(|message| StrBytes::from_string(message.into_owned())))
        }
    }
}

fn member(member: DescribedMember, version: i16) -> DescribedGroupMember {
    let described = DescribedGroupMember::default()
        .with_member_id(wire(&member.member_id))
        .with_client_id(wire(&member.client_id))
        .with_client_host(wire(&member.client_host))
        .with_member_metadata(member.metadata)
        .with_member_assignment(member.assignment);
    if version < INSTANCE_ID_SINCE {
        return described;
    }
    described.with_group_instance_id(wire_or_null(member.instance_id.as_ref()))
}

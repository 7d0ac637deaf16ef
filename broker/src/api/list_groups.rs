//! ListGroups, 0 to 5: the groups that this broker coordinates. Version 4 adds states and a filter for them, 5 types and a
//! filter for them. Filters ignore case, and a value that no group has selects none.

use std::collections::HashSet;

use jackdaw_protocol::extensions::fields::{self, Extended};
use jackdaw_protocol::messages::list_groups_response::ListedGroup;
use jackdaw_protocol::messages::{ListGroupsRequest, ListGroupsResponse, StrBytes};
use jackdaw_security::acl::{CLUSTER, Operation, ResourceType};

use super::errors;
use super::shared::group::wire;
use super::shared::response_budget::ResponseLimit;
use super::{Context, Handler, Reply};

const STATE_SINCE: i16 = 4;
const TYPE_SINCE: i16 = 5;

impl Handler for ListGroupsRequest {
    fn handle(self, ctx: &Context<'_>) -> Reply<ListGroupsResponse> {
        let groups = &ctx.broker.groups;
        let abandoned = if self.has_field(fields::WANTS_ABANDONED) {
            ctx.broker.blocking(|| groups.abandoned())
        } else {
            Ok(HashSet::new())
        };
        let (listed, abandoned) = match abandoned.and_then(|abandoned| Ok((groups.list()?, abandoned))) {
            Ok(found) => found,
            Err(error) => {
                let code = errors::group(&error).error.code();
                return Reply::Now(ListGroupsResponse::default().with_error_code(code));
            }
        };
        let response = ListGroupsResponse::default();
        // A client that may describe the cluster may know of all groups.
        let sees_all = ctx.would_be_allowed(Operation::Describe, ResourceType::Cluster, CLUSTER);
        let is_seen = |group: &str| sees_all || ctx.would_be_allowed(Operation::Describe, ResourceType::Group, group);
        let selected = listed.into_iter().filter(|group| selects(&self.states_filter, group.state.as_str()));
        let selected = selected.filter(|group| selects(&self.types_filter, group.group_type.as_str()));
        let groups = selected.filter(|group| is_seen(&group.group)).map(|group| {
            let mut answer = ListedGroup::default()
                .with_group_id(wire(&group.group).into())
                .with_protocol_type(wire(&group.protocol_type));
            if ctx.api_version >= STATE_SINCE {
                answer.group_state = StrBytes::from_static_str(group.state.as_str());
            }
            if ctx.api_version >= TYPE_SINCE {
                answer.group_type = StrBytes::from_static_str(group.group_type.as_str());
            }
            if abandoned.contains(&group.group) { answer.with_field(fields::IS_ABANDONED, ()) } else { answer }
        });
        Reply::Now(match ResponseLimit::new(ctx).collect(groups) {
            Ok(groups) => response.with_groups(groups),
            Err(too_large) => response.with_error_code(too_large.error().code()),
        })
    }
}

/// An empty filter selects everything.
fn selects(filter: &[StrBytes], name: &str) -> bool {
    filter.is_empty() || filter.iter().any(|wanted| wanted.trim().eq_ignore_ascii_case(name))
}

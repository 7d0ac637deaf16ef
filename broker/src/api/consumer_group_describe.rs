//! ConsumerGroupDescribe, 0 to 1: the epochs, members and assignments of consumer groups. Version 1 adds each member's
//! protocol. A classic group gets `GROUP_ID_NOT_FOUND`, after which admin clients use DescribeGroups.

use std::collections::BTreeSet;

use jackdaw_broker_core::group::assignors;
use jackdaw_broker_core::group::consumer::{ConsumerDescription, ConsumerGroupDescription};
use jackdaw_broker_core::metadata::features::GROUP_VERSION;
use jackdaw_broker_core::metadata::image::Image;
use jackdaw_protocol::messages::consumer_group_describe_response::{
    Assignment, DescribedGroup, Member, TopicPartitions,
};
use jackdaw_protocol::messages::{
    ConsumerGroupDescribeRequest, ConsumerGroupDescribeResponse, GroupId, ResponseError, StrBytes,
};
use jackdaw_security::acl::{Operation, ResourceType};

use super::errors::Failure;
use super::shared::group::{check_id, describe_failure, wire, wire_or_null};
use super::shared::response_budget::{ResponseLimit, once};
use super::{Context, Handler, Reply};

const MEMBER_TYPE_SINCE: i16 = 1;

impl Handler for ConsumerGroupDescribeRequest {
    fn handle(self, ctx: &Context<'_>) -> Reply<ConsumerGroupDescribeResponse> {
        let mut limit = ResponseLimit::new(ctx);
        let include_operations = self.include_authorized_operations;
        let groups = once(self.group_ids, GroupId::clone, |_, _| {}).into_iter().map(|id| {
            let describe = || match describe(&id, ctx) {
                Ok(group) if include_operations => {
                    group.with_authorized_operations(ctx.operations(ResourceType::Group, &id))
                }
                Ok(group) => group,
                Err(failure) => DescribedGroup::default()
                    .with_error_code(failure.error.code())
                    .with_error_message(failure.message.as_deref().map(wire)),
            };
            let described = limit.admit(describe);
            let described = described
                .unwrap_or_else(|too_large| DescribedGroup::default().with_error_code(too_large.error().code()));
            described.with_group_id(id)
        });
        Reply::Now(ConsumerGroupDescribeResponse::default().with_groups(groups.collect()))
    }
}

fn describe(id: &str, ctx: &Context<'_>) -> Result<DescribedGroup, Failure> {
    ctx.check(Operation::Describe, ResourceType::Group, id)?;
    ctx.check_feature(&GROUP_VERSION).map_err(|failure| failure.error)?;
    check_id(id)?;
    let config = ctx.broker.config();
    let found = ctx.broker.groups.inspect(id, |shard| shard.describe_consumer_group(id, &config.consumer_groups));
    let group = found.map_err(|error| describe_failure(id, &error))?;
    let image = ctx.broker.topics.image();
    if !may_see_topics(&group, &image, ctx) {
        let message = "The group has described topic(s) that the client is not authorized to describe.";
        return Err(Failure::with(ResponseError::TopicAuthorizationFailed, message));
    }
    Ok(DescribedGroup::default()
        .with_group_state(StrBytes::from_static_str(group.state.as_str()))
        .with_group_epoch(group.group_epoch)
        .with_assignment_epoch(group.assignment_epoch)
        .with_assignor_name(StrBytes::from_static_str(group.assignor))
        .with_members(group.members.iter().map(|it| member(it, &image, ctx.api_version)).collect()))
}

fn may_see_topics(group: &ConsumerGroupDescription, image: &Image, ctx: &Context<'_>) -> bool {
    let ids = group.members.iter().flat_map(|member| member.assignment.keys().chain(member.target.keys()));
    let ids: BTreeSet<_> = ids.collect();
    let mut topics = ids.into_iter().filter_map(|id| image.topic_by_id(*id));
    topics.all(|topic| ctx.is_allowed(Operation::Describe, ResourceType::Topic, &topic.name))
}

fn member(member: &ConsumerDescription, image: &Image, version: i16) -> Member {
    let described = Member::default()
        .with_member_id(wire(&member.member_id))
        .with_member_epoch(member.member_epoch)
        .with_instance_id(wire_or_null(member.instance_id.as_ref()))
        .with_rack_id(wire_or_null(member.rack_id.as_ref()))
        .with_client_id(wire(&member.client_id))
        .with_client_host(wire(&member.client_host))
        .with_subscribed_topic_names(member.topics.iter().map(|name| wire(name).into()).collect())
        .with_subscribed_topic_regex(Some(wire(&member.regex)))
        .with_assignment(assignment(&member.assignment, image))
        .with_target_assignment(assignment(&member.target, image));
    if version < MEMBER_TYPE_SINCE { described } else { described.with_member_type(i8::from(!member.is_classic)) }
}

/// Deleted topics are left out.
fn assignment(assignment: &assignors::Assignment, image: &Image) -> Assignment {
    let topics = assignment.iter().filter_map(|(id, indexes)| {
        let topic = TopicPartitions::default().with_topic_name(wire(&image.topic_by_id(*id)?.name).into());
        Some(topic.with_topic_id(*id).with_partitions(indexes.iter().copied().collect()))
    });
    Assignment::default().with_topic_partitions(topics.collect())
}

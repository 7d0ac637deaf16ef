//! ShareGroupDescribe, 1: the state, the members and the assignments of share groups.

use jackdaw_broker_core::group::assignors::SIMPLE;
use jackdaw_broker_core::group::share::DescribedShareMember;
use jackdaw_broker_core::metadata::features::SHARE_VERSION;
use jackdaw_broker_core::metadata::image::Image;
use jackdaw_protocol::messages::share_group_describe_response::{Assignment, DescribedGroup, Member, TopicPartitions};
use jackdaw_protocol::messages::{GroupId, ShareGroupDescribeRequest, ShareGroupDescribeResponse, StrBytes, TopicName};
use jackdaw_security::acl::{Operation, ResourceType};

use super::errors::Failure;
use super::shared::group::{check_id, describe_failure, wire, wire_or_null};
use super::shared::response_budget::{ResponseLimit, Room, once};
use super::{Context, Handler, Reply};

impl Handler for ShareGroupDescribeRequest {
    fn handle(self, ctx: &Context<'_>) -> Reply<ShareGroupDescribeResponse> {
        let (mut limit, mut messages) = (ResponseLimit::new(ctx), Room::for_messages());
        let groups = once(self.group_ids, GroupId::clone, |_, _| {}).into_iter().map(|id| {
            let described = match describe(ctx, &id, &mut limit) {
                Ok(group) if self.include_authorized_operations => {
                    group.with_authorized_operations(ctx.operations(ResourceType::Group, &id))
                }
                Ok(group) => group,
                Err(failure) => DescribedGroup::default()
                    .with_error_code(failure.error.code())
                    .with_error_message(messages.message(&failure)),
            };
            described.with_group_id(id)
        });
        Reply::Now(ShareGroupDescribeResponse::default().with_groups(groups.collect()))
    }
}

fn describe(ctx: &Context<'_>, id: &str, limit: &mut ResponseLimit) -> Result<DescribedGroup, Failure> {
    ctx.check_feature(&SHARE_VERSION).map_err(|failure| failure.error)?;
    ctx.check(Operation::Describe, ResourceType::Group, id)?;
    check_id(id)?;
    limit.take(0)?;
    let group = ctx.broker.groups.describe_share_group(id).map_err(|error| describe_failure(id, &error))?;
    let image = ctx.broker.topics.image();
    let members = limit.collect(group.members.iter().map(|described| member(described, &image)))?;
    for topic in members.iter().flat_map(|member| &member.assignment.topic_partitions) {
        ctx.check(Operation::Describe, ResourceType::Topic, &topic.topic_name)?;
    }
    Ok(DescribedGroup::default()
        .with_group_state(StrBytes::from_static_str(group.state.as_str()))
        .with_group_epoch(group.group_epoch)
        .with_assignment_epoch(group.assignment_epoch)
        .with_assignor_name(StrBytes::from_static_str(SIMPLE))
        .with_members(members))
}

fn member(member: &DescribedShareMember, image: &Image) -> Member {
    let topics = member.assigned.iter().filter_map(|(id, partitions)| {
        let topic = TopicPartitions::default().with_topic_id(*id).with_partitions(partitions.iter().copied().collect());
        Some(topic.with_topic_name(TopicName(wire(&image.topic_by_id(*id)?.name))))
    });
    Member::default()
        .with_member_id(wire(&member.id))
        .with_member_epoch(member.epoch)
        .with_rack_id(wire_or_null(member.metadata.rack_id.as_ref()))
        .with_client_id(wire(&member.metadata.client_id))
        .with_client_host(wire(&member.metadata.client_host))
        .with_subscribed_topic_names(member.metadata.topics.iter().map(|name| TopicName(wire(name))).collect())
        .with_assignment(Assignment::default().with_topic_partitions(topics.collect()))
}

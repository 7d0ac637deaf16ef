//! StreamsGroupDescribe, 0 to 1: the state, topology and members of Streams groups (KIP-1071).
//!
//! Version 1 adds the assignor's name (KIP-1357), and the topology description that a plugin has stored (KIP-1331).

use std::collections::BTreeSet;
use std::sync::Arc;

use jackdaw_broker_core::group::GroupError;
use jackdaw_broker_core::group::streams::describe::{Description, MemberDescription};
use jackdaw_broker_core::group::streams::task_offsets::{Progress, TaskOffsets};
use jackdaw_broker_core::group::streams::tasks::{self, Task, Tasks};
use jackdaw_broker_core::group::streams::topology::{self, InternalTopic};
use jackdaw_broker_core::metadata::features::STREAMS_VERSION;
use jackdaw_protocol::messages::streams_group_describe_response::{
    Assignment, DescribedGroup, Endpoint, KeyValue, Member, Subtopology, TaskIds, TaskOffset, TopicInfo, Topology,
};
use jackdaw_protocol::messages::{
    GroupId, ResponseError, StreamsGroupDescribeRequest, StreamsGroupDescribeResponse, TopicName,
};
use jackdaw_security::acl::{Operation, ResourceType};

use super::errors::{self, Failure};
use super::shared::group::{wire, wire_or_null};
use super::shared::response_budget::{ResponseLimit, once};
use super::{Context, Handler, Reply};

const ASSIGNOR: &str = "sticky";
/// The status of a requested topology description on a broker without a plugin.
const NOT_STORED: i8 = 1;

impl Handler for StreamsGroupDescribeRequest {
    fn handle(self, ctx: &Context<'_>) -> Reply<StreamsGroupDescribeResponse> {
        let mut limit = ResponseLimit::new(ctx);
        let groups = once(self.group_ids, GroupId::clone, |_, _| {}).into_iter().map(|id| {
            let mut group = limit
                .admit(|| describe(&id, ctx).map_or_else(failed, |(group, progress)| to_message(&group, &progress)))
                .unwrap_or_else(|too_large| failed(too_large.error().into()));
            if self.include_authorized_operations && group.error_code == 0 {
                group.authorized_operations = ctx.operations(ResourceType::Group, &id);
            }
            if self.include_topology_description && group.error_code == 0 {
                group.topology_description_status = NOT_STORED;
            }
            group.with_group_id(id)
        });
        Reply::Now(StreamsGroupDescribeResponse::default().with_groups(groups.collect()))
    }
}

fn describe(id: &str, ctx: &Context<'_>) -> Result<(Description, Vec<Progress>), Failure> {
    ctx.check_feature(&STREAMS_VERSION).map_err(|failure| failure.error)?;
    ctx.check(Operation::Describe, ResourceType::Group, id)?;
    if id.is_empty() {
        return Err(ResponseError::InvalidGroupId.into());
    }
    let found =
        ctx.broker.groups.inspect(id, |shard| Ok((shard.describe_streams_group(id)?, shard.streams_progress(id)?)));
    let (group, progress) = found.map_err(|error| {
        // Kafka's tools print these messages.
        let message = match error {
            GroupError::GroupIdNotFound => format!("Group {id:.255} not found."),
            _ => error.to_string(),
        };
        Failure::with(errors::group(&error).error, message)
    })?;
    let is_visible = |topic: &Arc<str>| ctx.is_allowed(Operation::Describe, ResourceType::Topic, topic);
    if !group.topology.iter().flat_map(|topology| topology.topics()).all(is_visible) {
        let message = "The described group uses topics that the client is not authorized to describe.";
        return Err(Failure::with(ResponseError::TopicAuthorizationFailed, message));
    }
    Ok((group, progress))
}

fn failed(failure: Failure) -> DescribedGroup {
    let message = failure.message.map(|message| wire(&message));
    DescribedGroup::default().with_error_code(failure.error.code()).with_error_message(message)
}

fn to_message(group: &Description, progress: &[Progress]) -> DescribedGroup {
    // The admin client fails on a group without a topology, which exists only while its first records are being written.
    let mut topology = Topology::default().with_subtopologies(Some(Vec::new()));
    if let Some(own) = &group.topology {
        topology = topology.with_epoch(own.epoch);
        topology.subtopologies = Some(own.subtopologies.iter().map(subtopology).collect());
    }
    DescribedGroup::default()
        .with_group_state(wire(group.state.as_str()))
        .with_group_epoch(group.group_epoch)
        .with_assignment_epoch(group.assignment_epoch)
        .with_topology(Some(topology))
        .with_assignor_name(Some(wire(ASSIGNOR)))
        .with_members(group.members.iter().zip(progress).map(|(it, progress)| member(it, progress)).collect())
}

fn subtopology(it: &topology::Subtopology) -> Subtopology {
    let names = |topics: &[Arc<str>]| topics.iter().map(|topic| TopicName(wire(topic))).collect::<Vec<_>>();
    let internal = |topic: &InternalTopic| {
        TopicInfo::default()
            .with_name(TopicName(wire(&topic.name)))
            .with_partitions(topic.partitions)
            .with_replication_factor(topic.replication_factor)
            .with_topic_configs(pairs(&topic.configs))
    };
    Subtopology::default()
        .with_subtopology_id(wire(&it.id))
        .with_source_topics(names(&it.source_topics))
        .with_repartition_sink_topics(names(&it.repartition_sink_topics))
        .with_state_changelog_topics(it.changelog_topics.iter().map(internal).collect())
        .with_repartition_source_topics(it.repartition_source_topics.iter().map(internal).collect())
}

fn pairs(pairs: &[topology::KeyValue]) -> Vec<KeyValue> {
    pairs.iter().map(|pair| KeyValue::default().with_key(wire(&pair.key)).with_value(wire(&pair.value))).collect()
}

fn member(member: &MemberDescription, progress: &Progress) -> Member {
    let profile = &member.profile;
    let endpoint = profile.endpoint.as_ref().map(|it| Endpoint::default().with_host(wire(&it.host)).with_port(it.port));
    Member::default()
        .with_member_id(wire(&member.id))
        .with_member_epoch(member.epoch)
        .with_instance_id(wire_or_null(profile.instance_id.as_ref()))
        .with_rack_id(wire_or_null(profile.rack_id.as_ref()))
        .with_client_id(wire(&profile.client_id))
        .with_client_host(wire(&profile.client_host))
        .with_topology_epoch(profile.topology_epoch)
        .with_process_id(wire(&profile.process_id))
        .with_user_endpoint(endpoint)
        .with_client_tags(pairs(&profile.client_tags))
        .with_task_offsets(task_offsets(&progress.offsets))
        .with_task_end_offsets(task_offsets(&progress.end_offsets))
        .with_assignment(assignment(&member.assigned))
        .with_target_assignment(assignment(&member.target))
}

fn task_offsets(offsets: &TaskOffsets) -> Vec<TaskOffset> {
    let entry = |(task, offset): &(Task, i64)| {
        let entry = TaskOffset::default().with_subtopology_id(wire(&task.subtopology));
        entry.with_partition(task.partition).with_offset(*offset)
    };
    offsets.entries().iter().map(entry).collect()
}

fn assignment(tasks: &Tasks) -> Assignment {
    Assignment::default().with_active_tasks(task_ids(&tasks.active)).with_standby_tasks(task_ids(&tasks.standby))
}

fn task_ids(tasks: &BTreeSet<Task>) -> Vec<TaskIds> {
    let lists = tasks::by_subtopology(tasks).into_iter();
    lists.map(|(id, list)| TaskIds::default().with_subtopology_id(wire(id)).with_partitions(list)).collect()
}

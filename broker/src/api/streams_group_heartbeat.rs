//! StreamsGroupHeartbeat, 0 to 1: a thread of Kafka Streams joins its group, reports its tasks and gets new ones (KIP-1071).
//!
//! Version 1 adds the acceptable recovery lag and the status MISSING_CLIENT_TAGS. It can also request a topology description
//! for a plugin (KIP-1331), which this broker never does.

mod internal_topics;

use std::collections::BTreeSet;
use std::sync::Arc;

use jackdaw_broker_core::group::GroupError;
use jackdaw_broker_core::group::streams::heartbeat::{EndpointList, EndpointPartitions, Heartbeat, Response};
use jackdaw_broker_core::group::streams::layout::StatusCode;
use jackdaw_broker_core::group::streams::member_settings::MemberSettings;
use jackdaw_broker_core::group::streams::records::Endpoint;
use jackdaw_broker_core::group::streams::task_offsets::TaskOffsets;
use jackdaw_broker_core::group::streams::tasks::{self, Task, Tasks};
use jackdaw_broker_core::group::streams::topology::{
    CopartitionGroup, InternalTopic, KeyValue, MAX_TASKS, Subtopology, Topology,
};
use jackdaw_broker_core::metadata::features::STREAMS_VERSION;
use jackdaw_broker_core::metadata::names::CONSUMER_OFFSETS;
use jackdaw_protocol::messages::{
    Encodable, ResponseError, StreamsGroupHeartbeatRequest, StreamsGroupHeartbeatResponse, TopicName,
    streams_group_heartbeat_request as request, streams_group_heartbeat_response as response,
};
use jackdaw_security::acl::{Operation, ResourceType};

use super::errors::{self, Failure};
use super::shared::group::{check_heartbeat_hold, ensure_open, owned, owned_or_none, reply, wire};
use super::shared::misuse;
use super::shared::response_budget::ResponseLimit;
use super::{Context, Handler, Reply};

/// Larger requests are rejected before they are converted and validated on a request worker.
const MAX_REQUEST_BYTES: usize = 4 << 20;
/// A status code on which the clients of version 0 fail.
const MISSING_CLIENT_TAGS: i8 = 6;

impl Handler for StreamsGroupHeartbeatRequest {
    fn handle(self, ctx: &Context<'_>) -> Reply<StreamsGroupHeartbeatResponse> {
        let heartbeat = match admit(&self, ctx) {
            Ok(request) => request,
            Err(failure) => return Reply::Now(failed(failure)),
        };
        let (group, member_id) = (self.group_id.as_str(), wire(&self.member_id));
        let (group_id, instance_id) = (wire(group), heartbeat.instance_id.clone());
        let outcome = ctx.broker.groups.member_step(&ctx.connection.principal().name, group, |shard, step| {
            shard.streams_heartbeat(group, heartbeat, step)
        });
        if self.member_epoch == 0 {
            misuse::joined(ctx.broker, group);
        }
        let (broker, connection, client_id) = (ctx.broker.clone(), ctx.connection.clone(), ctx.client_id.cloned());
        let (api_key, api_version) = (ctx.api_key, ctx.api_version);
        reply(outcome, move |result| {
            let mut response = match result {
                Ok(response) => response,
                Err(error) => return failed(member_failure(error, &group_id, &member_id, instance_id.as_deref())),
            };
            let client_id = client_id.as_ref();
            let ctx = Context { broker: &broker, connection: &connection, client_id, api_key, api_version };
            // Every heartbeat starts this again, so nothing is lost if the connection closes first.
            if let Some(status) = response.statuses.iter_mut().find(|it| it.code == StatusCode::MissingInternalTopics) {
                status.detail += &internal_topics::create(&response.missing_topics, &ctx);
            }
            let mut message = to_message(&response).with_member_id(member_id);
            if let Some(settings) = &response.settings {
                add_settings(&mut message, settings);
            }
            match response.endpoints.map(|list| list_endpoints(&list, &ctx)) {
                // The member still gets its tasks. With an old epoch, its next heartbeat requests the list again.
                Some(None) => message.endpoint_information_epoch = message.endpoint_information_epoch.wrapping_sub(1),
                listed => message.partitions_by_user_endpoint = listed.flatten(),
            }
            message
        })
    }
}

/// Authorizes, converts and validates the request.
fn admit(request: &StreamsGroupHeartbeatRequest, ctx: &Context<'_>) -> Result<Heartbeat, Failure> {
    ctx.check_heartbeat_feature(&STREAMS_VERSION)?;
    ctx.check(Operation::Read, ResourceType::Group, &request.group_id)?;
    let heartbeat = from_message(request, ctx).map_err(failure)?;
    heartbeat.validate(&request.group_id).map_err(failure)?;
    if let Some(topology) = &heartbeat.topology {
        topology.validate().map_err(|message| failure(GroupError::InvalidTopology(message)))?;
        topology.topics().try_for_each(|topic| ctx.check(Operation::Describe, ResourceType::Topic, topic))?;
        // As in Kafka, only FindCoordinator creates the topic.
        if ctx.broker.topics.topic(CONSUMER_OFFSETS).is_none() {
            return Err(ResponseError::NotCoordinator.into());
        }
        ensure_open(ctx).map_err(failure)?;
    }
    check_heartbeat_hold(ctx.broker, &request.group_id, request.member_epoch)?;
    Ok(heartbeat)
}

fn failure(error: GroupError) -> Failure {
    Failure::with(errors::group(&error).error, error.to_string())
}

/// Like [`failure`], with the names that Kafka's messages have.
fn member_failure(error: GroupError, group: &str, member: &str, instance: Option<&str>) -> Failure {
    let message = match (&error, instance) {
        (GroupError::GroupIdNotFound, _) => format!("Streams group {group:.255} not found."),
        (GroupError::UnknownMemberId, None) => format!("Member {member:.255} is not a member of group {group:.255}."),
        (GroupError::UnknownMemberId, Some(instance)) => format!("Instance id {instance:.255} is unknown."),
        (GroupError::FencedInstanceId, Some(instance)) => {
            format!("Static member {member:.255} with instance id {instance:.255} was fenced by another member.")
        }
        (GroupError::UnreleasedInstanceId, Some(instance)) => format!(
            "Static member {member:.255} with instance id {instance:.255} cannot join the group because the instance id is \
             owned by another member. Stop that member, or wait for its session to time out."
        ),
        _ => return failure(error),
    };
    Failure::with(errors::group(&error).error, message)
}

fn failed(failure: Failure) -> StreamsGroupHeartbeatResponse {
    let message = failure.message.map(|message| wire(&message));
    StreamsGroupHeartbeatResponse::default().with_error_code(failure.error.code()).with_error_message(message)
}

fn from_message(request: &StreamsGroupHeartbeatRequest, ctx: &Context<'_>) -> Result<Heartbeat, GroupError> {
    let size = request.compute_size(ctx.api_version).unwrap_or(usize::MAX);
    if size > MAX_REQUEST_BYTES {
        let message = format!("The request has {size} bytes, which exceeds the limit of {MAX_REQUEST_BYTES}.");
        let error = if request.topology.is_some() { GroupError::InvalidTopology } else { GroupError::InvalidRequest };
        return Err(error(message));
    }
    if let Some(feature) = unsupported(request) {
        return Err(GroupError::InvalidRequest(format!(
            "{feature} not supported yet with group.protocol=streams. Use group.protocol=classic."
        )));
    }
    let owned_tasks = match (&request.active_tasks, &request.standby_tasks, &request.warmup_tasks) {
        (Some(active), Some(standby), Some(_)) => {
            Some(Tasks { active: to_tasks(active)?, standby: to_tasks(standby)? })
        }
        (None, None, None) => None,
        _ => return Err(GroupError::InvalidRequest("If one task-type is non-null, all must be non-null.".into())),
    };
    // Before they are converted, which multiplies their size.
    Heartbeat::check_tag_count(request.client_tags.as_ref().map_or(0, Vec::len))?;
    let endpoint = |it: &request::Endpoint| Endpoint::default().with_host(owned(&it.host)).with_port(it.port);
    let offsets = |list: &[request::TaskOffset]| {
        TaskOffsets::new(list.iter().map(|it| (it.subtopology_id.as_str(), it.partition, it.offset)))
    };
    Ok(Heartbeat {
        member_id: owned(&request.member_id),
        member_epoch: request.member_epoch,
        instance_id: owned_or_none(request.instance_id.as_ref()),
        endpoint_epoch: request.endpoint_information_epoch,
        client_id: ctx.client_id().into(),
        client_host: ctx.client_host().into(),
        rack_id: owned_or_none(request.rack_id.as_ref()),
        rebalance_timeout_ms: Some(request.rebalance_timeout_ms).filter(|timeout| *timeout >= 0),
        topology: request.topology.as_ref().map(to_topology),
        owned: owned_tasks,
        task_offsets: request.task_offsets.as_deref().map(offsets).transpose()?,
        task_end_offsets: request.task_end_offsets.as_deref().map(offsets).transpose()?,
        process_id: owned_or_none(request.process_id.as_ref()),
        endpoint: request.user_endpoint.as_ref().map(endpoint),
        client_tags: request.client_tags.as_deref().map(to_pairs),
        shutdown: request.shutdown_application,
        wants_settings: ctx.api_version >= 1,
    })
}

/// Kafka 4.4 assigns no warm-up tasks either, and rejects regular expressions.
fn unsupported(request: &StreamsGroupHeartbeatRequest) -> Option<&'static str> {
    let mut subtopologies = request.topology.iter().flat_map(|topology| &topology.subtopologies);
    if request.warmup_tasks.as_ref().is_some_and(|tasks| !tasks.is_empty()) {
        Some("Warm-up tasks are")
    } else if subtopologies.any(|subtopology| !subtopology.source_topic_regex.is_empty()) {
        Some("Regular expressions for source topics are")
    } else {
        None
    }
}

fn to_tasks(lists: &[request::TaskIds]) -> Result<BTreeSet<Task>, GroupError> {
    let count: usize = lists.iter().map(|ids| ids.partitions.len()).sum();
    if count > MAX_TASKS {
        return Err(GroupError::InvalidRequest(format!("The member owns {count} tasks; the limit is {MAX_TASKS}.")));
    }
    let mut all = BTreeSet::new();
    for ids in lists {
        tasks::check_subtopology_id(&ids.subtopology_id)?;
        all.extend(tasks::of_subtopology(owned(&ids.subtopology_id), ids.partitions.iter().copied()));
    }
    Ok(all)
}

fn to_pairs(pairs: &[request::KeyValue]) -> Vec<KeyValue> {
    pairs.iter().map(|pair| KeyValue::default().with_key(owned(&pair.key)).with_value(owned(&pair.value))).collect()
}

fn to_topology(topology: &request::Topology) -> Topology {
    let names = |topics: &[TopicName]| topics.iter().map(|topic| owned(topic)).collect::<Vec<_>>();
    let internal = |topic: &request::TopicInfo| {
        InternalTopic::default()
            .with_name(owned(&topic.name))
            .with_partitions(topic.partitions)
            .with_replication_factor(topic.replication_factor)
            .with_configs(to_pairs(&topic.topic_configs))
    };
    let copartitioned = |group: &request::CopartitionGroup| {
        CopartitionGroup::default()
            .with_source_topics(group.source_topics.clone())
            .with_repartition_source_topics(group.repartition_source_topics.clone())
    };
    let subtopology = |it: &request::Subtopology| {
        Subtopology::default()
            .with_id(owned(&it.subtopology_id))
            .with_source_topics(names(&it.source_topics))
            .with_changelog_topics(it.state_changelog_topics.iter().map(internal).collect())
            .with_repartition_sink_topics(names(&it.repartition_sink_topics))
            .with_repartition_source_topics(it.repartition_source_topics.iter().map(internal).collect())
            .with_copartition_groups(it.copartition_groups.iter().map(copartitioned).collect())
    };
    let subtopologies = topology.subtopologies.iter().map(subtopology).collect();
    Topology::default().with_epoch(topology.epoch).with_subtopologies(subtopologies)
}

fn to_message(result: &Response) -> StreamsGroupHeartbeatResponse {
    let statuses = result.statuses.iter().map(|status| {
        response::Status::default().with_status_code(status.code as i8).with_status_detail(wire(&status.detail))
    });
    let assignment = result.assignment.as_ref();
    StreamsGroupHeartbeatResponse::default()
        .with_member_epoch(result.member_epoch)
        .with_heartbeat_interval_ms(result.heartbeat_interval_ms)
        // Null would mean that the earlier statuses still hold.
        .with_status(Some(statuses.collect()))
        .with_active_tasks(assignment.map(|tasks| task_ids(&tasks.active)))
        .with_standby_tasks(assignment.map(|tasks| task_ids(&tasks.standby)))
        .with_warmup_tasks(assignment.map(|_| Vec::new()))
        .with_endpoint_information_epoch(result.endpoint_epoch)
}

fn add_settings(message: &mut StreamsGroupHeartbeatResponse, settings: &MemberSettings) {
    message.task_offset_interval_ms = settings.task_offset_interval_ms;
    message.acceptable_recovery_lag = settings.acceptable_recovery_lag;
    if !settings.missing_tags.is_empty() {
        let detail = format!(
            "Missing required client tags for rack-aware standby assignment: [{:.1000}]. Configure them via \
             'client.tag.<tagKey>' in your Streams config.",
            settings.missing_tags.join(", ")
        );
        let status = response::Status::default().with_status_code(MISSING_CLIENT_TAGS);
        message.status.get_or_insert_default().push(status.with_status_detail(wire(&detail)));
    }
}

fn task_ids(tasks: &BTreeSet<Task>) -> Vec<response::TaskIds> {
    let lists = tasks::by_subtopology(tasks).into_iter();
    lists.map(|(id, list)| response::TaskIds::default().with_subtopology_id(wire(id)).with_partitions(list)).collect()
}

/// `None` if the list exceeds the limit on responses. It repeats the topic names for each endpoint.
fn list_endpoints(list: &EndpointList, ctx: &Context<'_>) -> Option<Vec<response::EndpointToPartitions>> {
    let (mut limit, mut listed) = (ResponseLimit::new(ctx), Vec::new());
    for entry in list.entries() {
        // The message takes more memory than its encoding.
        let mut bytes = size_of::<response::EndpointToPartitions>() + entry.endpoint.host.len();
        for (topic, partitions) in entry.active.iter().chain(&entry.standby) {
            bytes += size_of::<response::TopicPartition>() + topic.len() + size_of_val(partitions.as_slice());
        }
        limit.take(bytes).ok()?;
        listed.push(endpoint_partitions(&entry));
    }
    Some(listed)
}

fn endpoint_partitions(of: &EndpointPartitions) -> response::EndpointToPartitions {
    let topic = |(name, partitions): &(Arc<str>, Vec<i32>)| {
        response::TopicPartition::default().with_topic(TopicName(wire(name))).with_partitions(partitions.clone())
    };
    response::EndpointToPartitions::default()
        .with_user_endpoint(
            response::Endpoint::default().with_host(wire(&of.endpoint.host)).with_port(of.endpoint.port),
        )
        .with_active_partitions(of.active.iter().map(topic).collect())
        .with_standby_partitions(of.standby.iter().map(topic).collect())
}

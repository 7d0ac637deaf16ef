//! Finds a group of any type at its coordinator. Each type has its own describe API, which rejects the other types.

use std::collections::{BTreeMap, BTreeSet};

use clap::ValueEnum;
use jackdaw_protocol::messages::{
    ConsumerGroupDescribeRequest, DescribeGroupsRequest, ResponseError, ShareGroupDescribeRequest, StrBytes,
    StreamsGroupDescribeRequest, consumer_group_describe_response, describe_groups_response,
    streams_group_describe_response,
};
use serde::Serialize;

use crate::client::{Client, ClientError, Connection, Offsets, ShareOffsets, committed, group_id};
use crate::consume::assignor;

/// The state that DescribeGroups below version 6 reports for a name that is no classic group.
const DEAD: &str = "Dead";
const CONSUMER: &str = "consumer";

/// Partitions by topic, or tasks by subtopology.
pub(super) type Partitions = BTreeMap<String, Vec<i32>>;

/// The protocol of a group.
#[derive(Debug, Clone, Copy, Default, PartialEq, Eq, Serialize, ValueEnum)]
#[serde(rename_all = "lowercase")]
pub(super) enum GroupType {
    #[default]
    Classic,
    Consumer,
    Share,
    Streams,
}

impl GroupType {
    pub(super) fn name(self) -> &'static str {
        match self {
            GroupType::Classic => "classic",
            GroupType::Consumer => CONSUMER,
            GroupType::Share => "share",
            GroupType::Streams => "streams",
        }
    }
}

/// A group as its coordinator describes it. The epochs are absent in a classic group.
#[derive(Debug, Default, Serialize)]
pub(super) struct Group {
    pub(super) group: String,
    pub(super) state: String,
    pub(super) protocol_type: String,
    /// The name of the assignor.
    pub(super) protocol: String,
    #[serde(rename = "type")]
    pub(super) kind: GroupType,
    pub(super) group_epoch: Option<i32>,
    pub(super) assignment_epoch: Option<i32>,
    /// Of a Streams group.
    pub(super) topology_epoch: Option<i32>,
    pub(super) members: Vec<Member>,
}

#[derive(Debug, Default, Serialize)]
pub(super) struct Member {
    pub(super) member: String,
    pub(super) instance: Option<String>,
    pub(super) client: String,
    pub(super) host: String,
    /// In a Streams group, the input partitions of the active tasks.
    pub(super) partitions: Partitions,
    pub(super) epoch: Option<i32>,
    #[serde(skip_serializing_if = "Option::is_none")]
    pub(super) subscribed_topics: Option<Vec<String>>,
    #[serde(skip_serializing_if = "Option::is_none")]
    pub(super) subscribed_regex: Option<String>,
    /// In a consumer group, the partitions that the member will have after the rebalance.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub(super) target_partitions: Option<Partitions>,
    #[serde(skip_serializing_if = "Option::is_none")]
    pub(super) process: Option<String>,
    #[serde(skip_serializing_if = "Option::is_none")]
    pub(super) tasks: Option<Tasks>,
    #[serde(skip_serializing_if = "Option::is_none")]
    pub(super) target_tasks: Option<Tasks>,
}

impl Member {
    fn new(id: &StrBytes, client: &StrBytes, host: &StrBytes) -> Member {
        let host = host.trim_start_matches('/').to_owned();
        Member { member: id.to_string(), client: client.to_string(), host, ..Member::default() }
    }
}

/// The tasks of a member of a Streams group.
#[derive(Debug, PartialEq, Eq, Serialize)]
pub(super) struct Tasks {
    pub(super) active: Partitions,
    pub(super) standby: Partitions,
    pub(super) warmup: Partitions,
}

/// A group and its progress.
#[derive(Debug, Default)]
pub(super) struct Found {
    pub(super) group: Group,
    /// The committed offsets, or the start offsets of a share group.
    pub(super) committed: Offsets,
    pub(super) share: Option<ShareOffsets>,
}

/// Fails with GROUP_ID_NOT_FOUND if the group does not exist.
pub(super) async fn find(client: &Client, name: &str) -> Result<Found, ClientError> {
    let coordinator = client.coordinator(name).await?;
    let mut group = classic(&coordinator, name).await?;
    let is_classic = !matches!(group.state.as_str(), DEAD | "");
    let other = if is_classic { None } else { other_type(client, &coordinator, name).await? };
    let exists = is_classic || other.is_some();
    if let Some(other) = other {
        group = other;
    }
    name.clone_into(&mut group.group);
    if group.kind == GroupType::Share {
        let share = client.share_offsets(name).await?;
        return Ok(Found { group, committed: share.starts.clone(), share: Some(share) });
    }
    let committed = committed(&coordinator, name, None).await?;
    // Old brokers also report a group as dead if it has only ever had offsets.
    if !exists && committed.is_empty() {
        return Err(ClientError::kafka(format!("group {name}"), ResponseError::GroupIdNotFound.code(), None));
    }
    Ok(Found { group, committed, share: None })
}

async fn other_type(client: &Client, coordinator: &Connection, name: &str) -> Result<Option<Group>, ClientError> {
    if let Some(group) = optional(consumer(coordinator, name).await)? {
        return Ok(Some(group));
    }
    if let Some(group) = optional(share(coordinator, name).await)? {
        return Ok(Some(group));
    }
    optional(streams(client, coordinator, name).await)
}

/// `None` if the group has another type, or if the broker does not support this type.
fn optional(described: Result<Option<Group>, ClientError>) -> Result<Option<Group>, ClientError> {
    match described {
        Err(ClientError::Unsupported { .. }) => Ok(None),
        Err(error)
            if matches!(error.code(), Some(ResponseError::GroupIdNotFound | ResponseError::UnsupportedVersion)) =>
        {
            Ok(None)
        }
        described => described.map(|group| group.filter(|group| group.state != DEAD)),
    }
}

fn check(name: &str, code: i16, message: Option<&str>) -> Result<(), ClientError> {
    ClientError::check(format!("group {name}"), code, message)
}

fn partitions(lists: impl Iterator<Item = (String, Vec<i32>)>) -> Partitions {
    let mut all: Partitions = lists.filter(|(_, partitions)| !partitions.is_empty()).collect();
    all.values_mut().for_each(|partitions| partitions.sort_unstable());
    all
}

/// The state is dead or empty if the name is no classic group.
async fn classic(coordinator: &Connection, name: &str) -> Result<Group, ClientError> {
    let response = coordinator.send(&DescribeGroupsRequest::default().with_groups(vec![group_id(name)])).await?;
    let Some(group) = response.groups.first() else { return Ok(Group::default()) };
    if group.error_code == ResponseError::GroupIdNotFound.code() {
        return Ok(Group { state: DEAD.to_owned(), ..Group::default() });
    }
    check(name, group.error_code, group.error_message.as_deref())?;
    let member = |member: &describe_groups_response::DescribedGroupMember| Member {
        instance: member.group_instance_id.as_ref().map(ToString::to_string),
        // Other protocol types, such as that of Kafka Connect, have other assignment formats.
        partitions: match group.protocol_type.as_str() {
            CONSUMER => assignor::assigned_partitions(&member.member_assignment).unwrap_or_default(),
            _ => Partitions::new(),
        },
        ..Member::new(&member.member_id, &member.client_id, &member.client_host)
    };
    Ok(Group {
        state: group.group_state.to_string(),
        protocol_type: group.protocol_type.to_string(),
        protocol: group.protocol_data.to_string(),
        members: group.members.iter().map(member).collect(),
        ..Group::default()
    })
}

/// A group in which the coordinator computes the assignment.
fn with_epochs(kind: GroupType, state: &StrBytes, group_epoch: i32, assignment_epoch: i32) -> Group {
    Group {
        state: state.to_string(),
        protocol_type: kind.name().to_owned(),
        kind,
        group_epoch: Some(group_epoch),
        assignment_epoch: Some(assignment_epoch),
        ..Group::default()
    }
}

async fn consumer(coordinator: &Connection, name: &str) -> Result<Option<Group>, ClientError> {
    let request = ConsumerGroupDescribeRequest::default().with_group_ids(vec![group_id(name)]);
    let Some(group) = coordinator.send(&request).await?.groups.pop() else { return Ok(None) };
    check(name, group.error_code, group.error_message.as_deref())?;
    let assigned = |assignment: &consumer_group_describe_response::Assignment| {
        partitions(assignment.topic_partitions.iter().map(|it| (it.topic_name.to_string(), it.partitions.clone())))
    };
    let members = group.members.iter().map(|member| Member {
        instance: member.instance_id.as_ref().map(ToString::to_string),
        epoch: Some(member.member_epoch),
        subscribed_topics: Some(member.subscribed_topic_names.iter().map(|name| name.to_string()).collect()),
        subscribed_regex: member.subscribed_topic_regex.as_ref().filter(|it| !it.is_empty()).map(ToString::to_string),
        partitions: assigned(&member.assignment),
        target_partitions: Some(assigned(&member.target_assignment)),
        ..Member::new(&member.member_id, &member.client_id, &member.client_host)
    });
    Ok(Some(Group {
        protocol: group.assignor_name.to_string(),
        members: members.collect(),
        ..with_epochs(GroupType::Consumer, &group.group_state, group.group_epoch, group.assignment_epoch)
    }))
}

async fn share(coordinator: &Connection, name: &str) -> Result<Option<Group>, ClientError> {
    let request = ShareGroupDescribeRequest::default().with_group_ids(vec![group_id(name)]);
    let Some(group) = coordinator.send(&request).await?.groups.pop() else { return Ok(None) };
    check(name, group.error_code, group.error_message.as_deref())?;
    let members = group.members.iter().map(|member| Member {
        epoch: Some(member.member_epoch),
        subscribed_topics: Some(member.subscribed_topic_names.iter().map(|name| name.to_string()).collect()),
        partitions: partitions(
            member.assignment.topic_partitions.iter().map(|it| (it.topic_name.to_string(), it.partitions.clone())),
        ),
        ..Member::new(&member.member_id, &member.client_id, &member.client_host)
    });
    Ok(Some(Group {
        protocol: group.assignor_name.to_string(),
        members: members.collect(),
        ..with_epochs(GroupType::Share, &group.group_state, group.group_epoch, group.assignment_epoch)
    }))
}

async fn streams(client: &Client, coordinator: &Connection, name: &str) -> Result<Option<Group>, ClientError> {
    let request = StreamsGroupDescribeRequest::default().with_group_ids(vec![group_id(name)]);
    let Some(group) = coordinator.send(&request).await?.groups.pop() else { return Ok(None) };
    check(name, group.error_code, group.error_message.as_deref())?;
    // The input topics of each subtopology.
    let mut inputs: BTreeMap<&str, Vec<&str>> = BTreeMap::new();
    for subtopology in group.topology.iter().flat_map(|topology| &topology.subtopologies).flatten() {
        let repartitioned = subtopology.repartition_source_topics.iter().map(|topic| &topic.name);
        let topics = subtopology.source_topics.iter().chain(repartitioned).map(|topic| topic.as_str());
        inputs.insert(subtopology.subtopology_id.as_str(), topics.collect());
    }
    let names: BTreeSet<&str> = inputs.values().flatten().copied().collect();
    let counts = client.partition_counts(&Vec::from_iter(names)).await?;
    let member = |member: &streams_group_describe_response::Member| {
        let current = tasks(&member.assignment);
        let mut partitions = Partitions::new();
        for (subtopology, ids) in &current.active {
            for &topic in inputs.get(subtopology.as_str()).into_iter().flatten() {
                // A subtopology has as many tasks as its largest input topic has partitions.
                for &id in ids.iter().filter(|&id| counts.get(topic).is_none_or(|count| id < count)) {
                    partitions.entry(topic.to_owned()).or_default().push(id);
                }
            }
        }
        Member {
            instance: member.instance_id.as_ref().map(ToString::to_string),
            epoch: Some(member.member_epoch),
            process: Some(member.process_id.to_string()),
            partitions,
            tasks: Some(current),
            target_tasks: Some(tasks(&member.target_assignment)),
            ..Member::new(&member.member_id, &member.client_id, &member.client_host)
        }
    };
    Ok(Some(Group {
        protocol: group.assignor_name.as_ref().map(ToString::to_string).unwrap_or_default(),
        topology_epoch: group.topology.as_ref().map(|topology| topology.epoch),
        members: group.members.iter().map(member).collect(),
        ..with_epochs(GroupType::Streams, &group.group_state, group.group_epoch, group.assignment_epoch)
    }))
}

fn tasks(assignment: &streams_group_describe_response::Assignment) -> Tasks {
    let ids = |ids: &[streams_group_describe_response::TaskIds]| {
        partitions(ids.iter().map(|it| (it.subtopology_id.to_string(), it.partitions.clone())))
    };
    Tasks {
        active: ids(&assignment.active_tasks),
        standby: ids(&assignment.standby_tasks),
        warmup: ids(&assignment.warmup_tasks),
    }
}

/// The error message for an operation that needs an inactive group, if the group has members.
pub(super) fn has_members(group: &Group) -> Option<String> {
    let first = group.members.first()?;
    let more = if group.members.len() > 1 { ", …" } else { "" };
    Some(format!(
        "group {} has {} active members ({} at {}{more}): stop them first",
        group.group,
        group.members.len(),
        first.client,
        first.host
    ))
}

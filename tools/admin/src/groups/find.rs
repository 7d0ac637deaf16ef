//! Finds groups of any type at their coordinator. Each type has its own describe API, which rejects the other types.

use std::collections::{BTreeMap, BTreeSet};

use clap::ValueEnum;
use futures_util::future::join_all;
use jackdaw_client::{Client, ClientError, KeyType, Offsets, ShareOffsets, Topic, escape, group_id};
use jackdaw_protocol::messages::{
    ConsumerGroupDescribeRequest, DescribeGroupsRequest, GroupId, OffsetFetchRequest, ResponseError,
    ShareGroupDescribeRequest, StrBytes, StreamsGroupDescribeRequest, consumer_group_describe_response,
    describe_groups_response, share_group_describe_response, streams_group_describe_response,
};
use serde::Serialize;

pub use super::assignment::Partitions;
use super::assignment::{Budget, Owners, describe_topics};
use crate::survey::{Cause, Survey, Unknown};

/// The most groups in one request.
const GROUPS_PER_REQUEST: usize = 500;
/// The state that DescribeGroups below version 6 reports for a name that is no classic group.
const DEAD: &str = "Dead";
const CONSUMER: &str = "consumer";

/// The protocol of a group.
#[derive(Debug, Clone, Copy, Default, PartialEq, Eq, Serialize, ValueEnum)]
#[serde(rename_all = "lowercase")]
pub enum GroupType {
    #[default]
    Classic,
    Consumer,
    Share,
    Streams,
}

impl GroupType {
    pub fn name(self) -> &'static str {
        match self {
            GroupType::Classic => "classic",
            GroupType::Consumer => CONSUMER,
            GroupType::Share => "share",
            GroupType::Streams => "streams",
        }
    }
}

/// A group as its coordinator describes it. The epochs are absent in a classic group.
#[derive(Debug, Clone, Default, Serialize)]
pub struct Group {
    pub group: String,
    pub state: String,
    pub protocol_type: String,
    /// The name of the assignor.
    pub protocol: String,
    #[serde(rename = "type")]
    pub kind: GroupType,
    pub group_epoch: Option<i32>,
    pub assignment_epoch: Option<i32>,
    /// Of a Streams group.
    pub topology_epoch: Option<i32>,
    pub members: Vec<Member>,
    /// Why the members lack a part of their assignment.
    #[serde(skip)]
    pub omission: Option<&'static str>,
    /// Whether the group has no members, and all its offsets are past their retention. Only a list of all groups shows that.
    #[serde(skip)]
    pub is_abandoned: bool,
}

impl Group {
    /// Reports that a part of the assignment was omitted.
    pub fn unknown_assignment(&self, reason: &str) -> Unknown {
        let what = format!("the whole assignment of group {}", escape::abbreviate(&self.group));
        Unknown::because(what, Cause::Limited, format!("{reason}; check the group's clients"))
    }
}

#[derive(Debug, Clone, Default, Serialize)]
pub struct Member {
    pub member: String,
    pub instance: Option<String>,
    pub client: String,
    pub host: String,
    /// In a Streams group, the input partitions of the active tasks.
    pub partitions: Partitions,
    pub epoch: Option<i32>,
    #[serde(skip_serializing_if = "Option::is_none")]
    pub(crate) subscribed_topics: Option<Vec<String>>,
    #[serde(skip_serializing_if = "Option::is_none")]
    pub(crate) subscribed_regex: Option<String>,
    /// In a consumer group, the partitions that the member will have after the rebalance.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub target_partitions: Option<Partitions>,
    #[serde(skip_serializing_if = "Option::is_none")]
    pub process: Option<String>,
    #[serde(skip_serializing_if = "Option::is_none")]
    pub tasks: Option<Tasks>,
    #[serde(skip_serializing_if = "Option::is_none")]
    pub target_tasks: Option<Tasks>,
}

impl Member {
    fn new(id: &StrBytes, client: &StrBytes, host: &StrBytes) -> Member {
        let host = host.trim_start_matches('/').to_owned();
        Member { member: id.to_string(), client: client.to_string(), host, ..Member::default() }
    }
}

/// The tasks of a member of a Streams group.
#[derive(Debug, Clone, PartialEq, Eq, Serialize)]
pub struct Tasks {
    pub active: Partitions,
    pub standby: Partitions,
    pub warmup: Partitions,
}

/// A group and its progress.
#[derive(Debug, Default)]
pub struct Found {
    pub group: Group,
    /// The committed offsets, or the start offsets of a share group.
    pub committed: Offsets,
    pub share: Option<ShareOffsets>,
    /// The node id of its coordinator.
    pub coordinator: i32,
}

impl Found {
    /// The partitions in which the group has an offset or share state.
    pub(super) fn stored(&self) -> Vec<&(String, i32)> {
        match &self.share {
            Some(share) => share.partitions.iter().collect(),
            None => self.committed.keys().collect(),
        }
    }

    /// The topics in which the group has an offset, share state or an assignment.
    pub fn topics(&self) -> BTreeSet<&str> {
        let assigned = self.group.members.iter().flat_map(|member| &member.partitions);
        let assigned = assigned.filter(|(_, partitions)| !partitions.is_empty()).map(|(topic, _)| topic.as_str());
        self.stored().into_iter().map(|(topic, _)| topic.as_str()).chain(assigned).collect()
    }

    /// The partitions in which the group has an offset, share state or an assignment. `topics` are those that exist.
    pub fn owners(&self, topics: &BTreeMap<String, Topic>) -> Owners<'_> {
        let assignments = self.group.members.iter().map(|member| &member.partitions);
        let owners = Owners::new(self.stored().into_iter(), assignments, topics);
        Owners { omission: self.group.omission.or(owners.omission), ..owners }
    }
}

/// Whether the error means that the group did not fit into the broker's response.
pub fn is_too_large(error: &ClientError) -> bool {
    matches!(error.code(), Some(ResponseError::PolicyViolation | ResponseError::ThrottlingQuotaExceeded))
}

/// Whether the error means that the group does not exist.
pub fn is_missing(error: &ClientError) -> bool {
    error.code() == Some(ResponseError::GroupIdNotFound)
}

fn missing(name: &str) -> ClientError {
    ClientError::kafka(format!("group {name}"), ResponseError::GroupIdNotFound.code(), None)
}

/// Waits for the group's coordinator. Fails with GROUP_ID_NOT_FOUND if the group does not exist.
pub async fn find(client: &Client, name: &str) -> Result<Found, ClientError> {
    client
        .retry_while_loading(|| async move {
            let (coordinator, _) = client.reach_coordinator(name, false).await?;
            find_one_at(&Survey::patient(client), coordinator, name).await
        })
        .await
}

/// The result of [`find`] for each name, in their order. Only the groups that the combined requests miss are found one by one.
pub async fn find_each(client: &Client, names: &[String]) -> Vec<Result<Found, ClientError>> {
    let mut together = if names.len() > 1 { find_together(client, names).await } else { BTreeMap::new() };
    let mut results = Vec::new();
    for name in names {
        let found = together.remove(name);
        results.push(async move {
            match found {
                Some(found) => Ok(found),
                None => Box::pin(find(client, name)).await,
            }
        });
    }
    join_all(results).await
}

/// The groups that the first attempt finds, by name.
async fn find_together(client: &Client, names: &[String]) -> BTreeMap<String, Found> {
    let names: BTreeSet<&str> = names.iter().map(String::as_str).collect();
    let names: Vec<&str> = names.into_iter().collect();
    let nodes = client.find_coordinators(KeyType::Group, &names).await.unwrap_or_default();
    let located: Vec<_> = nodes.into_iter().zip(names).filter_map(|(node, name)| Some((node.ok()?, name))).collect();
    let found = find_located(&Survey::new(client), &located).await;
    found.into_iter().flatten().map(|found| (found.group.group.clone(), found)).collect()
}

/// Finds groups, each at the coordinator with that node id. The results have no particular order.
pub(super) async fn find_located(survey: &Survey<'_>, groups: &[(i32, &str)]) -> Vec<Result<Found, ClientError>> {
    let mut by_coordinator: BTreeMap<i32, Vec<String>> = BTreeMap::new();
    for &(node, name) in groups {
        by_coordinator.entry(node).or_default().push(name.to_owned());
    }
    let found = join_all(by_coordinator.iter().map(|(node, names)| find_at(survey, *node, names))).await;
    found.into_iter().flatten().collect()
}

pub(super) async fn find_one_at(survey: &Survey<'_>, coordinator: i32, name: &str) -> Result<Found, ClientError> {
    find_at(survey, coordinator, &[name.to_owned()]).await.pop().unwrap_or_else(|| Err(missing(name)))
}

/// Finds groups of one coordinator in about six round trips. A failed request is one error for all of its groups.
async fn find_at(survey: &Survey<'_>, node: i32, names: &[String]) -> Vec<Result<Found, ClientError>> {
    let batches = join_all(names.chunks(GROUPS_PER_REQUEST).map(|names| find_in_parts(survey, node, names))).await;
    batches.into_iter().flatten().collect()
}

/// A group that fills the response also fails the groups after it, so those are retried in smaller requests.
async fn find_in_parts(survey: &Survey<'_>, node: i32, names: &[String]) -> Vec<Result<Found, ClientError>> {
    let (mut results, mut parts) = (Vec::new(), vec![names.to_vec()]);
    while let Some(names) = parts.pop() {
        let batch = find_batch(survey, node, &names).await.unwrap_or_else(|error| {
            results.push(Err(error));
            Vec::new()
        });
        let mut retried = Vec::new();
        for (name, result) in names.iter().zip(batch) {
            match result {
                Err(error) if names.len() > 1 && is_too_large(&error) => retried.push(name.clone()),
                result => results.push(result),
            }
        }
        parts.extend(retried.chunks(retried.len().div_ceil(2).max(1)).map(<[String]>::to_vec));
    }
    results
}

/// Returns a result for each name, in their order.
async fn find_batch(
    survey: &Survey<'_>,
    node: i32,
    names: &[String],
) -> Result<Vec<Result<Found, ClientError>>, ClientError> {
    let mut described = Described { names, groups: BTreeMap::new() };
    for kind in [GroupType::Classic, GroupType::Consumer, GroupType::Share, GroupType::Streams] {
        match described.add_type(survey, node, kind).await {
            // A broker has no groups of a type that it does not support.
            Err(ClientError::Unsupported { .. }) => {}
            result => result?,
        }
    }
    let (mut share_groups, mut others) = (Vec::new(), Vec::new());
    for name in names {
        match described.groups.get(name) {
            Some(Err(_)) => {}
            Some(Ok(group)) if group.kind == GroupType::Share => share_groups.push(name.as_str()),
            _ => others.push(name.as_str()),
        }
    }
    let mut shares = share_offsets(survey, node, &share_groups).await?;
    let mut commits = committed(survey, node, &others).await?;
    let found = |name: &String| -> Result<Found, ClientError> {
        let group = described.groups.remove(name).transpose()?;
        let share = shares.remove(name).transpose()?;
        let committed = match &share {
            Some(share) => share.starts.clone(),
            None => commits.remove(name).transpose()?.unwrap_or_default(),
        };
        // Old brokers also report a group as dead if it has only ever had offsets.
        if group.is_none() && committed.is_empty() {
            return Err(missing(name));
        }
        let group = group.unwrap_or_else(|| Group { state: DEAD.to_owned(), ..Group::default() });
        Ok(Found { group: Group { group: name.clone(), ..group }, committed, share, coordinator: node })
    };
    Ok(names.iter().map(found).collect())
}

/// A result for each group.
type ByGroup<T> = BTreeMap<String, Result<T, ClientError>>;

async fn committed(survey: &Survey<'_>, node: i32, names: &[&str]) -> Result<ByGroup<Offsets>, ClientError> {
    let requests = jackdaw_client::all_committed_requests(survey.version::<OffsetFetchRequest>(node).await?, names);
    let responses = join_all(requests.iter().map(|request| survey.send(node, request))).await;
    let mut found = ByGroup::new();
    for (request, response) in requests.iter().zip(responses) {
        found.extend(jackdaw_client::committed_by_group(request, response?));
    }
    Ok(found)
}

async fn share_offsets(survey: &Survey<'_>, node: i32, names: &[&str]) -> Result<ByGroup<ShareOffsets>, ClientError> {
    if names.is_empty() {
        return Ok(ByGroup::new());
    }
    let response = survey.send(node, &ShareOffsets::request(names)).await?;
    Ok(response.groups.iter().map(|group| (group.group_id.to_string(), ShareOffsets::new(group))).collect())
}

/// The groups whose type is known so far, or whose description failed.
struct Described<'a> {
    names: &'a [String],
    groups: ByGroup<Group>,
}

impl Described<'_> {
    /// Describes the remaining names as groups of one type.
    async fn add_type(&mut self, survey: &Survey<'_>, node: i32, kind: GroupType) -> Result<(), ClientError> {
        let ids: Vec<GroupId> =
            self.names.iter().filter(|name| !self.groups.contains_key(*name)).map(|name| group_id(name)).collect();
        if ids.is_empty() {
            return Ok(());
        }
        match kind {
            GroupType::Classic => {
                for it in survey.send(node, &DescribeGroupsRequest::default().with_groups(ids)).await?.groups {
                    self.add(&it.group_id, it.error_code, it.error_message.as_deref(), classic(&it));
                }
            }
            GroupType::Consumer => {
                for it in survey.send(node, &ConsumerGroupDescribeRequest::default().with_group_ids(ids)).await?.groups
                {
                    self.add(&it.group_id, it.error_code, it.error_message.as_deref(), consumer(&it));
                }
            }
            GroupType::Share => {
                for it in survey.send(node, &ShareGroupDescribeRequest::default().with_group_ids(ids)).await?.groups {
                    self.add(&it.group_id, it.error_code, it.error_message.as_deref(), share(&it));
                }
            }
            GroupType::Streams => {
                let request = StreamsGroupDescribeRequest::default().with_group_ids(ids);
                let groups = survey.send(node, &request).await?.groups;
                let topics: BTreeSet<&str> = groups.iter().flat_map(|it| inputs(it).into_values()).flatten().collect();
                let (topics, _) = describe_topics(survey.client, &topics).await?;
                for it in &groups {
                    self.add(&it.group_id, it.error_code, it.error_message.as_deref(), streams(it, &topics));
                }
            }
        }
        Ok(())
    }

    fn add(&mut self, id: &GroupId, code: i16, message: Option<&str>, group: Group) {
        let has_other_type = match ResponseError::try_from_code(code) {
            None => matches!(group.state.as_str(), DEAD | ""),
            Some(error) => matches!(error, ResponseError::GroupIdNotFound | ResponseError::UnsupportedVersion),
        };
        if !has_other_type {
            self.groups.insert(id.to_string(), check(id.as_str(), code, message).map(|()| group));
        }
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

fn classic(group: &describe_groups_response::DescribedGroup) -> Group {
    let mut budget = Budget::default();
    let member = |member: &describe_groups_response::DescribedGroupMember| Member {
        instance: member.group_instance_id.as_ref().map(ToString::to_string),
        // Other protocol types, such as that of Kafka Connect, have other assignment formats.
        partitions: match group.protocol_type.as_str() {
            CONSUMER => budget.decode(&member.member_assignment),
            _ => Partitions::new(),
        },
        ..Member::new(&member.member_id, &member.client_id, &member.client_host)
    };
    Group {
        state: group.group_state.to_string(),
        protocol_type: group.protocol_type.to_string(),
        protocol: group.protocol_data.to_string(),
        members: group.members.iter().map(member).collect(),
        omission: budget.omission,
        ..Group::default()
    }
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

fn consumer(group: &consumer_group_describe_response::DescribedGroup) -> Group {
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
    Group {
        protocol: group.assignor_name.to_string(),
        members: members.collect(),
        ..with_epochs(GroupType::Consumer, &group.group_state, group.group_epoch, group.assignment_epoch)
    }
}

fn share(group: &share_group_describe_response::DescribedGroup) -> Group {
    let members = group.members.iter().map(|member| Member {
        epoch: Some(member.member_epoch),
        subscribed_topics: Some(member.subscribed_topic_names.iter().map(|name| name.to_string()).collect()),
        partitions: partitions(
            member.assignment.topic_partitions.iter().map(|it| (it.topic_name.to_string(), it.partitions.clone())),
        ),
        ..Member::new(&member.member_id, &member.client_id, &member.client_host)
    });
    Group {
        protocol: group.assignor_name.to_string(),
        members: members.collect(),
        ..with_epochs(GroupType::Share, &group.group_state, group.group_epoch, group.assignment_epoch)
    }
}

/// The input topics of each subtopology.
fn inputs(group: &streams_group_describe_response::DescribedGroup) -> BTreeMap<&str, Vec<&str>> {
    let mut inputs = BTreeMap::new();
    for subtopology in group.topology.iter().flat_map(|topology| &topology.subtopologies).flatten() {
        let repartitioned = subtopology.repartition_source_topics.iter().map(|topic| &topic.name);
        let topics = subtopology.source_topics.iter().chain(repartitioned).map(|topic| topic.as_str());
        inputs.insert(subtopology.subtopology_id.as_str(), topics.collect());
    }
    inputs
}

/// `topics` has the input topics that exist.
fn streams(group: &streams_group_describe_response::DescribedGroup, topics: &BTreeMap<String, Topic>) -> Group {
    let (inputs, mut budget) = (inputs(group), Budget::default());
    let member = |member: &streams_group_describe_response::Member| {
        let current = tasks(&member.assignment);
        let mut partitions = Partitions::new();
        for (subtopology, ids) in &current.active {
            for &topic in inputs.get(subtopology.as_str()).into_iter().flatten() {
                if budget.is_exhausted() {
                    break;
                }
                // A subtopology has as many tasks as its largest input topic has partitions.
                let count = topics.get(topic).map_or(i32::MAX, |topic| topic.partitions.len() as i32);
                let ids = &ids[..ids.partition_point(|&id| id < count)];
                if !ids.is_empty() && budget.admits(topic, ids.len()) {
                    partitions.entry(topic.to_owned()).or_default().extend(ids);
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
    Group {
        protocol: group.assignor_name.as_ref().map(ToString::to_string).unwrap_or_default(),
        topology_epoch: group.topology.as_ref().map(|topology| topology.epoch),
        members: group.members.iter().map(member).collect(),
        omission: budget.omission,
        ..with_epochs(GroupType::Streams, &group.group_state, group.group_epoch, group.assignment_epoch)
    }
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
pub fn has_members(group: &Group) -> Option<String> {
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

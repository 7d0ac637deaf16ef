//! Resets the committed offsets of an inactive group, or the start offsets of a share group.

use std::collections::BTreeMap;

use jackdaw_client::consumer::start::{self, Start};
use jackdaw_client::{Client, ClientError, Offsets, READ_UNCOMMITTED, group_id, human, text, topic_name};
use jackdaw_protocol::messages::alter_share_group_offsets_request::{
    AlterShareGroupOffsetsRequestPartition, AlterShareGroupOffsetsRequestTopic,
};
use jackdaw_protocol::messages::offset_commit_request::{OffsetCommitRequestPartition, OffsetCommitRequestTopic};
use jackdaw_protocol::messages::{AlterShareGroupOffsetsRequest, OffsetCommitRequest, ResponseError};
use serde::Serialize;
use thiserror::Error;

use super::find::{self, Found};

/// The generation in a commit from outside the group.
const NO_GENERATION: i32 = -1;

/// What to reset.
#[derive(Debug, Clone)]
pub struct ResetRequest {
    pub group: String,
    /// If empty, all topics for which the group has committed offsets.
    pub topics: Vec<String>,
    /// If empty, all partitions of the named topics.
    pub partitions: Vec<i32>,
    pub to: Start,
    /// If the group does not exist, create it as a share group.
    pub share: bool,
}

/// What a reset would change.
#[derive(Debug, Clone, Default, Serialize)]
pub struct Plan {
    pub group: String,
    pub is_share_group: bool,
    /// By topic and partition.
    pub changes: Vec<Change>,
    /// The errors of topics that are left out because they were deleted.
    pub skipped: Vec<String>,
    /// Messages about partitions that are left out because they have no committed offset, or get another offset than requested,
    /// and about a time in the future.
    pub notes: Vec<String>,
}

/// The offset of one partition before and after a reset.
#[derive(Debug, Clone, Serialize)]
pub struct Change {
    pub topic: String,
    pub partition: i32,
    /// `None` if no offset was committed.
    pub before: Option<i64>,
    pub after: i64,
    /// The number of records that are left to read afterwards.
    pub lag: i64,
}

impl Change {
    fn new(topic: &str, partition: i32, after: i64, committed: &Offsets, bounds: &start::Bounds) -> Change {
        Change {
            topic: topic.to_owned(),
            partition,
            before: committed.get(&(topic.to_owned(), partition)).copied(),
            after,
            lag: bounds.ends.get(&partition).map_or(0, |end| (end - after).max(0)),
        }
    }
}

/// Why a reset cannot be planned.
#[derive(Debug, Error)]
pub enum ResetError {
    /// The request does not fit the group, for example because the group has members.
    #[error("{0}")]
    Rejected(String),
    #[error(transparent)]
    Client(#[from] ClientError),
}

/// An empty plan for a group without members, and the group's offsets. With `all_topics`, the group must exist and all of its
/// offsets must be known.
async fn inactive(
    client: &Client,
    name: &str,
    as_share: bool,
    all_topics: bool,
) -> Result<(Plan, Offsets), ResetError> {
    let Found { group, committed, share, .. } = match find::find(client, name).await {
        // Offsets may be set before the first member joins.
        Err(error) if find::is_missing(&error) && !all_topics => Found::default(),
        Ok(found) if as_share && found.share.is_none() => {
            let kind = found.group.kind.name();
            let message = format!("group {name} is a {kind} group: omit --share, or use another name");
            return Err(ResetError::Rejected(message));
        }
        found => found?,
    };
    let plan = Plan { group: name.to_owned(), is_share_group: as_share || share.is_some(), ..Plan::default() };
    // Otherwise partitions whose state is unavailable would be left out as if they had no offset.
    if let Some(error) = share.and_then(|share| share.errors.into_iter().next()).filter(|_| all_topics) {
        return Err(error.into());
    }
    match find::has_members(&group) {
        Some(message) => Err(ResetError::Rejected(message)),
        None => Ok((plan, committed)),
    }
}

/// Plans a reset to the given offsets. One outside its log is replaced by the nearest, with a note. It changes nothing.
pub async fn plan_offsets(client: &Client, name: &str, share: bool, to: &Offsets) -> Result<Plan, ResetError> {
    let (mut plan, committed) = inactive(client, name, share, false).await?;
    let wanted: Vec<(&str, i32, i64)> = to.iter().map(|((topic, index), offset)| (&**topic, *index, *offset)).collect();
    for of_topic in wanted.chunk_by(|one, other| one.0 == other.0) {
        let topic = of_topic[0].0;
        let named: Vec<i32> = of_topic.iter().map(|(_, partition, _)| *partition).collect();
        let partitions = client.topic(topic).await?.select(&named).map_err(ResetError::Rejected)?;
        let bounds = start::Bounds::fetch(client, topic, &partitions, READ_UNCOMMITTED).await?;
        for &(_, partition, offset) in of_topic {
            let after = bounds.place(partition, Start::Offset(offset));
            if after != offset {
                plan.notes.push(format!("offset {offset} is outside the log of {topic}[{partition}]: using {after}"));
            }
            plan.changes.push(Change::new(topic, partition, after, &committed, &bounds));
        }
    }
    Ok(plan)
}

/// Computes the new offsets. It changes nothing.
pub async fn plan(client: &Client, request: &ResetRequest) -> Result<Plan, ResetError> {
    let (name, all_topics) = (&request.group, request.topics.is_empty());
    let (mut plan, committed) = inactive(client, name, request.share, all_topics).await?;
    if all_topics && committed.is_empty() {
        return Err(ResetError::Rejected(format!(
            "group {name} has no committed offsets: specify the topics to reset"
        )));
    }
    if let Start::Time(ms) = request.to
        && ms > human::now_ms()
    {
        plan.notes.push(format!(
            "{} is in the future, so the group skips all records with an earlier timestamp: check the time zone",
            human::time_text(ms)
        ));
    }
    for (topic, partitions) in partitions(client, request, &committed).await? {
        let (offsets, bounds) = match start::resolve(client, &topic, &partitions, request.to, READ_UNCOMMITTED).await {
            Ok(found) => found,
            Err(error) if error.is_unknown_topic() => {
                plan.skipped.push(error.to_string());
                continue;
            }
            Err(error) => return Err(error.into()),
        };
        if all_topics {
            let others = client.topic(&topic).await?.partitions.len().saturating_sub(partitions.len());
            if others > 0 {
                plan.notes.push(format!(
                    "{others} partitions of topic {topic} have no committed offset and are not reset: name the topic to \
                     include them"
                ));
            }
        }
        let change = |(partition, after)| Change::new(&topic, partition, after, &committed, &bounds);
        plan.changes.extend(offsets.into_iter().map(change));
    }
    Ok(plan)
}

/// The partitions to reset, by topic.
async fn partitions(
    client: &Client,
    request: &ResetRequest,
    committed: &Offsets,
) -> Result<BTreeMap<String, Vec<i32>>, ResetError> {
    let mut wanted: BTreeMap<String, Vec<i32>> = BTreeMap::new();
    if request.topics.is_empty() {
        for (topic, partition) in committed.keys() {
            wanted.entry(topic.clone()).or_default().push(*partition);
        }
    }
    for name in &request.topics {
        let partitions = client.topic(name).await?.select(&request.partitions).map_err(ResetError::Rejected)?;
        wanted.insert(name.clone(), partitions);
    }
    Ok(wanted)
}

/// The error code and message of each partition in a response.
type Codes = BTreeMap<(String, i32), (i16, Option<String>)>;

/// Carries out a plan, and returns the result of each of its changes, in their order.
pub async fn apply(client: &Client, plan: &Plan) -> Result<Vec<Result<(), ClientError>>, ClientError> {
    if plan.changes.is_empty() {
        return Ok(Vec::new());
    }
    let mut codes =
        if plan.is_share_group { alter_start_offsets(client, plan).await? } else { commit(client, plan).await? };
    let result = |change: &Change| {
        let missing = || (ResponseError::UnknownServerError.code(), Some("missing from the response".to_owned()));
        let (code, message) = codes.remove(&(change.topic.clone(), change.partition)).unwrap_or_else(missing);
        ClientError::check(format!("{}[{}]", change.topic, change.partition), code, message.as_deref())
    };
    Ok(plan.changes.iter().map(result).collect())
}

fn commit_request(plan: &Plan) -> OffsetCommitRequest {
    let partition = |it: &Change| {
        OffsetCommitRequestPartition::default()
            .with_partition_index(it.partition)
            .with_committed_offset(it.after)
            .with_committed_leader_epoch(-1)
            .with_committed_metadata(Some(text("")))
    };
    let topic = |all: &[Change]| {
        OffsetCommitRequestTopic::default()
            .with_name(topic_name(&all[0].topic))
            .with_partitions(all.iter().map(partition).collect())
    };
    OffsetCommitRequest::default()
        .with_group_id(group_id(&plan.group))
        .with_generation_id_or_member_epoch(NO_GENERATION)
        .with_topics(plan.changes.chunk_by(|a, b| a.topic == b.topic).map(topic).collect())
}

async fn commit(client: &Client, plan: &Plan) -> Result<Codes, ClientError> {
    let response = client
        .send_to_coordinator(&plan.group, &commit_request(plan), |response| {
            response.topics.iter().flat_map(|topic| &topic.partitions).map(|it| it.error_code).collect()
        })
        .await?;
    let mut codes = Codes::new();
    for topic in &response.topics {
        for partition in &topic.partitions {
            // A commit from outside the group gets this error while the group has members.
            let joined = partition.error_code == ResponseError::UnknownMemberId.code();
            let message = joined.then(|| "the group now has active members: stop them first".to_owned());
            codes.insert((topic.name.to_string(), partition.partition_index), (partition.error_code, message));
        }
    }
    Ok(codes)
}

fn start_offsets_request(plan: &Plan) -> AlterShareGroupOffsetsRequest {
    let partition = |it: &Change| {
        AlterShareGroupOffsetsRequestPartition::default().with_partition_index(it.partition).with_start_offset(it.after)
    };
    let topic = |all: &[Change]| {
        AlterShareGroupOffsetsRequestTopic::default()
            .with_topic_name(topic_name(&all[0].topic))
            .with_partitions(all.iter().map(partition).collect())
    };
    AlterShareGroupOffsetsRequest::default()
        .with_group_id(group_id(&plan.group))
        .with_topics(plan.changes.chunk_by(|a, b| a.topic == b.topic).map(topic).collect())
}

/// Sets the start offsets of a share group, which discards its delivery counts.
async fn alter_start_offsets(client: &Client, plan: &Plan) -> Result<Codes, ClientError> {
    let response =
        client.send_to_coordinator(&plan.group, &start_offsets_request(plan), |it| vec![it.error_code]).await?;
    ClientError::check(format!("group {}", plan.group), response.error_code, response.error_message.as_deref())?;
    let mut codes = Codes::new();
    for topic in &response.responses {
        for partition in &topic.partitions {
            let message = partition.error_message.as_ref().map(ToString::to_string);
            codes.insert((topic.topic_name.to_string(), partition.partition_index), (partition.error_code, message));
        }
    }
    Ok(codes)
}

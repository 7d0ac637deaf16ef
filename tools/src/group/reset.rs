//! `jackdaw group reset`: resets the committed offsets of an inactive group, or the start offsets of a share group.

use std::collections::BTreeMap;

use clap::Args;
use jackdaw_protocol::messages::alter_share_group_offsets_request::{
    AlterShareGroupOffsetsRequestPartition, AlterShareGroupOffsetsRequestTopic,
};
use jackdaw_protocol::messages::offset_commit_request::{OffsetCommitRequestPartition, OffsetCommitRequestTopic};
use jackdaw_protocol::messages::{AlterShareGroupOffsetsRequest, OffsetCommitRequest, ResponseError};
use serde::Serialize;

use super::find::{Found, find, has_members};
use crate::client::{Client, ClientError, Offsets, group_id, text, topic_name};
use crate::output::{self, CliError};
use crate::position::{self, Place};
use crate::report::Report;

/// A commit of somebody who is no member.
const NO_GENERATION: i32 = -1;

#[derive(Debug, Args)]
pub(super) struct ResetArgs {
    #[arg(value_name = "GROUP")]
    name: String,
    /// Topics [default: all topics for which the group has committed offsets]
    #[arg(value_name = "TOPIC")]
    topics: Vec<String>,
    /// Only these partitions; may be repeated
    #[arg(short, long = "partition", value_name = "N", requires = "topics")]
    partitions: Vec<i32>,
    #[command(flatten)]
    place: Place,
    /// If the group does not exist, create it as a share group
    #[arg(long)]
    share: bool,
    /// Do not ask for confirmation
    #[arg(short, long)]
    yes: bool,
    /// Only show what would change
    #[arg(long)]
    dry_run: bool,
}

#[derive(Serialize)]
struct Reset<'a> {
    group: &'a str,
    topic: String,
    partition: i32,
    /// None where nothing was committed.
    before: Option<i64>,
    after: i64,
    /// Records that are left to read then.
    lag: i64,
    result: &'static str,
}

pub(super) async fn reset(client: &Client, args: &ResetArgs, report: &mut Report) -> Result<(), CliError> {
    args.place.print_date();
    let Found { group, committed, share } = match find(client, &args.name).await {
        // Offsets may be set before the first member joins.
        Err(error) if error.code() == Some(ResponseError::GroupIdNotFound) && !args.topics.is_empty() => {
            Found::default()
        }
        Ok(found) if args.share && found.share.is_none() => {
            let (name, kind) = (&args.name, found.group.kind.name());
            return Err(CliError::Failed(format!("group {name} is a {kind} group: omit --share, or use another name")));
        }
        found => found?,
    };
    let is_share_group = args.share || share.is_some();
    // Otherwise partitions whose state is unavailable would be left out as if they had no offset.
    if let Some(error) = share.and_then(|share| share.errors.into_iter().next()).filter(|_| args.topics.is_empty()) {
        return Err(error.into());
    }
    if let Some(refusal) = has_members(&group) {
        return Err(CliError::Failed(refusal));
    }
    if args.topics.is_empty() && committed.is_empty() {
        return Err(CliError::Failed(format!(
            "group {} has no committed offsets: specify the topics to reset",
            args.name
        )));
    }
    let resets = plan(client, args, &committed, report).await?;
    let row = |it: &Reset<'_>| {
        let before = it.before.map(|offset| offset.to_string()).unwrap_or_default();
        vec![it.topic.clone(), it.partition.to_string(), before, it.after.to_string(), it.lag.to_string()]
    };
    let rows: Vec<Vec<String>> = resets.iter().map(row).collect();
    report.table(&["TOPIC", "PARTITION", "BEFORE", "AFTER", "LAG"], &rows)?;
    if args.dry_run {
        resets.iter().try_for_each(|it| report.entry(it))?;
        return report.say(format!("would reset {} partitions", resets.len()));
    }
    if resets.is_empty() {
        return Ok(());
    }
    if !args.yes && !output::confirmed(&format!("Reset group {}? [y/N] ", args.name))? {
        return Err(CliError::Failed("nothing was changed".to_owned()));
    }
    let done = if is_share_group {
        alter_start_offsets(client, &args.name, &resets, report).await?
    } else {
        commit(client, &args.name, &resets, report).await?
    };
    report.say(format!("reset {done} partitions of group {}", args.name))
}

/// The offsets before and after.
async fn plan<'a>(
    client: &Client,
    args: &'a ResetArgs,
    committed: &Offsets,
    report: &mut Report,
) -> Result<Vec<Reset<'a>>, CliError> {
    let mut wanted: BTreeMap<&str, Vec<i32>> = BTreeMap::new();
    if args.topics.is_empty() {
        for (topic, partition) in committed.keys() {
            wanted.entry(topic).or_default().push(*partition);
        }
    }
    for name in &args.topics {
        wanted.insert(name, position::partitions(&client.topic(name).await?, &args.partitions)?);
    }
    let mut resets = Vec::new();
    for (topic, partitions) in wanted {
        let (places, bounds) = match args.place.find(client, topic, &partitions).await {
            Ok(found) => found,
            // Deleted since the group read it.
            Err(error) if error.code() == Some(ResponseError::UnknownTopicOrPartition) => {
                report.failed(&error);
                continue;
            }
            Err(error) => return Err(error.into()),
        };
        if args.topics.is_empty() {
            let skipped = client.topic(topic).await?.partitions.len().saturating_sub(partitions.len());
            if skipped > 0 {
                output::complain(&format_args!(
                    "{skipped} partitions of topic {topic} have no committed offset and are not reset: name the topic to \
                     include them"
                ));
            }
        }
        resets.extend(places.into_iter().map(|(partition, after)| Reset {
            group: &args.name,
            topic: topic.to_owned(),
            partition,
            before: committed.get(&(topic.to_owned(), partition)).copied(),
            after,
            lag: bounds.ends.get(&partition).map_or(0, |end| (end - after).max(0)),
            result: if args.dry_run { "would reset" } else { "reset" },
        }));
    }
    Ok(resets)
}

/// Commits the offsets, and returns how many were accepted.
async fn commit(client: &Client, group: &str, resets: &[Reset<'_>], report: &mut Report) -> Result<usize, CliError> {
    let mut topics: BTreeMap<&str, Vec<OffsetCommitRequestPartition>> = BTreeMap::new();
    for it in resets {
        let partition = OffsetCommitRequestPartition::default()
            .with_partition_index(it.partition)
            .with_committed_offset(it.after)
            .with_committed_leader_epoch(-1)
            .with_committed_metadata(Some(text("")));
        topics.entry(&it.topic).or_default().push(partition);
    }
    let topic = |(name, all): (&str, Vec<_>)| {
        OffsetCommitRequestTopic::default().with_name(topic_name(name)).with_partitions(all)
    };
    let request = OffsetCommitRequest::default()
        .with_group_id(group_id(group))
        .with_generation_id_or_member_epoch(NO_GENERATION)
        .with_topics(topics.into_iter().map(topic).collect());
    let answer = client.coordinator(group).await?.send(&request).await?;
    let mut done = 0;
    for topic in &answer.topics {
        for partition in &topic.partitions {
            // A commit from outside the group gets this error while the group has members.
            let joined = partition.error_code == ResponseError::UnknownMemberId.code();
            let why = joined.then_some("the group now has active members: stop them first");
            let key = (topic.name.as_str(), partition.partition_index);
            done += usize::from(report_result(resets, key, partition.error_code, why, report)?);
        }
    }
    Ok(done)
}

/// Sets the start offsets of a share group, which discards its delivery counts. Returns how many were accepted.
async fn alter_start_offsets(
    client: &Client,
    group: &str,
    resets: &[Reset<'_>],
    report: &mut Report,
) -> Result<usize, CliError> {
    let partition = |it: &Reset<'_>| {
        AlterShareGroupOffsetsRequestPartition::default().with_partition_index(it.partition).with_start_offset(it.after)
    };
    let topic = |all: &[Reset<'_>]| {
        AlterShareGroupOffsetsRequestTopic::default()
            .with_topic_name(topic_name(&all[0].topic))
            .with_partitions(all.iter().map(partition).collect())
    };
    let request = AlterShareGroupOffsetsRequest::default()
        .with_group_id(group_id(group))
        .with_topics(resets.chunk_by(|a, b| a.topic == b.topic).map(topic).collect());
    let response = client.coordinator(group).await?.send(&request).await?;
    ClientError::check(format!("group {group}"), response.error_code, response.error_message.as_deref())?;
    let mut done = 0;
    for topic in &response.responses {
        for partition in &topic.partitions {
            let (key, why) =
                ((topic.topic_name.as_str(), partition.partition_index), partition.error_message.as_deref());
            done += usize::from(report_result(resets, key, partition.error_code, why, report)?);
        }
    }
    Ok(done)
}

/// Reports the result of one partition, and returns whether it was reset.
fn report_result(
    resets: &[Reset<'_>],
    (topic, partition): (&str, i32),
    code: i16,
    message: Option<&str>,
    report: &mut Report,
) -> Result<bool, CliError> {
    if let Err(error) = ClientError::check(format!("{topic}[{partition}]"), code, message) {
        report.failed(&error);
        return Ok(false);
    }
    if let Some(reset) = resets.iter().find(|it| it.topic == topic && it.partition == partition) {
        report.entry(reset)?;
    }
    Ok(true)
}

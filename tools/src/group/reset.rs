//! `jackdaw group reset`: lets a group that nobody is a member of go on somewhere else.

use std::collections::BTreeMap;

use clap::Args;
use jackdaw_protocol::messages::offset_commit_request::{OffsetCommitRequestPartition, OffsetCommitRequestTopic};
use jackdaw_protocol::messages::{OffsetCommitRequest, ResponseError};
use serde::Serialize;

use super::{GroupState, Offsets};
use crate::client::{Client, ClientError, group_id, text, topic_name};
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
    let GroupState { members, committed } = match super::state_of(client, &args.name).await {
        // Offsets may be there before the first member.
        Err(error) if error.code() == Some(ResponseError::GroupIdNotFound) && !args.topics.is_empty() => {
            GroupState::default()
        }
        state => state?,
    };
    if let Some(refusal) = super::has_members(&args.name, &members) {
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
    let done = commit(client, &args.name, &resets, report).await?;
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

/// Commits the offsets; gives how many were taken.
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
            let what = format!("{}[{}]", topic.name.as_str(), partition.partition_index);
            // What a coordinator says to somebody who is no member, while there are some.
            let joined = partition.error_code == ResponseError::UnknownMemberId.code();
            let why = joined.then_some("the group now has active members: stop them first");
            match ClientError::check(what, partition.error_code, why) {
                Ok(()) => {
                    done += 1;
                    let is_it =
                        |it: &&Reset<'_>| it.topic == topic.name.as_str() && it.partition == partition.partition_index;
                    resets.iter().find(is_it).map_or(Ok(()), |it| report.entry(it))?;
                }
                Err(error) => report.failed(&error),
            }
        }
    }
    Ok(done)
}

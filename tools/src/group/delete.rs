//! `jackdaw group delete` and `jackdaw group delete-offsets`.

use clap::Args;
use jackdaw_protocol::messages::offset_delete_request::{OffsetDeleteRequestPartition, OffsetDeleteRequestTopic};
use jackdaw_protocol::messages::{DeleteGroupsRequest, OffsetDeleteRequest, ResponseError};
use serde_json::json;

use super::{GroupState, Offsets};
use crate::client::{Client, ClientError, group_id, topic_name};
use crate::output::{self, CliError};
use crate::report::Report;
use crate::{escape, pattern};

#[derive(Debug, Args)]
pub(super) struct DeleteArgs {
    #[arg(required = true, value_name = "GROUP")]
    names: Vec<String>,
    /// Do not ask for confirmation
    #[arg(short, long)]
    yes: bool,
    /// Only show what would be deleted
    #[arg(long)]
    dry_run: bool,
}

#[derive(Debug, Args)]
pub(super) struct DeleteOffsetsArgs {
    #[arg(value_name = "GROUP")]
    name: String,
    #[arg(required = true, value_name = "TOPIC")]
    topics: Vec<String>,
    /// Only these partitions; may be repeated
    #[arg(short, long = "partition", value_name = "N")]
    partitions: Vec<i32>,
    /// Do not ask for confirmation
    #[arg(short, long)]
    yes: bool,
    /// Only show what would be deleted
    #[arg(long)]
    dry_run: bool,
}

pub(super) async fn delete(client: &Client, args: &DeleteArgs, report: &mut Report) -> Result<(), CliError> {
    let mut due: Vec<&str> = Vec::new();
    for name in &args.names {
        match super::state_of(client, name).await {
            Err(error) => report.failed(&error),
            Ok(GroupState { members, committed }) => match super::has_members(name, &members) {
                Some(refusal) => report.failed(&refusal),
                None if args.dry_run => {
                    let count = committed.len();
                    let entry = json!({"group": name, "offsets": count, "result": "would delete"});
                    report.done(format!("would delete group {name} and its offsets of {count} partitions"), entry)?;
                }
                None => due.push(name),
            },
        }
    }
    if due.is_empty() {
        return Ok(());
    }
    let count = if due.len() > 1 { format!("{} groups: ", due.len()) } else { "group ".to_owned() };
    let question = format!("Delete {count}{}, with all offsets? [y/N] ", pattern::some(&due));
    if !args.yes && !output::confirmed(&question)? {
        return Err(CliError::Failed("nothing was deleted".to_owned()));
    }
    for name in due {
        match delete_one(client, name).await {
            Ok(()) => report.done(format!("deleted group {name}"), json!({"group": name, "result": "deleted"}))?,
            Err(error) => report.failed(&error),
        }
    }
    Ok(())
}

async fn delete_one(client: &Client, name: &str) -> Result<(), ClientError> {
    let request = DeleteGroupsRequest::default().with_groups_names(vec![group_id(name)]);
    let answer = client.coordinator(name).await?.send(&request).await?;
    let code = answer.results.first().map_or(ResponseError::GroupIdNotFound.code(), |result| result.error_code);
    let joined = code == ResponseError::NonEmptyGroup.code();
    ClientError::check(format!("group {name}"), code, joined.then_some("it now has active members: stop them first"))
}

pub(super) async fn delete_offsets(
    client: &Client,
    args: &DeleteOffsetsArgs,
    report: &mut Report,
) -> Result<(), CliError> {
    let name = &args.name;
    let GroupState { committed, .. } = super::state_of(client, name).await?;
    let is_meant = |topic: &String, partition: &i32| {
        args.topics.contains(topic) && (args.partitions.is_empty() || args.partitions.contains(partition))
    };
    let due: Offsets = committed.into_iter().filter(|((topic, partition), _)| is_meant(topic, partition)).collect();
    if due.is_empty() {
        return Err(CliError::Failed(format!(
            "group {name} has no such offsets; `jackdaw group describe {}` shows them",
            escape::last_argument(name)
        )));
    }
    let entry = |topic: &str, partition: i32, result| {
        let offset = due.get(&(topic.to_owned(), partition));
        json!({"group": name, "topic": topic, "partition": partition, "offset": offset, "result": result})
    };
    if args.dry_run {
        return due.iter().try_for_each(|((topic, partition), offset)| {
            let line = format!("would delete offset {offset} of {topic}[{partition}]");
            report.done(line, entry(topic, *partition, "would delete"))
        });
    }
    if !args.yes && !output::confirmed(&format!("Delete {} offsets of group {name}? [y/N] ", due.len()))? {
        return Err(CliError::Failed("nothing was deleted".to_owned()));
    }
    let asked = |topic: &String| {
        let partitions = due.keys().filter(|(of, _)| of == topic);
        let partition =
            |(_, index): &(String, i32)| OffsetDeleteRequestPartition::default().with_partition_index(*index);
        OffsetDeleteRequestTopic::default()
            .with_name(topic_name(topic))
            .with_partitions(partitions.map(partition).collect())
    };
    let mut topics: Vec<&String> = due.keys().map(|(topic, _)| topic).collect();
    topics.dedup();
    let request = OffsetDeleteRequest::default()
        .with_group_id(group_id(name))
        .with_topics(topics.into_iter().map(asked).collect());
    let answer = client.coordinator(name).await?.send(&request).await?;
    ClientError::check(format!("group {name}"), answer.error_code, None)?;
    for topic in &answer.topics {
        for partition in &topic.partitions {
            let (topic, index) = (topic.name.as_str(), partition.partition_index);
            let is_read = partition.error_code == ResponseError::GroupSubscribedToTopic.code();
            let why = is_read.then_some("members of the group are subscribed to this topic: stop them first");
            match ClientError::check(format!("{topic}[{index}]"), partition.error_code, why) {
                Ok(()) => {
                    report.done(format!("deleted the offset of {topic}[{index}]"), entry(topic, index, "deleted"))?;
                }
                Err(error) => report.failed(&error),
            }
        }
    }
    Ok(())
}

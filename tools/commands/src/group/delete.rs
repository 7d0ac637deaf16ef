//! `jackdaw group delete` and `jackdaw group delete-offsets`.

use clap::Args;
use jackdaw_admin::groups::find::{Found, find, has_members};
use jackdaw_client::{Client, ClientError, Offsets, escape, group_id, pattern, topic_name};
use jackdaw_protocol::messages::delete_share_group_offsets_request::DeleteShareGroupOffsetsRequestTopic;
use jackdaw_protocol::messages::offset_delete_request::{OffsetDeleteRequestPartition, OffsetDeleteRequestTopic};
use jackdaw_protocol::messages::{
    DeleteGroupsRequest, DeleteShareGroupOffsetsRequest, OffsetDeleteRequest, ResponseError,
};
use jackdaw_terminal::output::{self, CliError};
use jackdaw_terminal::report::Report;
use serde_json::json;

/// The topic, index and result of each partition in a request.
pub type Results = Vec<(String, i32, Result<(), ClientError>)>;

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
    /// Only these partitions, such as 0,1; may be repeated
    #[arg(short, long = "partition", value_name = "N", value_delimiter = ',')]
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
        match find(client, name).await {
            Err(error) => report.failed(&error),
            Ok(Found { group, committed, .. }) => match has_members(&group) {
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

/// Deletes an inactive group.
pub async fn delete_one(client: &Client, name: &str) -> Result<(), ClientError> {
    let request = DeleteGroupsRequest::default().with_groups_names(vec![group_id(name)]);
    let response =
        client.send_to_coordinator(name, &request, |it| it.results.iter().map(|it| it.error_code).collect()).await?;
    let code = response.results.first().map_or(ResponseError::GroupIdNotFound.code(), |result| result.error_code);
    let joined = code == ResponseError::NonEmptyGroup.code();
    ClientError::check(format!("group {name}"), code, joined.then_some("it now has active members: stop them first"))
}

pub(super) async fn delete_offsets(
    client: &Client,
    args: &DeleteOffsetsArgs,
    report: &mut Report,
) -> Result<(), CliError> {
    let name = &args.name;
    let Found { group, committed, share, .. } = find(client, name).await?;
    if share.is_some() {
        if !args.partitions.is_empty() {
            let text = "--partition cannot be used with a share group, whose offsets are deleted for whole topics";
            return Err(CliError::Usage(text.to_owned()));
        }
        if let Some(rejection) = has_members(&group) {
            return Err(CliError::Failed(rejection));
        }
    }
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
    let results = match share {
        Some(_) => delete_start_offsets(client, name, &due).await?,
        None => delete_committed_offsets(client, name, &due).await?,
    };
    for (topic, index, result) in results {
        match result {
            Ok(()) => {
                report.done(format!("deleted the offset of {topic}[{index}]"), entry(&topic, index, "deleted"))?
            }
            Err(error) => report.failed(&error),
        }
    }
    Ok(())
}

fn topics(offsets: &Offsets) -> Vec<&str> {
    let mut topics: Vec<&str> = offsets.keys().map(|(topic, _)| topic.as_str()).collect();
    topics.dedup();
    topics
}

fn partitions<'a>(offsets: &'a Offsets, topic: &'a str) -> impl Iterator<Item = i32> + 'a {
    offsets.keys().filter(move |(name, _)| name == topic).map(|&(_, index)| index)
}

/// Deletes the committed offsets of the partitions in `due`.
pub async fn delete_committed_offsets(client: &Client, group: &str, due: &Offsets) -> Result<Results, ClientError> {
    let topic = |name: &str| {
        let partition = |index| OffsetDeleteRequestPartition::default().with_partition_index(index);
        OffsetDeleteRequestTopic::default()
            .with_name(topic_name(name))
            .with_partitions(partitions(due, name).map(partition).collect())
    };
    let request = OffsetDeleteRequest::default()
        .with_group_id(group_id(group))
        .with_topics(topics(due).into_iter().map(topic).collect());
    let response = client.send_to_coordinator(group, &request, |it| vec![it.error_code]).await?;
    ClientError::check(format!("group {group}"), response.error_code, None)?;
    let mut results = Results::new();
    for topic in &response.topics {
        for partition in &topic.partitions {
            let (topic, index) = (topic.name.to_string(), partition.partition_index);
            let is_read = partition.error_code == ResponseError::GroupSubscribedToTopic.code();
            let why = is_read.then_some("members of the group are subscribed to this topic: stop them first");
            let result = ClientError::check(format!("{topic}[{index}]"), partition.error_code, why);
            results.push((topic, index, result));
        }
    }
    Ok(results)
}

async fn delete_start_offsets(client: &Client, group: &str, due: &Offsets) -> Result<Results, ClientError> {
    let topic = |name: &str| DeleteShareGroupOffsetsRequestTopic::default().with_topic_name(topic_name(name));
    let request = DeleteShareGroupOffsetsRequest::default()
        .with_group_id(group_id(group))
        .with_topics(topics(due).into_iter().map(topic).collect());
    let response = client.send_to_coordinator(group, &request, |it| vec![it.error_code]).await?;
    ClientError::check(format!("group {group}"), response.error_code, response.error_message.as_deref())?;
    let mut results = Results::new();
    for topic in &response.responses {
        let name = topic.topic_name.as_str();
        for index in partitions(due, name) {
            let result =
                ClientError::check(format!("{name}[{index}]"), topic.error_code, topic.error_message.as_deref());
            results.push((name.to_owned(), index, result));
        }
    }
    Ok(results)
}

//! `jackdaw topic trim`: deletes the oldest records.

use std::collections::BTreeMap;

use clap::Args;
use jackdaw_admin::retention;
use jackdaw_client::topics::TIMEOUT_MS;
use jackdaw_client::{Client, ClientError, topic_name};
use jackdaw_protocol::messages::delete_records_request::{DeleteRecordsPartition, DeleteRecordsTopic};
use jackdaw_protocol::messages::{DeleteRecordsRequest, ResponseError};
use jackdaw_terminal::output::{self, CliError};
use jackdaw_terminal::report::Report;
use serde::Serialize;

use crate::position::{self, PositionArgs};

#[derive(Debug, Args)]
pub(super) struct TrimArgs {
    #[arg(value_name = "TOPIC")]
    name: String,
    /// Only these partitions, such as 0,1; may be repeated
    #[arg(short, long = "partition", value_name = "N", value_delimiter = ',')]
    partitions: Vec<i32>,
    /// Records before this position are deleted
    #[command(flatten)]
    place: PositionArgs,
    /// Do not ask for confirmation
    #[arg(short, long)]
    yes: bool,
    /// Only show what would be deleted
    #[arg(long)]
    dry_run: bool,
}

#[derive(Serialize)]
struct Trimmed<'a> {
    topic: &'a str,
    partition: i32,
    /// The first offset before.
    before: i64,
    /// The first offset after.
    after: i64,
    result: &'static str,
}

pub(super) async fn trim(client: &Client, args: &TrimArgs, report: &mut Report) -> Result<(), CliError> {
    args.place.print_date();
    let topic = client.topic(&args.name).await?;
    let partitions = position::partitions(&topic, &args.partitions)?;
    let (places, bounds) = args.place.find(client, &args.name, &partitions).await?;
    let trimmed = |(&partition, &after): (&i32, &i64)| {
        let before = bounds.starts.get(&partition).copied().unwrap_or(after);
        let result = if args.dry_run { "would delete" } else { "deleted" };
        (after > 0).then_some(Trimmed { topic: &args.name, partition, before, after, result })
    };
    let (due, earlier): (Vec<_>, Vec<_>) = places.iter().filter_map(trimmed).partition(|it| it.after > it.before);
    if !args.dry_run {
        // An earlier run may have deleted records on the leader only. Repeating its request deletes no more, and reports that.
        let mut by_leader: BTreeMap<i32, Vec<&Trimmed<'_>>> = BTreeMap::new();
        for it in earlier.iter().filter(|it| bounds.starts.contains_key(&it.partition)) {
            if let Ok(leader) = topic.leader(it.partition) {
                by_leader.entry(leader).or_default().push(it);
            }
        }
        for (leader, earlier) in by_leader {
            if let Err(error) = delete(client, leader, &earlier, report).await {
                report.failed(&error);
            }
        }
    }
    if due.is_empty() {
        return report.say(format!("topic {} has no records before that position", args.name));
    }
    let row = |it: &Trimmed<'_>| {
        vec![it.partition.to_string(), it.before.to_string(), it.after.to_string(), (it.after - it.before).to_string()]
    };
    let rows: Vec<Vec<String>> = due.iter().map(row).collect();
    report.table(&["PARTITION", "START-OFFSET", "NEW-START-OFFSET", "OFFSETS-DELETED"], &rows)?;
    let offsets: i64 = due.iter().map(|it| it.after - it.before).sum();
    if args.dry_run {
        if let Some(message) = retention::protected(client, &[&args.name]).await.remove(&args.name) {
            return Err(CliError::Failed(message));
        }
        due.iter().try_for_each(|it| report.entry(it))?;
        return report.say(format!("would delete the records of {offsets} offsets"));
    }
    let question = format!("Delete the records of {offsets} offsets of topic {}? [y/N] ", args.name);
    if !args.yes && !output::confirmed(&question)? {
        return Err(CliError::Failed("nothing was deleted".to_owned()));
    }
    let mut by_leader: BTreeMap<i32, Vec<&Trimmed<'_>>> = BTreeMap::new();
    for it in &due {
        match topic.leader(it.partition) {
            Ok(leader) => by_leader.entry(leader).or_default().push(it),
            Err(error) => report.failed(&error),
        }
    }
    let mut done = 0;
    for (leader, due) in by_leader {
        match delete(client, leader, &due, report).await {
            Ok(deleted) => done += deleted,
            Err(error) => report.failed(&error),
        }
    }
    report.say(format!("deleted the records of {done} offsets of topic {}", args.name))
}

/// Deletes at one leader; gives how many offsets are gone.
async fn delete(client: &Client, leader: i32, due: &[&Trimmed<'_>], report: &mut Report) -> Result<i64, CliError> {
    let Some(first) = due.first() else { return Ok(0) };
    let offsets = Vec::from_iter(due.iter().map(|it| (it.partition, it.after)));
    let mut deleted = 0;
    for (partition, result) in delete_records(client, leader, first.topic, &offsets).await? {
        let Some(it) = due.iter().find(|it| it.partition == partition) else { continue };
        let is_incomplete = matches!(&result, Err(ClientError::Kafka { code, .. }) if why_incomplete(*code).is_some());
        match result {
            _ if it.after <= it.before && !is_incomplete => {}
            Ok(()) => {
                deleted += it.after - it.before;
                report.entry(it)?;
            }
            Err(error) => report.failed(&error),
        }
    }
    Ok(deleted)
}

/// Deletes the records before an offset in each of these partitions of one leader, and returns each partition's result.
pub async fn delete_records(
    client: &Client,
    leader: i32,
    name: &str,
    offsets: &[(i32, i64)],
) -> Result<Vec<(i32, Result<(), ClientError>)>, ClientError> {
    let partition = |&(index, offset): &(i32, i64)| {
        DeleteRecordsPartition::default().with_partition_index(index).with_offset(offset)
    };
    let topic = DeleteRecordsTopic::default()
        .with_name(topic_name(name))
        .with_partitions(offsets.iter().map(partition).collect());
    let request = DeleteRecordsRequest::default().with_topics(vec![topic]).with_timeout_ms(TIMEOUT_MS);
    let response = client.broker(leader).await?.send(&request).await?;
    let results = response.topics.iter().flat_map(|topic| &topic.partitions).map(|result| {
        let (index, code) = (result.partition_index, result.error_code);
        let why = why_incomplete(code).or((code == ResponseError::PolicyViolation.code()).then_some(
            "its cleanup.policy does not include delete, so only compaction removes records, or it is a mirror topic, \
             or it has deletion.protection.enable=true, which `jackdaw topic alter` can set to false",
        ));
        (index, ClientError::check(format!("{name}[{index}]"), code, why))
    });
    Ok(results.collect())
}

/// Explains an error after which the leader may have deleted the records, although they can still become readable again.
pub fn why_incomplete(code: i16) -> Option<&'static str> {
    match ResponseError::try_from_code(code)? {
        ResponseError::NotEnoughReplicasAfterAppend => Some(
            "the leader has deleted the records, but an offline replica that can become the leader may still have them; \
             start its broker, and retry",
        ),
        ResponseError::KafkaStorageError => {
            Some("the leader cannot store the deletion; check its disk with `jackdaw log-dir list`, and retry")
        }
        ResponseError::RequestTimedOut => Some("a replica or the controller has not confirmed the deletion yet; retry"),
        _ => None,
    }
}

//! `kafka-delete-records`.

use std::collections::{BTreeMap, BTreeSet};
use std::time::{Duration, Instant};

use futures_util::future::join_all;
use jackdaw_client::{Client, ClientError, topic_name};
use jackdaw_commands::topic::trim::why_incomplete;
use jackdaw_protocol::messages::delete_records_request::{DeleteRecordsPartition, DeleteRecordsTopic};
use jackdaw_protocol::messages::{DeleteRecordsRequest, ResponseError};
use jackdaw_terminal::output::CliError;
use serde::Deserialize;

use crate::bootstrap::{BROKERS, Bootstrap};
use crate::exception;
use crate::json_file::{JsonFile, TopicPartition};
use crate::options::{Flag, Options, Syntax, Tool};
use crate::printing::{print, print_error, talk};

pub(crate) const TOOL: Tool = Tool {
    name: "kafka-delete-records",
    about: "Delete the records before an offset",
    syntax: Syntax::Jopt,
    flags: &[
        BROKERS,
        &[Flag::value("offset-json-file", "FILE", "The offset of each partition; -1 deletes all records")],
    ],
    run: |options| talk(run(options)),
};

/// The offset that stands for the high watermark.
const ALL: i64 = -1;
/// Shorter than the client's own timeout, so that the leader's error arrives.
const TIMEOUT_MS: i32 = 25_000;
const BACKOFF: Duration = Duration::from_millis(200);

#[derive(Deserialize)]
#[serde(deny_unknown_fields, expecting = "an object")]
struct Document {
    version: Option<i32>,
    partitions: Vec<Entry>,
}

#[derive(Deserialize)]
#[serde(deny_unknown_fields, expecting = "an object")]
struct Entry {
    topic: String,
    partition: i32,
    offset: i64,
}

type Offsets = BTreeMap<TopicPartition, i64>;
/// The new low watermark of each partition.
type Results = BTreeMap<TopicPartition, Result<i64, ClientError>>;

fn read(path: &str) -> Result<Offsets, CliError> {
    let file =
        JsonFile { path, example: r#"{"version":1,"partitions":[{"topic":"orders","partition":0,"offset":42}]}"# };
    let document: Document = file.read()?;
    file.check_version(document.version)?;
    let offsets = file.by_partition(document.partitions.into_iter().map(|it| (it.topic, it.partition, it.offset)))?;
    if let Some((partition, offset)) = offsets.iter().find(|(_, offset)| **offset < ALL) {
        return Err(file.invalid(&format!(
            "the offset {offset} of {partition} is invalid: write the first offset to keep, or -1 to delete all records"
        )));
    }
    Ok(offsets)
}

async fn run(options: &Options) -> Result<(), CliError> {
    let (bootstrap, mut pending) = (Bootstrap::new(options)?, read(options.required("offset-json-file")?)?);
    print("Executing records delete operation")?;
    let (started, mut results) = (Instant::now(), Results::new());
    match bootstrap.client().await {
        Ok(client) => loop {
            results.extend(delete(&client, &pending).await);
            pending
                .retain(|partition, _| matches!(results.get(partition), Some(Err(error)) if missed_the_leader(error)));
            if pending.is_empty() || started.elapsed() >= bootstrap.timeout {
                break;
            }
            tokio::time::sleep(BACKOFF).await;
        },
        Err(CliError::Client(error)) if !pending.is_empty() => results = failed(&pending, &error),
        Err(error) => return Err(error),
    }
    print("Records delete operation completed:")?;
    for (partition, result) in &results {
        match result {
            Ok(offset) => print(&format!("partition: {partition}\tlow_watermark: {offset}"))?,
            Err(error) => {
                let (class, message) = (exception::class(error), exception::default_message(error));
                print(&format!("partition: {partition}\terror: {class}: {message}"))?;
            }
        }
        if let Some(reason) = result.as_ref().err().and_then(|error| why_incomplete(error.code()?.code())) {
            print_error(&format!("{partition}: {reason}"));
        }
    }
    match results.values().filter(|result| result.is_err()).count() {
        0 => Ok(()),
        count => Err(CliError::Failed(format!("The deletion failed for {count} of {} partitions", results.len()))),
    }
}

/// Only these errors are retried. After others the leader may have deleted, and a second request for [`ALL`] would also
/// delete what was produced meanwhile.
fn missed_the_leader(error: &ClientError) -> bool {
    matches!(error, ClientError::NoLeader { .. } | ClientError::Connect { .. })
        || matches!(error.code(), Some(ResponseError::NotLeaderOrFollower | ResponseError::LeaderNotAvailable))
}

fn failed(offsets: &Offsets, error: &ClientError) -> Results {
    offsets.keys().map(|partition| (partition.clone(), Err(error.clone()))).collect()
}

/// Sends one request to each leader.
async fn delete(client: &Client, offsets: &Offsets) -> Results {
    let mut topics = BTreeMap::new();
    for name in offsets.keys().map(|partition| &partition.topic).collect::<BTreeSet<_>>() {
        topics.insert(name, client.ready_topic(name, false).await);
    }
    let (mut by_leader, mut results) = (BTreeMap::<i32, Offsets>::new(), Results::new());
    for (partition, &offset) in offsets {
        match topics[&partition.topic].as_ref().map_err(Clone::clone).and_then(|topic| topic.leader(partition.index)) {
            Ok(leader) => drop(by_leader.entry(leader).or_default().insert(partition.clone(), offset)),
            Err(error) => drop(results.insert(partition.clone(), Err(error))),
        }
    }
    let requests = by_leader.iter().map(|(&leader, offsets)| async move {
        delete_at(client, leader, offsets).await.unwrap_or_else(|error| failed(offsets, &error))
    });
    results.extend(join_all(requests).await.into_iter().flatten());
    results
}

async fn delete_at(client: &Client, leader: i32, offsets: &Offsets) -> Result<Results, ClientError> {
    let mut by_topic = BTreeMap::<&str, Vec<_>>::new();
    for (partition, &offset) in offsets {
        let entry = DeleteRecordsPartition::default().with_partition_index(partition.index).with_offset(offset);
        by_topic.entry(&partition.topic).or_default().push(entry);
    }
    let topic = |(name, all)| DeleteRecordsTopic::default().with_name(topic_name(name)).with_partitions(all);
    let request = DeleteRecordsRequest::default().with_topics(by_topic.into_iter().map(topic).collect());
    let connection = client.broker(leader).await?;
    let mut results = failed(offsets, &connection.missing_result::<DeleteRecordsRequest>());
    for topic in connection.send(&request.with_timeout_ms(TIMEOUT_MS)).await?.topics {
        for it in &topic.partitions {
            let partition = TopicPartition { topic: topic.name.to_string(), index: it.partition_index };
            let result = ClientError::check(partition.to_string(), it.error_code, None).map(|()| it.low_watermark);
            results.entry(partition).and_modify(|known| *known = result);
        }
    }
    Ok(results)
}

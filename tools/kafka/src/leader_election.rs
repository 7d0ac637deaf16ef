//! `kafka-leader-election`.

use std::collections::BTreeMap;

use jackdaw_client::ClientError;
use jackdaw_commands::cluster::moves::{Election, request_elections};
use jackdaw_protocol::messages::ResponseError;
use jackdaw_terminal::output::CliError;
use serde::Deserialize;
use serde::de::IgnoredAny;

use crate::bootstrap::{BROKERS, Bootstrap};
use crate::exception;
use crate::json_file::{JsonFile, TopicPartition};
use crate::options::{Flag, Options, Syntax, Tool, usage};
use crate::printing::{joined, print, talk};

pub(crate) const TOOL: Tool = Tool {
    name: "kafka-leader-election",
    about: "Elect the leaders of partitions",
    syntax: Syntax::Jopt,
    flags: &[BROKERS, FLAGS],
    run: |options| talk(run(options)),
};

const FLAGS: &[Flag] = &[
    Flag::value("admin.config", "FILE", "The deprecated name of --command-config"),
    Flag::value(
        "election-type",
        "TYPE",
        "preferred, or unclean for partitions without a leader, which can lose records",
    ),
    Flag::value("topic", "TOPIC", "The topic of --partition"),
    Flag::value("partition", "INDEX", "The partition of --topic"),
    Flag::value("path-to-json-file", "FILE", "A file that lists partitions"),
    Flag::switch("all-topic-partitions", "All partitions that need the election"),
];

const SCOPES: &[(&str, &[&str])] =
    &[("topic", &["partition"]), ("all-topic-partitions", &[]), ("path-to-json-file", &[])];

/// Scripts also pass the file of a reassignment, so its other fields are allowed.
#[derive(Deserialize)]
#[serde(deny_unknown_fields, expecting = "an object")]
struct Document {
    #[serde(rename = "version")]
    _version: Option<IgnoredAny>,
    partitions: Vec<Entry>,
}

#[derive(Deserialize)]
#[serde(deny_unknown_fields, expecting = "an object")]
struct Entry {
    topic: String,
    partition: i32,
    #[serde(rename = "replicas")]
    _replicas: Option<IgnoredAny>,
    #[serde(rename = "log_dirs")]
    _log_dirs: Option<IgnoredAny>,
}

/// The selected partitions, or `None` for all.
fn partitions(options: &Options) -> Result<Option<Vec<(String, i32)>>, CliError> {
    match options.action_with_flags(SCOPES)? {
        "topic" => Ok(Some(vec![(options.required("topic")?.to_owned(), options.required_parsed("partition")?)])),
        "all-topic-partitions" => Ok(None),
        flag => {
            let example = r#"{"partitions":[{"topic":"orders","partition":0}]}"#;
            let file = JsonFile { path: options.required(flag)?, example };
            let entries = file.read::<Document>()?.partitions.into_iter().map(|it| (it.topic, it.partition, ()));
            Ok(Some(file.by_partition(entries)?.into_keys().map(|it| (it.topic, it.index)).collect()))
        }
    }
}

async fn run(options: &Options) -> Result<(), CliError> {
    let name = options.required("election-type")?.to_ascii_uppercase();
    let election = match name.as_str() {
        "PREFERRED" => Election::Preferred,
        "UNCLEAN" => Election::Unclean,
        _ => return Err(usage(format!("--election-type {name} is unknown: write preferred or unclean"))),
    };
    let partitions = partitions(options)?;
    let client = Bootstrap::with_deprecated(options, "admin.config")?.client().await;
    let results = async { Ok(request_elections(&client?, election, partitions.as_deref()).await?) };
    let results: BTreeMap<TopicPartition, _> = match results.await {
        Ok(results) => results.into_iter().map(|(partition, result)| (partition.into(), result)).collect(),
        Err(CliError::Client(error)) => return fail(error),
        Err(error) => return Err(error),
    };
    let is_denied = |error: &&ClientError| error.code() == Some(ResponseError::ClusterAuthorizationFailed);
    if let Some(error) = results.values().filter_map(|result| result.as_ref().err()).find(is_denied) {
        return fail(error.clone());
    }
    print_results(&name, &results)?;
    let mut requested = partitions.into_iter().flatten().map(TopicPartition::from);
    match requested.find(|partition| !results.contains_key(partition)) {
        Some(partition) => Err(CliError::Failed(format!("The response has no result for {partition}: retry"))),
        None => Ok(()),
    }
}

/// Reports the failure of the whole request.
fn fail(error: ClientError) -> Result<(), CliError> {
    match error.code() {
        Some(ResponseError::ClusterAuthorizationFailed) => print("Not authorized to perform leader election")?,
        _ if error.is_retriable() => print("Timeout waiting for election results")?,
        _ => {}
    }
    Err(error.into())
}

fn print_results(name: &str, results: &BTreeMap<TopicPartition, Result<(), ClientError>>) -> Result<(), CliError> {
    let (mut elected, mut unchanged, mut failed) = (Vec::new(), Vec::new(), Vec::new());
    for (partition, result) in results {
        match result {
            Ok(()) => elected.push(partition),
            Err(error) if error.code() == Some(ResponseError::ElectionNotNeeded) => unchanged.push(partition),
            Err(error) => failed.push((partition, exception::as_java(error))),
        }
    }
    if !elected.is_empty() {
        print(&format!("Successfully completed leader election ({name}) for partitions {}", joined(elected, ", ")))?;
    }
    if !unchanged.is_empty() {
        print(&format!("Valid replica already elected for partitions {}", joined(unchanged, ", ")))?;
    }
    for (partition, error) in &failed {
        print(&format!("Error completing leader election ({name}) for partition: {partition}: {error}"))?;
    }
    let Some((_, first)) = failed.first() else { return Ok(()) };
    Err(CliError::Failed(format!(
        "org.apache.kafka.server.common.AdminCommandFailedException: {} replica(s) could not be elected; the first error \
         is {first}",
        failed.len()
    )))
}

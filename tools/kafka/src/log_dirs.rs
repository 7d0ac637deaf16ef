//! `kafka-log-dirs`.

use std::collections::BTreeSet;

use futures_util::future::try_join_all;
use jackdaw_admin::{disks, members};
use jackdaw_client::{Client, ClientError};
use jackdaw_protocol::messages::DescribeLogDirsRequest;
use jackdaw_protocol::messages::describe_log_dirs_response::DescribeLogDirsResult;
use jackdaw_terminal::output::CliError;
use serde_json::{Value, json};

use crate::bootstrap::{BROKERS, Bootstrap};
use crate::exception;
use crate::options::{Flag, Options, Syntax, Tool, usage};
use crate::printing::{joined, print, print_json, talk};

pub(crate) const TOOL: Tool = Tool {
    name: "kafka-log-dirs",
    about: "Print the log directories of brokers, with the sizes of their replicas",
    syntax: Syntax::Jopt,
    flags: &[BROKERS, FLAGS],
    run: |options| talk(run(options)),
};

const FLAGS: &[Flag] = &[
    Flag::switch("describe", "Describe the log directories; required"),
    Flag::value("broker-list", "ID,...", "Only these brokers"),
    Flag::value("topic-list", "TOPIC,...", "Only the replicas of these topics"),
];

async fn run(options: &Options) -> Result<(), CliError> {
    options.action(&["describe"])?;
    let topics = options.value("topic-list")?.unwrap_or_default().split(',').map(str::trim);
    let topics: BTreeSet<&str> = topics.filter(|name| !name.is_empty()).collect();
    let named = BTreeSet::from_iter(options.broker_ids("broker-list")?);
    let client = Bootstrap::new(options)?.client().await?;
    let active = BTreeSet::from_iter(members::members(&client).await?.active());
    if !named.is_subset(&active) {
        return Err(usage(format!(
            "ERROR: The given brokers do not exist from --broker-list: {}. Current existent brokers: {}",
            joined(named.difference(&active), ","),
            joined(&active, ",")
        )));
    }
    let brokers = if named.is_empty() { active } else { named };
    print("Querying brokers for log directories information")?;
    let described = try_join_all(brokers.iter().map(|&broker| describe(&client, broker))).await?;
    print(&format!("Received log directory information from brokers {}", joined(&brokers, ",")))?;
    let broker = |(id, directories): (&i32, &Vec<DescribeLogDirsResult>)| {
        let directories: Value = directories.iter().map(|it| directory(it, &topics)).collect();
        json!({"broker": id, "logDirs": directories})
    };
    print_json(&json!({"brokers": brokers.iter().zip(&described).map(broker).collect::<Value>(), "version": 1}))
}

/// The log directories of a broker, by path, with all their replicas.
pub(crate) async fn describe(client: &Client, broker: i32) -> Result<Vec<DescribeLogDirsResult>, ClientError> {
    let mut response = client.broker(broker).await?.send(&DescribeLogDirsRequest::default().with_topics(None)).await?;
    disks::in_response(&response)?;
    response.results.sort_by(|one, other| one.log_dir.as_str().cmp(other.log_dir.as_str()));
    Ok(response.results)
}

fn directory(directory: &DescribeLogDirsResult, topics: &BTreeSet<&str>) -> Value {
    let mut replicas = Vec::new();
    for topic in directory.topics.iter().filter(|topic| topics.is_empty() || topics.contains(topic.name.as_str())) {
        replicas.extend(topic.partitions.iter().map(|replica| (topic.name.as_str(), replica)));
    }
    replicas.sort_by_key(|(topic, replica)| (*topic, replica.partition_index));
    let partitions = replicas.into_iter().map(|(topic, it)| {
        let name = format!("{topic}-{}", it.partition_index);
        json!({"partition": name, "size": it.partition_size, "offsetLag": it.offset_lag, "isFuture": it.is_future_key})
    });
    let error = (directory.error_code != 0).then(|| exception::class_of_code(directory.error_code));
    json!({"partitions": partitions.collect::<Value>(), "error": error, "logDir": directory.log_dir.as_str()})
}

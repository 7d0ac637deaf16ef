//! `jackdaw log-dir`: the log directories of brokers, and the replicas in them.

mod directories;
mod moves;

use std::collections::btree_map::{BTreeMap, Entry};
use std::process::ExitCode;

use clap::{Args, Subcommand};
use indicatif::HumanBytes;
use jackdaw_client::Client;
use jackdaw_terminal::output::{self, CliError, ConnectArgs, OutputArgs};
use jackdaw_terminal::report::Report;
use jackdaw_terminal::runtime;
use serde_json::json;

use directories::Directory;

/// List log directories, and move replicas between the directories of a broker
#[derive(Debug, Args)]
pub struct LogDirArgs {
    #[command(flatten)]
    connect: ConnectArgs,
    #[command(flatten)]
    output: OutputArgs,
    #[command(subcommand)]
    command: LogDirCommand,
}

#[derive(Debug, Subcommand)]
enum LogDirCommand {
    /// List the log directories with their state, their disk space, and what strays and deleted topics take of it
    List {
        /// node.id of the broker [default: all brokers]
        #[arg(long, value_name = "NODE")]
        broker: Option<i32>,
    },
    /// List the replicas in each log directory; a future replica is the copy of a move in progress
    Replicas {
        /// Name of the topic [default: all topics]
        topic: Option<String>,
        /// node.id of the broker [default: all brokers]
        #[arg(long, value_name = "NODE")]
        broker: Option<i32>,
    },
    Move(moves::MoveArgs),
}

/// Runs a `log-dir` command.
pub fn run(args: LogDirArgs) -> ExitCode {
    runtime::run(execute(args))
}

async fn execute(args: LogDirArgs) -> Result<(), CliError> {
    let (client, mut report) = (args.connect.client().await?, Report::new(args.output));
    let result = match args.command {
        LogDirCommand::List { broker } => list(&client, broker, &mut report).await,
        LogDirCommand::Replicas { topic, broker } => replicas(&client, topic.as_deref(), broker, &mut report).await,
        LogDirCommand::Move(args) => moves::run(&client, &args, &mut report).await,
    };
    report.end(result)
}

/// The directories of one broker or of all. Reports each broker that is left out.
async fn describe(
    client: &Client,
    only: Option<i32>,
    topic: Option<&str>,
    report: &mut Report,
) -> Result<Vec<(i32, Directory)>, CliError> {
    let topic = match topic {
        Some(name) => Some(client.topic(name).await?),
        None => None,
    };
    let mut all = Vec::new();
    for broker in directories::brokers(client, only).await? {
        if broker.fenced {
            report.failed(&format!("broker {} is fenced: its log directories are unknown", broker.id));
            continue;
        }
        match directories::describe(client, broker.id, topic.as_ref()).await {
            Ok(found) => all.extend(found.into_iter().map(|directory| (broker.id, directory))),
            Err(error) => report.failed(&format!("broker {}: {error}", broker.id)),
        }
    }
    Ok(all)
}

fn size(bytes: Option<u64>) -> String {
    bytes.map(|bytes| HumanBytes(bytes).to_string()).unwrap_or_default()
}

async fn list(client: &Client, broker: Option<i32>, report: &mut Report) -> Result<(), CliError> {
    let (mut rows, mut strays) = (Vec::new(), BTreeMap::new());
    let described = describe(client, broker, None, report).await?;
    let deleted = described.iter().filter_map(|(_, it)| it.disk.deleted_topic_bytes).fold(0, u64::saturating_add);
    if deleted > 0 {
        output::complain(&format_args!(
            "deleted topics take {}: `jackdaw topic list --deleted` shows them, and `jackdaw topic purge` frees their space",
            HumanBytes(deleted)
        ));
    }
    for (broker, Directory { disk, is_cordoned, current, future }) in described {
        if let Entry::Vacant(entry) = strays.entry(broker) {
            let found = directories::stray_bytes(client, broker).await;
            entry.insert(
                found.inspect_err(|error| report.failed(&format!("broker {broker}: {error}"))).unwrap_or_default(),
            );
        }
        let stray_bytes = strays[&broker].get(&disk.path).copied();
        let state = match &disk.error {
            _ if disk.offline => "offline",
            Some(error) => {
                report.failed(&format!("broker {broker}: cannot describe {}: {error}", disk.path));
                "unknown"
            }
            None if is_cordoned => "cordoned",
            None => "online",
        };
        let counts = [current.len(), future.len()].map(|count| disk.error.is_none().then_some(count));
        report.entry(json!({
            "broker": broker, "path": disk.path, "state": state, "replicas": counts[0], "future_replicas": counts[1],
            "log_bytes": disk.log_bytes, "usable_bytes": disk.usable_bytes, "total_bytes": disk.total_bytes,
            "stray_bytes": stray_bytes, "deleted_topic_bytes": disk.deleted_topic_bytes,
        }))?;
        let mut row = vec![broker.to_string(), disk.path, state.to_owned()];
        row.extend(counts.map(|count| count.map(|count| count.to_string()).unwrap_or_default()));
        row.extend(
            [disk.log_bytes, disk.usable_bytes, disk.total_bytes, stray_bytes, disk.deleted_topic_bytes].map(size),
        );
        rows.push(row);
    }
    let headings =
        ["BROKER", "DIRECTORY", "STATE", "REPLICAS", "INCOMING", "SIZE", "FREE", "CAPACITY", "STRAYS", "DELETED"];
    report.table(&headings, &rows)
}

async fn replicas(
    client: &Client,
    topic: Option<&str>,
    broker: Option<i32>,
    report: &mut Report,
) -> Result<(), CliError> {
    let mut rows = Vec::new();
    for (broker, Directory { disk, current, future, .. }) in describe(client, broker, topic, report).await? {
        if let Some(error) = &disk.error {
            report.failed(&format!("broker {broker}: cannot list the replicas in {}: {error}", disk.path));
        }
        for (state, replicas) in [("current", current), ("future", future)] {
            for ((topic, partition), replica) in replicas {
                report.entry(json!({
                    "broker": broker, "path": disk.path, "topic": topic, "partition": partition, "state": state,
                    "bytes": replica.bytes, "lag": replica.lag,
                }))?;
                let mut row = vec![broker.to_string(), disk.path.clone(), topic, partition.to_string()];
                row.extend([state.to_owned(), size(replica.bytes), replica.lag.to_string()]);
                rows.push(row);
            }
        }
    }
    report.table(&["BROKER", "DIRECTORY", "TOPIC", "PARTITION", "STATE", "SIZE", "LAG"], &rows)
}

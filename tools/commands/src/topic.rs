//! `jackdaw topic`: create, list, describe, alter, trim, delete and undelete topics.

mod alter;
mod delete;
mod describe;
mod tiers;
pub mod trim;
mod undelete;

use std::process::ExitCode;

use clap::{Args, Subcommand};
use jackdaw_admin::replicas::Adding;
use jackdaw_admin::topics::id_text;
use jackdaw_client::topics::{NewTopic, TIMEOUT_MS, check_created};
use jackdaw_client::{Client, ClientError, human, pattern, topic_name};
use jackdaw_protocol::messages::{
    CreatePartitionsRequest, ResponseError, create_partitions_request::CreatePartitionsTopic,
};
use jackdaw_terminal::output::{self, CliError, ConnectArgs, OutputArgs};
use jackdaw_terminal::report::Report;
use jackdaw_terminal::runtime;
use serde::Serialize;
use serde_json::json;

use crate::cluster;

/// Kafka's number for a value set on the topic itself.
pub(crate) const SOURCE_TOPIC: i8 = 1;

/// Create, list, describe, alter, reassign, trim, delete and undelete topics
///
/// Commands that accept several topics also accept patterns: * matches any text, ? matches one character ('orders-*').
#[derive(Debug, Args)]
pub struct TopicArgs {
    #[command(flatten)]
    connect: ConnectArgs,
    #[command(flatten)]
    output: OutputArgs,
    #[command(subcommand)]
    command: TopicCommand,
}

#[derive(Debug, Subcommand)]
enum TopicCommand {
    /// Create topics
    Create(CreateArgs),
    /// List topics
    List {
        /// Only these topics; may be patterns
        #[arg(value_name = "TOPIC")]
        names: Vec<String>,
        /// Include internal topics
        #[arg(long)]
        internal: bool,
        /// List the deleted topics that can be undeleted instead
        #[arg(long, conflicts_with = "internal")]
        deleted: bool,
    },
    /// Show a topic's partitions, leaders, replicas, ISR, offsets and non-default configs
    Describe {
        #[arg(required = true, value_name = "TOPIC")]
        names: Vec<String>,
    },
    /// Add partitions or change topic configs
    Alter(alter::AlterArgs),
    /// Reassign the partitions of topics to other brokers, or change their replication factor
    Reassign(cluster::topic::ReassignArgs),
    /// Run a preferred or unclean leader election
    Elect(cluster::topic::ElectArgs),
    /// Delete the records before an offset or a time (advance the log start offset)
    Trim(trim::TrimArgs),
    /// Delete topics and all their records
    ///
    /// The command reports whether, and until when, `topic undelete` can bring them back.
    Delete(delete::DeleteArgs),
    /// Bring a deleted topic back, with its records, configs and committed offsets
    Undelete(undelete::UndeleteArgs),
    /// Erase deleted topics now, so that they cannot be undeleted
    Purge(undelete::PurgeArgs),
}

#[derive(Debug, Args)]
struct CreateArgs {
    #[arg(required = true, value_name = "TOPIC")]
    names: Vec<String>,
    /// Number of partitions [default: the broker's num.partitions]
    #[arg(short, long)]
    partitions: Option<i32>,
    /// Number of replicas of each partition [default: the broker's default.replication.factor]
    #[arg(short, long)]
    replication_factor: Option<i16>,
    /// Topic config, such as retention.ms=7d; may be repeated
    #[arg(short, long = "config", value_name = "KEY=VALUE", value_parser = human::setting)]
    configs: Vec<(String, String)>,
    /// Succeed if the topic already exists
    #[arg(long)]
    if_not_exists: bool,
    /// Only validate the request
    #[arg(long)]
    dry_run: bool,
}

/// Runs a `topic` command.
pub fn run(args: TopicArgs) -> ExitCode {
    runtime::run(execute(args))
}

async fn execute(args: TopicArgs) -> Result<(), CliError> {
    let client = args.connect.client().await?;
    let mut report = Report::new(args.output);
    let result = match &args.command {
        TopicCommand::List { names, deleted: true, .. } => return undelete::list(&client, names, args.output).await,
        TopicCommand::List { names, internal, .. } => return list(&client, names, *internal, args.output).await,
        TopicCommand::Describe { names } => return describe::describe(&client, names, args.output).await,
        TopicCommand::Create(args) => create(&client, args, &mut report).await,
        TopicCommand::Alter(args) => alter::alter(&client, args, &mut report).await,
        TopicCommand::Reassign(args) => cluster::topic::reassign(&client, args, &mut report).await,
        TopicCommand::Elect(args) => cluster::topic::elect(&client, args, &mut report).await,
        TopicCommand::Trim(args) => trim::trim(&client, args, &mut report).await,
        TopicCommand::Delete(args) => delete::delete(&client, args, &mut report).await,
        TopicCommand::Undelete(args) => undelete::undelete(&client, args, &mut report).await,
        TopicCommand::Purge(args) => undelete::purge(&client, args, &mut report).await,
    };
    report.end(result)
}

async fn create(client: &Client, args: &CreateArgs, report: &mut Report) -> Result<(), CliError> {
    let topic = |name: &String| NewTopic {
        partitions: args.partitions,
        replication_factor: args.replication_factor,
        configs: args.configs.clone(),
        ..NewTopic::named(name)
    };
    let topics: Vec<_> = args.names.iter().map(topic).collect();
    for topic in client.controller().await?.create_topics(&topics, TIMEOUT_MS, args.dry_run).await? {
        let name = topic.name.to_string();
        let exists = topic.error_code == ResponseError::TopicAlreadyExists.code();
        if exists && args.if_not_exists {
            report.done(format!("topic {name} already exists"), json!({"topic": name, "result": "exists"}))?;
        } else if exists {
            // The broker's message says no more than the code; ours says what to do.
            report.failed(&ClientError::kafka(format!("topic {name}"), topic.error_code, None));
        } else if let Err(error) = check_created(&topic) {
            report.failed(&error);
        } else {
            let (partitions, factor) = (topic.num_partitions, topic.replication_factor);
            let result = if args.dry_run { "would create" } else { "created" };
            let known = |number: i32| (number > 0).then_some(number);
            let entry = json!({
                "topic": name,
                "partitions": known(partitions),
                "replication_factor": known(factor.into()),
                "result": result,
            });
            report.done(format!("{result} topic {name}{}", size_note(partitions, factor)), entry)?;
        }
    }
    Ok(())
}

/// Says how many partitions a new topic got, where the broker tells.
fn size_note(partitions: i32, replication_factor: i16) -> String {
    if partitions < 1 {
        return String::new();
    }
    let plural = if partitions == 1 { "" } else { "s" };
    format!(": {partitions} partition{plural}, replication factor {replication_factor}")
}

#[derive(Serialize)]
struct ListedTopic<'a> {
    name: &'a str,
    id: String,
    partitions: usize,
    replication_factor: usize,
    internal: bool,
}

async fn list(client: &Client, names: &[String], internal: bool, output: OutputArgs) -> Result<(), CliError> {
    let topics = client.topics().await?;
    let is_meant = |name: &str| names.is_empty() || names.iter().any(|pattern| pattern::matches(pattern, name));
    let topics = Vec::from_iter(topics.values().filter(|topic| (internal || !topic.internal) && is_meant(&topic.name)));
    // Listing needs no permission on the cluster and no controller. Without them, all assigned replicas count.
    let adding = Adding::in_topics(client, &topics).await.unwrap_or_default();
    let listed: Vec<ListedTopic<'_>> = topics
        .iter()
        .map(|topic| ListedTopic {
            name: &topic.name,
            id: id_text(topic.id),
            partitions: topic.partitions.len(),
            replication_factor: adding.replication_factor(topic),
            internal: topic.internal,
        })
        .collect();
    if output.is_json() {
        return output::json(&listed);
    }
    let rows: Vec<Vec<String>> = listed
        .iter()
        .map(|topic| vec![topic.name.to_owned(), topic.partitions.to_string(), topic.replication_factor.to_string()])
        .collect();
    output::table(&["NAME", "PARTITIONS", "REPLICAS"], &rows)
}

fn id_list(ids: &[i32]) -> String {
    ids.iter().map(i32::to_string).collect::<Vec<_>>().join(",")
}

/// Increases the number of partitions to `count`.
pub async fn create_partitions(
    client: &Client,
    name: &str,
    count: i32,
    validate_only: bool,
) -> Result<(), ClientError> {
    let topic = CreatePartitionsTopic::default().with_name(topic_name(name)).with_count(count).with_assignments(None);
    let request = CreatePartitionsRequest::default()
        .with_topics(vec![topic])
        .with_timeout_ms(TIMEOUT_MS)
        .with_validate_only(validate_only);
    let response = client.controller().await?.send(&request).await?;
    for result in &response.results {
        ClientError::check(format!("topic {name}"), result.error_code, result.error_message.as_deref())?;
    }
    Ok(())
}

/// Why a name or pattern means no topic.
async fn unknown(client: &Client, name: &str) -> ClientError {
    if !pattern::is_pattern(name)
        && let Some(error) = client.if_deleted(name).await
    {
        return error;
    }
    let code = ResponseError::UnknownTopicOrPartition.code();
    let none = "no topic matches; `jackdaw topic list` shows the existing topics";
    ClientError::kafka(format!("topic {name}"), code, pattern::is_pattern(name).then_some(none))
}

//! `kafka-topics`.

mod describe;

use std::collections::BTreeSet;
use std::process::ExitCode;

use jackdaw_admin::topics::id_text;
use jackdaw_client::topics::{NewTopic, TIMEOUT_MS};
use jackdaw_client::{Client, ClientError, Topic, topic_name};
use jackdaw_protocol::messages::create_partitions_request::{CreatePartitionsAssignment, CreatePartitionsTopic};
use jackdaw_protocol::messages::{BrokerId, CreatePartitionsRequest, ResponseError};
use jackdaw_terminal::output::CliError;

use crate::bootstrap::Bootstrap;
use crate::exception;
use crate::options::{CONNECTION, Flag, Options, Syntax, Tool, usage};
use crate::printing::{message, print, talk};
use crate::topic_filter::TopicFilter;

pub(crate) const TOOL: Tool = Tool {
    name: "kafka-topics",
    about: "Create, list, describe, alter and delete topics",
    syntax: Syntax::Jopt,
    flags: &[CONNECTION, FLAGS],
    run,
};

const FLAGS: &[Flag] = &[
    Flag::switch("list", "List topics"),
    Flag::switch("create", "Create a topic"),
    Flag::switch("describe", "Describe topics"),
    Flag::switch("alter", "Add partitions"),
    Flag::switch("delete", "Delete topics"),
    Flag::value("topic", "TOPIC", "The topic; a regular expression, except with --create"),
    Flag::value("topic-id", "ID", "The id of the topic to describe"),
    Flag::value("partitions", "N", "The number of partitions"),
    Flag::value("replication-factor", "N", "The number of replicas of each partition"),
    Flag::value("replica-assignment", "1:2,2:3,...", "The brokers of each partition"),
    Flag::value("config", "KEY=VALUE", "A config of the new topic; may be repeated"),
    Flag::switch("if-exists", "Succeed if the topic does not exist"),
    Flag::switch("if-not-exists", "Succeed if the topic already exists"),
    Flag::switch("exclude-internal", "Leave out internal topics"),
    Flag::switch("topics-with-overrides", "Describe only topics with non-default configs"),
    Flag::switch("under-replicated-partitions", "Describe only under-replicated partitions"),
    Flag::switch("unavailable-partitions", "Describe only partitions without a leader"),
    Flag::switch("under-min-isr-partitions", "Describe only partitions with an ISR below min.insync.replicas"),
    Flag::switch("at-min-isr-partitions", "Describe only partitions with an ISR of exactly min.insync.replicas"),
    Flag::value("partition-size-limit-per-response", "N", "The most partitions in one response"),
];

const ACTIONS: &[&str] = &["list", "describe", "create", "alter", "delete"];

/// The flags that only some actions accept.
const ONLY_WITH: &[(&str, &[&str])] = &[
    ("config", &["create"]),
    ("partitions", &["create", "alter"]),
    ("replication-factor", &["create"]),
    ("replica-assignment", &["create", "alter"]),
    ("if-exists", &["alter", "delete", "describe"]),
    ("if-not-exists", &["create"]),
    ("exclude-internal", &["list", "describe"]),
    ("topics-with-overrides", &["describe"]),
    ("under-replicated-partitions", &["describe"]),
    ("unavailable-partitions", &["describe"]),
    ("under-min-isr-partitions", &["describe"]),
    ("at-min-isr-partitions", &["describe"]),
];

fn run(options: &Options) -> ExitCode {
    talk(async {
        let action = check(options)?;
        match execute(options, action).await {
            Err(error @ (CliError::Client(_) | CliError::Failed(_))) => {
                print(&format!("Error while executing topic command : {}", message(&error)))?;
                Err(match error {
                    CliError::Failed(text) if !exception::is_named(&text) => {
                        CliError::Failed(format!("java.lang.IllegalArgumentException: {text}"))
                    }
                    error => error,
                })
            }
            result => result,
        }
    })
}

/// Checks the combination of flags, and returns the action.
fn check(options: &Options) -> Result<&'static str, CliError> {
    let action = options.action(ACTIONS)?;
    for (flag, _) in ONLY_WITH.iter().filter(|(_, actions)| !actions.contains(&action)) {
        options.exclude(flag, &[action])?;
    }
    options.exclude("topics-with-overrides", describe::FILTERS)?;
    if !matches!(action, "list" | "describe") {
        options.required("topic")?;
    }
    match action {
        "create" => options.exclude("replica-assignment", &["partitions", "replication-factor"])?,
        "alter" => drop(options.required("partitions")?),
        _ => {}
    }
    Ok(action)
}

async fn execute(options: &Options, action: &str) -> Result<(), CliError> {
    let client = Bootstrap::new(options)?.client().await?;
    if action == "create" {
        return create(&client, options).await;
    }
    let topics = select(&client, options, action != "list" && !options.has("if-exists")).await?;
    match action {
        "list" if topics.is_empty() => print(""),
        "list" => topics.iter().try_for_each(|topic| print(&topic.name)),
        _ if topics.is_empty() => Ok(()),
        "describe" => describe::describe(&client, options, &topics).await,
        "alter" => alter(&client, options, &topics).await,
        _ => {
            let names: Vec<&str> = topics.iter().map(|topic| topic.name.as_str()).collect();
            let results = client.controller().await?.delete_topics(&names, TIMEOUT_MS).await?;
            Ok(results.into_iter().try_for_each(|(_, result)| result)?)
        }
    }
}

/// The topics that `--topic` or `--topic-id` selects, by name.
async fn select(client: &Client, options: &Options, must_exist: bool) -> Result<Vec<Topic>, CliError> {
    let id = options.value("topic-id")?.filter(|id| options.has("describe") && *id != id_text(uuid::Uuid::nil()));
    let topics = match options.value("topic")? {
        Some(name) if id.is_none() && TopicFilter::is_literal(name) => client.topics_named(&[name]).await?.0,
        _ => client.topics().await?,
    };
    let mut topics: Vec<Topic> = topics.into_values().collect();
    topics.retain(|topic| !(topic.internal && options.has("exclude-internal")));
    let wanted = match (id, options.value("topic")?) {
        (Some(id), _) => {
            topics.retain(|topic| id_text(topic.id) == id);
            format!("TopicId '{id}'")
        }
        // As in Kafka, an empty pattern selects nothing and is no error.
        (None, Some("")) => return Ok(Vec::new()),
        (None, Some(pattern)) => {
            let filter = TopicFilter::new(pattern)?;
            topics.retain(|topic| filter.matches(&topic.name));
            format!("Topic '{pattern}'")
        }
        (None, None) => return Ok(topics),
    };
    if must_exist && topics.is_empty() {
        return Err(CliError::Failed(format!("{wanted} does not exist as expected")));
    }
    Ok(topics)
}

async fn create(client: &Client, options: &Options) -> Result<(), CliError> {
    let name = options.required("topic")?;
    let (partitions, factor) = (options.parsed::<i32>("partitions")?, options.parsed::<i32>("replication-factor")?);
    let mut configs = Vec::new();
    for pair in options.values("config") {
        let (key, value) = pair.split_once('=').ok_or_else(|| usage(format!("--config {pair} is not KEY=VALUE")))?;
        configs.push((key.trim().to_owned(), value.trim().to_owned()));
    }
    if name.contains(['.', '_']) {
        print(
            "WARNING: Due to limitations in metric names, topics with a period ('.') or underscore ('_') could collide. \
             To avoid issues it is best to use either, but not both.",
        )?;
    }
    let replication_factor = match factor.map(i16::try_from) {
        None => None,
        Some(Ok(factor @ 1..)) => Some(factor),
        Some(_) => return Err(CliError::Failed("The replication factor must be between 1 and 32767 inclusive".into())),
    };
    if partitions.is_some_and(|count| count < 1) {
        return Err(CliError::Failed("The partitions must be greater than 0".to_owned()));
    }
    let assignment = assignment(options)?.unwrap_or_default();
    let topic = NewTopic { name: name.to_owned(), partitions, replication_factor, assignment, configs };
    match client.controller().await?.create_topic(&topic, TIMEOUT_MS).await {
        Ok(()) => print(&format!("Created topic {name}.")),
        Err(error) if error.code() == Some(ResponseError::TopicAlreadyExists) && options.has("if-not-exists") => Ok(()),
        Err(error) => Err(error.into()),
    }
}

async fn alter(client: &Client, options: &Options, topics: &[Topic]) -> Result<(), CliError> {
    let (count, assignment) = (options.parsed::<i32>("partitions")?.unwrap_or_default(), assignment(options)?);
    let grown = |topic: &Topic| {
        let assigned = |brokers: &Vec<i32>| {
            CreatePartitionsAssignment::default().with_broker_ids(brokers.iter().copied().map(BrokerId).collect())
        };
        // The flag also lists the existing partitions.
        let added = assignment.as_ref().map(|all| all.iter().skip(topic.partitions.len()).map(assigned).collect());
        CreatePartitionsTopic::default().with_name(topic_name(&topic.name)).with_count(count).with_assignments(added)
    };
    let request =
        CreatePartitionsRequest::default().with_topics(topics.iter().map(grown).collect()).with_timeout_ms(TIMEOUT_MS);
    for result in client.controller().await?.send(&request).await?.results {
        let what = format!("topic {}", result.name.as_str());
        ClientError::check(what, result.error_code, result.error_message.as_deref())?;
    }
    Ok(())
}

/// The brokers of each partition in `--replica-assignment`.
fn assignment(options: &Options) -> Result<Option<Vec<Vec<i32>>>, CliError> {
    let partition = |list: &str| {
        let ids: Result<Vec<i32>, _> = list.split(':').map(|id| id.trim().parse()).collect();
        match ids {
            Ok(ids) if BTreeSet::from_iter(&ids).len() == ids.len() => Ok(ids),
            _ => {
                Err(usage(format!("{list} in --replica-assignment is not a list of distinct broker ids, such as 1:2")))
            }
        }
    };
    options.value("replica-assignment")?.map(|all| all.split(',').map(partition).collect()).transpose()
}

//! Creates the missing topics of `KAFKA_CREATE_TOPICS`, in the syntax of wurstmeister's image.
//!
//! That image runs `kafka-topics.sh` through a shell for each entry. So entries succeed or fail separately, quotes mean nothing,
//! and `--config` options may follow the last field.

use std::collections::BTreeMap;
use std::time::{Duration, Instant};

use jackdaw_client::topics::{NewTopic, TIMEOUT_MS};
use jackdaw_client::{Client, ClientSecurity, human};
use jackdaw_protocol::messages::ResponseError;
use jackdaw_terminal::output::CliError;
use jackdaw_terminal::runtime::BoxedWork;

use super::declared::positive;
use super::schema::MIN_ISR;
use super::send::Failure;
use super::{PROPAGATION_POLL, PROPAGATION_TIMEOUT, retry};

pub const TOPICS: &str = "KAFKA_CREATE_TOPICS";
pub const SEPARATOR: &str = "KAFKA_CREATE_TOPICS_SEPARATOR";

/// The topics of the valid entries, in their order. It logs the others.
pub fn parse(value: &str, separator: Option<&str>) -> Vec<NewTopic> {
    // Compose files write a line break as a shell would. One always separates entries.
    let separator = separator.map_or(",".to_owned(), |it| it.replace("$'\\n'", "").replace("\\n", ""));
    let entries =
        value.split(|it| it == '\n' || separator.contains(it)).map(|entry| entry.replace(['"', '\'', '\\'], ""));
    let parsed = entries.filter(|entry| !entry.trim().is_empty()).filter_map(|entry| {
        let entry = entry.trim();
        parse_entry(entry).inspect_err(|error| tracing::error!("skipping an entry of {TOPICS}: `{entry}` {error}")).ok()
    });
    parsed.collect()
}

fn parse_entry(entry: &str) -> Result<NewTopic, String> {
    let words = Vec::from_iter(entry.split_whitespace());
    let first_option = words.iter().skip(1).position(|word| word.starts_with("--")).map_or(words.len(), |it| it + 1);
    let head = words[..first_option].join(" ");
    let fields = Vec::from_iter(head.split(':').map(str::trim));
    let [name, partitions, replicas, ref rest @ ..] = fields[..] else {
        let hint = format!("; for a value with a comma, set {SEPARATOR}");
        let hint = if matches!(fields[0], "compact" | "delete") { hint.as_str() } else { "" };
        return Err(format!("is not NAME:PARTITIONS:REPLICAS[:CLEANUP_POLICY]{hint}"));
    };
    if rest.iter().skip(1).any(|field| !field.is_empty()) {
        tracing::warn!("{TOPICS}: ignoring the fields after the cleanup policy in `{entry}`: use --config=KEY=VALUE");
    }
    let policy = rest.first().filter(|policy| !policy.is_empty());
    let mut configs = BTreeMap::from_iter(policy.map(|policy| ("cleanup.policy".to_owned(), policy.to_string())));
    let invalid = |error: String| format!("is invalid: {error}");
    let mut options = words[first_option..].iter().copied();
    while let Some(option) = options.next() {
        let config = match option.split_once('=') {
            Some(("--config", config)) => config,
            None if option == "--config" => options.next().unwrap_or_default(),
            None if option == "--if-not-exists" => continue,
            _ => return Err(format!("has the unsupported option `{option}`: expected --config=KEY=VALUE")),
        };
        configs.extend([human::setting(config).map_err(invalid)?]);
    }
    Ok(NewTopic {
        partitions: Some(positive(partitions).map_err(invalid)?),
        replication_factor: Some(positive(replicas).map_err(invalid)?),
        configs: configs.into_iter().collect(),
        ..NewTopic::named(name)
    })
}

/// Lowers the replication factor and `min.insync.replicas` to 1. Returns whether one was higher.
pub fn limit_to_one_replica(topic: &mut NewTopic) -> bool {
    let mut has_lowered = topic.replication_factor.replace(1) > Some(1);
    for (key, value) in &mut topic.configs {
        if key == MIN_ISR && value.parse::<i16>().is_ok_and(|minimum| minimum > 1) {
            (*value, has_lowered) = ("1".to_owned(), true);
        }
    }
    has_lowered
}

/// Creates topics through the node at `address`, and logs the result for each. Those that need more brokers are retried
/// for `wait`, and then are the error.
pub fn create(
    mut pending: Vec<NewTopic>,
    address: String,
    security: ClientSecurity,
    wait: Duration,
) -> BoxedWork<'static, ()> {
    Box::pin(async move {
        let attempt = async || {
            let client = Client::connect_by(std::slice::from_ref(&address), security.clone()).await?.stay();
            attempt(&client, &mut pending).await
        };
        let result = retry(wait, |message| tracing::warn!("{message}"), attempt).await;
        result.map_err(|failure| CliError::Failed(failure.messages.join("; ")))
    })
}

/// Leaves the topics in `pending` for which a retry may succeed.
async fn attempt(client: &Client, pending: &mut Vec<NewTopic>) -> Result<(), Failure> {
    let (node, existing) = (client.any().await?, client.topics().await?);
    let (mut created, mut waiting) = (Vec::new(), Failure::default());
    for topic in std::mem::take(pending).into_iter().filter(|topic| !existing.contains_key(&topic.name)) {
        match node.create_topic(&topic, TIMEOUT_MS).await {
            Ok(()) => {
                tracing::info!("applied: {}", super::plan::creation_line(&topic));
                created.push(topic.name);
            }
            // Another node or an earlier entry has created it.
            Err(error) if error.code() == Some(ResponseError::TopicAlreadyExists) => created.push(topic.name),
            Err(error) if Failure::is_temporary(&error) => {
                waiting.messages.push(error.to_string());
                pending.push(topic);
            }
            Err(error) => tracing::error!("skipping an entry of {TOPICS}: {error}"),
        }
    }
    let started = Instant::now();
    while !created.is_empty() && started.elapsed() < PROPAGATION_TIMEOUT {
        let visible = client.topics().await?;
        created.retain(|name| !visible.contains_key(name));
        if !created.is_empty() {
            tokio::time::sleep(PROPAGATION_POLL).await;
        }
    }
    if pending.is_empty() { Ok(()) } else { Err(waiting) }
}

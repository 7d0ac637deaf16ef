//! `kafka-topics --describe`.

use std::collections::BTreeMap;

use futures_util::{StreamExt, stream};
use jackdaw_admin::members;
use jackdaw_admin::topics::id_text;
use jackdaw_client::{Client, ClientError, Partition, RESOURCE_TOPIC, Topic, topic_name};
use jackdaw_protocol::messages::describe_topic_partitions_request::{Cursor, TopicRequest};
use jackdaw_protocol::messages::{BrokerId, DescribeTopicPartitionsRequest};
use jackdaw_terminal::output::CliError;

use crate::options::Options;
use crate::printing::{joined, print};

/// The flags that select partitions, in the order of [`conditions`].
pub(super) const FILTERS: &[&str] =
    &["under-replicated-partitions", "unavailable-partitions", "under-min-isr-partitions", "at-min-isr-partitions"];

/// Kafka's number for the source of a config that is not set anywhere.
const SOURCE_DEFAULT: i8 = 5;

type ByPartition<T> = BTreeMap<(String, i32), T>;

/// The replicas that a reassignment adds and removes.
struct Reassignment {
    adding: Vec<BrokerId>,
    removing: Vec<BrokerId>,
}

pub(super) async fn describe(client: &Client, options: &Options, topics: &[Topic]) -> Result<(), CliError> {
    let (reassignments, eligible) = (reassignments(client).await, eligible(client, options, topics).await?);
    let is_filtered = FILTERS.iter().any(|flag| options.has(flag));
    let only_overrides = options.has("topics-with-overrides");
    let names: Vec<&str> = topics.iter().map(|topic| topic.name.as_str()).collect();
    let mut described = stream::iter(topics).zip(client.configs_of_each(RESOURCE_TOPIC, &names, None, false));
    while let Some((topic, configs)) = described.next().await {
        let (name, configs) = (&topic.name, configs?);
        let factor = |index: i32, partition: &Partition| {
            let adding = reassignments.get(&(name.clone(), index)).map_or(0, |it| it.adding.len());
            partition.replicas.len().saturating_sub(adding)
        };
        let changed = configs.iter().filter(|config| config.config_source != SOURCE_DEFAULT);
        let mut changed: Vec<String> =
            changed.map(|it| format!("{}={}", it.name.as_str(), it.value.as_deref().unwrap_or("null"))).collect();
        changed.sort();
        if !(is_filtered || only_overrides && changed.is_empty()) {
            print(&format!(
                "Topic: {name}\tTopicId: {}\tPartitionCount: {}\tReplicationFactor: {}\tConfigs: {}",
                id_text(topic.id),
                topic.partitions.len(),
                topic.partitions.get(&0).map_or(0, |first| factor(0, first)),
                changed.join(",")
            ))?;
        }
        let min_isr = configs.iter().find(|config| config.name.as_str() == "min.insync.replicas");
        let min_isr = min_isr.and_then(|config| config.value.as_ref()?.parse().ok()).unwrap_or(1);
        for (&index, partition) in topic.partitions.iter().filter(|_| !only_overrides) {
            let mut conditions = FILTERS.iter().zip(conditions(partition, factor(index, partition), min_isr));
            if !is_filtered || conditions.any(|(flag, holds)| holds && options.has(flag)) {
                let key = (name.clone(), index);
                print(&partition_line(&key, partition, reassignments.get(&key), eligible.get(&key)))?;
            }
        }
    }
    Ok(())
}

/// Whether each of [`FILTERS`] selects the partition.
fn conditions(partition: &Partition, factor: usize, min_isr: usize) -> [bool; 4] {
    let (isr, is_offline) = (partition.in_sync.len(), partition.leader < 0);
    [isr < factor, is_offline, is_offline || isr < min_isr, isr == min_isr]
}

fn ids(brokers: &[BrokerId]) -> String {
    joined(brokers.iter().map(|id| id.0), ",")
}

fn partition_line(
    (name, index): &(String, i32),
    partition: &Partition,
    reassignment: Option<&Reassignment>,
    eligible: Option<&[String; 2]>,
) -> String {
    let leader = if partition.leader < 0 { "none".to_owned() } else { partition.leader.to_string() };
    let (replicas, isr) = (joined(&partition.replicas, ","), joined(&partition.in_sync, ","));
    let moving = reassignment
        .map(|it| format!("\tAdding Replicas: {}\tRemoving Replicas: {}", ids(&it.adding), ids(&it.removing)))
        .unwrap_or_default();
    let (elr, last_known) = eligible.map_or(("N/A", "N/A"), |[elr, last_known]| (elr.as_str(), last_known.as_str()));
    format!(
        "\tTopic: {name}\tPartition: {index}\tLeader: {leader}\tReplicas: {replicas}\tIsr: {isr}{moving}\
         \tElr: {elr}\tLastKnownElr: {last_known}"
    )
}

/// Empty if they cannot be listed, because describing a topic needs neither a controller nor a cluster permission.
async fn reassignments(client: &Client) -> ByPartition<Reassignment> {
    let mut found = ByPartition::new();
    for topic in members::reassignments(client).await.map(|response| response.topics).unwrap_or_default() {
        for it in topic.partitions {
            let reassignment = Reassignment { adding: it.adding_replicas, removing: it.removing_replicas };
            found.insert((topic.name.to_string(), it.partition_index), reassignment);
        }
    }
    found
}

/// The eligible leader replicas and the last known ones. Empty if the broker is too old to report them.
async fn eligible(client: &Client, options: &Options, topics: &[Topic]) -> Result<ByPartition<[String; 2]>, CliError> {
    let named = topics.iter().map(|topic| TopicRequest::default().with_name(topic_name(&topic.name)));
    let mut request = DescribeTopicPartitionsRequest::default().with_topics(named.collect());
    if let Some(limit) = options.parsed::<i32>("partition-size-limit-per-response")? {
        request.response_partition_limit = limit.max(1);
    }
    let mut found = ByPartition::new();
    loop {
        let response = match client.ask(&request).await {
            Err(ClientError::Unsupported { .. }) => return Ok(found),
            response => response?,
        };
        for topic in response.topics {
            let name = topic.name.map(|name| name.to_string()).unwrap_or_default();
            for it in topic.partitions {
                let lists = [it.eligible_leader_replicas, it.last_known_elr].map(|list| ids(&list.unwrap_or_default()));
                found.insert((name.clone(), it.partition_index), lists);
            }
        }
        let Some(next) = response.next_cursor else { return Ok(found) };
        request.cursor =
            Some(Cursor::default().with_topic_name(next.topic_name).with_partition_index(next.partition_index));
    }
}

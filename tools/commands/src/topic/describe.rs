//! `jackdaw topic describe`: partitions, offsets, sizes and settings.

use std::collections::{BTreeMap, BTreeSet};

use futures_util::{StreamExt, stream};
use jackdaw_admin::coverage::Loss;
use jackdaw_admin::liveness;
use jackdaw_admin::mirrors::{self, Membership};
use jackdaw_admin::offsets::{self, Bulk, Topics};
use jackdaw_admin::tiering::{self, TieredPartition, TieredSummary, TieredTopic, Tiering};
use jackdaw_admin::topics::id_text;
use jackdaw_client::configs::Described;
use jackdaw_client::{Client, ClientError, EARLIEST, LATEST, Partition, RESOURCE_TOPIC, Topic, code_name, pattern};
use jackdaw_terminal::output::{self, CliError, OutputArgs, Tally};
use serde::Serialize;

use super::{SOURCE_TOPIC, id_list, tiers};
use crate::log_facts::{self, LogDescription, Logs};

/// The topics that wait for their leaders concurrently.
const TOPICS_AT_ONCE: usize = 8;

/// What the brokers have reported about all topics.
struct Reports<'a> {
    /// The topics, with only the partitions whose leaders respond.
    available: &'a Topics,
    offsets: Bulk<'a>,
    logs: Logs,
    tiering: Tiering,
}

#[derive(Serialize)]
struct DescribedTopic {
    name: String,
    id: String,
    internal: bool,
    #[serde(skip_serializing_if = "Option::is_none")]
    mirror: Option<Membership>,
    #[serde(skip_serializing_if = "Option::is_none")]
    tiered: Option<TieredSummary>,
    #[serde(skip_serializing_if = "Option::is_none")]
    restore: Option<Loss>,
    configs: BTreeMap<String, Option<String>>,
    partitions: Vec<DescribedPartition>,
}

#[derive(Serialize)]
struct DescribedPartition {
    partition: i32,
    leader: i32,
    replicas: Vec<i32>,
    in_sync: Vec<i32>,
    start_offset: Option<i64>,
    end_offset: Option<i64>,
    #[serde(flatten)]
    log: LogDescription,
    #[serde(skip_serializing_if = "Option::is_none")]
    tiered: Option<TieredPartition>,
    error: Option<String>,
}

/// Describes the topics; names may be patterns.
pub(super) async fn describe(client: &Client, names: &[String], output: OutputArgs) -> Result<(), CliError> {
    let mut tally = Tally::default();
    let topics = topics(client, names, &mut tally).await?;
    let partitions = || topics.iter().flat_map(|topic| topic.partitions.values());
    let leaders: BTreeSet<i32> = partitions().map(|partition| partition.leader).filter(|leader| *leader >= 0).collect();
    let silent = liveness::silent(client, &Vec::from_iter(leaders.clone())).await;
    for (id, error) in &silent {
        tally.failed(&format!("broker {id} is not responding, so its partitions are shown without offsets: {error}"));
    }
    if (!silent.is_empty() || partitions().any(|partition| partition.leader < 0))
        && let Err(error) = liveness::controller(client, silent.is_empty()).await
    {
        tally.failed(&liveness::no_controller(&error));
    }
    // Apache Kafka has no mirrors, and a principal that may describe a topic may not be allowed to describe them.
    let mut mirrored = mirrors::memberships(client).await.unwrap_or_default();
    let mut brokers: Vec<i32> = leaders.into_iter().filter(|id| !silent.contains_key(id)).collect();
    if brokers.is_empty() && !topics.is_empty() {
        // Any broker knows whether the cluster has a store.
        brokers.extend(client.nodes().await.into_iter().flatten().find(|id| !silent.contains_key(id)));
    }
    let names: Vec<&str> = topics.iter().map(|topic| topic.name.as_str()).collect();
    let mut available: Topics = topics.iter().map(|topic| (topic.name.clone(), topic.clone())).collect();
    for topic in available.values_mut() {
        topic.partitions.retain(|_, partition| partition.leader >= 0 && !silent.contains_key(&partition.leader));
    }
    let reports = Reports {
        available: &available,
        tiering: tiering::describe(client, &brokers, &names).await,
        offsets: Bulk::request(client, &available, &offsets::everywhere(&available, &[EARLIEST, LATEST])).await,
        logs: log_facts::describe(client, &available).await,
    };
    let configs = client.configs_of_each(RESOURCE_TOPIC, &names, None, false);
    let results = stream::iter(&topics).zip(configs).map(|(topic, configs)| describe_one(topic, configs, &reports));
    let (mut results, mut described) = (results.buffered(TOPICS_AT_ONCE), Vec::new());
    while let Some(result) = results.next().await {
        match result {
            Ok(topic) => described.push(DescribedTopic { mirror: mirrored.remove(&topic.name), ..topic }),
            Err(error) => tally.failed(&error),
        }
    }
    if output.is_json() {
        output::json(&described)?;
    } else {
        for (index, topic) in described.iter().enumerate() {
            if index > 0 {
                output::line("")?;
            }
            print_described(topic)?;
        }
    }
    tally.finish()
}

/// The topics that are meant; what means none is told.
async fn topics(client: &Client, names: &[String], tally: &mut Tally) -> Result<Vec<Topic>, ClientError> {
    let mut topics = Vec::new();
    if names.iter().any(|name| pattern::is_pattern(name)) {
        let known = client.topics().await?;
        let (chosen, missing) = pattern::choose(names, &known);
        for name in missing {
            tally.failed(&super::unknown(client, name).await);
        }
        topics.extend(chosen.iter().filter_map(|name| known.get(*name).cloned()));
        return Ok(topics);
    }
    let found = client.each_topic(&names.iter().map(String::as_str).collect::<Vec<_>>()).await;
    for name in names {
        match &found[name] {
            Ok(topic) => topics.push(topic.clone()),
            Err(error) => tally.failed(error),
        }
    }
    Ok(topics)
}

async fn describe_one(topic: &Topic, configs: Described, reports: &Reports<'_>) -> Result<DescribedTopic, ClientError> {
    let changed = configs?.into_iter().filter(|config| config.config_source == SOURCE_TOPIC);
    let configs: BTreeMap<String, Option<String>> =
        changed.map(|config| (config.name.to_string(), config.value.map(|value| value.to_string()))).collect();
    let Reports { available, offsets, logs, tiering } = reports;
    let available: Vec<i32> = available[&topic.name].partitions.keys().copied().collect();
    // A partition that is just moving is described without offsets.
    let starts = offsets.in_topic(&topic.name, &available, EARLIEST).await.unwrap_or_default();
    let ends = offsets.in_topic(&topic.name, &available, LATEST).await.unwrap_or_default();
    let logs = logs.get(&topic.name);
    let mut tiered: Option<TieredTopic> = None;
    if configs.get("remote.storage.enable").and_then(Option::as_deref).is_some_and(|it| it.eq_ignore_ascii_case("true"))
    {
        // What Apache Kafka, a silent leader or a missing permission leaves unknown is shown as such.
        tiered = Some(tiering.topics.get(&topic.name).cloned().unwrap_or_default());
    }
    let partition = |(&index, found): (&i32, &Partition)| DescribedPartition {
        partition: index,
        leader: found.leader,
        replicas: found.replicas.clone(),
        in_sync: found.in_sync.clone(),
        start_offset: starts.get(&index).copied(),
        end_offset: ends.get(&index).copied(),
        log: logs.and_then(|logs| logs.get(&index)).cloned().unwrap_or_default(),
        tiered: tiered.as_ref().and_then(|it| it.partitions.get(&index).cloned()),
        error: (found.error_code != 0).then(|| code_name(found.error_code)),
    };
    let partitions = topic.partitions.iter().map(partition).collect();
    Ok(DescribedTopic {
        name: topic.name.clone(),
        id: id_text(topic.id),
        internal: topic.internal,
        mirror: None,
        tiered: tiered.map(|it| it.summary(topic.partitions.len())),
        restore: tiering.loss(topic),
        configs,
        partitions,
    })
}

fn print_described(topic: &DescribedTopic) -> Result<(), CliError> {
    output::field("topic    ", &topic.name)?;
    output::line(&format!("id       {}", topic.id))?;
    if let Some(mirror) = &topic.mirror {
        let access = if mirror.read_only { "read-only" } else { "writable" };
        let reason = mirror.reason.as_ref().map(|reason| format!(": {reason}")).unwrap_or_default();
        output::field("mirror   ", format!("{} ({}, {access}){reason}", mirror.name, mirror.state))?;
    }
    let configs: Vec<String> =
        topic.configs.iter().map(|(key, value)| format!("{key}={}", value.as_deref().unwrap_or("null"))).collect();
    output::field("configs  ", if configs.is_empty() { "all default".to_owned() } else { configs.join(" ") })?;
    topic.tiered.iter().try_for_each(tiers::print_summary)?;
    topic.restore.iter().try_for_each(|loss| output::line(&format!("restore  would lose {loss}")))?;
    let compaction = LogDescription::sum(topic.partitions.iter().map(|partition| &partition.log)).verdict();
    // A tiered topic cannot be compacted.
    if let Some(verdict) = compaction.filter(|_| topic.tiered.is_none()) {
        let unknown = topic.partitions.iter().filter(|partition| partition.log.seen_records.is_none()).count();
        let note =
            if unknown > 0 { format!(" (not counting {unknown} unavailable partitions)") } else { String::new() };
        output::line(&format!("compaction  {verdict}{note}"))?;
    }
    for partition in &topic.partitions {
        if let Some(offset) = partition.log.damaged_from {
            let index = partition.partition;
            output::line(&format!(
                "damaged  partition {index} is corrupt from offset {offset}: see damage-report.txt in its \
                 leader's data directory"
            ))?;
        }
    }
    let number = |offset: Option<i64>| offset.map(|offset| offset.to_string()).unwrap_or_default();
    let rows: Vec<Vec<String>> = topic
        .partitions
        .iter()
        .map(|partition| {
            vec![
                partition.partition.to_string(),
                if partition.leader < 0 { "none".to_owned() } else { partition.leader.to_string() },
                id_list(&partition.replicas),
                id_list(&partition.in_sync),
                number(partition.start_offset),
                number(partition.end_offset),
                number(partition.log.size),
                partition.log.cleanable_ratio.map(|ratio| format!("{ratio:.2}")).unwrap_or_default(),
                keys(&partition.log),
            ]
        })
        .collect();
    output::table(
        &["PARTITION", "LEADER", "REPLICAS", "IN-SYNC", "START-OFFSET", "END-OFFSET", "SIZE", "CLEANABLE", "KEYS"],
        &rows,
    )?;
    let tiered: Vec<_> = topic.partitions.iter().filter_map(|it| Some((it.partition, it.tiered.as_ref()?))).collect();
    if tiered.is_empty() {
        return Ok(());
    }
    output::line("")?;
    tiers::print_partitions(&tiered)
}

/// The estimate of distinct keys, and of how much of the log it knows where that is not all.
fn keys(log: &LogDescription) -> String {
    match (log.distinct_keys, log.seen_share) {
        (Some(keys), Some(share)) if share < 0.995 => format!("{keys} in {:.0} %", share * 100.0),
        (Some(keys), _) => keys.to_string(),
        _ => String::new(),
    }
}

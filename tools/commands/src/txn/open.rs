//! `jackdaw txn producers` and `find-hanging`: the producer state of partitions, and the open transactions in it that no
//! coordinator will complete.

use std::collections::{BTreeMap, BTreeSet};

use clap::Args;
use jackdaw_client::{Client, ClientError, Topic, human, pattern, topic_name};
use jackdaw_protocol::messages::describe_producers_request::TopicRequest;
use jackdaw_protocol::messages::{DescribeProducersRequest, ProducerId, ResponseError};
use jackdaw_terminal::output::{self, CliError, OutputArgs, Tally};
use serde::Serialize;

use crate::position;

/// Partitions asked for at a time.
const AT_ONCE: usize = 500;

#[derive(Debug, Args)]
pub(super) struct ProducersArgs {
    #[arg(value_name = "TOPIC")]
    name: String,
    /// Only these partitions, such as 0,1; may be repeated
    #[arg(short, long = "partition", value_name = "N", value_delimiter = ',')]
    partitions: Vec<i32>,
}

#[derive(Debug, Args)]
pub(super) struct FindHangingArgs {
    /// Topics to check; may be patterns [default: all, including internal topics]
    #[arg(value_name = "TOPIC")]
    topics: Vec<String>,
    /// Ignore transactions whose last record is newer than this; use the brokers' transaction.max.timeout.ms
    #[arg(long, value_name = "DURATION", default_value = "15m", value_parser = human::length)]
    older_than: i64,
}

/// A producer as the leader of a partition remembers it.
#[derive(Debug, Clone, Serialize)]
pub(super) struct Producer {
    topic: String,
    partition: i32,
    pub(super) producer_id: i64,
    pub(super) producer_epoch: i32,
    /// Of the coordinator that ended its last transaction here.
    pub(super) coordinator_epoch: i32,
    last_sequence: i32,
    /// Ms since 1970.
    last_timestamp: i64,
    /// Where its open transaction begins.
    pub(super) start_offset: Option<i64>,
}

/// The producers of these partitions; partitions that a broker does not describe are counted.
pub(super) async fn remembered(
    client: &Client,
    wanted: &[(&Topic, Vec<i32>)],
    tally: &mut Tally,
) -> Result<Vec<Producer>, ClientError> {
    let mut by_leader: BTreeMap<i32, Vec<(&str, i32)>> = BTreeMap::new();
    for (topic, partitions) in wanted {
        for &index in partitions {
            match topic.leader(index) {
                Ok(leader) => by_leader.entry(leader).or_default().push((&topic.name, index)),
                Err(error) => tally.failed(&error),
            }
        }
    }
    let mut producers = Vec::new();
    for (leader, partitions) in by_leader {
        for some in partitions.chunks(AT_ONCE) {
            match at_leader(client, leader, some, tally).await {
                Ok(found) => producers.extend(found),
                Err(error @ ClientError::Unsupported { .. }) => return Err(error),
                Err(error) => tally.failed(&format!("the producers of broker {leader} are not listed: {error}")),
            }
        }
    }
    producers.sort_by(|one, other| {
        (&one.topic, one.partition, one.producer_id).cmp(&(&other.topic, other.partition, other.producer_id))
    });
    Ok(producers)
}

async fn at_leader(
    client: &Client,
    leader: i32,
    partitions: &[(&str, i32)],
    tally: &mut Tally,
) -> Result<Vec<Producer>, ClientError> {
    let mut topics: BTreeMap<&str, Vec<i32>> = BTreeMap::new();
    for (topic, index) in partitions {
        topics.entry(topic).or_default().push(*index);
    }
    let topic =
        |(name, all): (&str, Vec<i32>)| TopicRequest::default().with_name(topic_name(name)).with_partition_indexes(all);
    let request = DescribeProducersRequest::default().with_topics(topics.into_iter().map(topic).collect());
    let answer = client.broker(leader).await?.send(&request).await?;
    let mut producers = Vec::new();
    for topic in &answer.topics {
        for partition in &topic.partitions {
            let what = format!("{}[{}]", topic.name.as_str(), partition.partition_index);
            if let Err(error) = ClientError::check(what, partition.error_code, partition.error_message.as_deref()) {
                tally.failed(&error);
            }
            producers.extend(partition.active_producers.iter().map(|producer| Producer {
                topic: topic.name.to_string(),
                partition: partition.partition_index,
                producer_id: producer.producer_id.0,
                producer_epoch: producer.producer_epoch,
                coordinator_epoch: producer.coordinator_epoch,
                last_sequence: producer.last_sequence,
                last_timestamp: producer.last_timestamp,
                start_offset: Some(producer.current_txn_start_offset).filter(|offset| *offset >= 0),
            }));
        }
    }
    Ok(producers)
}

pub(super) async fn producers(client: &Client, args: &ProducersArgs, output: OutputArgs) -> Result<(), CliError> {
    let topic = client.topic(&args.name).await?;
    let partitions = position::partitions(&topic, &args.partitions)?;
    let mut tally = Tally::default();
    let producers = remembered(client, &[(&topic, partitions)], &mut tally).await?;
    if output.is_json() {
        output::json(&producers)?;
        return tally.finish();
    }
    let row = |it: &Producer| {
        vec![
            it.partition.to_string(),
            it.producer_id.to_string(),
            it.producer_epoch.to_string(),
            it.last_sequence.to_string(),
            human::time_text(it.last_timestamp),
            it.start_offset.map(|offset| offset.to_string()).unwrap_or_default(),
        ]
    };
    let rows: Vec<Vec<String>> = producers.iter().map(row).collect();
    output::table(&["PARTITION", "PRODUCER-ID", "EPOCH", "SEQUENCE", "LAST-RECORD", "OPEN-SINCE"], &rows)?;
    tally.finish()
}

pub(super) async fn find_hanging(client: &Client, args: &FindHangingArgs, output: OutputArgs) -> Result<(), CliError> {
    let topics = client.topics().await?;
    if topics.is_empty() {
        // Brokers leave out what a client may not describe.
        return Err(CliError::Failed(
            "cannot check for hanging transactions: there is no topic that this client is authorized to describe"
                .to_owned(),
        ));
    }
    let mut tally = Tally::default();
    let (chosen, missing) = pattern::choose(&args.topics, &topics);
    missing.iter().for_each(|name| tally.failed(&format!("topic {name}: no topic matches")));
    let is_meant = |topic: &&Topic| args.topics.is_empty() || chosen.contains(&topic.name.as_str());
    let wanted: Vec<(&Topic, Vec<i32>)> =
        topics.values().filter(is_meant).map(|topic| (topic, topic.partitions.keys().copied().collect())).collect();
    let old = human::now_ms() - args.older_than;
    let mut open = remembered(client, &wanted, &mut tally).await?;
    open.retain(|it| it.start_offset.is_some() && it.last_timestamp < old);
    let expected = if open.is_empty() { BTreeSet::new() } else { expected(client, &open, &mut tally).await? };
    open.retain(|it| !expected.contains(&(it.producer_id, it.topic.clone(), it.partition)));
    if output.is_json() {
        output::json(&open)?;
        return tally.finish();
    }
    if open.is_empty() {
        output::line("no hanging transactions")?;
        return tally.finish();
    }
    let row = |it: &Producer| {
        vec![
            it.topic.clone(),
            it.partition.to_string(),
            it.start_offset.map(|offset| offset.to_string()).unwrap_or_default(),
            it.producer_id.to_string(),
            it.producer_epoch.to_string(),
            human::duration((human::now_ms() - it.last_timestamp).max(0)),
        ]
    };
    let rows: Vec<Vec<String>> = open.iter().map(row).collect();
    output::table(&["TOPIC", "PARTITION", "START-OFFSET", "PRODUCER-ID", "EPOCH", "SILENT-FOR"], &rows)?;
    output::line("abort one with `jackdaw txn abort TOPIC PARTITION --start-offset OFFSET`")?;
    tally.finish()
}

/// The partitions in which coordinators will still end a transaction of these producers.
async fn expected(
    client: &Client,
    open: &[Producer],
    tally: &mut Tally,
) -> Result<BTreeSet<(i64, String, i32)>, CliError> {
    let ids: BTreeSet<i64> = open.iter().map(|it| it.producer_id).collect();
    let mut untold = Tally::default();
    let listed = super::listed(client, ids.iter().copied().map(ProducerId).collect(), None, &mut untold).await?;
    // A transaction that is not listed hangs, and is aborted by hand next: so the list must be whole.
    untold.finish().map_err(|_| {
        CliError::Failed("cannot check for hanging transactions unless all coordinators are available".to_owned())
    })?;
    if listed.is_empty() && super::listed(client, Vec::new(), None, tally).await?.is_empty() {
        return Err(CliError::Failed(
            "cannot determine which open transactions are hanging: no coordinator lists any transactional id; \
             `jackdaw txn producers TOPIC` shows the open ones"
                .to_owned(),
        ));
    }
    let mut expected = BTreeSet::new();
    for it in listed {
        match super::describe_one(client, &it.transactional_id).await {
            Ok(described) => {
                for (topic, partitions) in described.partitions {
                    expected.extend(partitions.into_iter().map(|index| (described.producer_id, topic.clone(), index)));
                }
            }
            // It expired just now.
            Err(error) if error.code() == Some(ResponseError::TransactionalIdNotFound) => {}
            Err(error) => {
                tally.failed(&error);
                let own = open.iter().filter(|open| open.producer_id == it.producer_id);
                expected.extend(own.map(|open| (open.producer_id, open.topic.clone(), open.partition)));
            }
        }
    }
    Ok(expected)
}

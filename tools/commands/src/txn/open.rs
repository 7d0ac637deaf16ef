//! `jackdaw txn producers` and `find-hanging`: the producer state of partitions, and the open transactions in it that block
//! consumers.

use std::collections::{BTreeMap, BTreeSet};

use clap::Args;
use jackdaw_client::{Client, ClientError, Topic, human, pattern, topic_name};
use jackdaw_protocol::messages::describe_producers_request::TopicRequest;
use jackdaw_protocol::messages::{DescribeProducersRequest, ProducerId, ResponseError};
use jackdaw_terminal::output::{self, CliError, OutputArgs, Tally};
use serde::Serialize;

use super::Described;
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
    /// Ignore transactions that began within this time, and hanging ones whose last record is that new
    #[arg(long, value_name = "DURATION", default_value = "1m", value_parser = human::length)]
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

/// An open transaction that blocks a partition.
#[derive(Debug, Serialize)]
struct Blocking {
    #[serde(flatten)]
    producer: Producer,
    /// Whether no coordinator will complete it.
    hanging: bool,
    /// Null if no coordinator knows the producer.
    transactional_id: Option<String>,
    /// When its coordinator aborts it, in ms since 1970; null if it hangs.
    timeout_at_ms: Option<i64>,
}

impl Blocking {
    /// `None` if the transaction is newer than `before_ms`. `known` is the coordinator's state of the producer.
    fn of(producer: Producer, known: Option<&Described>, before_ms: i64) -> Option<Blocking> {
        let has_partition =
            |it: &&Described| it.partitions.get(&producer.topic).is_some_and(|all| all.contains(&producer.partition));
        let live = known.filter(has_partition);
        // A producer chooses the timestamps of its records, so the coordinator's time is better.
        let started_ms = live.and_then(|it| it.started_ms);
        (started_ms.unwrap_or(producer.last_timestamp) <= before_ms).then(|| Blocking {
            hanging: live.is_none(),
            transactional_id: known.map(|it| it.transactional_id.clone()),
            timeout_at_ms: live.zip(started_ms).map(|(it, started_ms)| started_ms.saturating_add(it.timeout_ms.into())),
            producer,
        })
    }

    fn row(&self, now_ms: i64) -> Vec<String> {
        let Blocking { producer, hanging, transactional_id, timeout_at_ms } = self;
        let state = match timeout_at_ms {
            _ if *hanging => "hanging".to_owned(),
            Some(ms) if *ms > now_ms => format!("times out in {}", human::duration(ms - now_ms)),
            _ => "ending".to_owned(),
        };
        vec![
            producer.topic.clone(),
            producer.partition.to_string(),
            producer.start_offset.map(|offset| offset.to_string()).unwrap_or_default(),
            producer.producer_id.to_string(),
            producer.producer_epoch.to_string(),
            human::duration(now_ms.saturating_sub(producer.last_timestamp).max(0)),
            transactional_id.clone().unwrap_or_default(),
            state,
        ]
    }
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
    let chosen: BTreeSet<&str> = chosen.into_iter().collect();
    let is_meant = |topic: &&Topic| args.topics.is_empty() || chosen.contains(topic.name.as_str());
    let wanted: Vec<(&Topic, Vec<i32>)> =
        topics.values().filter(is_meant).map(|topic| (topic, topic.partitions.keys().copied().collect())).collect();
    let blocking = blocking(client, &wanted, args.older_than, &mut tally).await?;
    if output.is_json() {
        output::json(&blocking)?;
        return tally.finish();
    }
    if blocking.is_empty() {
        output::line(&format!(
            "no hanging transactions, and none open for longer than {}",
            human::duration(args.older_than)
        ))?;
        return tally.finish();
    }
    let rows = Vec::from_iter(blocking.iter().map(|it| it.row(human::now_ms())));
    let headers =
        ["TOPIC", "PARTITION", "START-OFFSET", "PRODUCER-ID", "EPOCH", "SILENT-FOR", "TRANSACTIONAL-ID", "STATE"];
    output::table(&headers, &rows)?;
    output::line("abort one with `jackdaw txn abort TOPIC PARTITION --start-offset OFFSET`")?;
    if blocking.iter().any(|it| !it.hanging) {
        output::line(
            "a transaction that is not hanging may still commit: abort it only if its application has stopped for good",
        )?;
    }
    tally.finish()
}

/// The transactions in these partitions that are older than `older_than_ms`.
async fn blocking(
    client: &Client,
    wanted: &[(&Topic, Vec<i32>)],
    older_than_ms: i64,
    tally: &mut Tally,
) -> Result<Vec<Blocking>, CliError> {
    let mut open = remembered(client, wanted, tally).await?;
    open.retain(|it| it.start_offset.is_some());
    if open.is_empty() {
        return Ok(Vec::new());
    }
    let before_ms = human::now_ms().saturating_sub(older_than_ms);
    let known = known(client, &mut open, tally).await?;
    // A transaction that has ended meanwhile is unknown to its coordinator too, so the partitions are read again.
    let key = |it: &Producer| (it.topic.clone(), it.partition, it.producer_id, it.start_offset);
    let partitions = BTreeSet::from_iter(open.iter().map(|it| (it.topic.as_str(), it.partition)));
    let again = Vec::from_iter(wanted.iter().map(|(topic, all)| {
        (*topic, all.iter().copied().filter(|index| partitions.contains(&(topic.name.as_str(), *index))).collect())
    }));
    let still_open = BTreeSet::from_iter(remembered(client, &again, tally).await?.iter().map(key));
    let blocking = |it: Producer| {
        let known = known.get(&it.producer_id);
        Blocking::of(it, known, before_ms)
    };
    Ok(open.into_iter().filter(|it| still_open.contains(&key(it))).filter_map(blocking).collect())
}

/// The coordinators' state of these producers, by producer id. Removes the producers whose state cannot be read.
async fn known(
    client: &Client,
    open: &mut Vec<Producer>,
    tally: &mut Tally,
) -> Result<BTreeMap<i64, Described>, CliError> {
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
    let mut known = BTreeMap::new();
    let ids: Vec<&str> = listed.iter().map(|it| it.transactional_id.as_str()).collect();
    for (it, result) in listed.iter().zip(super::describe_each(client, &ids).await) {
        match result {
            Ok(described) => drop(known.insert(described.producer_id, described)),
            // It expired just now.
            Err(error) if error.code() == Some(ResponseError::TransactionalIdNotFound) => {}
            Err(error) => {
                tally.failed(&error);
                open.retain(|open| open.producer_id != it.producer_id);
            }
        }
    }
    Ok(known)
}

//! Polls each leader for its end offsets, so that the checker can detect an offset that decreases, or a last stable offset that
//! stalls on an open transaction.

use std::collections::BTreeMap;
use std::sync::Arc;
use std::sync::atomic::{AtomicBool, Ordering};
use std::time::Duration;

use jackdaw_checker::entry::{Ends, EntryType, Function, Micro};
use jackdaw_client::{ClientError, LATEST, READ_COMMITTED, READ_UNCOMMITTED, topic_name};
use jackdaw_protocol::messages::ListOffsetsRequest;
use jackdaw_protocol::messages::list_offsets_request::{ListOffsetsPartition, ListOffsetsTopic};

use super::client::{ChaosClient, attempt};
use super::history::Recorder;
use super::load::{Key, Load, key_name};

const EVERY: Duration = Duration::from_secs(1);

/// Partitions that one broker leads, each with the epoch of that.
type Led = Vec<(Key, i32)>;

/// Looks until told to stop.
pub(crate) async fn run(number: u32, load: Arc<Load>, recorder: Arc<Recorder>, stop: Arc<AtomicBool>) {
    let process = recorder.process(number, None);
    let mut client = ChaosClient::new(&load.bootstrap, u64::from(number));
    while !stop.load(Ordering::Relaxed) {
        tokio::time::sleep(EVERY).await;
        let leaders = attempt(leaders(&mut client, &load)).await.unwrap_or_else(|_| {
            client.forget();
            BTreeMap::new()
        });
        for (node, led) in leaders {
            process.invoke(Function::Observe, vec![Micro::Ends(BTreeMap::new())]);
            match attempt(ends(&mut client, node, &led)).await {
                Ok(ends) => process.observed(node, ends),
                Err(error) => {
                    client.forget();
                    process.failed(EntryType::Fail, Function::Observe, &error.to_string());
                }
            }
        }
    }
}

async fn leaders(client: &mut ChaosClient, load: &Load) -> Result<BTreeMap<i32, Led>, ClientError> {
    let topics = client.get().await?.topics().await?;
    let mut leaders: BTreeMap<i32, Led> = BTreeMap::new();
    for key in load.all_keys() {
        let found = topics.get(&key.topic).and_then(|topic| topic.partitions.get(&key.partition));
        if let Some(found) = found.filter(|found| found.leader >= 0) {
            leaders.entry(found.leader).or_default().push((key.clone(), found.leader_epoch));
        }
    }
    Ok(leaders)
}

/// What is there first, and then what is stable of it: where the latter is less, a transaction is open.
async fn ends(client: &mut ChaosClient, node: i32, led: &Led) -> Result<BTreeMap<String, Ends>, ClientError> {
    let high = list(client, node, led, READ_UNCOMMITTED).await?;
    let stable = list(client, node, led, READ_COMMITTED).await?;
    let epochs: BTreeMap<&str, i32> = led.iter().map(|(key, epoch)| (key.name.as_str(), *epoch)).collect();
    let both = high.into_iter().filter_map(|(name, high)| {
        let (lso, epoch) = (*stable.get(&name)?, epochs.get(name.as_str()).copied());
        Some((name, Ends { start: None, lso, high, epoch }))
    });
    Ok(both.collect())
}

/// The ends of those partitions that the node leads in the epoch that is known.
async fn list(
    client: &mut ChaosClient,
    node: i32,
    led: &Led,
    isolation: i8,
) -> Result<BTreeMap<String, i64>, ClientError> {
    let mut topics: BTreeMap<&str, Vec<ListOffsetsPartition>> = BTreeMap::new();
    for (key, epoch) in led {
        let partition = ListOffsetsPartition::default()
            .with_partition_index(key.partition)
            .with_current_leader_epoch(*epoch)
            .with_timestamp(LATEST);
        topics.entry(&key.topic).or_default().push(partition);
    }
    let topics = topics
        .into_iter()
        .map(|(name, partitions)| ListOffsetsTopic::default().with_name(topic_name(name)).with_partitions(partitions));
    let request = ListOffsetsRequest::default()
        .with_replica_id((-1).into())
        .with_isolation_level(isolation)
        .with_topics(topics.collect());
    let answer = client.get().await?.broker(node).await?.send(&request).await?;
    let of_topic = answer.topics.iter().flat_map(|topic| {
        let known = topic.partitions.iter().filter(|partition| partition.error_code == 0);
        known.map(|partition| (key_name(&topic.name, partition.partition_index), partition.offset))
    });
    Ok(of_topic.collect())
}

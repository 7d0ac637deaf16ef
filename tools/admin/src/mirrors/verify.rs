//! Reads mirror topics from both clusters as a consumer, and compares their partitions.
//!
//! The first fetch is shared by many partitions, and completes the small ones. The others continue with their own requests,
//! which also handle errors and throttling.

use std::collections::BTreeMap;
use std::time::Duration;

use futures_util::future::join_all;
use futures_util::{StreamExt, stream};
use jackdaw_client::consumer::subscription::by_topic;
use jackdaw_client::{Client, ClientError, EARLIEST, LATEST, Offsets, READ_UNCOMMITTED, RESOURCE_TOPIC, topic_name};
use jackdaw_protocol::messages::fetch_request::{FetchPartition, FetchTopic};
use jackdaw_protocol::messages::fetch_response::PartitionData;
use jackdaw_protocol::messages::{FetchRequest, ResponseError};
use jackdaw_protocol::records::Batch;
use serde::Serialize;
use tokio::time::Instant;

use super::compare::{Comparison, Counts, Side};
use crate::offsets::{self, Bulk, Key, Topics};

/// The most topics for one call of [`topics`]. It reads their offsets first, and retention deletes records meanwhile.
pub const TOPICS_AT_ONCE: usize = 100;
/// The partitions that share their first fetch, and the bytes of each.
const SHARING_PARTITIONS: usize = 256;
const SHARED_FETCH_BYTES: i32 = 32 << 10;
/// The partitions that continue at a time. Their requests are pipelined, which hides the distance to the source.
const CONCURRENT_PARTITIONS: usize = 32;
const FETCH_BYTES: i32 = 2 << 20;
const CLEANUP_POLICY: &str = "cleanup.policy";
const FETCH_WAIT_MS: i32 = 500;
/// After this many empty responses in a row, compaction has removed the remaining records.
const MAX_EMPTY_RESPONSES: u32 = 3;
/// How long a fetch is retried, for example during an election.
const RETRY_TIME: Duration = Duration::from_secs(20);
const RETRY_BACKOFF: Duration = Duration::from_millis(100);

/// What to compare.
pub struct Request<'a> {
    pub topic: &'a str,
    /// Whether the topic still follows the source. Otherwise it has its own retention and its own new records.
    pub is_following: bool,
    /// Only this many offsets at the end of each partition.
    pub last: Option<i64>,
}

/// The result for one partition.
#[derive(Debug, Clone, Default, Serialize)]
pub struct Verified {
    pub topic: String,
    pub partition: i32,
    /// The range of offsets that was compared.
    pub start_offset: i64,
    pub end_offset: i64,
    /// The offsets that the source has after the end of the mirror.
    pub lag: i64,
    #[serde(flatten)]
    pub counts: Counts,
    /// The first difference.
    pub difference: Option<String>,
    /// Why the comparison is incomplete.
    pub error: Option<String>,
}

/// Compares each partition of the source's topics with its mirror. Returns a result for each request, in their order.
pub async fn topics(
    source: &Client,
    mirror: &Client,
    requests: &[Request<'_>],
) -> Vec<Result<Vec<Verified>, ClientError>> {
    let names: Vec<&str> = requests.iter().map(|request| request.topic).collect();
    // The mirror is read first, so that the source's offsets can only be the later ones.
    let (mirror_topics, local) = bounds(mirror, &names).await;
    let (source_topics, remote) = bounds(source, &names).await;
    let configs = mirror.configs_of_each(RESOURCE_TOPIC, &names, Some(&[CLEANUP_POLICY]), false);
    let configs: Vec<_> = configs.collect().await;

    let (mut results, mut checks) = (Vec::new(), Vec::new());
    for (((request, local), remote), configs) in requests.iter().zip(local).zip(remote).zip(configs) {
        let plan = || -> Result<usize, ClientError> {
            let (local, remote) = (local?, remote?);
            let policy = configs?.into_iter().find(|it| it.name.as_str() == CLEANUP_POLICY).and_then(|it| it.value);
            let is_compacted = policy.is_some_and(|policy| policy.contains("compact"));
            let check = |(&index, &at_source)| Check::new(request, index, at_source, local.get(&index), is_compacted);
            checks.extend(remote.iter().map(check));
            Ok(remote.len())
        };
        results.push(plan());
    }
    for checks in checks.chunks_mut(SHARING_PARTITIONS) {
        let (theirs, ours) = tokio::join!(
            fetch_first(source, &source_topics, checks, Side::Source),
            fetch_first(mirror, &mirror_topics, checks, Side::Mirror)
        );
        for (side, mut fetched) in [(Side::Source, theirs), (Side::Mirror, ours)] {
            for check in &mut *checks {
                if let Some(batches) = fetched.remove(&check.key()) {
                    check.comparison.add(side, batches);
                }
            }
        }
        let remaining = stream::iter(checks);
        remaining.for_each_concurrent(CONCURRENT_PARTITIONS, |check| check.complete(source, mirror)).await;
    }
    let mut verified = checks.into_iter().map(|check| check.verified);
    results.into_iter().map(|count| Ok(verified.by_ref().take(count?).collect())).collect()
}

/// The log start offset and the high watermark of a partition.
type Bounds = (i64, i64);

/// The topics that exist, and for each name the bounds of its partitions.
async fn bounds<'a>(client: &Client, names: &[&'a str]) -> (Topics, Vec<Result<BTreeMap<i32, Bounds>, ClientError>>) {
    let described = client.each_topic(names).await;
    let topics: Topics = described.values().flatten().map(|topic| (topic.name.clone(), topic.clone())).collect();
    let bulk = Bulk::request(client, &topics, &offsets::everywhere(&topics, &[EARLIEST, LATEST])).await;
    let (described, bulk) = (&described, &bulk);
    let of_topic = |&name: &&'a str| async move {
        let topic = described[name].as_ref().map_err(ClientError::clone)?;
        let partitions: Vec<i32> = topic.partitions.keys().copied().collect();
        let starts = bulk.in_topic(name, &partitions, EARLIEST).await?;
        let ends = bulk.in_topic(name, &partitions, LATEST).await?;
        Ok(starts.into_iter().filter_map(|(index, start)| Some((index, (start, *ends.get(&index)?)))).collect())
    };
    let all = join_all(names.iter().map(of_topic)).await;
    (topics, all)
}

/// The verification of one partition.
struct Check {
    verified: Verified,
    comparison: Comparison,
    is_following: bool,
    source: Bounds,
    /// `None` if the mirror lacks the partition.
    mirror: Option<Bounds>,
}

impl Check {
    fn new(
        request: &Request<'_>,
        partition: i32,
        source: Bounds,
        mirror: Option<&Bounds>,
        is_compacted: bool,
    ) -> Check {
        let mut verified = Verified { topic: request.topic.to_owned(), partition, ..Verified::default() };
        if let Some(&(start, end)) = mirror {
            let (source_start, source_end) = source;
            verified.lag = source_end.saturating_sub(end).max(0);
            verified.end_offset = end.min(source_end);
            let first = request.last.map_or(0, |last| verified.end_offset.saturating_sub(last));
            verified.start_offset = start.max(source_start).max(first).min(verified.end_offset);
        }
        let comparison = Comparison::new(verified.start_offset..verified.end_offset, is_compacted);
        Check { verified, comparison, is_following: request.is_following, source, mirror: mirror.copied() }
    }

    fn key(&self) -> Key {
        (self.verified.topic.clone(), self.verified.partition)
    }

    /// Fetches and compares what is left, and fills in the result.
    async fn complete(&mut self, source: &Client, mirror: &Client) {
        let Check { verified, comparison, source: (source_start, source_end), .. } = self;
        let (source_start, source_end) = (*source_start, *source_end);
        let Some((start, end)) = self.mirror else {
            verified.difference = Some("the mirror lacks this partition".to_owned());
            return;
        };
        match compare(source, mirror, &verified.topic, verified.partition, comparison).await {
            Ok(difference) => verified.difference = difference,
            Err(error) => verified.error = Some(error.to_string()),
        }
        verified.counts = comparison.counts;
        let is_uncopied = verified.lag > 0 && source_start < source_end && end <= source_start.max(start);
        if !comparison.has_common_batch && (verified.counts.compacted_batches > 0 || is_uncopied) {
            let cause =
                if is_uncopied { "none is copied yet" } else { "compaction has left none that both clusters have" };
            verified.error.get_or_insert(format!("no batch was compared: {cause}"));
        }
        if self.is_following && verified.difference.is_none() {
            if end > source_end {
                verified.difference = Some(format!("the mirror ends at offset {end}, and the source at {source_end}"));
            } else if start > source_start {
                verified.difference =
                    Some(format!("the mirror starts at offset {start}, and the source at {source_start}"));
            }
        }
    }
}

/// The first batches of these partitions on one side, with one request to each leader. Those without any are missing.
async fn fetch_first(client: &Client, topics: &Topics, checks: &[Check], side: Side) -> BTreeMap<Key, Vec<Batch>> {
    let mut by_leader: BTreeMap<i32, Offsets> = BTreeMap::new();
    for check in checks {
        let (name, index) = check.key();
        let leader = topics.get(&name).and_then(|topic| topic.leader(index).ok());
        if let Some((leader, offset)) = leader.zip(check.comparison.next_fetch(side)) {
            by_leader.entry(leader).or_default().insert((name, index), offset);
        }
    }
    let fetches = by_leader.iter().map(|(&leader, offsets)| fetch(client, leader, offsets, SHARED_FETCH_BYTES));
    let partitions = join_all(fetches).await.into_iter().flatten().flat_map(|fetched| fetched.partitions);
    partitions.filter_map(|(key, batches)| Some((key, batches.ok().filter(|it| !it.is_empty())?))).collect()
}

/// Runs a comparison to its end, and returns the first difference.
async fn compare(
    source: &Client,
    mirror: &Client,
    topic: &str,
    partition: i32,
    comparison: &mut Comparison,
) -> Result<Option<String>, ClientError> {
    loop {
        if let Err(difference) = comparison.advance() {
            return Ok(Some(difference));
        }
        let (theirs, ours) = (comparison.next_fetch(Side::Source), comparison.next_fetch(Side::Mirror));
        if theirs.is_none() && ours.is_none() {
            return Ok(None);
        }
        let (theirs, ours) = tokio::join!(read(source, topic, partition, theirs), read(mirror, topic, partition, ours));
        let mut start = 0;
        for (side, result) in [(Side::Source, theirs?), (Side::Mirror, ours?)] {
            match result {
                Read::Nothing => {}
                Read::Batches(batches) => comparison.add(side, batches),
                Read::StartsAt(offset) => start = start.max(offset),
            }
        }
        comparison.skip_to(start);
    }
}

enum Read {
    /// No offset was requested.
    Nothing,
    Batches(Vec<Batch>),
    /// Retention has passed the offset.
    StartsAt(i64),
}

/// Fetches from an offset below the high watermark, through elections and throttling.
async fn read(client: &Client, topic: &str, partition: i32, offset: Option<i64>) -> Result<Read, ClientError> {
    let Some(offset) = offset else { return Ok(Read::Nothing) };
    let (mut deadline, mut empty_responses) = (Instant::now() + RETRY_TIME, 0);
    loop {
        match fetch_one(client, topic, partition, offset).await {
            Ok((batches, _)) if !batches.is_empty() => return Ok(Read::Batches(batches)),
            Ok((_, throttle)) if !throttle.is_zero() => {
                tokio::time::sleep(throttle).await;
                deadline = Instant::now() + RETRY_TIME;
            }
            Ok(_) if empty_responses + 1 >= MAX_EMPTY_RESPONSES => return Ok(Read::Batches(Vec::new())),
            Ok(_) => empty_responses += 1,
            Err(error) if error.code() == Some(ResponseError::OffsetOutOfRange) => {
                let starts = client.list_offsets(topic, &[(partition, EARLIEST)], READ_UNCOMMITTED).await?;
                return starts
                    .get(&partition)
                    .copied()
                    .filter(|start| *start > offset)
                    .map(Read::StartsAt)
                    .ok_or(error);
            }
            Err(error) if !error.is_retriable() || Instant::now() > deadline => return Err(error),
            Err(_) => {
                client.forget_leader(topic).await;
                tokio::time::sleep(RETRY_BACKOFF).await;
            }
        }
    }
}

/// One request. Returns the batches, and for how long the broker throttles this client.
async fn fetch_one(
    client: &Client,
    topic: &str,
    index: i32,
    offset: i64,
) -> Result<(Vec<Batch>, Duration), ClientError> {
    let offsets = Offsets::from([((topic.to_owned(), index), offset)]);
    let mut fetched = fetch(client, client.leader(topic, index).await?, &offsets, FETCH_BYTES).await?;
    Ok((fetched.partitions.pop().map_or(Ok(Vec::new()), |(_, batches)| batches)?, fetched.throttle))
}

/// The content of one response.
struct Fetched {
    partitions: Vec<(Key, Result<Vec<Batch>, ClientError>)>,
    throttle: Duration,
}

/// One request to a leader, for up to `max_bytes` of each partition.
async fn fetch(client: &Client, leader: i32, offsets: &Offsets, max_bytes: i32) -> Result<Fetched, ClientError> {
    let partition = |(index, offset): (i32, i64)| {
        FetchPartition::default().with_partition(index).with_fetch_offset(offset).with_partition_max_bytes(max_bytes)
    };
    let topics = by_topic(offsets).into_iter().map(|(name, offsets)| {
        FetchTopic::default().with_topic(topic_name(name)).with_partitions(offsets.into_iter().map(partition).collect())
    });
    let request = FetchRequest::default()
        .with_max_wait_ms(FETCH_WAIT_MS)
        .with_min_bytes(1)
        .with_max_bytes(max_bytes.saturating_mul(i32::try_from(offsets.len()).unwrap_or(i32::MAX)))
        .with_isolation_level(READ_UNCOMMITTED)
        .with_topics(topics.collect());
    let leader = client.broker(leader).await?;
    let response = leader.send(&request).await?;
    let (address, mut partitions) = (leader.address(), Vec::new());
    let first = offsets.values().next().copied().unwrap_or_default();
    ClientError::check(subject(first, address), response.error_code, None)?;
    for topic in response.responses {
        for data in topic.partitions {
            let key = (topic.topic.to_string(), data.partition_index);
            if let Some(&offset) = offsets.get(&key) {
                partitions.push((key, batches(data, offset, address)));
            }
        }
    }
    Ok(Fetched { partitions, throttle: Duration::from_millis(u64::try_from(response.throttle_time_ms).unwrap_or(0)) })
}

/// The subject of an error about a fetch.
fn subject(offset: i64, address: &str) -> String {
    format!("fetch of offset {offset} from {address}")
}

fn batches(data: PartitionData, offset: i64, address: &str) -> Result<Vec<Batch>, ClientError> {
    let what = subject(offset, address);
    ClientError::check(&what, data.error_code, None)?;
    if data.high_watermark <= offset {
        // A new leader has not yet learned the high watermark.
        return Err(ClientError::kafka(what, ResponseError::OffsetNotAvailable.code(), None));
    }
    let batches = Batch::split_all(data.records.unwrap_or_default()).collect::<Result<Vec<Batch>, _>>();
    batches.map_err(|error| ClientError::Garbled {
        address: address.to_owned(),
        api: "Fetch",
        reason: error.to_string(),
    })
}

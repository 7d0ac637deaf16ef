//! Reads a mirror topic from both clusters as a consumer, and compares its partitions.

use std::collections::BTreeMap;
use std::time::Duration;

use futures_util::{StreamExt, stream};
use jackdaw_client::{Client, ClientError, EARLIEST, LATEST, READ_UNCOMMITTED, Topic, topic_name};
use jackdaw_protocol::messages::fetch_request::{FetchPartition, FetchTopic};
use jackdaw_protocol::messages::{FetchRequest, ResponseError};
use jackdaw_protocol::records::Batch;
use serde::Serialize;
use tokio::time::Instant;

use super::compare::{Comparison, Counts, Side};

/// The partitions that are compared at a time. Their requests are pipelined, which hides the distance to the source.
const CONCURRENT_PARTITIONS: usize = 32;
const FETCH_BYTES: i32 = 2 << 20;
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

/// Compares each partition of the source's topic with its mirror.
pub async fn topic(source: &Client, mirror: &Client, request: &Request<'_>) -> Result<Vec<Verified>, ClientError> {
    let name = request.topic;
    // The mirror is read first, so that the source's offsets can only be the later ones.
    let local = bounds(mirror, &mirror.topic(name).await?).await?;
    let remote = bounds(source, &source.topic(name).await?).await?;
    let policy = mirror.topic_configs(name, None).await?.into_iter().find(|it| it.name.as_str() == "cleanup.policy");
    let is_compacted = policy.and_then(|it| it.value).is_some_and(|policy| policy.contains("compact"));

    let local = &local;
    let partitions = remote.into_iter().map(|(partition, (source_start, source_end))| async move {
        let mut verified = Verified { topic: name.to_owned(), partition, ..Verified::default() };
        let Some(&(start, end)) = local.get(&partition) else {
            verified.difference = Some("the mirror lacks this partition".to_owned());
            return verified;
        };
        verified.lag = source_end.saturating_sub(end).max(0);
        verified.end_offset = end.min(source_end);
        let first = request.last.map_or(0, |last| verified.end_offset.saturating_sub(last));
        verified.start_offset = start.max(source_start).max(first).min(verified.end_offset);
        let mut comparison = Comparison::new(verified.start_offset..verified.end_offset, is_compacted);
        match compare(source, mirror, name, partition, &mut comparison).await {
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
        if request.is_following && verified.difference.is_none() {
            if end > source_end {
                verified.difference = Some(format!("the mirror ends at offset {end}, and the source at {source_end}"));
            } else if start > source_start {
                verified.difference =
                    Some(format!("the mirror starts at offset {start}, and the source at {source_start}"));
            }
        }
        verified
    });
    let mut verified: Vec<Verified> = stream::iter(partitions).buffer_unordered(CONCURRENT_PARTITIONS).collect().await;
    verified.sort_by_key(|it| it.partition);
    Ok(verified)
}

/// The log start offset and the high watermark of each partition.
async fn bounds(client: &Client, topic: &Topic) -> Result<BTreeMap<i32, (i64, i64)>, ClientError> {
    let at = |time: i64| topic.partitions.keys().map(|&index| (index, time)).collect::<Vec<_>>();
    let starts = client.list_offsets(&topic.name, &at(EARLIEST), READ_UNCOMMITTED).await?;
    let ends = client.list_offsets(&topic.name, &at(LATEST), READ_UNCOMMITTED).await?;
    Ok(starts.into_iter().filter_map(|(index, start)| Some((index, (start, *ends.get(&index)?)))).collect())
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
        if let Err(difference) = comparison.advance() {
            return Ok(Some(difference));
        }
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
        match fetch(client, topic, partition, offset).await {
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
async fn fetch(client: &Client, topic: &str, index: i32, offset: i64) -> Result<(Vec<Batch>, Duration), ClientError> {
    let partition =
        FetchPartition::default().with_partition(index).with_fetch_offset(offset).with_partition_max_bytes(FETCH_BYTES);
    let request = FetchRequest::default()
        .with_max_wait_ms(FETCH_WAIT_MS)
        .with_min_bytes(1)
        .with_max_bytes(FETCH_BYTES)
        .with_isolation_level(READ_UNCOMMITTED)
        .with_topics(vec![FetchTopic::default().with_topic(topic_name(topic)).with_partitions(vec![partition])]);
    let leader = client.broker(client.leader(topic, index).await?).await?;
    let response = leader.send(&request).await?;
    let what = format!("fetch of offset {offset} from {}", leader.address());
    ClientError::check(&what, response.error_code, None)?;
    let throttle = Duration::from_millis(u64::try_from(response.throttle_time_ms).unwrap_or(0));
    let Some(data) = response.responses.into_iter().flat_map(|topic| topic.partitions).next() else {
        return Ok((Vec::new(), throttle));
    };
    ClientError::check(&what, data.error_code, None)?;
    if data.high_watermark <= offset {
        // A new leader has not yet learned the high watermark.
        return Err(ClientError::kafka(what, ResponseError::OffsetNotAvailable.code(), None));
    }
    let batches = Batch::split_all(data.records.unwrap_or_default()).collect::<Result<Vec<Batch>, _>>();
    let address = leader.address().to_owned();
    let batches = batches.map_err(|error| ClientError::Garbled { address, api: "Fetch", reason: error.to_string() })?;
    Ok((batches, throttle))
}

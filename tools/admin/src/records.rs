//! Reads a page of records without joining a group, and produces one record.
//!
//! A scan has a `lane` for each partition, and fetches for all of them in rounds until each has enough records or the
//! budget is used up. The `shortlist` merges them by timestamp. As in `jackdaw consume`, records of open and aborted
//! transactions are left out.

mod lane;
mod shortlist;

use std::collections::BTreeMap;
use std::time::Duration;

use futures_util::future::{BoxFuture, join_all};
use jackdaw_client::consumer::range;
use jackdaw_client::consumer::start::Start;
use jackdaw_client::filter::Excerpt;
use jackdaw_client::partitioner::partition_of_key;
use jackdaw_client::{Client, ClientError, READ_COMMITTED, human, topic_name};
use jackdaw_protocol::messages::fetch_request::{FetchPartition, FetchTopic};
use jackdaw_protocol::messages::produce_request::{PartitionProduceData, TopicProduceData};
use jackdaw_protocol::messages::{FetchRequest, FetchResponse, ProduceRequest};
use jackdaw_protocol::records::{self, BatchBuilder, Codec};
use serde::Serialize;
use tokio::time::Instant;

use self::lane::Lane;
use self::shortlist::Shortlist;

/// A scan of a larger topic reads only its first partitions.
pub const MAX_PARTITIONS: usize = 1000;
/// The budget of a scan, in fetched or decompressed bytes and in time.
const MAX_SCAN_BYTES: usize = 64 << 20;
const MAX_SCAN_TIME: Duration = Duration::from_secs(5);
const FETCH_BYTES: i32 = 4 << 20;
const FETCH_WAIT_MS: i32 = 300;
const REQUEST_TIMEOUT: Duration = Duration::from_secs(8);
const PRODUCE_TIMEOUT_MS: i32 = 15_000;

/// An offset for each partition.
pub type Positions = BTreeMap<i32, i64>;

/// Selects records by their complete contents. It is asynchronous, because it may need a record's schema.
pub trait Filter: Sync {
    /// Subtracts the bytes that it decodes from `budget`.
    fn matches<'a>(&'a self, record: &'a records::Record<'_>, budget: &'a mut usize) -> BoxFuture<'a, bool>;

    /// Called for a matching record that may be on the page, before its fields are truncated.
    fn extract<'a>(&'a self, record: &'a records::Record<'_>, budget: &'a mut usize) -> BoxFuture<'a, Extracts>;
}

/// What a page shows of a record's complete contents.
#[derive(Debug, Clone, Default)]
pub struct Extracts {
    pub matches: Vec<Excerpt>,
    /// `None` for a missing field.
    pub columns: Vec<Option<String>>,
}

/// Which records to read.
#[derive(Clone)]
pub struct Scan<'a> {
    /// All partitions if `None`.
    pub partition: Option<i32>,
    /// [`Start::End`] reads backward, the newest record first. Any other start reads forward.
    pub start: Start,
    /// The `next` of the previous page.
    pub resume: Positions,
    /// For a backward scan: the `ends` of an earlier one, whose records are not read again.
    pub after: Option<Positions>,
    pub filter: Option<&'a dyn Filter>,
    pub limit: usize,
    /// How much is kept of a key, of a value, and of a record's headers together.
    pub max_field_bytes: usize,
}

/// A key or a value, possibly truncated.
#[derive(Debug, Clone, Serialize)]
pub struct Field {
    pub start: Vec<u8>,
    /// The size before truncation.
    pub size: usize,
}

/// A record as it was read.
#[derive(Debug, Clone, Serialize)]
pub struct Record {
    pub partition: i32,
    pub offset: i64,
    pub timestamp: i64,
    pub key: Option<Field>,
    pub value: Option<Field>,
    pub headers: Vec<(Field, Option<Field>)>,
    /// Headers beyond the size limit.
    pub omitted_headers: usize,
    pub is_log_append_time: bool,
    #[serde(skip)]
    pub extracts: Extracts,
}

/// The result of a scan.
#[derive(Debug, Clone, Default, Serialize)]
pub struct Page {
    pub records: Vec<Record>,
    /// Where the next page begins, unless this is the last one.
    pub next: Option<Positions>,
    /// The last stable offsets when the scan began.
    pub ends: Positions,
    /// The number of the topic's partitions.
    pub partitions: usize,
    /// Whether the budget was used up before every partition had been searched far enough.
    pub is_partial: bool,
    /// The number of offsets between the start of this page and `next`.
    pub offsets_scanned: i64,
    /// The number of offsets from `next` to the end of the scan.
    pub offsets_left: i64,
    /// Why some partitions could not be read.
    pub errors: Vec<String>,
}

/// Reads one page of a topic. It fails only if no partition can be read.
pub async fn read(client: &Client, name: &str, scan: &Scan<'_>) -> Result<Page, ClientError> {
    let topic = client.topic(name).await?;
    let wanted: Vec<i32> = match scan.partition {
        Some(index) => topic.partition(index).map(|_| vec![index])?,
        None => topic.partitions.keys().copied().take(MAX_PARTITIONS).collect(),
    };
    let mut errors = Vec::new();
    let mut by_leader: BTreeMap<i32, Vec<i32>> = BTreeMap::new();
    for index in wanted {
        match topic.leader(index) {
            Ok(leader) => by_leader.entry(leader).or_default().push(index),
            Err(error) => errors.push(error),
        }
    }
    let budget = MAX_SCAN_BYTES / by_leader.len().max(1);
    let readers = by_leader.iter().map(|(&leader, partitions)| async move {
        let mut reader =
            Reader { client, topic: name, leader, scan, lanes: Vec::new(), shortlist: Shortlist::new(scan.limit) };
        let result = reader.run(partitions, budget).await;
        (reader, result)
    });
    let (mut lanes, mut shortlist) = (Vec::new(), Shortlist::new(scan.limit));
    for (reader, result) in join_all(readers).await {
        lanes.extend(reader.lanes);
        shortlist.merge(reader.shortlist);
        errors.extend(result.err());
    }
    errors.extend(lanes.iter().filter_map(|lane| lane.error.clone()));
    if let Some(error) = errors.first().filter(|_| lanes.iter().all(|lane| lane.error.is_some() && lane.is_empty())) {
        return Err(error.clone());
    }
    let mut page = page_of(shortlist.into_records(), lanes, scan);
    page.partitions = topic.partitions.len();
    page.errors = errors.iter().map(|error| jackdaw_security::text::escape(&error.to_string())).collect();
    page.errors.dedup();
    Ok(page)
}

/// The records are the first ones of their lanes, so that consecutive pages neither skip nor repeat any.
fn page_of(records: Vec<Record>, mut lanes: Vec<Lane>, scan: &Scan<'_>) -> Page {
    let mut page = Page { records, is_partial: lanes.iter().any(|lane| lane.needs_more(scan)), ..Page::default() };
    for lane in &mut lanes {
        let shown = page.records.iter().filter(|record| record.partition == lane.partition).count();
        lane.take(shown);
        page.offsets_scanned = page.offsets_scanned.saturating_add(lane.offsets - lane.offsets_left());
        page.offsets_left = page.offsets_left.saturating_add(lane.offsets_left());
    }
    // A partition that could not be read keeps its earlier position.
    let (mut next, mut ends) = (scan.resume.clone(), scan.after.clone().unwrap_or_default());
    for lane in &lanes {
        next.insert(lane.partition, lane.resume_at());
        if lane.error.is_none() {
            ends.insert(lane.partition, lane.end);
        }
    }
    Page { next: lanes.iter().any(Lane::has_more).then_some(next), ends, ..page }
}

/// Scans the partitions of one leader.
struct Reader<'a> {
    client: &'a Client,
    topic: &'a str,
    leader: i32,
    scan: &'a Scan<'a>,
    lanes: Vec<Lane>,
    shortlist: Shortlist,
}

impl Reader<'_> {
    async fn run(&mut self, partitions: &[i32], mut budget: usize) -> Result<(), ClientError> {
        let deadline = Instant::now() + MAX_SCAN_TIME;
        let opened = self.open_lanes(partitions).await;
        while budget > 0 && Instant::now() < deadline {
            // Only the first partition of a request is sure to get a batch of any size, so they take turns.
            self.lanes.sort_by_key(|lane| lane.fetches);
            let mut active: Vec<&mut Lane> = self.lanes.iter_mut().filter(|lane| lane.needs_more(self.scan)).collect();
            if active.is_empty() {
                break;
            }
            match fetch(self.client, self.leader, self.topic, &active).await {
                Ok(response) => {
                    apply(response, self.topic, &mut active, self.scan, &mut budget, &mut self.shortlist).await
                }
                Err(error) => active.iter_mut().for_each(|lane| lane.error = Some(error.clone())),
            }
        }
        opened
    }

    async fn open_lanes(&mut self, partitions: &[i32]) -> Result<(), ClientError> {
        let is_backward = self.scan.start == Start::End;
        let start = |index: &i32| match (is_backward, self.scan.resume.get(index), &self.scan.after) {
            (true, _, None) => Start::Beginning,
            (true, _, Some(after)) => after.get(index).copied().map_or(Start::End, Start::Offset),
            (false, Some(&offset), _) => Start::Offset(offset),
            (false, None, _) => self.scan.start,
        };
        let starts = partitions.iter().map(|index| (*index, start(index))).collect();
        let finding = range::find(self.client, self.leader, self.topic, &starts, READ_COMMITTED);
        let Ok((ranges, result)) = tokio::time::timeout(REQUEST_TIMEOUT, finding).await else {
            let address = format!("broker {}", self.leader);
            return Err(ClientError::Timeout { address, api: "ListOffsets", after: REQUEST_TIMEOUT });
        };
        self.lanes =
            ranges.into_iter().map(|(index, range)| Lane::new(index, range.offset..range.end, self.scan)).collect();
        result
    }
}

async fn fetch(client: &Client, leader: i32, topic: &str, lanes: &[&mut Lane]) -> Result<FetchResponse, ClientError> {
    let share = (FETCH_BYTES / lanes.len() as i32).clamp(32 << 10, 1 << 20);
    let mut partitions = Vec::new();
    for lane in lanes {
        let partition = FetchPartition::default().with_partition(lane.partition).with_fetch_offset(lane.fetch_offset());
        partitions
            .push(partition.with_partition_max_bytes(share.max(i32::try_from(lane.largest_batch).unwrap_or(i32::MAX))));
    }
    let request = FetchRequest::default()
        .with_max_wait_ms(FETCH_WAIT_MS)
        .with_min_bytes(1)
        .with_max_bytes(FETCH_BYTES)
        .with_isolation_level(READ_COMMITTED)
        .with_topics(vec![FetchTopic::default().with_topic(topic_name(topic)).with_partitions(partitions)]);
    let response = client.broker(leader).await?.send_within(&request, REQUEST_TIMEOUT).await?;
    ClientError::check(format!("fetch from broker {leader}"), response.error_code, None)?;
    Ok(response)
}

async fn apply(
    response: FetchResponse,
    topic: &str,
    lanes: &mut [&mut Lane],
    scan: &Scan<'_>,
    budget: &mut usize,
    shortlist: &mut Shortlist,
) {
    let partitions: Vec<_> = response.responses.into_iter().flat_map(|topic| topic.partitions).collect();
    let is_empty = response.throttle_time_ms == 0
        && partitions.iter().all(|data| data.records.as_ref().is_none_or(|records| records.is_empty()));
    for data in partitions {
        let Some(lane) = lanes.iter_mut().find(|lane| lane.partition == data.partition_index) else { continue };
        let what = format!("{topic}[{}]", data.partition_index);
        if let Err(error) = ClientError::check(what.as_str(), data.error_code, None) {
            lane.error = Some(error);
        } else if is_empty {
            lane.on_empty_response();
        } else if *budget > 0 {
            let aborted = data.aborted_transactions.unwrap_or_default();
            let aborted: Vec<_> = aborted.iter().map(|it| (it.first_offset, it.producer_id.0)).collect();
            let bytes = data.records.unwrap_or_default();
            if let Err(reason) = lane.on_records(bytes, &aborted, scan, budget, shortlist).await {
                let address = format!("the leader of {what}");
                lane.error = Some(ClientError::Garbled { address, api: "Fetch", reason });
            }
        }
    }
}

/// A record to produce.
#[derive(Debug, Clone, Default)]
pub struct NewRecord {
    /// If `None`, the key selects the partition as in Kafka's Java client, and without a key it is random.
    pub partition: Option<i32>,
    pub key: Option<Vec<u8>>,
    pub value: Option<Vec<u8>>,
    pub headers: Vec<(String, Option<Vec<u8>>)>,
}

/// Produces one record to an existing topic with acks=all, and returns its partition and offset. It does not retry,
/// so it never writes a duplicate.
pub async fn produce(client: &Client, name: &str, record: &NewRecord) -> Result<(i32, i64), ClientError> {
    let topic = client.topic(name).await?;
    let count = (topic.partitions.len() as i32).max(1);
    let by_key = record.key.as_deref().map(|key| partition_of_key(key, count));
    let partition = record.partition.or(by_key).unwrap_or_else(|| rand::random_range(0..count));
    let headers: Vec<_> = record.headers.iter().map(|(name, value)| (name.as_str(), value.as_deref())).collect();
    let mut batch = BatchBuilder::new(Codec::None);
    batch.push(human::now_ms(), record.key.as_deref(), record.value.as_deref(), &headers);
    let data = PartitionProduceData::default().with_index(partition).with_records(Some(batch.build()));
    let request = ProduceRequest::default()
        .with_transactional_id(None)
        .with_acks(-1)
        .with_timeout_ms(PRODUCE_TIMEOUT_MS)
        .with_topic_data(vec![TopicProduceData::default().with_name(topic_name(name)).with_partition_data(vec![data])]);
    let leader = client.broker(topic.leader(partition)?).await?;
    let response = leader.send(&request).await?;
    let Some(result) = response.responses.iter().flat_map(|topic| &topic.partition_responses).next() else {
        let reason = "it has no partition".to_owned();
        return Err(ClientError::Garbled { address: leader.address().to_owned(), api: "Produce", reason });
    };
    let of_record = result.record_errors.first().and_then(|error| error.batch_index_error_message.as_deref());
    ClientError::check(
        format!("{name}[{partition}]"),
        result.error_code,
        of_record.or(result.error_message.as_deref()),
    )?;
    Ok((partition, result.base_offset))
}

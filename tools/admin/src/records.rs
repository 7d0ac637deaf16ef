//! Reads a page of records without joining a group, and produces one record.
//!
//! A scan has a `lane` for each partition. A `reader` for each leader fetches for its lanes in rounds, until the page is
//! full or the budget is used up. The `shortlist` merges them by timestamp. As in `jackdaw consume`, records of open and
//! aborted transactions are left out.
//!
//! A page covers a contiguous range of offsets in each partition, and returns both ends of it. A scan from either end
//! therefore neither skips nor repeats a record, whatever the timestamps are and whichever broker leads by then.

mod lane;
mod produce;
mod reader;
mod shortlist;

use std::collections::BTreeMap;
use std::time::Duration;

use futures_util::future::{BoxFuture, join_all};
use jackdaw_client::consumer::start::Start;
use jackdaw_client::filter::Excerpt;
use jackdaw_client::{Client, ClientError, Topic};
use jackdaw_protocol::records;
use serde::Serialize;
use tokio::time::Instant;

use self::lane::Lane;
pub use self::produce::{NewRecord, produce};
use self::reader::Reader;
use self::shortlist::Shortlist;

/// A scan of a larger topic reads only its first partitions.
pub const MAX_PARTITIONS: usize = 1000;
/// The budget of a scan, in fetched or decompressed bytes.
const MAX_SCAN_BYTES: usize = 64 << 20;
const RETRY_BACKOFF: Duration = Duration::from_millis(250);

/// An offset for each partition.
pub type Positions = BTreeMap<i32, i64>;

/// Selects records by their complete contents. It is asynchronous, because it may need a record's schema.
pub trait Filter: Sync {
    /// Subtracts the bytes that it decodes from `budget`.
    fn matches<'a>(&'a self, record: &'a records::Record<'_>, budget: &'a mut usize) -> BoxFuture<'a, Verdict>;

    /// Called for a matching record that may be on the page, before its fields are truncated.
    fn extract<'a>(&'a self, record: &'a records::Record<'_>, budget: &'a mut usize) -> BoxFuture<'a, Extracts>;
}

/// The result of a [`Filter`] for one record.
#[derive(Debug, Clone, Copy)]
pub struct Verdict {
    pub is_match: bool,
    /// Whether `is_match` may be wrong, because a part of the record could not be decoded or parsed.
    pub is_undecoded: bool,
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
    /// Where a partition begins that is not in `resume`.
    pub start: Start,
    /// Whether to read the records before the start, the newest first.
    pub is_backward: bool,
    /// The `next` or the `origin` of another page.
    pub resume: Positions,
    /// Where the scan ends. A partition that is missing counts as offset 0.
    pub until: Option<Positions>,
    pub filter: Option<&'a dyn Filter>,
    pub limit: usize,
    /// How much is kept of a key, of a value, and of a record's headers together.
    pub max_field_bytes: usize,
    /// Whether a page that ends at its budget withholds the records that those of the next page may precede.
    pub keeps_order: bool,
    /// How long the scan is retried while a partition has a transient error, as during a leader change.
    pub retry_for: Duration,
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

/// A transaction that hides the end of a partition.
#[derive(Debug, Clone, Copy, Serialize)]
pub struct OpenTransaction {
    pub partition: i32,
    /// The transaction's first offset, which is the last stable offset.
    pub offset: i64,
    /// The number of offsets from there to the high watermark.
    pub hidden_offsets: i64,
}

/// The result of a scan.
#[derive(Debug, Clone, Default, Serialize)]
pub struct Page {
    /// In the order of the scan.
    pub records: Vec<Record>,
    /// Where this page begins, and so where a scan in the other direction does.
    pub origin: Positions,
    /// Whether a scan in the other direction has offsets to read.
    pub has_previous: bool,
    /// Where the next page begins, unless this is the last one.
    pub next: Option<Positions>,
    /// The last stable offsets when the scan began.
    pub ends: Positions,
    pub open_transactions: Vec<OpenTransaction>,
    /// The number of the topic's partitions.
    pub partitions: usize,
    /// Whether the budget was used up before the page was full.
    pub is_partial: bool,
    /// The number of offsets between `origin` and `next`.
    pub offsets_scanned: i64,
    /// The number of records among those that the filter could not decode.
    pub undecoded: u64,
    /// The number of offsets from `next` to the end of the scan.
    pub offsets_left: i64,
    /// Why some partitions could not be read. They keep their positions, so a later page has their records.
    pub errors: Vec<String>,
}

/// Reads one page of a topic. It fails only if no partition can be read.
pub async fn read(client: &Client, name: &str, scan: &Scan<'_>) -> Result<Page, ClientError> {
    let deadline = Instant::now() + scan.retry_for;
    loop {
        let topic = client.topic(name).await?;
        let wanted: Vec<i32> = match scan.partition {
            Some(index) => topic.partition(index).map(|_| vec![index])?,
            None => topic.partitions.keys().copied().take(MAX_PARTITIONS).collect(),
        };
        let (lanes, shortlist, errors) = read_leaders(client, &topic, &wanted, scan).await;
        if errors.iter().any(ClientError::is_retriable) && Instant::now() < deadline {
            tokio::time::sleep(RETRY_BACKOFF).await;
            continue;
        }
        if let Some(error) = errors.first().filter(|_| lanes.iter().all(|it| it.error.is_some() && it.is_empty())) {
            return Err(error.clone());
        }
        let mut page = page_of(shortlist, lanes, &wanted, scan);
        page.partitions = topic.partitions.len();
        page.errors = errors.iter().map(|error| jackdaw_security::text::escape(&error.to_string())).collect();
        page.errors.dedup();
        return Ok(page);
    }
}

async fn read_leaders(
    client: &Client,
    topic: &Topic,
    wanted: &[i32],
    scan: &Scan<'_>,
) -> (Vec<Lane>, Shortlist, Vec<ClientError>) {
    let mut errors = Vec::new();
    let mut by_leader: BTreeMap<i32, Vec<i32>> = BTreeMap::new();
    for &index in wanted {
        match topic.leader(index) {
            Ok(leader) => by_leader.entry(leader).or_default().push(index),
            Err(error) => errors.push(error),
        }
    }
    let budget = MAX_SCAN_BYTES / by_leader.len().max(1);
    let readers = by_leader.iter().map(|(&leader, partitions)| async move {
        let shortlist = Shortlist::new(scan.limit);
        let mut reader = Reader { client, topic: &topic.name, leader, scan, lanes: Vec::new(), shortlist };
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
    (lanes, shortlist, errors)
}

/// The records are the first ones of their lanes, so that consecutive pages neither skip nor repeat any.
fn page_of(shortlist: Shortlist, mut lanes: Vec<Lane>, wanted: &[i32], scan: &Scan<'_>) -> Page {
    let needs_more = lanes.iter().any(|lane| lane.needs_more(&shortlist));
    let horizon = lane::horizon(&lanes, scan, &shortlist);
    let records = shortlist.into_records(horizon);
    let mut page = Page { is_partial: needs_more && records.len() < scan.limit, records, ..Page::default() };
    let mut next = Positions::new();
    let mut taken = BTreeMap::<i32, usize>::new();
    for record in &page.records {
        *taken.entry(record.partition).or_default() += 1;
    }
    for lane in &mut lanes {
        lane.take(taken.get(&lane.partition).copied().unwrap_or(0));
        page.offsets_scanned = page.offsets_scanned.saturating_add(lane.offsets - lane.offsets_left());
        page.offsets_left = page.offsets_left.saturating_add(lane.offsets_left());
        page.undecoded += lane.undecoded();
        page.has_previous |= lane.has_previous;
        page.open_transactions.extend(lane.open_transaction);
        page.origin.insert(lane.partition, lane.origin);
        page.ends.insert(lane.partition, lane.end);
        next.insert(lane.partition, lane.resume_at());
    }
    let unread = Vec::from_iter(wanted.iter().copied().filter(|index| !next.contains_key(index)));
    for &index in &unread {
        // A backward scan from the end cannot tell where that was, so it covers nothing and leaves the records to the next one.
        let until = scan.until(index);
        let Some(position) = scan.resume.get(&index).copied().or(until.filter(|_| scan.is_backward)) else { continue };
        page.offsets_left = page.offsets_left.saturating_add(until.map_or(0, |it| it.saturating_sub(position).abs()));
        page.has_previous = true;
        page.origin.insert(index, position);
        next.insert(index, position);
    }
    Page { next: (!unread.is_empty() || lanes.iter().any(Lane::has_more)).then_some(next), ..page }
}

impl Scan<'_> {
    fn until(&self, partition: i32) -> Option<i64> {
        self.until.as_ref().map(|until| until.get(&partition).copied().unwrap_or(0))
    }
}

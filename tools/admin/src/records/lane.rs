//! The scan of one partition, without IO of its own: where to fetch next, and the offsets that matched so far.
//!
//! Fetch only reads forward. A backward scan therefore fetches a window of offsets below the part that it has scanned,
//! and retries with a smaller window if one response does not cover it.

use std::collections::VecDeque;
use std::ops::Range;

use bytes::Bytes;
use jackdaw_client::consumer::range;
use jackdaw_client::{ClientError, Committed};
use jackdaw_protocol::records::{self, Batch};

use super::shortlist::{Rank, Shortlist};
use super::{Extracts, Field, OpenTransaction, Record, Scan, Verdict};

/// The decompressed size limit of one batch.
const MAX_DECOMPRESSED: usize = 64 << 20;
/// After this many empty responses in a row, compaction has removed the remaining records.
const MAX_EMPTY_RESPONSES: u32 = 3;
/// What a header costs beyond its bytes, so that many empty ones are bounded too.
const HEADER_OVERHEAD: usize = 64;
/// The limit for the headers of one record, also in a scan that keeps complete values.
const MAX_HEADER_BYTES: usize = 256 << 10;

pub(super) struct Lane {
    pub(super) partition: i32,
    /// Where the scan began.
    pub(super) origin: i64,
    /// Whether there are offsets on the other side of `origin`.
    pub(super) has_previous: bool,
    /// The last stable offset.
    pub(super) end: i64,
    pub(super) open_transaction: Option<OpenTransaction>,
    /// The number of offsets that were unscanned at first.
    pub(super) offsets: i64,
    /// The number of responses that had records for this lane.
    pub(super) fetches: u32,
    /// The size of the largest batch so far. A smaller fetch size would return one batch at a time.
    pub(super) largest_batch: usize,
    pub(super) error: Option<ClientError>,
    unscanned: Range<i64>,
    is_backward: bool,
    /// The number of offsets that the next backward fetch tries to cover.
    window: i64,
    /// The matching records, in the order of the scan.
    found: VecDeque<Found>,
    /// The [`Rank::time`] of the last of them.
    pub(super) time: i64,
    /// The same for all records that were scanned, whether they match or not.
    reached: Option<i64>,
    /// The number of scanned records that the filter could not decode.
    undecoded: u64,
    empty_responses: u32,
}

struct Found {
    offset: i64,
    /// [`Lane::undecoded`] before this record.
    undecoded: u64,
}

/// The [`Rank::time`] up to which every lane has scanned, so that no later page has an earlier record if timestamps ascend.
/// There is no limit if some lane has not reached any record: waiting for more lanes than one budget covers would never end.
pub(super) fn horizon(lanes: &[Lane], scan: &Scan<'_>, shortlist: &Shortlist) -> i64 {
    let unfinished = lanes.iter().filter(|lane| scan.keeps_order && lane.needs_more(shortlist));
    unfinished.map(|lane| lane.reached).min().flatten().unwrap_or(i64::MAX)
}

impl Lane {
    pub(super) fn new(partition: i32, range: range::Range, high_watermark: i64, scan: &Scan<'_>) -> Lane {
        let range::Range { first, offset: origin, end } = range;
        let (is_backward, until) = (scan.is_backward, scan.until(partition));
        let (unscanned, has_previous) = match is_backward {
            true => (until.map_or(first, |until| until.max(first))..origin.min(end), origin < end),
            false => (origin..until.map_or(end, |until| until.min(end)), origin > first),
        };
        let hidden_offsets = high_watermark.saturating_sub(end);
        Lane {
            partition,
            origin,
            has_previous,
            end,
            open_transaction: (hidden_offsets > 0).then_some(OpenTransaction {
                partition,
                offset: end,
                hidden_offsets,
            }),
            offsets: unscanned.end.saturating_sub(unscanned.start).max(0),
            fetches: 0,
            largest_batch: 0,
            error: None,
            unscanned,
            is_backward,
            window: scan.limit.max(1) as i64,
            found: VecDeque::new(),
            time: i64::MIN,
            reached: None,
            undecoded: 0,
            empty_responses: 0,
        }
    }

    pub(super) fn is_empty(&self) -> bool {
        self.found.is_empty()
    }

    /// Whether another fetch could change the page.
    pub(super) fn needs_more(&self, shortlist: &Shortlist) -> bool {
        self.error.is_none() && !self.unscanned.is_empty() && shortlist.accepts(self.rank())
    }

    /// The lowest rank that the next match can have.
    fn rank(&self) -> Rank {
        let partition = if self.is_backward { self.partition.saturating_neg() } else { self.partition };
        Rank { time: self.time, partition, index: self.found.len() }
    }

    fn rank_time(&self, timestamp: i64) -> i64 {
        if self.is_backward { timestamp.saturating_neg() } else { timestamp }
    }

    /// Whether a later page could have records of this lane.
    pub(super) fn has_more(&self) -> bool {
        !self.found.is_empty() || !self.unscanned.is_empty()
    }

    pub(super) fn fetch_offset(&self) -> i64 {
        match self.is_backward {
            true => self.unscanned.end.saturating_sub(self.window).max(self.unscanned.start),
            false => self.unscanned.start,
        }
    }

    /// Removes the first records, which are on the page.
    pub(super) fn take(&mut self, count: usize) {
        self.found.drain(..count);
    }

    /// The position after the records that were taken.
    pub(super) fn resume_at(&self) -> i64 {
        match (self.found.front(), self.is_backward) {
            (Some(found), true) => found.offset + 1,
            (Some(found), false) => found.offset,
            (None, true) => self.unscanned.end,
            (None, false) => self.unscanned.start,
        }
    }

    /// The number of records before [`Lane::resume_at`] that the filter could not decode.
    pub(super) fn undecoded(&self) -> u64 {
        self.found.front().map_or(self.undecoded, |found| found.undecoded)
    }

    /// The number of offsets that are left for later pages.
    pub(super) fn offsets_left(&self) -> i64 {
        match self.is_backward {
            true => self.resume_at().saturating_sub(self.unscanned.start).max(0),
            false => self.unscanned.end.saturating_sub(self.resume_at()).max(0),
        }
    }

    /// No partition of the response had any records.
    pub(super) fn on_empty_response(&mut self) {
        self.empty_responses += 1;
        if self.empty_responses >= MAX_EMPTY_RESPONSES {
            self.unscanned.end = self.fetch_offset();
            self.window = self.window.saturating_mul(4);
        }
    }

    /// Scans the batches of a fetch from [`Lane::fetch_offset`], and charges their size to `budget`. It stops after the
    /// batch that leaves no more than `reserve`.
    pub(super) async fn on_records(
        &mut self,
        bytes: Bytes,
        aborted: &[(i64, i64)],
        scan: &Scan<'_>,
        budget: &mut usize,
        reserve: usize,
        shortlist: &mut Shortlist,
    ) -> Result<(), String> {
        *budget = budget.saturating_sub(bytes.len());
        let batches = Batch::split_all(bytes).collect::<Result<Vec<Batch>, _>>().map_err(|error| error.to_string())?;
        let (Some(first), Some(last)) = (batches.first(), batches.last()) else { return Ok(()) };
        (self.fetches, self.empty_responses) = (self.fetches + 1, 0);
        self.largest_batch = batches.iter().map(Batch::size_in_bytes).fold(self.largest_batch, usize::max);
        let (from, covered_to) = (self.fetch_offset(), last.header().last_offset().saturating_add(1));
        if !self.is_backward {
            return self.scan_forward(&batches, aborted, scan, budget, reserve, shortlist).await;
        }
        if covered_to < self.unscanned.end {
            let uncovered = self.unscanned.end - covered_to.max(from);
            self.window = (covered_to - from).max(self.window / 4).clamp(1, uncovered);
            return Ok(());
        }
        let mut committed = Committed::new(aborted);
        let admitted: Vec<bool> = batches.iter().map(|batch| committed.admits(batch)).collect();
        // The first batch may begin below the window, and is scanned completely.
        let lowest = from.min(first.header().base_offset()).max(self.unscanned.start);
        for (batch, is_admitted) in batches.iter().zip(admitted).rev() {
            let base_offset = batch.header().base_offset();
            if is_admitted && base_offset < self.unscanned.end {
                self.scan_batch(batch, scan, budget, shortlist).await?;
            }
            if self.found.len() >= scan.limit {
                return Ok(());
            }
            self.unscanned.end = self.unscanned.end.min(base_offset.max(self.unscanned.start));
            if *budget <= reserve {
                return Ok(());
            }
        }
        self.unscanned.end = self.unscanned.end.min(lowest);
        self.window = self.window.saturating_mul(2);
        Ok(())
    }

    async fn scan_forward(
        &mut self,
        batches: &[Batch],
        aborted: &[(i64, i64)],
        scan: &Scan<'_>,
        budget: &mut usize,
        reserve: usize,
        shortlist: &mut Shortlist,
    ) -> Result<(), String> {
        let mut committed = Committed::new(aborted);
        for batch in batches {
            if committed.admits(batch) {
                self.scan_batch(batch, scan, budget, shortlist).await?;
            }
            if self.found.len() >= scan.limit {
                break;
            }
            let next = batch.header().last_offset().saturating_add(1).min(self.unscanned.end);
            self.unscanned.start = self.unscanned.start.max(next);
            if *budget <= reserve || self.unscanned.is_empty() {
                break;
            }
        }
        Ok(())
    }

    /// Adds the matching records of a batch up to the limit, and counts the offsets up to the last one as scanned.
    async fn scan_batch(
        &mut self,
        batch: &Batch,
        scan: &Scan<'_>,
        budget: &mut usize,
        shortlist: &mut Shortlist,
    ) -> Result<(), String> {
        let corrupt =
            |error: &dyn std::fmt::Display| format!("the batch at offset {}: {error}", batch.header().base_offset());
        let decoded = records::records(batch, MAX_DECOMPRESSED).map_err(|error| corrupt(&error))?;
        *budget = budget.saturating_sub(decoded.body().len().saturating_sub(batch.size_in_bytes()));
        let wanted = scan.limit - self.found.len();
        // Each match has the number of the batch's undecoded records before it, and including it.
        let (mut matches, mut undecoded) = (VecDeque::new(), 0);
        for record in &decoded {
            let record = record.map_err(|error| corrupt(&error))?;
            let is_full = !self.is_backward && matches.len() >= wanted;
            if is_full || !self.unscanned.contains(&decoded.offset(&record)) {
                continue;
            }
            self.reached = self.reached.max(Some(self.rank_time(decoded.timestamp(&record))));
            let Verdict { is_match, is_undecoded } = match scan.filter {
                Some(filter) => filter.matches(&record, budget).await,
                None => Verdict { is_match: true, is_undecoded: false },
            };
            let before = undecoded;
            undecoded += u64::from(is_undecoded);
            if is_match && self.is_backward {
                matches.push_front((record, before, undecoded));
                matches.truncate(wanted);
            } else if is_match {
                matches.push_back((record, before, undecoded));
            }
        }
        let earlier = self.undecoded;
        for (record, before, including) in matches {
            let (offset, timestamp) = (decoded.offset(&record), decoded.timestamp(&record));
            let (before, including) = if self.is_backward {
                self.unscanned.end = offset;
                (undecoded - including, undecoded - before)
            } else {
                self.unscanned.start = offset + 1;
                (before, including)
            };
            self.time = self.time.max(self.rank_time(timestamp));
            if shortlist.accepts(self.rank()) {
                let is_log_append_time = batch.header().is_log_append_time();
                let extracts = match scan.filter {
                    Some(filter) => filter.extract(&record, budget).await,
                    None => Extracts::default(),
                };
                let (partition, limit) = (self.partition, scan.max_field_bytes);
                let (headers, omitted_headers) = headers(&record, limit.min(MAX_HEADER_BYTES));
                let [key, value] = [record.key, record.value].map(|bytes| bytes.map(|bytes| field(bytes, limit)));
                let record = Record {
                    partition,
                    offset,
                    timestamp,
                    key,
                    value,
                    headers,
                    omitted_headers,
                    is_log_append_time,
                    extracts,
                };
                shortlist.insert(self.rank(), record);
            }
            self.found.push_back(Found { offset, undecoded: earlier + before });
            self.undecoded = earlier + including;
        }
        if self.found.len() < scan.limit {
            self.undecoded = earlier + undecoded;
        }
        Ok(())
    }
}

fn field(bytes: &[u8], limit: usize) -> Field {
    Field { start: bytes[..bytes.len().min(limit)].to_vec(), size: bytes.len() }
}

/// The headers that fit into `budget` bytes, and the number of the others.
fn headers(record: &records::Record<'_>, mut budget: usize) -> (Vec<(Field, Option<Field>)>, usize) {
    let (mut kept, mut omitted) = (Vec::new(), 0);
    for header in record.headers() {
        if budget == 0 {
            omitted += 1;
            continue;
        }
        kept.push((field(header.key, budget), header.value.map(|value| field(value, budget))));
        budget = budget.saturating_sub(HEADER_OVERHEAD + header.key.len() + header.value.map_or(0, <[u8]>::len));
    }
    (kept, omitted)
}

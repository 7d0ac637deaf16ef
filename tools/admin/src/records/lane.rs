//! The scan of one partition, without IO of its own: where to fetch next, and the offsets that matched so far.
//!
//! Fetch only reads forward. A backward scan therefore fetches a window of offsets below the part that it has scanned,
//! and retries with a smaller window if one response does not cover it.

use std::collections::VecDeque;
use std::ops::Range;

use bytes::Bytes;
use jackdaw_client::consumer::start::Start;
use jackdaw_client::{ClientError, Committed};
use jackdaw_protocol::records::{self, Batch};

use super::shortlist::{Rank, Shortlist};
use super::{Extracts, Field, Record, Scan};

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
    /// The last stable offset.
    pub(super) end: i64,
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
    /// The offsets of the matching records, in the order of the scan.
    found: VecDeque<i64>,
    /// The [`Rank::time`] of the last of them.
    time: i64,
    empty_responses: u32,
}

impl Lane {
    pub(super) fn new(partition: i32, offsets: Range<i64>, scan: &Scan<'_>) -> Lane {
        let is_backward = scan.start == Start::End;
        let resume = scan.resume.get(&partition).filter(|_| is_backward);
        let unscanned = offsets.start..resume.map_or(offsets.end, |resume| offsets.end.min(*resume));
        Lane {
            partition,
            end: offsets.end,
            offsets: unscanned.end.saturating_sub(unscanned.start).max(0),
            fetches: 0,
            largest_batch: 0,
            error: None,
            unscanned,
            is_backward,
            window: scan.limit.max(1) as i64,
            found: VecDeque::new(),
            time: i64::MIN,
            empty_responses: 0,
        }
    }

    pub(super) fn is_empty(&self) -> bool {
        self.found.is_empty()
    }

    /// Whether another fetch could change the page.
    pub(super) fn needs_more(&self, scan: &Scan<'_>) -> bool {
        self.error.is_none() && !self.unscanned.is_empty() && self.found.len() < scan.limit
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
            (Some(&offset), true) => offset + 1,
            (Some(&offset), false) => offset,
            (None, true) => self.unscanned.end,
            (None, false) => self.unscanned.start,
        }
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

    /// Scans the batches of a fetch from [`Lane::fetch_offset`], and charges their size to `budget`.
    pub(super) async fn on_records(
        &mut self,
        bytes: Bytes,
        aborted: &[(i64, i64)],
        scan: &Scan<'_>,
        budget: &mut usize,
        shortlist: &mut Shortlist,
    ) -> Result<(), String> {
        *budget = budget.saturating_sub(bytes.len());
        let batches = Batch::split_all(bytes).collect::<Result<Vec<Batch>, _>>().map_err(|error| error.to_string())?;
        let (Some(first), Some(last)) = (batches.first(), batches.last()) else { return Ok(()) };
        (self.fetches, self.empty_responses) = (self.fetches + 1, 0);
        self.largest_batch = batches.iter().map(Batch::size_in_bytes).fold(self.largest_batch, usize::max);
        let (from, covered_to) = (self.fetch_offset(), last.header().last_offset().saturating_add(1));
        if !self.is_backward {
            return self.scan_forward(&batches, aborted, scan, budget, shortlist).await;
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
            if *budget == 0 {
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
            if *budget == 0 || self.unscanned.is_empty() {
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
        let mut matches = VecDeque::new();
        for record in &decoded {
            let record = record.map_err(|error| corrupt(&error))?;
            let is_full = !self.is_backward && matches.len() >= wanted;
            if is_full || !self.unscanned.contains(&decoded.offset(&record)) {
                continue;
            }
            if let Some(filter) = scan.filter
                && !filter.matches(&record, budget).await
            {
                continue;
            }
            if self.is_backward {
                matches.push_front(record);
                matches.truncate(wanted);
            } else {
                matches.push_back(record);
            }
        }
        for record in matches {
            let offset = decoded.offset(&record);
            match self.is_backward {
                true => self.unscanned.end = offset,
                false => self.unscanned.start = offset + 1,
            }
            let (timestamp, limit) = (decoded.timestamp(&record), scan.max_field_bytes);
            self.time = self.time.max(if self.is_backward { timestamp.saturating_neg() } else { timestamp });
            let partition = self.partition;
            let rank = Rank { time: self.time, partition, index: self.found.len() };
            if shortlist.accepts(rank) {
                let extracts = match scan.filter {
                    Some(filter) => filter.extract(&record, budget).await,
                    None => Extracts::default(),
                };
                let (headers, omitted_headers) = headers(&record, limit.min(MAX_HEADER_BYTES));
                let [key, value] = [record.key, record.value].map(|bytes| bytes.map(|bytes| field(bytes, limit)));
                let is_log_append_time = batch.header().is_log_append_time();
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
                shortlist.insert(rank, record);
            }
            self.found.push_back(offset);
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

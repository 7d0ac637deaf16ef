//! Compares the batches of a partition at the source with those of its mirror, without IO.
//!
//! Each cluster compacts on its own schedule. So in a compacted topic either side may lack records, and only those
//! that both have must be equal.

use std::collections::{BTreeMap, VecDeque};
use std::ops::Range;

use jackdaw_protocol::records::{self, Batch, ControlRecord, ControlType, PATCHED_LEN};
use serde::Serialize;

/// The decompressed size limit of one batch.
const MAX_DECOMPRESSED: usize = 128 << 20;

/// One of the two logs.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(super) enum Side {
    Source,
    Mirror,
}

/// What was compared.
#[derive(Debug, Clone, Copy, Default, PartialEq, Eq, Serialize)]
pub struct Counts {
    /// Batches with the same offsets and bytes.
    pub batches: u64,
    /// Their size.
    pub bytes: u64,
    /// Batches that compaction has changed or removed on one side.
    pub compacted_batches: u64,
}

/// The batches of one log that were fetched and are not yet compared.
struct Fetched {
    batches: VecDeque<Batch>,
    /// The next offset to fetch.
    position: i64,
}

/// The comparison of a range of offsets.
pub(super) struct Comparison {
    pub(super) counts: Counts,
    /// Whether both logs had a batch at some offset.
    pub(super) has_common_batch: bool,
    end: i64,
    is_compacted: bool,
    source: Fetched,
    mirror: Fetched,
}

impl Comparison {
    pub(super) fn new(offsets: Range<i64>, is_compacted: bool) -> Comparison {
        let fetched = || Fetched { batches: VecDeque::new(), position: offsets.start };
        Comparison {
            counts: Counts::default(),
            has_common_batch: false,
            end: offsets.end,
            is_compacted,
            source: fetched(),
            mirror: fetched(),
        }
    }

    /// The offset to fetch from that side before the comparison can continue. It is complete when neither side has one.
    pub(super) fn next_fetch(&self, side: Side) -> Option<i64> {
        let fetched = if side == Side::Source { &self.source } else { &self.mirror };
        (fetched.batches.is_empty() && fetched.position < self.end).then_some(fetched.position)
    }

    /// Adds the batches from [`Comparison::next_fetch`] on. Without a new one, the log has no more batches in the range.
    pub(super) fn add(&mut self, side: Side, batches: Vec<Batch>) {
        let fetched = if side == Side::Source { &mut self.source } else { &mut self.mirror };
        let from = fetched.position;
        let last = batches.last().map(|batch| batch.header().last_offset()).filter(|last| *last >= from);
        fetched.position = last.map_or(self.end, |last| last.saturating_add(1));
        // A batch without records only keeps offsets or a sequence number, and each log decides on those itself.
        fetched.batches.extend(batches.into_iter().filter(|batch| {
            let header = batch.header();
            header.record_count() > 0 && header.last_offset() >= from && header.base_offset() < self.end
        }));
    }

    /// Continues at `offset`, because retention has deleted the records before it on one side.
    pub(super) fn skip_to(&mut self, offset: i64) {
        for fetched in [&mut self.source, &mut self.mirror] {
            fetched.position = fetched.position.max(offset);
            fetched.batches.retain(|batch| batch.header().last_offset() >= offset);
        }
    }

    /// Compares as far as the fetched batches allow. The error describes the first difference.
    pub(super) fn advance(&mut self) -> Result<(), String> {
        while self.next_fetch(Side::Source).is_none() && self.next_fetch(Side::Mirror).is_none() {
            let base = |fetched: &Fetched| fetched.batches.front().map(|batch| batch.header().base_offset());
            let Some(offset) = [base(&self.source), base(&self.mirror)].into_iter().flatten().min() else { break };
            let take = |fetched: &mut Fetched| {
                if base(fetched) == Some(offset) { fetched.batches.pop_front() } else { None }
            };
            self.has_common_batch |= base(&self.source) == base(&self.mirror);
            match (take(&mut self.source), take(&mut self.mirror)) {
                (Some(source), Some(mirror)) if is_same(&source, &mirror) => {
                    self.counts.batches += 1;
                    self.counts.bytes += source.size_in_bytes() as u64;
                }
                (_, Some(mirror)) if is_own_marker(&mirror) => self.counts.compacted_batches += 1,
                (Some(source), Some(mirror)) if !self.is_compacted || !have_same_origin(&source, &mirror)? => {
                    return Err(format!("the batches at offset {offset} differ"));
                }
                _ if self.is_compacted => self.counts.compacted_batches += 1,
                (Some(_), _) => return Err(format!("the mirror lacks the batch at offset {offset}")),
                (None, _) => return Err(format!("the source lacks the batch at offset {offset}")),
            }
        }
        Ok(())
    }
}

fn is_same(source: &Batch, mirror: &Batch) -> bool {
    has_same_epoch(source, mirror) && source.bytes()[PATCHED_LEN..] == mirror.bytes()[PATCHED_LEN..]
}

/// A mirror aborts a transaction whose records the source has removed. Its marker has no coordinator epoch.
fn is_own_marker(batch: &Batch) -> bool {
    let coordinator_epoch = || {
        let decoded = records::records(batch, MAX_DECOMPRESSED).ok()?;
        let record = decoded.iter().next()?.ok()?;
        ControlRecord::parse(&record).ok().filter(|it| it.kind == Some(ControlType::Abort))?.coordinator_epoch().ok()
    };
    batch.header().is_control() && coordinator_epoch() == Some(-1)
}

/// A mirror gives a leader epoch to a batch that has none.
fn has_same_epoch(source: &Batch, mirror: &Batch) -> bool {
    let epoch = source.header().leader_epoch();
    epoch < 0 || epoch == mirror.header().leader_epoch()
}

/// Whether compaction can have produced both batches from one: their headers agree, and so do the records that both have.
fn have_same_origin(source: &Batch, mirror: &Batch) -> Result<bool, String> {
    let identity = |batch: &Batch| {
        let header = batch.header();
        (
            header.last_offset(),
            header.producer_id(),
            header.producer_epoch(),
            header.base_sequence(),
            header.is_control(),
        )
    };
    if identity(source) != identity(mirror) || !has_same_epoch(source, mirror) {
        return Ok(false);
    }
    let offset = source.header().base_offset();
    let unreadable = |error: &dyn std::fmt::Display| format!("cannot read the batch at offset {offset}: {error}");
    let decode = |batch| records::records(batch, MAX_DECOMPRESSED).map_err(|error| unreadable(&error));
    let (source, mirror) = (decode(source)?, decode(mirror)?);
    let mut by_offset = BTreeMap::new();
    for record in &source {
        let record = record.map_err(|error| unreadable(&error))?;
        by_offset.insert(source.offset(&record), record);
    }
    for record in &mirror {
        let record = record.map_err(|error| unreadable(&error))?;
        let Some(original) = by_offset.get(&mirror.offset(&record)) else { continue };
        let is_equal = (original.key, original.value) == (record.key, record.value)
            && source.timestamp(original) == mirror.timestamp(&record)
            && original.headers().map(|it| (it.key, it.value)).eq(record.headers().map(|it| (it.key, it.value)));
        if !is_equal {
            return Ok(false);
        }
    }
    Ok(true)
}

#[cfg(test)]
mod tests;

//! Distinguishes a gap that compaction has left from one that a corrupt base offset has caused.
//!
//! No checksum covers a base offset. A wrong one is out of order with a neighboring batch, which [`check`](super::batches::check)
//! detects within a response. For a gap at either end of a response, further fetches get those neighbors.

use std::ops::Range;

use jackdaw_protocol::records::{Batch, Header};

/// What a probe requests beyond one batch: the start of the next one, also if a cleaner has rewritten the first.
const EXTRA_BYTES: usize = 256;

/// A fetch that must confirm a gap before it is appended.
pub struct Probe {
    /// The fetch offset.
    pub offset: i64,
    /// The bytes to request.
    pub max_bytes: usize,
    /// The offsets that the response has left out.
    pub gap: Range<i64>,
    /// The batch after the gap, if the probe is for its last offset. Otherwise the probe reads across the gap.
    expected: Option<Batch>,
}

/// Why a gap is not confirmed.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Mismatch {
    /// The source may have compacted the log since its response.
    Changed,
    /// The source has a batch with this base offset, which contradicts its response.
    Contradicts(i64),
}

/// The probes for the `batches` of a response to a log that ends at `end`. `last_local` is that log's last batch, and
/// `source_start` the source's log start offset.
pub fn plan(last_local: Option<&Batch>, end: i64, batches: &[Batch], source_start: i64) -> Vec<Probe> {
    let (Some(first), Some(last)) = (batches.first(), batches.last()) else { return Vec::new() };
    // Apache Kafka's search passes over a batch whose base offset is too low, but a read from the one before it does not.
    let across = |before: Option<&Batch>, gap: Range<i64>| Probe {
        offset: before.map_or(gap.start, |batch| batch.header().base_offset()).max(source_start),
        max_bytes: before.map_or(0, Batch::size_in_bytes) + EXTRA_BYTES,
        gap,
        expected: None,
    };
    let mut gap = end..first.header().base_offset();
    let mut probes = vec![across(last_local, gap.clone())];
    if let [.., before, _] = batches {
        gap = before.header().last_offset() + 1..last.header().base_offset();
        probes.push(across(Some(before), gap.clone()));
    }
    // A response ends with its segment. A base offset that is too high then claims offsets of a later segment.
    let (offset, max_bytes) = (last.header().last_offset(), last.size_in_bytes() + EXTRA_BYTES);
    probes.push(Probe { offset, max_bytes, gap, expected: Some(last.clone()) });
    probes.retain(|probe| !probe.gap.is_empty());
    probes
}

impl Probe {
    /// Checks the records that the source has returned.
    pub fn check(&self, records: &[u8]) -> Result<(), Mismatch> {
        let found = Header::parse(records).map_err(|_| Mismatch::Changed)?;
        let next = records.get(found.size_in_bytes()..).and_then(|rest| rest.first_chunk::<8>());
        let next = next.map(|bytes| i64::from_be_bytes(*bytes));
        let contradicting = match self.expected.as_ref().map(Batch::header) {
            None if found.last_offset() < self.gap.start => next.filter(|next| *next < self.gap.end),
            None => Some(found.base_offset()).filter(|base_offset| *base_offset < self.gap.end),
            Some(_) if found.base_offset() > self.offset => return Err(Mismatch::Changed),
            Some(_) if (found.base_offset(), found.last_offset()) != (self.gap.end, self.offset) => {
                Some(found.base_offset())
            }
            Some(expected) if found.record_count() < expected.record_count() => return Err(Mismatch::Changed),
            Some(expected) if found.crc() != expected.crc() => Some(found.base_offset()),
            Some(_) => next.filter(|next| *next <= self.offset),
        };
        contradicting.map_or(Ok(()), |base_offset| Err(Mismatch::Contradicts(base_offset)))
    }
}

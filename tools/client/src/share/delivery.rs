//! The records that a share fetch acquired in one partition.
//!
//! A response has whole batches and a list of acquired offsets. The batches may contain records that other members hold,
//! and the list may contain offsets without a record: transaction markers, and records that compaction removed.

use std::ops::RangeInclusive;

use bytes::Bytes;
use jackdaw_protocol::records::{Batch, records};

/// The decompressed size limit of one batch.
const MAX_DECOMPRESSED: usize = 512 << 20;

/// Consecutive offsets that were acquired together.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct Acquired {
    pub offsets: RangeInclusive<i64>,
    /// 1 for the first delivery.
    pub(crate) delivery_count: i16,
}

/// The acquired records of one partition in one response.
#[derive(Debug, Clone)]
pub struct Delivery {
    pub partition: i32,
    /// The leader that holds the locks.
    pub broker: i32,
    /// The data batches, with verified checksums. Only their records in `acquired` belong to this member.
    pub batches: Vec<Batch>,
    /// In ascending order. Each of these offsets has a record in `batches`, and the caller acknowledges it.
    pub acquired: Vec<Acquired>,
    /// Acquired offsets without a record, which the consumer acknowledges itself.
    pub gaps: Vec<RangeInclusive<i64>>,
}

impl Delivery {
    /// Fails with a description if a batch is corrupt.
    pub(crate) fn new(
        partition: i32,
        broker: i32,
        bytes: Bytes,
        mut ranges: Vec<Acquired>,
    ) -> Result<Delivery, String> {
        let mut batches: Vec<Batch> =
            Batch::split_all(bytes).collect::<Result<_, _>>().map_err(|error| error.to_string())?;
        // Offsets after the last batch may have records that were not sent. They are no gaps: their locks expire.
        let end = batches.last().map_or(-1, |batch| batch.header().last_offset());
        batches.retain(|batch| !batch.header().is_control());
        let present = present_offsets(&batches)?;
        ranges.sort_by_key(|range| *range.offsets.start());
        let (mut acquired, mut gaps) = (Vec::new(), Vec::new());
        for Acquired { offsets, delivery_count } in ranges {
            let (mut next, last) = (*offsets.start(), end.min(*offsets.end()));
            for run in &present[present.partition_point(|run| *run.end() < next)..] {
                let overlap = next.max(*run.start())..=last.min(*run.end());
                if overlap.is_empty() {
                    break;
                }
                if next < *overlap.start() {
                    gaps.push(next..=overlap.start() - 1);
                }
                next = overlap.end().saturating_add(1);
                acquired.push(Acquired { offsets: overlap, delivery_count });
            }
            if next <= last {
                gaps.push(next..=last);
            }
        }
        Ok(Delivery { partition, broker, batches, acquired, gaps })
    }

    /// The delivery count of the record at `offset`, or `None` if this member did not acquire it.
    pub fn delivery_count(&self, offset: i64) -> Option<i16> {
        let range = self.acquired.get(self.acquired.partition_point(|range| *range.offsets.end() < offset))?;
        range.offsets.contains(&offset).then_some(range.delivery_count)
    }
}

/// The runs of consecutive offsets that have a record. Only compacted batches need to be decoded for that.
fn present_offsets(batches: &[Batch]) -> Result<Vec<RangeInclusive<i64>>, String> {
    let mut runs: Vec<RangeInclusive<i64>> = Vec::new();
    let mut add = |first: i64, last: i64| match runs.last_mut() {
        Some(run) if run.end().checked_add(1) == Some(first) => *run = *run.start()..=last,
        _ => runs.push(first..=last),
    };
    for batch in batches {
        let header = batch.header();
        if i64::from(header.record_count()) == i64::from(header.last_offset_delta()) + 1 {
            add(header.base_offset(), header.last_offset());
        } else if header.record_count() > 0 {
            let decoded = records(batch, MAX_DECOMPRESSED).map_err(|error| error.to_string())?;
            for record in &decoded {
                let offset = decoded.offset(&record.map_err(|error| error.to_string())?);
                add(offset, offset);
            }
        }
    }
    Ok(runs)
}

#[cfg(test)]
mod tests;

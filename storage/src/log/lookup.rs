//! Offset lookups by timestamp. The time index gives a starting position, the batch headers select a batch, and its records are
//! scanned. Compressed batches are decompressed incrementally, so concurrent lookups use little memory. Only local records are
//! searched.

use std::ops::ControlFlow;
use std::sync::Arc;

use jackdaw_protocol::records::{Header, RecordMark, verify_stored, visit_records};

use super::{Log, TimestampOffset};
use crate::error::StorageError;
use crate::segment::Segment;
use crate::segment::scan::as_storage;
use crate::times::{UNPACKED_MAX, newest_known};
use crate::walk::{Step, Walker, Want};

impl Log {
    /// The first record whose timestamp is not below `timestamp`, in ms; `None` if all are older.
    pub fn offset_for_timestamp(&self, timestamp: i64) -> Result<Option<TimestampOffset>, StorageError> {
        let log_start = self.local_start_offset();
        self.with_segments(|segments| offset_for_timestamp(segments, timestamp, log_start))
    }

    /// The first record at or after `offset` that a consumer receives: transaction markers are skipped.
    pub fn first_record_from(&self, offset: i64) -> Result<Option<TimestampOffset>, StorageError> {
        let offset = offset.max(self.local_start_offset());
        self.with_segments(|segments| {
            for segment in segments.iter().filter(|segment| segment.end().offset > offset) {
                let record = |step: Step<'_>| {
                    if step.header.is_control() { None } else { first_record(&step, offset, |_| true) }
                };
                if let Some(found) = search(segment, offset.max(segment.base()), record, |_| true)? {
                    return Ok(Some(found));
                }
            }
            Ok(None)
        })
    }

    /// The first of the records with the largest timestamp; `None` if no record has one.
    pub fn max_timestamp(&self) -> Result<Option<TimestampOffset>, StorageError> {
        let log_start = self.local_start_offset();
        self.with_segments(|segments| max_timestamp(segments, log_start))
    }

    /// The first offset of each segment and then the log end offset, ascending, without those below the local start offset.
    pub fn segment_boundaries(&self) -> Vec<i64> {
        let (segments, start) = (self.segments.load(), self.local_start_offset());
        let offsets = segments.iter().map(|segment| segment.base()).chain([self.log_end_offset()]);
        let mut offsets: Vec<i64> = offsets.map(|offset| offset.max(start)).collect();
        offsets.dedup();
        offsets
    }

    /// The first offset of the last segment whose file was not modified after `time_ms`; `None` if all were.
    pub fn last_segment_modified_by(&self, time_ms: i64) -> Result<Option<i64>, StorageError> {
        self.with_segments(|segments| {
            for segment in segments.iter().rev() {
                if segment.arrival_ms()? <= time_ms {
                    return Ok(Some(segment.base().max(self.local_start_offset())));
                }
            }
            Ok(None)
        })
    }

    /// The lowest base offset from which all segments are known to have complete time indexes.
    pub(crate) fn times_known_from(&self) -> Option<i64> {
        let segments = self.segments.load();
        segments.iter().rev().take_while(|segment| segment.leaves_complete_times()).last().map(|s| s.base())
    }

    /// Marks the time indexes from `offset` on as complete. `offset` is the result of [`Log::times_known_from`] before the last
    /// shutdown.
    pub(crate) fn believe_times_from(&self, offset: i64) {
        self.segments.load().iter().filter(|segment| segment.base() >= offset).for_each(|s| s.set_knows_times());
    }
}

fn offset_for_timestamp(
    segments: &[Arc<Segment>],
    timestamp: i64,
    log_start: i64,
) -> Result<Option<TimestampOffset>, StorageError> {
    for segment in segments {
        if segment.end().offset <= log_start {
            continue;
        }
        let Some(floor) = segment.time_floor(timestamp)? else { continue };
        let from = (segment.base() + i64::from(floor)).max(log_start);
        let found = search(
            segment,
            from,
            |step| {
                let is_live = step.header.last_offset() >= log_start;
                is_live.then(|| first_record(&step, log_start, |t| t >= timestamp)).flatten()
            },
            |max_timestamp| max_timestamp >= timestamp,
        )?;
        if found.is_some() {
            return Ok(found);
        }
    }
    Ok(None)
}

fn max_timestamp(segments: &[Arc<Segment>], log_start: i64) -> Result<Option<TimestampOffset>, StorageError> {
    let mut best: Option<(i64, &Segment)> = None;
    // Scan from the newest segment, which usually has the largest timestamp, so that older segments need not be read.
    for segment in segments.iter().rev().filter(|s| s.end().offset > log_start) {
        let known = best.map_or(-1, |(timestamp, _)| timestamp);
        let Some(mut largest) = segment.largest_time(known)? else { continue };
        if segment.base() + i64::from(largest.relative_offset) < log_start {
            // The batch with the segment's largest timestamp is below the log start offset, so scan the remaining batches.
            let Some(timestamp) = largest_from(segment, log_start)? else { continue };
            largest.timestamp = timestamp;
        }
        if largest.timestamp >= known {
            best = Some((largest.timestamp, segment));
        }
    }
    let Some((timestamp, segment)) = best else { return Ok(None) };
    let found = first_at(segment, timestamp, log_start)?;
    // The batch with the largest timestamp may have lost its records to compaction.
    if found.is_some() { Ok(found) } else { max_timestamp_of_records(segments, log_start) }
}

/// The slow path of [`max_timestamp`]: scans the records instead of using the time indexes.
fn max_timestamp_of_records(
    segments: &[Arc<Segment>],
    log_start: i64,
) -> Result<Option<TimestampOffset>, StorageError> {
    let mut best: Option<(i64, &Segment)> = None;
    for segment in segments.iter().filter(|s| s.end().offset > log_start) {
        let largest = largest_from(segment, log_start.max(segment.base()))?;
        if let Some(timestamp) = largest.filter(|&t| best.is_none_or(|(best, _)| t > best)) {
            best = Some((timestamp, segment));
        }
    }
    best.map_or(Ok(None), |(timestamp, segment)| first_at(segment, timestamp, log_start))
}

/// The first record of the segment with a timestamp of at least `timestamp`, which is the segment's largest.
fn first_at(segment: &Segment, timestamp: i64, log_start: i64) -> Result<Option<TimestampOffset>, StorageError> {
    let floor = segment.time_floor(timestamp)?.unwrap_or(0);
    let from = log_start.max(segment.base() + i64::from(floor));
    search(
        segment,
        from,
        |step| first_record(&step, log_start, |t| t >= timestamp),
        |max_timestamp| max_timestamp >= timestamp,
    )
}

/// Scans from the batch that contains `from`, and calls `look` on each batch whose max timestamp satisfies `is_wanted` or is
/// unknown. Returns the first result.
fn search(
    segment: &Segment,
    from: i64,
    look: impl Fn(Step<'_>) -> Option<TimestampOffset>,
    is_wanted: impl Fn(i64) -> bool,
) -> Result<Option<TimestampOffset>, StorageError> {
    let file = segment.open_read()?;
    let start = u64::from(segment.walk_start(from)?);
    let mut walker = Walker::new(&file, start, u64::from(segment.end().size), segment.base());
    let may_have_it = |h: &Header<'_>| (is_wanted(h.max_timestamp()) || h.is_unlabelled()) && h.last_offset() >= from;
    loop {
        let step = walker.next(|h| if may_have_it(h) { Want::Whole } else { Want::Header });
        let Some(step) = step.map_err(|e| as_storage(segment, e))? else { return Ok(None) };
        if may_have_it(&step.header)
            && let Some(found) = look(step)
        {
            return Ok(Some(found));
        }
    }
}

/// The largest timestamp of the segment's records at or above `log_start`.
fn largest_from(segment: &Segment, log_start: i64) -> Result<Option<i64>, StorageError> {
    let file = segment.open_read()?;
    let start = u64::from(segment.walk_start(log_start)?);
    let mut walker = Walker::new(&file, start, u64::from(segment.end().size), segment.base());
    let mut largest = None;
    while let Some(step) = walker.next(|_| Want::Whole).map_err(|e| as_storage(segment, e))? {
        let may_be_larger = step.header.is_unlabelled() || largest.is_none_or(|l| step.header.max_timestamp() > l);
        if step.header.last_offset() >= log_start && may_be_larger {
            // Read the records, because the header's max timestamp may belong to a record below the log start offset.
            let candidate = last_of(&step, log_start);
            largest = largest.max(candidate);
        }
    }
    Ok(largest.filter(|&timestamp| timestamp >= 0))
}

fn last_of(step: &Step<'_>, log_start: i64) -> Option<i64> {
    let mut largest = None;
    visit_records(step.bytes, UNPACKED_MAX, |record| {
        if offset_of(&step.header, &record) >= log_start {
            largest = largest.max(Some(record.timestamp));
        }
        ControlFlow::<()>::Continue(())
    })
    .ok()?;
    largest
}

/// The record's offset, clamped to the range of its batch. Logs written by earlier releases may have larger offset deltas, and a
/// consumer that started at such an offset would miss records.
fn offset_of(header: &Header<'_>, record: &RecordMark) -> i64 {
    (header.base_offset() + i64::from(record.offset_delta)).clamp(header.base_offset(), header.last_offset())
}

/// The first record of the batch at or above `log_start` whose timestamp satisfies `wanted`.
fn first_record(step: &Step<'_>, log_start: i64, wanted: impl Fn(i64) -> bool) -> Option<TimestampOffset> {
    let (base_offset, leader_epoch) = (step.header.base_offset(), step.header.leader_epoch());
    let found = verify_stored(step.bytes).map_err(|error| error.into()).and_then(|_| {
        visit_records(step.bytes, UNPACKED_MAX, |record| {
            let (offset, timestamp) = (offset_of(&step.header, &record), record.timestamp);
            if offset >= log_start && wanted(timestamp) {
                return ControlFlow::Break(TimestampOffset { offset, timestamp, leader_epoch });
            }
            ControlFlow::Continue(())
        })
    });
    found.unwrap_or_else(|error: jackdaw_protocol::records::DecodeError| {
        tracing::warn!(
            offset = base_offset, %error,
            "cannot read the records of a batch; using its header for the timestamp lookup"
        );
        let timestamp = newest_known(&step.header);
        wanted(timestamp).then(|| TimestampOffset { offset: base_offset.max(log_start), timestamp, leader_epoch })
    })
}

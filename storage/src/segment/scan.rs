//! Scans the batches of a segment to derive its indexes, the producer state and the leader epochs.

use bytes::Bytes;
use jackdaw_protocol::records::Batch;

use super::{End, Segment};
use crate::disk::DataFile;
use crate::epochs::Epochs;
use crate::error::StorageError;
use crate::index::{AbortedTxn, IndexEntry, OffsetIndex, TimeIndex, is_time_entry_due};
use crate::producers::{Marker, Producers, reset_scope, transaction_marker};
use crate::times::{newest_known, newest_of};
use crate::walk::{Step, WalkError, Walker, Want};

/// The indexes and the end of one segment, as built by a scan.
pub(crate) struct Scan {
    pub(crate) index: OffsetIndex,
    pub(crate) times: TimeIndex,
    pub(crate) end: End,
    pub(crate) since_index: u64,
    /// The position and the reason, if the scan stopped before the end of the file.
    pub(crate) bad: Option<(u64, String)>,
    /// The segment's end before the last batch, if an offset gap precedes that batch. The gap is from compaction, or else the
    /// batch's base offset is corrupt.
    pub(crate) after_gap: Option<End>,
}

impl Scan {
    pub(crate) fn empty(base: i64) -> Scan {
        let (index, times) = Default::default();
        Scan { index, times, end: End { offset: base, size: 0 }, since_index: 0, bad: None, after_gap: None }
    }

    /// Called when the last batch's offsets conflict with what follows it. If an offset gap precedes that batch, its base offset
    /// is considered corrupt: drops the batch from the scan, and returns true.
    pub(crate) fn doubt_last(&mut self, reason: &str) -> bool {
        let Some(end) = self.after_gap.take() else { return false };
        self.index.drop_last(end.size);
        self.bad = Some((u64::from(end.size), format!("offsets are missing before this batch, and {reason}")));
        self.end = end;
        true
    }
}

/// The log state that is rebuilt by applying batches in order.
#[derive(Default)]
pub(crate) struct Replay {
    pub(crate) producers: Producers,
    pub(crate) epochs: Epochs,
    pub(crate) aborted: Vec<AbortedTxn>,
}

impl Replay {
    pub(crate) fn apply(&mut self, step: &Step<'_>) {
        let header = &step.header;
        self.epochs.assign(header.leader_epoch(), header.base_offset());
        if header.producer_id() >= 0 {
            let marker = marker_of(step);
            self.aborted.extend(self.producers.apply(header, header.base_offset(), newest_known(header), marker));
        } else if header.is_control()
            && let Some(scope) = reset_scope(step.bytes)
        {
            self.producers.reset(scope);
        }
    }
}

fn marker_of(step: &Step<'_>) -> Option<Marker> {
    if !step.header.is_control() {
        return None;
    }
    transaction_marker(&Batch::from_log(Bytes::copy_from_slice(step.bytes)).ok()?)
}

/// Scans the batches of a segment file. From offset `checked_from` on, verifies their CRCs, bypassing the page cache; below it,
/// checks only the headers.
pub(crate) fn scan(
    file: &DataFile,
    base: i64,
    size: u32,
    checked_from: i64,
    interval: u64,
    take: impl FnMut(Step<'_>),
) -> Result<Scan, StorageError> {
    let mut scan = Scan::empty(base);
    go_on(&mut scan, file, base, (0, size), checked_from, interval, take)?;
    Ok(scan)
}

/// Resumes a scan at `position`, after a corrupt range. Returns the base offset of the batch at that position.
pub(crate) fn resume(
    scan: &mut Scan,
    file: &DataFile,
    base: i64,
    (position, size): (u64, u32),
    checked_from: i64,
    interval: u64,
    mut take: impl FnMut(Step<'_>),
) -> Result<i64, StorageError> {
    let mut resumed_at = scan.end.offset;
    let before = scan.index.len();
    let damaged_at = scan.end.offset;
    scan.since_index = u64::MAX >> 1; // the first batch gets an entry
    let mut first = true;
    go_on(scan, file, base, (position, size), checked_from, interval, |step| {
        if std::mem::take(&mut first) {
            resumed_at = step.header.base_offset();
        }
        take(step);
    })?;
    debug_assert!(scan.index.len() > before && resumed_at >= damaged_at);
    Ok(resumed_at)
}

/// Continues a scan at `position`.
pub(crate) fn go_on(
    scan: &mut Scan,
    file: &DataFile,
    base: i64,
    (position, size): (u64, u32),
    checked_from: i64,
    interval: u64,
    mut take: impl FnMut(Step<'_>),
) -> Result<(), StorageError> {
    let mut walker = Walker::new(file, position, u64::from(size), scan.end.offset).checking_the_disk();
    loop {
        let step = walker.next(|header| {
            if header.last_offset() >= checked_from {
                Want::Checked
            } else if header.is_control() || header.is_unlabelled() {
                Want::Whole
            } else {
                Want::Header
            }
        });
        let step = match step {
            Ok(Some(step)) => step,
            Ok(None) => return Ok(()),
            Err(WalkError::Storage(error)) => return Err(error),
            Err(WalkError::Bad { position, reason }) => {
                if !(walker.is_disorder() && scan.doubt_last(&reason)) {
                    scan.bad = Some((position, reason));
                }
                return Ok(());
            }
        };
        let Ok(relative_offset) = u32::try_from(step.header.last_offset() - base) else {
            scan.bad = Some((step.position, "an offset too far from the segment's base".to_owned()));
            return Ok(());
        };
        scan.times.observe(newest_of(&step.header, step.bytes), relative_offset);
        if scan.since_index > interval {
            scan.index.push(IndexEntry { relative_offset, position: step.position as u32 });
            if is_time_entry_due(&scan.index) {
                scan.times.mark();
            }
            scan.since_index = 0;
        }
        scan.after_gap = (step.header.base_offset() > scan.end.offset).then_some(scan.end);
        let batch_size = step.header.size_in_bytes();
        scan.since_index += batch_size as u64;
        scan.end = End { offset: step.header.last_offset() + 1, size: step.position as u32 + batch_size as u32 };
        take(step);
    }
}

/// Builds the indexes of a segment file without verifying CRCs. Fails on a corrupt batch header.
pub(crate) fn scan_headers(segment: &Segment, file: &DataFile, size: u32, interval: u64) -> Result<Scan, StorageError> {
    let scan = scan(file, segment.base(), size, i64::MAX, interval, |_| {})?;
    match &scan.bad {
        Some((position, reason)) => Err(segment.corrupt(*position, reason)),
        None => Ok(scan),
    }
}

/// Converts a scan's error into a `StorageError` that names the segment.
pub(crate) fn as_storage(segment: &Segment, error: WalkError) -> StorageError {
    match error {
        WalkError::Storage(error) => error,
        WalkError::Bad { position, reason } => segment.corrupt(position, &reason),
    }
}

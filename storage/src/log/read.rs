//! The read path: returns whole, unchanged batches as slices of a memory map or a tail buffer. It never takes the append lock.
//!
//! A read below the local start offset fails. It never skips to the first local record.

use std::sync::Arc;
use std::sync::atomic::Ordering;

use bytes::Bytes;

use super::{Log, Segments, Slice};
use crate::disk::{Work, copy_records};
use crate::error::{ReadError, StorageError};
use crate::index::AbortedTxn;
use crate::segment::Segment;

/// The number of transaction indexes that a read usually searches: the marker of a transaction may be in the next segment.
const INDEXES_PER_READ: usize = 2;

impl Log {
    /// Reads whole batches from one segment, starting with the batch that contains `offset`: at most `max_bytes`, all below
    /// `upper_bound` (the high watermark, the last stable offset or the log end offset). With `at_least_one`, the first batch is
    /// returned even if it is larger than `max_bytes`. The slice is empty if no batch is within these limits.
    ///
    /// Pages that are not in memory are read from the disk while the caller waits: see [`Log::probably_cold`]. A read
    /// error takes the log directory offline.
    pub fn read(
        &self,
        offset: i64,
        max_bytes: usize,
        at_least_one: bool,
        upper_bound: i64,
    ) -> Result<Slice, ReadError> {
        loop {
            // Load the segments before the start offset. Retention raises the offset first, so any segment missing from this list
            // is below it.
            let segments = self.segments.load();
            let (local_start, end) = (self.local_start_offset(), self.log_end_offset());
            let intact_end = self.damage.as_ref().map_or(Ok(i64::MAX), |damage| damage.at(offset))?;
            if offset < local_start || offset > end {
                return Err(self.not_readable(offset, local_start, end));
            }
            let bound = upper_bound.min(end).min(intact_end);
            let nothing = Slice { bytes: Bytes::new(), first_offset: offset, source: None };
            if offset >= bound {
                return Ok(nothing);
            }
            let first = segments.partition_point(|s| s.base() <= offset).saturating_sub(1);
            let mut replaced = false;
            for segment in &segments[first..] {
                if segment.base() >= bound {
                    break;
                }
                match segment.read_held(offset, max_bytes, at_least_one, bound) {
                    Ok(None) => {} // compaction may have emptied the rest of this segment
                    Ok(Some(found)) => {
                        let source = Some((Arc::clone(segment), offset, max_bytes));
                        return Ok(Slice { bytes: found.bytes, first_offset: found.first_offset, source });
                    }
                    Err(_) if segment.is_gone() => {
                        replaced = true;
                        break;
                    }
                    Err(error) => {
                        self.disk.note_read_error(&error);
                        if let Some(shared) = self.shared.upgrade() {
                            shared.note_damage(self, offset.max(segment.base()), &error);
                        }
                        return Err(error.into());
                    }
                }
            }
            if !replaced {
                return Ok(nothing);
            }
            self.await_new_segments()?;
        }
    }

    /// A copy of the batches that [`Log::read`] returns with `at_least_one`, for callers that decode them.
    pub fn read_copy(&self, offset: i64, max_bytes: usize, upper_bound: i64) -> Result<Bytes, ReadError> {
        Ok(copy_records(&self.read(offset, max_bytes, true, upper_bound)?.bytes)?)
    }

    /// Fails once any read in the log directory has failed, because further reads may block on the failing disk.
    #[inline]
    pub fn check_readable(&self) -> Result<(), StorageError> {
        self.disk.check_readable()
    }

    #[cold]
    pub(super) fn not_readable(&self, offset: i64, local_start: i64, end: i64) -> ReadError {
        let start = self.log_start_offset();
        if (start..local_start).contains(&offset) {
            ReadError::NotLocal { offset, local_start }
        } else {
            ReadError::OutOfRange { offset, start, end }
        }
    }

    /// Whether [`Log::read`] would probably wait for the disk. Then that read and [`Slice::populate`] should run first, on
    /// a thread that may block.
    ///
    /// At the log end, and for records of the last few seconds (see [`LogDir::set_time`](crate::LogDir::set_time)), this makes no
    /// system call; for older records, it looks up a few pages in the page cache. The result is an estimate. It may stay `true`
    /// after the read if that read fails, if its upper bound is not above `offset`, or if memory is short.
    pub fn probably_cold(&self, offset: i64, max_bytes: usize) -> bool {
        // Assume a cold read in an offline directory: it has no memory maps to probe, and its disk may be slow to fail.
        if self.disk.failure().is_some() {
            return offset < self.log_end_offset();
        }
        if offset >= self.log_end_offset() || self.recent.contains(offset, self.disk.period.load(Ordering::Relaxed)) {
            return false;
        }
        self.with_segment_of(offset, |segment| segment.is_cold(offset, max_bytes)) == Some(true)
    }

    /// Loads the records of a read into the page cache, at the pace that the device allows for `work`. Blocks. The read reports any
    /// error.
    pub fn load(&self, offset: i64, max_bytes: usize, work: Work) {
        if let Some(segment) = self.with_segment_of(offset, Arc::clone) {
            segment.load(offset, max_bytes, work, &self.topic);
        }
    }

    /// Loads what follows the records of that [`Log::load`], if their reader seems to read the segment in order. Blocks for the disk.
    pub fn read_ahead(&self, offset: i64, max_bytes: usize, work: Work) {
        if let Some(segment) = self.with_segment_of(offset, Arc::clone) {
            segment.read_ahead(offset, max_bytes, work, &self.topic);
        }
    }

    /// The most bytes that [`Log::load`] can load at `offset`: the size of that segment.
    pub fn loadable_bytes(&self, offset: i64) -> usize {
        self.with_segment_of(offset, |segment| segment.end().size as usize).unwrap_or(0)
    }

    /// Calls `look` with the local segment that has the next record from `offset` on.
    pub(super) fn with_segment_of<T>(&self, offset: i64, look: impl FnOnce(&Arc<Segment>) -> T) -> Option<T> {
        let segments = self.segments.load();
        let first = segments.partition_point(|s| s.base() <= offset).saturating_sub(1);
        // After compaction, the next record may be in a later segment.
        let segment = segments[first..].iter().find(|s| s.end().offset > offset && s.end().size > 0);
        segment.filter(|_| offset >= self.local_start_offset()).map(look)
    }

    /// Whether a reader from `from` on may encounter aborted transactions. Cheaper than listing them.
    pub fn may_have_aborted(&self, from: i64) -> bool {
        let segments = self.segments.load();
        segments.with_aborts_from(from).any(|at| segments[at].has_txns())
    }

    /// Whether [`Log::aborted_transactions`] from `from` on would probably read a whole transaction index, or rebuild it. Then
    /// [`Log::load_aborted`] should run first, on a thread that may block.
    pub fn aborted_probably_cold(&self, from: i64) -> bool {
        let segments = self.segments.load();
        let sealed = segments.with_aborts_from(from).map(|at| &segments[at]).take_while(|segment| segment.is_sealed());
        sealed.filter_map(|segment| segment.txns_need_loading()).take(INDEXES_PER_READ).any(|is_cold| is_cold)
    }

    /// Validates the transaction indexes that a reader from `from` on needs next, and rebuilds those that are missing or corrupt.
    pub fn load_aborted(&self, from: i64) -> Result<(), StorageError> {
        self.with_segments(|segments| {
            let first = segments.partition_point(|s| s.base() <= from).saturating_sub(1);
            let mut needed = (first..segments.len()).filter(|at| segments[*at].has_txns()).take(INDEXES_PER_READ);
            needed.try_for_each(|at| segments[at].check_txns(self.above_start(&segments[..at])))
        })
        .inspect_err(|error| self.disk.note_read_error(error))
    }

    /// The aborted transactions that overlap the offsets `from..to`, which a `read_committed` consumer must filter out.
    pub fn aborted_transactions(&self, from: i64, to: i64) -> Result<Vec<AbortedTxn>, StorageError> {
        let search = |segments: &Segments, aborted: &mut Vec<AbortedTxn>| {
            for at in segments.with_aborts_from(from) {
                let is_complete = segments[at].find_txns(self.above_start(&segments[..at]), (from, to), aborted)?;
                if is_complete || segments[at].is_gone() {
                    return Ok(at);
                }
            }
            Ok::<_, StorageError>(segments.len() - 1)
        };
        loop {
            let (segments, mut aborted) = (self.segments.load_full(), Vec::new());
            match search(&segments, &mut aborted) {
                // The result is valid unless the last searched segment or the active one was replaced or removed meanwhile. A
                // truncation marks the active segment as gone first, and no other change adds an aborted transaction to a skipped
                // segment.
                Ok(last) if !segments[last].is_gone() && !segments[segments.len() - 1].is_gone() => return Ok(aborted),
                Err(error) if !segments.iter().any(|segment| segment.is_gone()) => {
                    self.disk.note_read_error(&error);
                    return Err(error);
                }
                _ => self.await_new_segments()?,
            }
        }
    }

    /// Skips the segments below the local start offset, whose contents are unreliable after a crash.
    pub(super) fn above_start<'a>(&self, segments: &'a [Arc<Segment>]) -> &'a [Arc<Segment>] {
        let start = self.local_start_offset();
        let deleted = segments.iter().take_while(|segment| segment.end().offset <= start).count();
        &segments[deleted..]
    }

    /// Runs a query on the segments, and retries if one of them was replaced or removed meanwhile, because its file names may
    /// then be missing or belong to another segment.
    pub(super) fn with_segments<T>(
        &self,
        ask: impl Fn(&[Arc<Segment>]) -> Result<T, StorageError>,
    ) -> Result<T, StorageError> {
        loop {
            let segments = self.segments.load_full();
            let answer = ask(&segments);
            if !segments.iter().any(|s| s.is_gone()) {
                return answer;
            }
            self.await_new_segments()?;
        }
    }

    /// Yields before a retry, after a segment was found to be replaced: the new segment list is about to be published. Fails if
    /// it never will be, because the log is deleted or its directory is offline.
    pub(super) fn await_new_segments(&self) -> Result<(), StorageError> {
        if self.is_deleted() {
            return Err(self.deleted_error());
        }
        self.disk.check_online()?;
        std::thread::yield_now();
        Ok(())
    }

    /// First unstable offset, for tests and metrics of hanging transactions.
    pub fn first_unstable_offset(&self) -> Option<i64> {
        Some(self.offsets.first_unstable()).filter(|&offset| offset != i64::MAX)
    }
}

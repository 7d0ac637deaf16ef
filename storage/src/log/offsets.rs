//! The offsets of a log that readers load without a lock, and the order in which they change.

use std::ops::Range;
use std::sync::atomic::AtomicI64;
use std::sync::atomic::Ordering::{AcqRel, Acquire, Relaxed, Release, SeqCst};

use crate::producers::Producers;

/// Invariant: log start <= local start <= high watermark <= log end. A reader may see it violated in the middle of an update.
pub(crate) struct Offsets {
    start: AtomicI64,
    /// The records between `start` and this offset are only in tiered storage.
    local_start: AtomicI64,
    high_watermark: AtomicI64,
    end: AtomicI64,
    /// The first offset of the earliest open or unreplicated transaction; `i64::MAX` if there is none.
    first_unstable: AtomicI64,
    /// [`Producers::oldest_transaction_written_ms`], or 0.
    oldest_transaction_written_ms: AtomicI64,
    /// The offset below which everything is synced: data, producer snapshots, leader epochs and directory entries.
    recovery_point: AtomicI64,
    /// The local start offset when the log was loaded, or a lower offset at which it was later restarted empty. Segments below it
    /// are unreliable, because a crash may have restored older versions of their files.
    loaded_start: AtomicI64,
    /// The end of the records that were loaded at startup. Their high watermark came from a checkpoint, and may be stale.
    loaded_end: AtomicI64,
}

impl Offsets {
    /// Clamps the offsets into their order, because they come from files that were written at different times.
    pub(super) fn new(start: i64, local_start: i64, high_watermark: i64, end: i64, recovery_point: i64) -> Offsets {
        let start = start.min(end);
        let local_start = local_start.clamp(start, end);
        Offsets {
            start: start.into(),
            local_start: local_start.into(),
            high_watermark: high_watermark.clamp(local_start, end).into(),
            end: end.into(),
            first_unstable: i64::MAX.into(),
            oldest_transaction_written_ms: 0.into(),
            recovery_point: recovery_point.into(),
            loaded_start: local_start.into(),
            loaded_end: end.into(),
        }
    }

    #[inline]
    pub(super) fn start(&self) -> i64 {
        self.start.load(Acquire)
    }

    #[inline]
    pub(super) fn local_start(&self) -> i64 {
        self.local_start.load(Acquire)
    }

    #[inline]
    pub(super) fn high_watermark(&self) -> i64 {
        self.high_watermark.load(Acquire)
    }

    #[inline]
    pub(super) fn end(&self) -> i64 {
        self.end.load(Acquire)
    }

    #[inline]
    pub(super) fn recovery_point(&self) -> i64 {
        self.recovery_point.load(Acquire)
    }

    #[inline]
    pub(super) fn first_unstable(&self) -> i64 {
        self.first_unstable.load(Acquire)
    }

    pub(super) fn oldest_transaction_written_ms(&self) -> Option<i64> {
        Some(self.oldest_transaction_written_ms.load(Relaxed)).filter(|ms| *ms > 0)
    }

    /// The log start offset, with a relaxed load. The caller holds the append lock, as for the next two methods.
    #[inline]
    pub(super) fn start_under_lock(&self) -> i64 {
        self.start.load(Relaxed)
    }

    #[inline]
    pub(super) fn end_under_lock(&self) -> i64 {
        self.end.load(Relaxed)
    }

    #[inline]
    pub(super) fn has_unstable_under_lock(&self) -> bool {
        self.first_unstable.load(Relaxed) != i64::MAX
    }

    /// Checks the order of the offsets that change only under the append lock, which the caller holds.
    #[inline]
    pub(super) fn debug_assert_order(&self) {
        debug_assert!(self.start() <= self.local_start(), "the log starts after its local part");
        debug_assert!(self.loaded().end <= self.end(), "a truncation has not shortened the loaded range");
    }

    /// The range of offsets that were loaded from the disk at startup.
    pub(super) fn loaded(&self) -> Range<i64> {
        self.loaded_start.load(Relaxed)..self.loaded_end.load(Relaxed)
    }

    /// Publishes the log end offset to readers. Call it after the bytes, the index entries and the segment's end are published.
    #[inline]
    pub(super) fn publish_end(&self, end: i64) {
        self.end.store(end, Release);
    }

    #[inline]
    pub(super) fn publish_first_unstable(&self, producers: &Producers) {
        self.first_unstable.store(producers.first_unstable_offset().unwrap_or(i64::MAX), Release);
        self.oldest_transaction_written_ms.store(producers.oldest_transaction_written_ms().unwrap_or(0), Relaxed);
    }

    /// Raises the high watermark, at most to the log end offset. Returns whether it rose.
    #[inline]
    pub(super) fn raise_high_watermark(&self, offset: i64) -> bool {
        let wanted = offset.min(self.end());
        wanted > self.high_watermark.fetch_max(wanted, SeqCst)
    }

    /// Sets the high watermark of the copy that replaces a moved log.
    pub(super) fn adopt_high_watermark(&self, offset: i64) {
        debug_assert!(offset <= self.end(), "the high watermark {offset} is above the log end offset");
        self.high_watermark.store(offset, Release);
    }

    /// Copies the log start offset and the local start offset from `source`, capped at this log's end offset.
    pub(super) fn adopt_starts(&self, source: &Offsets) {
        self.start.store(source.start().min(self.end()), Release);
        self.local_start.store(source.local_start().min(self.end()), Release);
    }

    /// Raises both the log start offset and the local start offset to at least `offset`.
    pub(super) fn raise_start(&self, offset: i64) {
        debug_assert!(offset <= self.end(), "the log start offset {offset} is above the log end offset");
        self.start.fetch_max(offset, SeqCst);
        self.raise_local_start(offset);
    }

    pub(super) fn raise_local_start(&self, offset: i64) {
        self.local_start.fetch_max(offset, SeqCst);
    }

    /// Sets the log start offset for DeleteRecords. `start` must not be below the current log start offset.
    pub(super) fn delete_before(&self, start: i64) {
        debug_assert!(start >= self.start(), "deleting records lowers the log start offset to {start}");
        self.start.store(start, SeqCst);
        self.raise_local_start(start);
    }

    /// Sets the log start offset and the local start offset, in an order that never makes an untiered log appear to readers to
    /// have records in tiered storage.
    pub(super) fn set_starts(&self, start: i64, local_start: i64) {
        debug_assert!(start <= local_start, "the log starts at {start}, after its local part at {local_start}");
        self.local_start.fetch_min(local_start, SeqCst);
        self.start.store(start, SeqCst);
        self.local_start.store(local_start, SeqCst);
    }

    /// Sets the recovery point, and returns whether it changed.
    pub(super) fn set_recovery_point(&self, offset: i64) -> bool {
        debug_assert!(offset <= self.end(), "the recovery point {offset} is above the log end offset");
        self.recovery_point.swap(offset, SeqCst) != offset
    }

    pub(super) fn lower_recovery_point(&self, offset: i64) {
        self.recovery_point.fetch_min(offset, AcqRel);
    }

    /// Lowers the other offsets for a truncation; call it before [`Offsets::publish_end`]. With `is_restart`, the high watermark
    /// is set to `offset` even if that raises it.
    pub(super) fn prepare_truncation(&self, offset: i64, is_restart: bool) {
        debug_assert!(is_restart || offset <= self.end(), "a truncation to {offset} would extend the log");
        // Truncating a marker reopens its transaction, so hold the last stable offset at the log start until the producer state
        // is rebuilt.
        self.first_unstable.store(self.start(), SeqCst);
        self.high_watermark.fetch_min(offset, SeqCst);
        if is_restart {
            self.high_watermark.store(offset, SeqCst);
        }
        self.loaded_end.fetch_min(offset, Relaxed);
    }

    /// Records that all segments were removed and the log restarts at `offset`.
    pub(super) fn note_restart(&self, offset: i64) {
        self.loaded_start.fetch_min(offset, Relaxed);
    }
}

//! The offsets of a log that readers load without a lock, and the order in which they change.

use std::ops::Range;
use std::sync::atomic::AtomicI64;
use std::sync::atomic::Ordering::{AcqRel, Acquire, Relaxed, Release, SeqCst};

/// Start <= local start <= high watermark <= end, but a reader may see a change that is only partly stored.
pub(crate) struct Offsets {
    start: AtomicI64,
    /// The records between `start` and this offset are only in tiered storage.
    local_start: AtomicI64,
    high_watermark: AtomicI64,
    end: AtomicI64,
    /// `i64::MAX` if no transaction holds back the last stable offset.
    first_unstable: AtomicI64,
    /// Everything below it is synced: data, snapshots, epochs and names.
    recovery_point: AtomicI64,
    /// The local start offset when the log was loaded, or a lower one at which it has restarted. A crash may have brought
    /// back older states of the segments below it.
    loaded_start: AtomicI64,
    /// The records below it were loaded from the disk, with the high watermark of an earlier checkpoint.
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

    /// Needs the append lock, as the next two do.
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

    /// From `loaded_start` to `loaded_end`.
    pub(super) fn loaded(&self) -> Range<i64> {
        self.loaded_start.load(Relaxed)..self.loaded_end.load(Relaxed)
    }

    /// Follows the bytes, the index entries and the segment's end.
    #[inline]
    pub(super) fn publish_end(&self, end: i64) {
        self.end.store(end, Release);
    }

    #[inline]
    pub(super) fn publish_first_unstable(&self, offset: Option<i64>) {
        self.first_unstable.store(offset.unwrap_or(i64::MAX), Release);
    }

    /// Never beyond the end. Returns whether it rose.
    #[inline]
    pub(super) fn raise_high_watermark(&self, offset: i64) -> bool {
        let wanted = offset.min(self.end());
        wanted > self.high_watermark.fetch_max(wanted, SeqCst)
    }

    /// For the copy that takes over from a moved log.
    pub(super) fn adopt_high_watermark(&self, offset: i64) {
        self.high_watermark.store(offset, Release);
    }

    /// Takes over both start offsets of `source`, up to this log's end.
    pub(super) fn adopt_starts(&self, source: &Offsets) {
        self.start.store(source.start().min(self.end()), Release);
        self.local_start.store(source.local_start().min(self.end()), Release);
    }

    /// Raises the local start offset too.
    pub(super) fn raise_start(&self, offset: i64) {
        self.start.fetch_max(offset, SeqCst);
        self.raise_local_start(offset);
    }

    pub(super) fn raise_local_start(&self, offset: i64) {
        self.local_start.fetch_max(offset, SeqCst);
    }

    /// For DeleteRecords, whose `start` is not below the current one.
    pub(super) fn delete_before(&self, start: i64) {
        self.start.store(start, SeqCst);
        self.raise_local_start(start);
    }

    /// Sets both start offsets in an order that shows readers no remote part where there is none.
    pub(super) fn set_starts(&self, start: i64, local_start: i64) {
        self.local_start.fetch_min(local_start, SeqCst);
        self.start.store(start, SeqCst);
        self.local_start.store(local_start, SeqCst);
    }

    /// Returns whether it changed.
    pub(super) fn set_recovery_point(&self, offset: i64) -> bool {
        self.recovery_point.swap(offset, SeqCst) != offset
    }

    pub(super) fn lower_recovery_point(&self, offset: i64) {
        self.recovery_point.fetch_min(offset, AcqRel);
    }

    /// Precedes [`Offsets::publish_end`] in a truncation. A restart may also raise the high watermark.
    pub(super) fn prepare_truncation(&self, offset: i64, is_restart: bool) {
        // A transaction whose marker is removed is open again. Nothing is stable until the open ones are known.
        self.first_unstable.store(self.start(), SeqCst);
        self.high_watermark.fetch_min(offset, SeqCst);
        if is_restart {
            self.high_watermark.store(offset, SeqCst);
        }
        self.loaded_end.fetch_min(offset, Relaxed);
    }

    /// All segments were removed, and the log restarts at `offset`.
    pub(super) fn note_restart(&self, offset: i64) {
        self.loaded_start.fetch_min(offset, Relaxed);
    }
}

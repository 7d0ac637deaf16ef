//! Decides whether a log's *tail* (its unsynced bytes) is journaled, and how soon a journal file must be reused. No IO.
//!
//! The journal saves one sync for each log, but writes the bytes twice. That pays off while the disk has bandwidth to spare. On a
//! busy disk, it pays off only if writing the tail again costs less than syncing its segment.

use std::sync::atomic::{AtomicU32, AtomicU64, Ordering};

/// The most unsynced bytes of one log that are journaled. A larger tail is synced in its segment.
const TAIL_MAX: u32 = 128 << 10;
/// The cost of one more file in a group of syncs, expressed in bytes written. That file costs one or two more writes, and SSDs
/// and cloud volumes transfer some tens of KiB in the time of one write (125 MB/s at 3,000 IOPS: 42 KB).
const SYNC_COST: u32 = 32 << 10;
/// A directory is busy once this many bytes need a sync in one period of 2 s. Below that, any disk has bandwidth for two copies.
/// A seek-bound disk cannot sustain this rate with one sync for each [`TAIL_MAX`] bytes, so its directory soon stops counting as
/// busy, and journals such tails again.
const BUSY_BYTES: u64 = 32 << 20;

/// A larger journal file pays only by saving flushes. So a file is closed at this size, plus the other for each of its logs.
const FILE_BYTES: u64 = 4 << 20;
const FILE_BYTES_PER_LOG: u64 = 256 << 10;

/// The size that suits a journal file with entries of this many logs.
pub(super) fn suitable_len(logs: usize) -> u64 {
    FILE_BYTES + logs as u64 * FILE_BYTES_PER_LOG
}

/// The bytes of a log that wait for a sync, and the moving average of that size.
#[derive(Debug, Clone, Copy, Default)]
pub(crate) struct TailSize {
    len: u32,
    average: u32,
}

impl TailSize {
    pub(crate) fn len(self) -> u32 {
        self.len
    }

    /// The larger of this size and the average: even a log with bulk writes has a small tail just after a sync.
    pub(super) fn usual(self) -> u32 {
        self.len.max(self.average)
    }

    /// Records that the next sync has `len` bytes, and updates the moving average.
    pub(crate) fn followed_by(self, len: u32) -> TailSize {
        let average = if len == 0 { self.average } else { self.average - self.average / 4 + len / 4 };
        TailSize { len, average }
    }
}

/// Whether a tail is copied to the journal; otherwise its segment is synced.
pub(super) fn is_worth_journaling(tail: TailSize, is_busy: bool) -> bool {
    if is_busy && tail.len > 0 { tail.usual() <= SYNC_COST } else { tail.len <= TAIL_MAX }
}

/// How soon the logs of a closed file must be flushed, so that it can be reused.
#[derive(Debug, Clone, Copy, Default, PartialEq, Eq)]
pub(crate) enum Urgency {
    /// The logs can wait until they are due by age.
    #[default]
    Low,
    /// The logs are flushed now, as background work.
    Due,
    /// The logs are flushed as if commits waited for them, because the journal will soon be full.
    High,
}

impl Urgency {
    /// Derives the urgency from the used fractions of the closed file and of the other file.
    pub(super) fn of(closed: f64, other: f64) -> Urgency {
        if other > 0.5 {
            Urgency::High
        } else if closed + other > 0.5 {
            Urgency::Due
        } else {
            Urgency::Low
        }
    }
}

/// The bytes that waited for a sync in a directory, in the last two periods. A race between callers only distorts the estimate.
#[derive(Default)]
pub(crate) struct Load {
    period: AtomicU32,
    bytes: AtomicU64,
    bytes_before: AtomicU64,
}

impl Load {
    pub(crate) fn add(&self, bytes: u64, now: u32) {
        let age = now.wrapping_sub(self.period.load(Ordering::Relaxed));
        if age > 0 {
            self.period.store(now, Ordering::Relaxed);
            let before = self.bytes.swap(0, Ordering::Relaxed);
            self.bytes_before.store(if age == 1 { before } else { 0 }, Ordering::Relaxed);
        }
        self.bytes.fetch_add(bytes, Ordering::Relaxed);
    }

    /// Whether the period `now` or the one before it reached [`BUSY_BYTES`].
    pub(crate) fn is_busy(&self, now: u32) -> bool {
        let is_high = |bytes: &AtomicU64| bytes.load(Ordering::Relaxed) >= BUSY_BYTES;
        match now.wrapping_sub(self.period.load(Ordering::Relaxed)) {
            0 => is_high(&self.bytes) || is_high(&self.bytes_before),
            1 => is_high(&self.bytes),
            _ => false,
        }
    }
}

#[cfg(test)]
mod tests;

//! Tracks the offsets that were appended in the last few seconds. They are assumed to be in memory, so their reads skip the page
//! cache check.

use std::sync::atomic::{AtomicI64, AtomicU32, Ordering};
use std::time::Duration;

/// The length of a period. A record counts as recent in the period of its append and in the next one, so for 2 to 4 seconds.
pub(super) const PERIOD_SECONDS: u64 = 2;

/// The sequence number of the 2-second period that contains the time `now`.
pub(crate) fn period_at(now: Duration) -> u32 {
    (now.as_secs() / PERIOD_SECONDS) as u32
}

/// The recently appended offsets of a log. Written under the append lock; a reader may see a mix of old and new values, which
/// only makes one page cache estimate wrong.
pub(super) struct Recent {
    /// The number of the 2-second period in which the last append happened.
    period: AtomicU32,
    /// The first offset appended in the period of the last append.
    first: AtomicI64,
    /// The first offset appended in the period of the last append or in the period before it.
    first_of_two: AtomicI64,
}

impl Recent {
    pub(super) fn new() -> Recent {
        Recent {
            period: AtomicU32::new(u32::MAX),
            first: AtomicI64::new(i64::MAX),
            first_of_two: AtomicI64::new(i64::MAX),
        }
    }

    /// Notes an append that begins at `offset`, in the period `now`.
    pub(super) fn note_append(&self, offset: i64, now: u32) {
        let first = self.first.load(Ordering::Relaxed);
        let age = self.age(now);
        // Only the first append of a period is recorded, unless a truncation has lowered the offset.
        if age == 0 && offset >= first {
            return;
        }
        self.first_of_two.store(if age == 1 { first.min(offset) } else { offset }, Ordering::Relaxed);
        self.first.store(offset, Ordering::Relaxed);
        self.period.store(now, Ordering::Relaxed);
    }

    /// Whether the records from `offset` on are recent in the period `now`.
    pub(super) fn contains(&self, offset: i64, now: u32) -> bool {
        match self.age(now) {
            0 => offset >= self.first_of_two.load(Ordering::Relaxed),
            1 => offset >= self.first.load(Ordering::Relaxed),
            _ => false,
        }
    }

    /// The number of periods since the last append.
    pub(super) fn age(&self, now: u32) -> u32 {
        now.wrapping_sub(self.period.load(Ordering::Relaxed))
    }
}

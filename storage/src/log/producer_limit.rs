//! The log operations with which a broker limits the total producer state of all its logs.

use std::sync::atomic::{AtomicUsize, Ordering};
use std::time::Duration;

use super::Log;

/// The longest wait for a log's append lock. A log that stays locked longer, for example by a hung write, is skipped.
const LOCK_WAIT: Duration = Duration::from_millis(200);

static ADDED: AtomicUsize = AtomicUsize::new(0);

/// Counts an append by a producer that its log did not know.
pub(super) fn count_added_producer() {
    ADDED.fetch_add(1, Ordering::Relaxed);
}

impl Log {
    /// The total number of producer entries that appends have added to all logs of this process. It never decreases, so the
    /// caller can skip scanning the logs while it is unchanged.
    pub fn producers_added() -> usize {
        ADDED.load(Ordering::Relaxed)
    }

    /// Adds to `times_ms` the last write time of each producer without an open transaction. Returns the log's total number of
    /// producers, or 0 if the wait for the append lock times out.
    pub fn producer_last_writes(&self, now_ms: i64, times_ms: &mut Vec<i64>) -> usize {
        self.writer.try_lock_for(LOCK_WAIT).map_or(0, |writer| writer.producers.last_writes(now_ms, times_ms))
    }

    /// Evicts up to `most` producers without an open transaction that last wrote at or before `cutoff_ms`, and returns
    /// their number. As after expiry, the log accepts any sequence number from them and does not recognize a retry.
    pub fn evict_producers(&self, now_ms: i64, cutoff_ms: i64, most: usize) -> usize {
        self.writer.try_lock_for(LOCK_WAIT).map_or(0, |mut writer| writer.producers.evict(now_ms, cutoff_ms, most))
    }
}

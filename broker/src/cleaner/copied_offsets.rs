//! Delays the compaction of `__consumer_offsets` until the bucket has a copy that accounts for its records. Compaction would remove
//! the reset of a group that has caught up, which a restore has to repeat.

use std::collections::HashMap;
use std::sync::atomic::{AtomicBool, Ordering};

use jackdaw_storage::{Dirty, Log, StorageError};
use parking_lot::Mutex;

/// So that an outage of the store neither fills the disks nor slows the failover of coordinators without bound.
const MAX_DELAY_MS: i64 = 3_600_000;

/// What the cleaner knows of the copies. Listing the bucket has a cost, so it is refreshed only on request.
#[derive(Default)]
pub(crate) struct CopiedOffsets {
    ends: Mutex<HashMap<i32, i64>>,
    is_requested: AtomicBool,
}

impl CopiedOffsets {
    /// Whether a compaction has been delayed since the last call.
    pub(crate) fn take_request(&self) -> bool {
        self.is_requested.swap(false, Ordering::Relaxed)
    }

    /// Stores the log end offset of each partition's latest copy.
    pub(crate) fn set_ends(&self, ends: HashMap<i32, i64>) {
        *self.ends.lock() = ends;
    }

    /// The part of a log that may be compacted.
    pub(super) fn compaction_candidate(&self, log: &Log, now_ms: i64) -> Result<Option<Dirty>, StorageError> {
        let end = self.ends.lock().get(&log.partition()).copied().unwrap_or(0);
        if log.compaction_candidate(now_ms, None)?.is_some_and(|all| end < all.first_uncleanable_offset) {
            self.is_requested.store(true, Ordering::Relaxed);
        }
        log.compaction_candidate(now_ms, Some((end, MAX_DELAY_MS)))
    }
}

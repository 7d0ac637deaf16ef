//! The lock that keeps a compaction from running concurrently with a truncation, move or removal of its log.

use std::sync::atomic::{AtomicU32, Ordering};

use parking_lot::{Mutex, MutexGuard};

/// A compaction holds the lock for its whole pass, and aborts when another thread requests it.
#[derive(Default)]
pub(super) struct CompactionLock {
    held: Mutex<()>,
    /// The number of callers that have paused compaction, including those that still wait for the lock.
    pauses: AtomicU32,
}

/// A guard that prevents compaction of the log until it is dropped.
pub(crate) struct CompactionPause<'a> {
    lock: &'a CompactionLock,
    _held: MutexGuard<'a, ()>,
}

impl Drop for CompactionPause<'_> {
    fn drop(&mut self) {
        self.lock.resume();
    }
}

impl CompactionLock {
    pub(super) fn try_begin_pass(&self) -> Option<MutexGuard<'_, ()>> {
        self.held.try_lock()
    }

    pub(super) fn must_abort(&self) -> bool {
        self.pauses.load(Ordering::Acquire) > 0
    }

    pub(super) fn pause(&self) -> CompactionPause<'_> {
        self.pauses.fetch_add(1, Ordering::AcqRel);
        CompactionPause { lock: self, _held: self.held.lock() }
    }

    /// Pauses compaction until [`CompactionLock::resume`], and waits for a running pass to abort. Does not keep the lock.
    pub(super) fn stop(&self) {
        self.pauses.fetch_add(1, Ordering::AcqRel);
        drop(self.held.lock());
    }

    pub(super) fn resume(&self) {
        let pauses = self.pauses.fetch_sub(1, Ordering::AcqRel);
        debug_assert!(pauses > 0, "compaction was resumed more often than it was paused");
    }
}

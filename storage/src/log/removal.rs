//! Tracks whether a log has been deleted, or moved to another log directory.

use std::sync::atomic::{AtomicBool, Ordering};

/// The deleted and moved flags of a log. Neither is ever cleared. A moved log is deleted soon afterwards, and then has both.
#[derive(Default)]
pub(super) struct Removal {
    is_deleted: AtomicBool,
    /// Whether a copy in another directory has replaced the log. A moved log stays readable for a while, but rejects all changes.
    is_moved: AtomicBool,
}

impl Removal {
    #[inline]
    pub(super) fn is_deleted(&self) -> bool {
        self.is_deleted.load(Ordering::Acquire)
    }

    #[inline]
    pub(super) fn is_moved(&self) -> bool {
        self.is_moved.load(Ordering::Acquire)
    }

    pub(super) fn mark_deleted(&self) {
        self.is_deleted.store(true, Ordering::Release);
    }

    pub(super) fn mark_moved(&self) {
        self.is_moved.store(true, Ordering::Release);
    }
}

//! The background work that a log has requested.

use std::sync::atomic::AtomicBool;
use std::sync::atomic::Ordering::{AcqRel, Acquire, Relaxed, Release, SeqCst};

/// Flags for a log's pending background work. Each request is cleared before its work begins, so a change during the work
/// requests it again.
#[derive(Default)]
pub(crate) struct DueWork {
    /// Whether [`Log::tend`](super::Log::tend) must prepare the next segment.
    tending: AtomicBool,
    /// The stored segment list is missing or incomplete.
    segment_list: AtomicBool,
    /// Whether the file that records which time indexes are complete was written since startup. Used under the flush lock.
    has_stored_times: AtomicBool,
    /// The log is queued for a retention check.
    retention_check: AtomicBool,
}

impl DueWork {
    pub(super) fn request_tending(&self) {
        self.tending.store(true, Release);
    }

    #[inline]
    pub(super) fn take_tending(&self) -> bool {
        self.tending.load(Relaxed) && self.tending.swap(false, AcqRel)
    }

    pub(super) fn request_segment_list(&self) {
        self.segment_list.store(true, Release);
    }

    pub(super) fn needs_segment_list(&self) -> bool {
        self.segment_list.load(Acquire)
    }

    pub(super) fn begin_segment_list(&self) {
        self.segment_list.swap(false, AcqRel);
    }

    pub(super) fn needs_complete_times(&self) -> bool {
        !self.has_stored_times.load(Relaxed)
    }

    pub(super) fn note_complete_times(&self, is_stored: bool) {
        self.has_stored_times.store(is_stored, Relaxed);
    }

    /// Returns true if no check was requested yet, in which case the caller must queue the log.
    #[inline]
    pub(super) fn request_retention_check(&self) -> bool {
        // SeqCst pairs with `begin_retention_check`: either the retention check sees the log's change, or this load sees the
        // cleared flag.
        !self.retention_check.load(SeqCst) && !self.retention_check.swap(true, SeqCst)
    }

    pub(crate) fn begin_retention_check(&self) {
        self.retention_check.store(false, SeqCst);
    }
}

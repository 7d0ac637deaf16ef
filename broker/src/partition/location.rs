//! Where a partition's log is: the log, and the sync threads of its directory. Replaced as one when the log is moved.

use std::ops::Deref;
use std::sync::Arc;

use arc_swap::Guard;
use jackdaw_storage::Log;

use super::DirHandle;
use super::flusher::SyncState;
use super::stall::Stall;

pub(crate) struct LogLocation {
    pub(crate) log: Arc<Log>,
    pub(super) handle: Arc<DirHandle>,
    pub(super) sync: SyncState,
    /// Held by the queued append that runs next; the others await it in the order of their arrival.
    pub(super) queued: tokio::sync::Mutex<()>,
    stall: Stall,
}

impl LogLocation {
    pub(super) fn new(log: Arc<Log>, handle: Arc<DirHandle>) -> LogLocation {
        LogLocation {
            log,
            handle,
            sync: SyncState::default(),
            queued: tokio::sync::Mutex::default(),
            stall: Stall::default(),
        }
    }

    /// Whether the log's append lock is held for longer than an append to the page cache takes.
    pub(super) fn is_stalled(&self) -> bool {
        self.stall.attempt(|timeout| self.log.is_unlocked_within(timeout).then_some(())).is_none()
    }

    /// [`Log::advance_stable_offset`], unless the append lock is stalled.
    pub(super) fn try_advance_stable_offset(&self) -> bool {
        self.stall.attempt(|timeout| self.log.advance_stable_offset(timeout).then_some(())).is_some()
    }
}

/// A reference to a partition's log. If the log is moved meanwhile, this reference can still read the old log, but not append to
/// it.
pub struct LogRef(Guard<Arc<LogLocation>>);

impl LogRef {
    pub(super) fn new(location: Guard<Arc<LogLocation>>) -> LogRef {
        LogRef(location)
    }

    /// The sync threads of this log's directory. After a move, they differ from the partition's current ones.
    pub(crate) fn dir_handle(&self) -> &Arc<DirHandle> {
        &self.0.handle
    }
}

impl Deref for LogRef {
    type Target = Arc<Log>;

    fn deref(&self) -> &Arc<Log> {
        &self.0.log
    }
}

//! What a follower replica and its fetcher share: notice of changes, so that the fetcher need not poll idle partitions,
//! and the wait for the sync that precedes each request.

use std::collections::HashSet;
use std::sync::{Arc, Weak};
use std::time::Duration;

use jackdaw_storage::StorageError;
use parking_lot::Mutex;
use tokio::sync::oneshot;
use uuid::Uuid;

use super::flusher::sync_together;
use super::{NotDurable, Partition};

/// The partitions, by topic id and index, that a fetcher must check before its next request.
pub(crate) type Rechecks = Mutex<HashSet<(Uuid, i32)>>;

/// Failed syncs, by topic id and partition index.
type SyncErrors = Vec<((Uuid, i32), StorageError)>;

/// The state that a follower replica keeps to notify its fetcher of changes and of completed syncs.
#[derive(Default)]
pub(super) struct FetcherLink {
    rechecks: Weak<Rechecks>,
    sync: Option<SyncWait>,
}

/// A fetcher's wait for one log.
struct SyncWait {
    offset: i64,
    errors: Arc<Mutex<SyncErrors>>,
    /// Shared by the waits for all logs that are synced together. Dropping the last clone wakes the fetcher, once.
    _pending: Arc<oneshot::Sender<()>>,
}

impl Partition {
    /// Sends the notices of [`Partition::notify_fetcher`] to `rechecks` from now on.
    pub(crate) fn link_fetcher(&self, rechecks: &Arc<Rechecks>) {
        self.fetcher_link.lock().rechecks = Arc::downgrade(rechecks);
    }

    /// Makes the fetcher check this partition again. Must be called when anything but the fetcher changes what a follower's
    /// request depends on: the topic's settings, the log start offset or the log directory.
    pub(crate) fn notify_fetcher(&self) {
        let rechecks = self.fetcher_link.lock().rechecks.upgrade();
        if let Some(rechecks) = rechecks {
            rechecks.lock().insert((self.topic_id, self.index));
        }
    }

    /// Appends fetched `data` on the calling worker, or returns it if that may have to wait for the disk.
    pub(crate) fn try_append_fetched<D, T>(&self, data: D, append: impl FnOnce(D) -> T) -> Result<T, D> {
        let location = self.location.load();
        let queue = location.handle.queue();
        if queue.is_slow() || location.is_stalled() {
            return Err(data);
        }
        let Some(_appending) = queue.begin_inline() else { return Err(data) };
        Ok(append(data))
    }

    /// Appends fetched data on a thread that may block. The time that it takes shows whether the directory is slow, unless the thread
    /// has a low priority.
    pub(crate) fn append_fetched<T>(&self, append: impl FnOnce() -> T) -> T {
        let handle = self.dir_handle();
        let _appending = (!crate::spawn::is_background()).then(|| handle.queue().begin_blocking());
        append()
    }

    /// Ends the fetcher's wait, unless this sync began too early to cover its records.
    pub(super) fn end_fetcher_sync(&self, result: &Result<i64, NotDurable>) {
        let is_over = |wait: &mut SyncWait| {
            let log = self.log();
            result.is_err() || log.durable_offset() >= wait.offset.min(log.log_end_offset())
        };
        let wait = self.fetcher_link.lock().sync.take_if(is_over);
        if let (Some(wait), Err(NotDurable::Storage(error))) = (wait, result) {
            wait.errors.lock().push(((self.topic_id, self.index), error.clone()));
        }
    }
}

/// Has the flushers of all log directories sync these logs in parallel, and waits for at most `timeout`. Returns the
/// failures. The caller must check which logs are synced.
pub(crate) async fn sync_replicas(partitions: &[Arc<Partition>], timeout: Duration) -> SyncErrors {
    let (pending, done) = oneshot::channel();
    let (pending, errors) = (Arc::new(pending), Arc::new(Mutex::new(Vec::new())));
    sync_together(partitions.iter().map(|partition| {
        let location = partition.location.load_full();
        let offset = location.log.log_end_offset();
        partition.fetcher_link.lock().sync =
            Some(SyncWait { offset, errors: errors.clone(), _pending: pending.clone() });
        (partition.clone(), location)
    }));
    drop(pending);
    if !timeout.is_zero() {
        let _ = tokio::time::timeout(timeout, done).await;
    }
    std::mem::take(&mut *errors.lock())
}

#[cfg(test)]
mod tests;

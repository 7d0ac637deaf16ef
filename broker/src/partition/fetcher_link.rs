//! What a follower replica and its fetcher share: notice of changes, so that the fetcher need not poll idle partitions,
//! and the waits for its syncs.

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
pub(crate) type SyncErrors = Vec<((Uuid, i32), StorageError)>;

/// The state that a follower replica keeps to notify its fetcher of changes and of completed syncs.
#[derive(Default)]
pub(super) struct FetcherLink {
    rechecks: Weak<Rechecks>,
    syncs: Vec<SyncWait>,
}

/// A fetcher's wait for one log.
struct SyncWait {
    offset: i64,
    errors: Arc<Mutex<SyncErrors>>,
    /// Shared by the waits for all logs that are synced together. Dropping the last clone wakes the fetcher, once.
    pending: Arc<oneshot::Sender<()>>,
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

    /// Ends the fetcher's waits, except those whose records this sync began too early to cover.
    pub(super) fn end_fetcher_sync(&self, result: &Result<i64, NotDurable>) {
        let is_over = |wait: &mut SyncWait| {
            let log = self.log();
            result.is_err() || log.durable_offset() >= wait.offset.min(log.log_end_offset())
        };
        for wait in self.fetcher_link.lock().syncs.extract_if(.., is_over) {
            if let Err(NotDurable::Storage(error)) = result {
                wait.errors.lock().push(((self.topic_id, self.index), error.clone()));
            }
        }
    }
}

/// The syncs of some replicas, which the flushers of their log directories run in parallel. Dropping it stops none.
pub(crate) struct ReplicaSyncs {
    ended: oneshot::Receiver<()>,
    errors: Arc<Mutex<SyncErrors>>,
}

impl ReplicaSyncs {
    /// Requests syncs of all records that these logs have now.
    pub(crate) fn start<'a>(partitions: impl IntoIterator<Item = &'a Arc<Partition>>) -> ReplicaSyncs {
        let (pending, ended) = oneshot::channel();
        let pending = Arc::new(pending);
        let errors = Arc::new(Mutex::new(Vec::new()));
        sync_together(partitions.into_iter().map(|partition| {
            let location = partition.location.load_full();
            let offset = location.log.log_end_offset();
            let waits = &mut partition.fetcher_link.lock().syncs;
            // The fetcher repeats its request while a disk hangs.
            waits.retain(|wait| !wait.pending.is_closed());
            waits.reserve_exact(1);
            waits.push(SyncWait { offset, errors: errors.clone(), pending: pending.clone() });
            (partition.clone(), location)
        }));
        ReplicaSyncs { ended, errors }
    }

    /// Completes once, when every sync has succeeded or failed.
    pub(crate) fn ended(&mut self) -> impl Future + Unpin {
        &mut self.ended
    }

    /// The failures so far.
    pub(crate) fn take_errors(&self) -> SyncErrors {
        std::mem::take(&mut *self.errors.lock())
    }
}

/// Syncs these logs, waits for at most `timeout`, and returns the failures. The caller must check which logs are synced.
pub(crate) async fn sync_replicas(partitions: &[Arc<Partition>], timeout: Duration) -> SyncErrors {
    let mut syncs = ReplicaSyncs::start(partitions);
    if !timeout.is_zero() {
        let _ = tokio::time::timeout(timeout, syncs.ended()).await;
    }
    syncs.take_errors()
}

#[cfg(test)]
mod tests;

//! Triggers snapshots by the size and the age of the log. openraft itself counts only entries, however large they are.

use std::pin::Pin;
use std::sync::Arc;
use std::time::Duration;

use tokio::time::{Sleep, sleep, timeout};

use crate::machine::Machine;
use crate::node::{Inner, Quorum};
use crate::tasks::QuorumTask;

/// After this time, the task stops waiting for a snapshot, and may trigger another one.
const SNAPSHOT_TIMEOUT: Duration = Duration::from_secs(60);
/// How long a shutdown waits for its snapshot, and then for the purge of the log.
const SHUTDOWN_TIMEOUT: Duration = Duration::from_secs(5);
/// A shutdown creates no snapshot for a log of fewer bytes, because the next startup replays it quickly.
const MIN_BYTES_AT_SHUTDOWN: u64 = 1 << 20;
/// After a snapshot, the log keeps up to the size limit divided by this number, so that a member that was briefly
/// offline can catch up without the snapshot.
const RETAINED_DIVISOR: u64 = 4;

/// Spawns the task that creates a snapshot and purges the log whenever the entries in memory are too large or too old.
pub(crate) fn watch<M: Machine>(inner: &Arc<Inner<M>>) {
    let (mut applied, tasks) = (inner.machine.applied(), inner.tasks.clone());
    let (bytes, interval) = (inner.options.snapshot_bytes, inner.options.snapshot_interval);
    let inner = Arc::downgrade(inner);
    tasks.spawn(QuorumTask::Upkeep, async move {
        // Expires one snapshot interval after the first entry that was applied since the last snapshot.
        let mut due: Option<Pin<Box<Sleep>>> = None;
        loop {
            let over = async {
                match &mut due {
                    Some(due) => due.as_mut().await,
                    None => std::future::pending().await,
                }
            };
            let is_due = tokio::select! {
                biased;
                () = over => true,
                changed = applied.changed() => match changed {
                    Ok(()) => false,
                    Err(_) => return,
                },
            };
            if due.is_none() {
                due = interval.map(|interval| Box::pin(sleep(interval)));
            }
            // The task holds only a weak reference while it waits, so that it does not keep the node alive.
            let Some(inner) = inner.upgrade() else { return };
            if !is_due && inner.store.bytes() <= bytes {
                continue;
            }
            let at = applied.borrow_and_update().index;
            let done = compact(&inner, at, bytes / RETAINED_DIVISOR);
            drop(inner);
            if timeout(SNAPSHOT_TIMEOUT, done).await == Ok(None) {
                return;
            }
            due = None;
        }
    });
}

/// Creates a snapshot that covers the index `at`, and purges the covered entries, except for at most `kept` bytes of
/// the latest ones. Returns `None` if the node has shut down.
fn compact<M: Machine>(inner: &Inner<M>, at: u64, kept: u64) -> impl Future<Output = Option<()>> + Send + use<M> {
    let (raft, store, entries) = (inner.raft.clone(), inner.store.clone(), inner.options.kept_entries);
    async move {
        raft.trigger().snapshot().await.ok()?;
        let mut metrics = raft.metrics();
        let created = metrics
            .wait_for(|now| now.running_state.is_err() || now.snapshot.is_some_and(|snapshot| snapshot.index >= at));
        let upto = created.await.ok()?.snapshot?.index;
        match store.purgeable_upto(upto, entries, kept) {
            Some(upto) => raft.trigger().purge_log(upto).await.ok(),
            None => Some(()),
        }
    }
}

impl<M: Machine> Quorum<M> {
    /// Creates a snapshot if the log is large enough to slow down the next startup. Call it before
    /// [`Quorum::shutdown`].
    pub async fn compact_before_shutdown(&self) {
        if self.inner.store.bytes() < MIN_BYTES_AT_SHUTDOWN {
            return;
        }
        let at = self.applied().borrow().index;
        if timeout(SHUTDOWN_TIMEOUT, compact(&self.inner, at, MIN_BYTES_AT_SHUTDOWN / 2)).await.is_err() {
            tracing::info!("cannot create a metadata snapshot; the next startup replays the metadata log");
            return;
        }
        // The purge is asynchronous, so the shutdown waits until the log has shrunk.
        let shorter = async {
            while self.inner.store.bytes() >= MIN_BYTES_AT_SHUTDOWN {
                tokio::time::sleep(Duration::from_millis(1)).await;
            }
        };
        let _ = timeout(SHUTDOWN_TIMEOUT, shorter).await;
    }
}

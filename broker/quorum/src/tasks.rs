//! Starts the long-lived tasks of a node, so that its owner learns of their panics.

use tokio::runtime::Handle;
use tokio::sync::watch;

/// A long-lived task of the quorum.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum QuorumTask {
    /// Tracks the leader. Without this task, the node does not know whether it may act as the leader.
    Leadership,
    /// The tasks for elections, snapshots and membership changes.
    Upkeep,
}

#[derive(Clone)]
pub(crate) struct Tasks {
    runtime: Handle,
    failed: watch::Sender<Vec<QuorumTask>>,
}

impl Tasks {
    /// Creates a spawner for the current tokio runtime.
    pub(crate) fn new() -> Tasks {
        Tasks { runtime: Handle::current(), failed: watch::Sender::default() }
    }

    pub(crate) fn spawn(&self, task: QuorumTask, future: impl Future<Output = ()> + Send + 'static) {
        let (handle, failed) = (self.runtime.spawn(future), self.failed.clone());
        self.runtime.spawn(async move {
            if handle.await.is_err_and(|error| error.is_panic()) {
                failed.send_modify(|failed| failed.push(task));
            }
        });
    }

    /// Returns true when a task of this kind has panicked, and false when all tasks have ended without such a panic.
    pub(crate) fn has_failed(&self, task: QuorumTask) -> impl Future<Output = bool> + Send + use<> {
        let mut failed = self.failed.subscribe();
        async move { failed.wait_for(|failed| failed.contains(&task)).await.is_ok() }
    }
}

#[cfg(test)]
mod tests;

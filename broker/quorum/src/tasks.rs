//! Starts the long-lived tasks of a node, so that its owner learns of their panics.

use tokio::runtime::Handle;
use tokio::sync::watch;

/// A long-lived task of the quorum.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum QuorumTask {
    /// Tracks the leader. Without it, the node cannot tell whether it may act as one.
    Leadership,
    /// Elections, snapshots and changes of the members.
    Upkeep,
}

#[derive(Clone)]
pub(crate) struct Tasks {
    runtime: Handle,
    failed: watch::Sender<Vec<QuorumTask>>,
}

impl Tasks {
    /// On the current runtime.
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

    /// Returns true when such a task has panicked, and false when all tasks have ended without that.
    pub(crate) fn has_failed(&self, task: QuorumTask) -> impl Future<Output = bool> + Send + use<> {
        let mut failed = self.failed.subscribe();
        async move { failed.wait_for(|failed| failed.contains(&task)).await.is_ok() }
    }
}

#[cfg(test)]
mod tests;

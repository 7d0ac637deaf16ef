//! The runtime of a broker's heartbeats and of the controller's liveness checks.
//!
//! It has its own worker and blocking pool. So neither request load nor a slow disk can delay these tasks and get a broker
//! fenced, and they cannot delay the quorum.

use tokio::runtime::{Builder, Handle, Runtime};
use tokio::task::JoinHandle;

/// Dropping it cancels its tasks.
pub(crate) struct LivenessRuntime {
    handle: Handle,
    runtime: Option<Runtime>,
}

impl LivenessRuntime {
    pub(crate) fn start() -> std::io::Result<LivenessRuntime> {
        let runtime = Builder::new_multi_thread().worker_threads(1).thread_name("liveness").enable_all().build()?;
        Ok(LivenessRuntime { handle: runtime.handle().clone(), runtime: Some(runtime) })
    }

    pub(crate) fn spawn<T: Send + 'static>(&self, task: impl Future<Output = T> + Send + 'static) -> JoinHandle<T> {
        self.handle.spawn(task)
    }
}

impl Drop for LivenessRuntime {
    fn drop(&mut self) {
        if let Some(runtime) = self.runtime.take() {
            // It is dropped on a worker of another runtime, which must not block.
            runtime.shutdown_background();
        }
    }
}

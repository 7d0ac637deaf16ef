//! A runtime with its own worker and blocking pool, so that neither request load nor a slow disk can delay its tasks.
//!
//! One runs a broker's heartbeats and the controller's liveness checks, whose delay would get a broker fenced. Others serve
//! the metrics listener and the Schema Registry.

use tokio::runtime::{Builder, Handle, Runtime};
use tokio::task::JoinHandle;

use crate::spawn;

/// Dropping it cancels its tasks.
pub(crate) struct DedicatedRuntime {
    handle: Handle,
    runtime: Option<Runtime>,
}

impl DedicatedRuntime {
    pub(crate) fn start(thread_name: &str) -> std::io::Result<DedicatedRuntime> {
        let runtime = Builder::new_multi_thread().worker_threads(1).thread_name(thread_name).enable_all().build()?;
        Ok(DedicatedRuntime { handle: runtime.handle().clone(), runtime: Some(runtime) })
    }

    pub(crate) fn spawn<T: Send + 'static>(&self, task: impl Future<Output = T> + Send + 'static) -> JoinHandle<T> {
        self.handle.spawn(spawn::boxed(task))
    }
}

impl Drop for DedicatedRuntime {
    fn drop(&mut self) {
        if let Some(runtime) = self.runtime.take() {
            // It is dropped on a worker of another runtime, which must not block.
            runtime.shutdown_background();
        }
    }
}

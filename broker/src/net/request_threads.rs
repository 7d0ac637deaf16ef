//! The threads on which large requests run, instead of on the request workers.
//!
//! A *scan* of stored state can build a response of the largest size, so only a few scans have a *turn* at once, and the others wait on
//! their threads. A scan that waits for a disk or the quorum gives up its turn.

use std::sync::Arc;

use jackdaw_broker_core::limits;
use tokio::runtime::Handle;
use tokio::sync::Semaphore;

use crate::partition::off_worker;
use crate::spawn;

pub(crate) struct RequestThreads {
    threads: Semaphore,
    turns: Arc<Semaphore>,
}

impl RequestThreads {
    /// With a turn for each worker of the current runtime.
    pub(crate) fn new() -> Arc<RequestThreads> {
        let workers = Handle::try_current().map_or(1, |runtime| runtime.metrics().num_workers());
        let threads = Semaphore::new(limits::LARGE_REQUEST_THREADS);
        Arc::new(RequestThreads { threads, turns: Arc::new(Semaphore::new(workers)) })
    }

    /// If all threads are taken, `work` stays on the worker: their requests may wait for a disk, and must not delay all others.
    pub(crate) fn run<T>(&self, is_scan: bool, work: impl FnOnce() -> T) -> T {
        let Ok(_thread) = self.threads.try_acquire() else { return work() };
        off_worker(|| {
            let await_turn = || Handle::current().block_on(self.turns.clone().acquire_owned()).ok();
            let turn = || self.turns.clone().try_acquire_owned().ok().or_else(await_turn);
            spawn::holding_unless_blocked(is_scan.then(turn).flatten(), work)
        })
    }
}

//! Keeps large requests off the request workers, where they would delay other connections.
//!
//! A request is large if its frame is, or if its API scans stored state. It is handled on its connection's task as usual, after
//! another thread has taken over the worker's other tasks. So it still takes effect in its order.

use std::future::poll_fn;
use std::sync::Arc;

use jackdaw_broker_core::limits;
use tokio::runtime::Handle;
use tokio::sync::Semaphore;

use crate::api::{Row, Served};
use crate::partition::off_worker;

/// The permits for the threads of large requests. Each can build a response of the largest size, so they are few.
pub(crate) fn permits() -> Arc<Semaphore> {
    Arc::new(Semaphore::new(Handle::try_current().map_or(1, |runtime| runtime.metrics().num_workers())))
}

/// Calls `serve` for a request whose frame has `size` bytes.
#[inline]
pub(super) fn serve(permits: &Arc<Semaphore>, row: &Row, size: usize, serve: impl FnOnce() -> Served) -> Served {
    if !row.is_scan && size <= limits::INLINE_REQUEST_BYTES {
        return serve();
    }
    match run(permits, serve) {
        // The future builds and encodes the response.
        Served::Later(mut response) if row.is_scan => {
            let permits = permits.clone();
            Served::Later(Box::pin(poll_fn(move |cx| run(&permits, || response.as_mut().poll(cx)))))
        }
        served => served,
    }
}

/// Without a permit, `work` stays on the worker: the holders may wait for a disk or the quorum, and must not delay all others.
fn run<T>(permits: &Semaphore, work: impl FnOnce() -> T) -> T {
    match permits.try_acquire() {
        Ok(_permit) => off_worker(work),
        Err(_) => work(),
    }
}

#[cfg(test)]
mod tests;

//! Keeps large requests off the request workers, where they would delay other connections.
//!
//! A request is large if its frame is, or if its API scans stored state. It is handled on its connection's task as usual, after
//! another thread has taken over the worker's other tasks. So it still takes effect in its order.

use std::future::poll_fn;
use std::sync::Arc;

use jackdaw_broker_core::limits;

use crate::api::{Row, Served};
use crate::net::request_threads::RequestThreads;

/// Calls `serve` for a request whose frame has `size` bytes.
#[inline]
pub(super) fn serve(threads: &Arc<RequestThreads>, row: &Row, size: usize, serve: impl FnOnce() -> Served) -> Served {
    if !row.is_scan && size <= limits::INLINE_REQUEST_BYTES {
        return serve();
    }
    match threads.run(row.is_scan, serve) {
        // The future builds and encodes the response.
        Served::Later(mut response) if row.is_scan => {
            let threads = threads.clone();
            Served::Later(Box::pin(poll_fn(move |cx| threads.run(true, || response.as_mut().poll(cx)))))
        }
        served => served,
    }
}

#[cfg(test)]
mod tests;

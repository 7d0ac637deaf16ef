//! Counters of this node's part in the quorum, for the metrics.

use std::sync::Arc;
use std::sync::atomic::{AtomicU64, Ordering};
use std::time::Duration;

use bytes::Bytes;
use jackdaw_broker_core::clock::Clock;
use jackdaw_broker_core::latency::Histogram;
use jackdaw_quorum::{Call, Target, Transport};

/// The requests that this node sends to the quorum's other nodes, and its commits.
#[derive(Default)]
pub(crate) struct QuorumStats {
    pub(crate) requests: AtomicU64,
    pub(crate) request_bytes: AtomicU64,
    pub(crate) responses: AtomicU64,
    pub(crate) response_bytes: AtomicU64,
    /// The time from the proposal of a change until it is applied.
    pub(crate) commits: Histogram,
    clock: Clock,
}

impl QuorumStats {
    /// Counts a request of `bytes`, and the response that `call` returns for it.
    pub(crate) async fn count<E>(
        &self,
        bytes: usize,
        call: impl Future<Output = Result<Bytes, E>>,
    ) -> Result<Bytes, E> {
        self.requests.fetch_add(1, Ordering::Relaxed);
        self.request_bytes.fetch_add(bytes as u64, Ordering::Relaxed);
        let response = call.await?;
        self.responses.fetch_add(1, Ordering::Relaxed);
        self.response_bytes.fetch_add(response.len() as u64, Ordering::Relaxed);
        Ok(response)
    }

    /// Records the duration of `commit` if it succeeds.
    pub(super) fn time_commit<T, E>(&self, commit: impl FnOnce() -> Result<T, E>) -> Result<T, E> {
        let stopwatch = self.clock.stopwatch();
        commit().inspect(|_| self.commits.record(stopwatch.elapsed()))
    }
}

/// A transport that counts its calls.
pub(super) struct Counted {
    pub(super) transport: Arc<dyn Transport>,
    pub(super) stats: Arc<QuorumStats>,
}

impl Transport for Counted {
    fn call(&self, target: Target, request: Bytes, deadline: Duration) -> Call<'_> {
        Box::pin(self.stats.count(request.len(), self.transport.call(target, request, deadline)))
    }
}

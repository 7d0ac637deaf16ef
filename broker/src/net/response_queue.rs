//! Keeps the responses of a connection in request order, and records each request in the metrics when its response is ready.

use std::collections::VecDeque;
use std::pin::Pin;
use std::sync::Arc;
use std::task::{Context, Poll};

use jackdaw_broker_core::limits;

use crate::metrics::requests::{ErrorCounts, InFlight, RequestMetrics};
use crate::net::outgoing::Outgoing;

/// A future that yields a response which is not ready yet.
pub(crate) type PendingResponse = Pin<Box<dyn Future<Output = Outgoing> + Send>>;

enum Slot {
    Ready(Outgoing),
    /// A pending response, the bytes of the request that it keeps in memory, and the request's record for the metrics.
    Later(PendingResponse, usize, Option<InFlight>),
    /// Like `Later`, but polled before the earlier responses are ready: see [`ResponseQueue::later_eager`].
    Eager(PendingResponse, usize, Option<InFlight>),
}

impl Slot {
    fn bytes(&self) -> usize {
        match self {
            Slot::Ready(out) => out.len(),
            Slot::Later(_, held, _) | Slot::Eager(_, held, _) => *held,
        }
    }

    /// The slot's memory for the backlog limit. A waiting request counts only if it is very large, because the client cannot
    /// shorten the wait by reading.
    fn memory(&self) -> usize {
        match self {
            Slot::Ready(out) => out.memory(),
            Slot::Later(_, held, Some(_)) | Slot::Eager(_, held, _) if *held > limits::OUTGOING_BYTES => *held,
            Slot::Later(..) | Slot::Eager(..) => 0,
        }
    }
}

/// The response queue of one connection: the bytes that can be written now, then the responses that are pending or follow a
/// pending one.
#[derive(Default)]
pub(crate) struct ResponseQueue {
    pub(crate) out: Outgoing,
    slots: VecDeque<Slot>,
    /// Bytes of all slots but the last, which may still grow.
    settled: usize,
    /// Later requests wait until the last slot is ready.
    is_exclusive: bool,
    /// Whether any slot may be a [`Slot::Eager`].
    has_eager: bool,
    metrics: Option<Arc<RequestMetrics>>,
}

impl ResponseQueue {
    /// Creates a queue that records its completed requests in `metrics`.
    pub(crate) fn counted_in(metrics: Arc<RequestMetrics>) -> ResponseQueue {
        ResponseQueue { metrics: Some(metrics), ..ResponseQueue::default() }
    }

    /// Records the completion of a request whose response was just written to [`ResponseQueue::place`], which had
    /// `start` bytes before.
    #[inline]
    pub(crate) fn end(&mut self, request: Option<InFlight>, start: usize) {
        let out = match self.slots.back_mut() {
            Some(Slot::Ready(out)) => out,
            _ => &mut self.out,
        };
        end(self.metrics.as_deref(), request, out.len() - start, &mut out.errors);
    }

    /// Records the completion of a request that gets no response.
    pub(crate) fn end_silent(&self, request: Option<InFlight>, mut errors: ErrorCounts) {
        end(self.metrics.as_deref(), request, 0, &mut errors);
    }

    /// The buffer for the response to the next request. It is the output buffer itself unless an earlier response is pending.
    pub(crate) fn place(&mut self) -> &mut Outgoing {
        if self.slots.is_empty() {
            return &mut self.out;
        }
        if !matches!(self.slots.back(), Some(Slot::Ready(_))) {
            self.push(Slot::Ready(Outgoing::default()));
        }
        match self.slots.back_mut() {
            Some(Slot::Ready(out)) => out,
            _ => &mut self.out,
        }
    }

    /// Queues a pending response that keeps `request_bytes` of its request in memory until it is ready. The completion of
    /// `request` is recorded then.
    pub(crate) fn later(&mut self, request: Option<InFlight>, response: PendingResponse, request_bytes: usize) {
        self.push(Slot::Later(response, request_bytes, request));
    }

    /// Queues the response to a request whose future may change state: see [`ResponseQueue::blocks_requests`].
    pub(crate) fn later_exclusive(
        &mut self,
        request: Option<InFlight>,
        response: PendingResponse,
        request_bytes: usize,
    ) {
        self.later(request, response, request_bytes);
        self.block_requests();
    }

    /// Makes later requests wait until the response that was queued last is encoded.
    pub(crate) fn block_requests(&mut self) {
        self.is_exclusive = true;
    }

    /// Queues a response whose future may hold a large result. Its size is unknown until it is encoded, so encoding must not wait
    /// for earlier responses, which a client can delay indefinitely.
    pub(crate) fn later_eager(&mut self, request: Option<InFlight>, response: PendingResponse, request_bytes: usize) {
        self.push(Slot::Eager(response, request_bytes, request));
        self.has_eager = true;
    }

    /// Encodes one eager response, if one is ready. Returns whether it did.
    pub(crate) fn poll_eager(&mut self, cx: &mut Context<'_>) -> bool {
        if !std::mem::take(&mut self.has_eager) {
            return false;
        }
        let count = self.slots.len();
        for (position, slot) in self.slots.iter_mut().enumerate() {
            let Slot::Eager(future, held, request) = slot else { continue };
            self.has_eager = true;
            let Poll::Ready(mut out) = future.as_mut().poll(cx) else { continue };
            end(self.metrics.as_deref(), *request, out.len(), &mut out.errors);
            if position + 1 < count {
                self.settled = self.settled - *held + out.len();
            }
            *slot = Slot::Ready(out);
            return true;
        }
        false
    }

    /// Whether the queue may hold more than `bytes` of memory. This does not iterate over the slots.
    #[inline]
    pub(crate) fn may_exceed(&self, bytes: usize) -> bool {
        self.has_eager || self.out.memory() + self.settled + self.slots.back().map_or(0, Slot::bytes) > bytes
    }

    /// The memory that the queue holds, without mapped records.
    pub(crate) fn memory(&self) -> usize {
        self.out.memory() + self.slots.iter().map(Slot::memory).sum::<usize>()
    }

    /// Whether later requests must wait for the last queued response, because its request may change state that they would see,
    /// or its result has an unknown size that they would add to.
    pub(crate) fn blocks_requests(&self) -> bool {
        self.is_exclusive && matches!(self.slots.back(), Some(Slot::Later(..) | Slot::Eager(..)))
    }

    fn push(&mut self, slot: Slot) {
        self.is_exclusive = false;
        self.settled += self.slots.back().map_or(0, Slot::bytes);
        self.slots.push_back(slot);
    }

    /// The number of slots whose responses are pending or follow a pending one.
    pub(crate) fn waiting(&self) -> usize {
        self.slots.len()
    }

    /// Whether all responses are complete and written.
    pub(crate) fn is_empty(&self) -> bool {
        self.slots.is_empty() && self.out.is_empty()
    }

    /// The responses that can be written now.
    pub(crate) fn out(&mut self) -> &mut Outgoing {
        &mut self.out
    }

    /// The bytes in the queue: all encoded responses, whether or not they can be written yet, and the requests of pending
    /// responses.
    pub(crate) fn bytes(&self) -> usize {
        self.out.len() + self.settled + self.slots.back().map_or(0, Slot::bytes)
    }

    /// Waits for all responses, and returns them concatenated.
    pub(crate) async fn into_one(mut self) -> Outgoing {
        std::future::poll_fn(|cx| match self.poll_ready(cx, usize::MAX) {
            Err(reason) => Poll::Ready(Outgoing::broken(reason)),
            Ok(_) if self.slots.is_empty() => Poll::Ready(std::mem::take(&mut self.out)),
            Ok(_) => Poll::Pending,
        })
        .await
    }

    /// Moves ready responses to the output buffer in request order, until it holds at least `enough` bytes. Returns false if it
    /// stopped at that limit with slots left. An error is the reason to close the connection, and discards the remaining slots.
    pub(crate) fn poll_ready(&mut self, cx: &mut Context<'_>, enough: usize) -> Result<bool, String> {
        while self.out.len() < enough {
            let Some(slot) = self.slots.front_mut() else { return Ok(true) };
            let bytes = slot.bytes();
            let (mut ready, request) = match slot {
                Slot::Ready(out) => (std::mem::take(out), None),
                Slot::Later(future, _, request) | Slot::Eager(future, _, request) => match future.as_mut().poll(cx) {
                    Poll::Ready(out) => (out, *request),
                    Poll::Pending => return Ok(true),
                },
            };
            self.slots.pop_front();
            self.settled -= if self.slots.is_empty() { 0 } else { bytes };
            if let Some(reason) = ready.take_broken() {
                (self.slots, self.settled) = (VecDeque::new(), 0);
                return Err(reason);
            }
            end(self.metrics.as_deref(), request, ready.len(), &mut ready.errors);
            self.out.append(ready);
        }
        Ok(self.slots.is_empty())
    }
}

/// Records a completed request in the metrics. Every request passes through here. Callers without a connection have neither
/// metrics nor a request.
#[inline]
fn end(metrics: Option<&RequestMetrics>, request: Option<InFlight>, bytes: usize, errors: &mut ErrorCounts) {
    if let (Some(metrics), Some(request)) = (metrics, request) {
        metrics.end(request, bytes, errors);
    }
}

#[cfg(test)]
#[allow(clippy::unwrap_used, reason = "tests")]
mod tests;

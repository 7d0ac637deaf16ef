//! Keeps large requests off the request workers, where they would delay other connections.
//!
//! A request is large if its frame is, or if its API scans stored state. It is handled on its connection's task as usual, after
//! another thread has taken over the worker's other tasks. So it still takes effect in its order.
//!
//! Each can build a response of the largest size, so only as many have a *turn* as there are workers. The others wait in the order of
//! their arrival, without a thread. A request gives up its turn before it waits for a disk or the quorum.

use std::future::poll_fn;
use std::sync::Arc;
use std::task::{Context, Poll};

use futures_util::future::BoxFuture;
use jackdaw_broker_core::limits;
use parking_lot::Mutex;
use tokio::runtime::Handle;
use tokio::sync::{AcquireError, OwnedSemaphorePermit, Semaphore};

use crate::api::{Row, Served};
use crate::partition::off_worker;
use crate::spawn;

/// The turns of all connections.
pub(crate) fn turns() -> Arc<Semaphore> {
    Arc::new(Semaphore::new(Handle::try_current().map_or(1, |runtime| runtime.metrics().num_workers())))
}

/// A connection's place in the queue for a turn. Its pending responses share it, because a response that is no longer polled
/// could not pass its own turn on.
pub(super) struct Place {
    turns: Arc<Semaphore>,
    state: Mutex<State>,
}

#[derive(Default)]
enum State {
    #[default]
    Idle,
    Waiting(BoxFuture<'static, Result<OwnedSemaphorePermit, AcquireError>>),
    Granted(OwnedSemaphorePermit),
}

/// Where a request is handled.
pub(super) enum Admission {
    OnWorker,
    OffWorker(Option<OwnedSemaphorePermit>),
}

impl Place {
    pub(super) fn new(turns: Arc<Semaphore>) -> Arc<Place> {
        Arc::new(Place { turns, state: Mutex::default() })
    }

    /// Admits a request whose frame has `size` bytes. `None` if it must wait while [`Place::is_waiting`].
    #[inline]
    pub(super) fn admit(&self, row: &Row, size: usize, is_of_node: impl FnOnce() -> bool) -> Option<Admission> {
        match row.is_scan {
            false if size <= limits::INLINE_REQUEST_BYTES => Some(Admission::OnWorker),
            // Nodes have few connections, and replication must not wait for clients.
            false if is_of_node() => Some(Admission::OffWorker(None)),
            _ => self.take_turn().map(|turn| Admission::OffWorker(Some(turn))),
        }
    }

    pub(super) fn is_waiting(&self) -> bool {
        matches!(*self.state.lock(), State::Waiting(_))
    }

    /// Calls `serve` for an admitted request.
    #[inline]
    pub(super) fn serve(self: &Arc<Self>, row: &Row, admission: Admission, serve: impl FnOnce() -> Served) -> Served {
        let Admission::OffWorker(turn) = admission else { return serve() };
        match run(turn, serve) {
            // The future builds and encodes the response.
            Served::Later(mut response) if row.is_scan => {
                let place = self.clone();
                Served::Later(Box::pin(poll_fn(move |cx| match place.take_turn() {
                    Some(turn) => run(Some(turn), || response.as_mut().poll(cx)),
                    None => Poll::Pending,
                })))
            }
            served => served,
        }
    }

    /// Must follow each poll of the connection's task. Wakes the task when its turn has come, and passes on a turn that it has not used.
    #[inline]
    pub(super) fn after_poll(&self, cx: &mut Context<'_>) {
        let mut state = self.state.lock();
        match &mut *state {
            State::Idle => {}
            State::Granted(_) => *state = State::Idle,
            State::Waiting(turn) => {
                if let Poll::Ready(turn) = turn.as_mut().poll(cx) {
                    *state = turn.map_or(State::Idle, State::Granted);
                    cx.waker().wake_by_ref();
                }
            }
        }
    }

    /// Without a turn, the connection joins the queue.
    fn take_turn(&self) -> Option<OwnedSemaphorePermit> {
        let mut state = self.state.lock();
        match std::mem::take(&mut *state) {
            State::Granted(turn) => return Some(turn),
            State::Idle => match self.turns.clone().try_acquire_owned() {
                Ok(turn) => return Some(turn),
                Err(_) => *state = State::Waiting(Box::pin(self.turns.clone().acquire_owned())),
            },
            waiting => *state = waiting,
        }
        None
    }
}

fn run<T>(turn: Option<OwnedSemaphorePermit>, work: impl FnOnce() -> T) -> T {
    off_worker(|| spawn::holding_unless_blocked(turn, work))
}

#[cfg(test)]
mod tests;

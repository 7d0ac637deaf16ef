//! The acknowledgements that one request waits for. Its task is woken once, by the last of them.

use std::future::poll_fn;
use std::sync::Arc;
use std::task::{Poll, Waker};

use jackdaw_storage::StorageError;
use parking_lot::Mutex;

use super::wakeups;

/// Why a wait for the disk ended without it.
#[derive(Debug, Clone, thiserror::Error)]
pub enum NotDurable {
    /// The sync failed; the log directory is offline.
    #[error(transparent)]
    Storage(#[from] StorageError),
    /// The broker stops.
    #[error("the broker is shutting down")]
    Stopping,
    /// Not within the time that the client waits.
    #[error("timed out waiting for the ISR to replicate the records")]
    TimedOut,
    /// Neither the controller nor a follower answers this broker: others may lead by now.
    #[error("this broker is isolated from the rest of the cluster")]
    CutOff,
    /// Another broker leads now: the appended records may be in its log or not.
    #[error("this broker is no longer the leader of the partition")]
    NotLeader,
    /// It is on the disk of each replica that is in sync, and those are too few by now.
    #[error("the ISR size is {in_sync}, but min.insync.replicas is {wanted}")]
    TooFewReplicas {
        /// How many are in sync.
        in_sync: usize,
        /// How many must be.
        wanted: usize,
    },
}

/// The request's side. Dropping it ends its waits.
#[derive(Default)]
pub(crate) struct Acks(Option<Arc<Mutex<State>>>);

#[derive(Default)]
struct State {
    /// The caller's number of each wait, and its result once it has one.
    waits: Vec<(usize, Option<Result<(), NotDurable>>)>,
    pending: usize,
    waker: Option<Waker>,
    is_abandoned: bool,
}

/// One partition's side. If it is dropped without a result, the broker is shutting down.
pub(super) struct Ack {
    state: Option<Arc<Mutex<State>>>,
    slot: usize,
}

impl Acks {
    /// Adds a wait, whose failure is reported under `number`.
    pub(super) fn add(&mut self, number: usize) -> Ack {
        let shared = self.0.get_or_insert_default();
        let mut state = shared.lock();
        state.pending += 1;
        state.waits.push((number, None));
        Ack { state: Some(shared.clone()), slot: state.waits.len() - 1 }
    }

    /// Whether nothing has had to wait, and nothing has failed.
    pub(crate) fn is_empty(&self) -> bool {
        self.0.is_none()
    }

    /// Returns when every wait has its result.
    pub(crate) async fn ended(&self) {
        let Some(state) = &self.0 else { return };
        poll_fn(|cx| {
            let mut state = state.lock();
            if state.pending == 0 {
                return Poll::Ready(());
            }
            state.waker = Some(cx.waker().clone());
            Poll::Pending
        })
        .await;
    }

    /// The failures by their numbers. A wait that has no result yet has timed out.
    pub(crate) fn into_failures(self) -> Vec<(usize, NotDurable)> {
        let Some(state) = &self.0 else { return Vec::new() };
        let failure = |(number, result): &(usize, Option<Result<(), NotDurable>>)| {
            Some((*number, result.clone().unwrap_or(Err(NotDurable::TimedOut)).err()?))
        };
        state.lock().waits.iter().filter_map(failure).collect()
    }
}

impl Drop for Acks {
    fn drop(&mut self) {
        if let Some(state) = &self.0 {
            let mut state = state.lock();
            // A partition may keep its side for long.
            *state = State { is_abandoned: true, ..State::default() };
        }
    }
}

impl Ack {
    /// Whether the request has timed out, or lost its connection.
    pub(super) fn is_abandoned(&self) -> bool {
        self.state.as_ref().is_none_or(|state| state.lock().is_abandoned)
    }

    pub(super) fn end(&mut self, result: Result<(), NotDurable>) {
        let Some(shared) = self.state.take() else { return };
        let mut state = shared.lock();
        let Some((_, slot)) = state.waits.get_mut(self.slot) else { return };
        *slot = Some(result);
        state.pending -= 1;
        let waker = if state.pending == 0 { state.waker.take() } else { None };
        drop(state);
        waker.into_iter().for_each(wakeups::wake_task);
    }
}

impl Drop for Ack {
    fn drop(&mut self) {
        self.end(Err(NotDurable::Stopping));
    }
}

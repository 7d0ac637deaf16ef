//! The acknowledgements that one request waits for. Its task is woken once, by the last of them.

use std::future::poll_fn;
use std::sync::Arc;
use std::task::{Poll, Waker};
use std::time::Duration;

use jackdaw_broker_core::clock::Stopwatch;
use jackdaw_storage::StorageError;
use parking_lot::Mutex;

use super::wakeups;

/// Why appended records were not acknowledged as durable.
#[derive(Debug, Clone, thiserror::Error)]
pub(crate) enum NotDurable {
    /// The sync failed; the log directory is offline.
    #[error(transparent)]
    Storage(#[from] StorageError),
    /// The broker is shutting down.
    #[error("the broker is shutting down")]
    Stopping,
    /// The records were not acknowledged within the request's timeout.
    #[error("timed out waiting for the ISR to replicate the records")]
    TimedOut,
    /// This broker reaches neither the controller nor a follower, so another broker may have become the leader.
    #[error("this broker is isolated from the rest of the cluster")]
    CutOff,
    /// Another broker has become the leader. Its log may or may not contain the appended records.
    #[error("this broker is no longer the leader of the partition")]
    NotLeader,
    /// Every in-sync replica has synced the records, but the ISR has shrunk below `min.insync.replicas`.
    #[error("the ISR size is {in_sync}, but min.insync.replicas is {wanted}")]
    TooFewReplicas {
        /// The size of the ISR.
        in_sync: usize,
        /// The minimum size of the ISR.
        wanted: usize,
    },
}

/// How far the records of a wait have come, in order.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub(super) enum Stage {
    Appended,
    /// A follower was sent them, which starts the leader's sync.
    Fetched,
    /// The leader has synced them.
    Synced,
    Ended,
}

/// For each [`Stage`], when the last wait of a request reached it.
pub(crate) type StageTimes = [Duration; Stage::Ended as usize + 1];

/// The acknowledgements that one request waits for. Dropping this value abandons the waits.
#[derive(Default)]
pub(crate) struct Acks {
    state: Option<Arc<Mutex<State>>>,
    /// If the stages are timed, the origin of their times.
    origin: Option<Stopwatch>,
}

struct Timing {
    origin: Stopwatch,
    reached: StageTimes,
}

#[derive(Default)]
struct State {
    /// For each wait: the number that the caller gave it, and its result once it has ended.
    waits: Vec<(usize, Option<Result<(), NotDurable>>)>,
    pending: usize,
    waker: Option<Waker>,
    is_abandoned: bool,
    timing: Option<Box<Timing>>,
}

impl State {
    /// Records that a wait has reached the stages after `from`, up to `to`.
    fn advance(&mut self, from: Stage, to: Stage) {
        if let Some(timing) = &mut self.timing {
            timing.reached[from as usize + 1..=to as usize].fill(timing.origin.elapsed());
        }
    }
}

/// The handle with which a partition completes one wait of a request. Dropping it without a result reports a broker shutdown.
pub(super) struct Ack {
    state: Option<Arc<Mutex<State>>>,
    slot: usize,
    /// [`Stage::Ended`] from the beginning if the stages are not timed.
    stage: Stage,
}

impl Acks {
    /// With an `origin`, the stages of the waits are timed from it.
    pub(crate) fn timed_from(origin: Option<Stopwatch>) -> Acks {
        Acks { state: None, origin }
    }

    /// `None` unless the stages are timed, and every wait has ended.
    pub(crate) fn stage_times(&self) -> Option<StageTimes> {
        let state = self.origin.and(self.state.as_ref())?.lock();
        state.timing.as_ref().filter(|_| state.pending == 0).map(|timing| timing.reached)
    }

    /// Adds a wait, whose failure is reported under `number`.
    pub(super) fn add(&mut self, number: usize) -> Ack {
        let shared = self.state.get_or_insert_default();
        let mut state = shared.lock();
        state.pending += 1;
        state.waits.push((number, None));
        if let Some(origin) = self.origin {
            state.timing.get_or_insert_with(|| Box::new(Timing { origin, reached: [origin.elapsed(); _] }));
        }
        let stage = if self.origin.is_some() { Stage::Appended } else { Stage::Ended };
        Ack { state: Some(shared.clone()), slot: state.waits.len() - 1, stage }
    }

    /// Whether no wait was added: every append was acknowledged at once, without an error.
    pub(crate) fn is_empty(&self) -> bool {
        self.state.is_none()
    }

    /// Returns when every wait has its result.
    pub(crate) async fn ended(&self) {
        let Some(state) = &self.state else { return };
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

    /// Waits for every result, and returns the numbers of the failed waits.
    pub(crate) async fn failed(self) -> Vec<usize> {
        self.ended().await;
        self.into_failures().into_iter().map(|(number, _)| number).collect()
    }

    /// The failed waits, each with the number that the caller gave it. A wait that has no result yet counts as timed out.
    pub(crate) fn into_failures(self) -> Vec<(usize, NotDurable)> {
        let Some(state) = &self.state else { return Vec::new() };
        let failure = |(number, result): &(usize, Option<Result<(), NotDurable>>)| {
            Some((*number, result.clone().unwrap_or(Err(NotDurable::TimedOut)).err()?))
        };
        state.lock().waits.iter().filter_map(failure).collect()
    }
}

impl Drop for Acks {
    fn drop(&mut self) {
        if let Some(state) = &self.state {
            let mut state = state.lock();
            // Free the state here, because a partition may keep its `Ack` for a long time.
            *state = State { is_abandoned: true, ..State::default() };
        }
    }
}

impl Ack {
    /// Whether the request has timed out, or lost its connection.
    pub(super) fn is_abandoned(&self) -> bool {
        self.state.as_ref().is_none_or(|state| state.lock().is_abandoned)
    }

    #[inline]
    pub(super) fn reach(&mut self, stage: Stage) {
        if self.stage < stage
            && let Some(state) = &self.state
        {
            state.lock().advance(std::mem::replace(&mut self.stage, stage), stage);
        }
    }

    pub(super) fn end(&mut self, result: Result<(), NotDurable>) {
        self.reach(Stage::Ended);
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

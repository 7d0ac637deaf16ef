//! The order in which members get the records of a share partition.
//!
//! A member that finds nothing joins the partition's queue, and its session does not visit the partition again until it
//! is notified. When records become available, only the first waiting member is woken. It has the *turn*: others do not
//! overtake it, and it passes the turn on if it leaves records.

use std::collections::VecDeque;
use std::sync::Arc;

use jackdaw_broker_core::share::partition::Owner;
pub(crate) use jackdaw_protocol::PartitionId;
use parking_lot::Mutex;
use tokio::sync::Notify;

/// Where share partitions notify a session.
pub(crate) struct Inbox {
    pub(crate) owner: Owner,
    state: Mutex<Notices>,
}

#[derive(Default)]
struct Notices {
    ready: Vec<PartitionId>,
    /// Set while a fetch waits and is being polled, so that it will use a turn at once.
    waiting: Option<Arc<Notify>>,
}

impl Inbox {
    pub(super) fn new(owner: Owner) -> Inbox {
        Inbox { owner, state: Mutex::default() }
    }

    /// Marks a partition as ready, and returns whether that woke a fetch.
    fn notify(&self, partition: PartitionId) -> bool {
        let mut state = self.state.lock();
        state.ready.push(partition);
        state.waiting.as_ref().inspect(|fetch| fetch.notify_one()).is_some()
    }

    pub(super) fn take_ready(&self) -> Vec<PartitionId> {
        std::mem::take(&mut self.state.lock().ready)
    }

    /// Replaces the waiting fetch, and wakes the previous one.
    pub(super) fn set_waiting(&self, fetch: Option<Arc<Notify>>) {
        if let Some(previous) = std::mem::replace(&mut self.state.lock().waiting, fetch) {
            previous.notify_one();
        }
    }
}

/// The queue of one share partition.
#[derive(Default)]
pub(super) struct Turns {
    queue: VecDeque<Arc<Inbox>>,
    turn: Option<Owner>,
    /// New sessions that wait for the next verification of the share partition's state.
    held: Vec<Arc<Inbox>>,
    /// New sessions that join the queue when the verification in flight ends.
    verifying: Vec<Arc<Inbox>>,
}

impl Turns {
    /// Whether a member waits, and none has the turn.
    pub(super) fn can_offer(&self) -> bool {
        self.turn.is_none() && !self.queue.is_empty()
    }

    pub(super) fn belongs_to_another(&self, owner: Owner) -> bool {
        self.turn.is_some_and(|turn| turn != owner)
    }

    pub(super) fn join(&mut self, inbox: &Arc<Inbox>) {
        if !self.queue.iter().any(|queued| queued.owner == inbox.owner) {
            self.queue.push_back(inbox.clone());
        }
    }

    pub(super) fn hold(&mut self, inbox: &Arc<Inbox>) {
        self.held.push(inbox.clone());
    }

    pub(super) fn is_held(&self, owner: Owner) -> bool {
        self.held.iter().chain(&self.verifying).any(|held| held.owner == owner)
    }

    /// A verification covers only the sessions that were held before it began.
    pub(super) fn begin_verification(&mut self) {
        self.verifying.append(&mut self.held);
    }

    pub(super) fn admit_verified(&mut self) {
        self.queue.extend(self.verifying.drain(..));
    }

    pub(super) fn leave(&mut self, owner: Owner) {
        self.held.retain(|held| held.owner != owner);
        self.verifying.retain(|held| held.owner != owner);
        self.queue.retain(|queued| queued.owner != owner);
        self.end_turn(owner);
    }

    /// Returns whether `owner` had the turn.
    pub(super) fn end_turn(&mut self, owner: Owner) -> bool {
        self.turn.take_if(|turn| *turn == owner).is_some()
    }

    /// Gives the turn to the first member that waits. Those before it visit the partition with their next fetch.
    pub(super) fn offer(&mut self, partition: PartitionId) {
        while self.turn.is_none()
            && let Some(inbox) = self.queue.pop_front()
        {
            self.turn = inbox.notify(partition).then_some(inbox.owner);
        }
    }

    pub(super) fn notify_all(&mut self, partition: PartitionId) {
        for inbox in self.queue.drain(..).chain(self.verifying.drain(..)).chain(self.held.drain(..)) {
            inbox.notify(partition);
        }
    }
}

#[cfg(test)]
mod tests;

//! The partitions of one share session. A fetch visits only the *pending* ones; the others have the session in their queues.

use std::collections::{HashMap, HashSet, VecDeque};
use std::sync::{Arc, Weak};

use jackdaw_broker_core::share::partition::Owner;
use parking_lot::{Mutex, MutexGuard};
use tokio::sync::Notify;

use super::partition::{Attachment, LedPartition, SessionEnd};
use super::turns::{Inbox, PartitionId};

pub(crate) struct Session {
    pub(crate) inbox: Arc<Inbox>,
    state: Mutex<SessionState>,
}

pub(crate) struct SessionState {
    inbox: Arc<Inbox>,
    slots: HashMap<PartitionId, Slot>,
    /// A visited partition moves to the back, so that none starves.
    pending: VecDeque<PartitionId>,
    /// The partitions that have notified this session, and may have given it their turn.
    notified: Vec<PartitionId>,
    /// Partitions that left the session, in which the member may still hold locks.
    forgotten: HashMap<PartitionId, Weak<LedPartition>>,
    /// The number of the only fetch that may acquire records.
    fetch: u64,
    is_closed: bool,
}

#[derive(Default)]
struct Slot {
    attachment: Option<Attachment>,
    is_pending: bool,
}

impl Session {
    pub(crate) fn new(owner: Owner) -> Arc<Session> {
        let inbox = Arc::new(Inbox::new(owner));
        let state = SessionState {
            inbox: inbox.clone(),
            slots: HashMap::new(),
            pending: VecDeque::new(),
            notified: Vec::new(),
            forgotten: HashMap::new(),
            fetch: 0,
            is_closed: false,
        };
        Arc::new(Session { inbox, state: Mutex::new(state) })
    }

    pub(crate) fn lock(&self) -> MutexGuard<'_, SessionState> {
        self.state.lock()
    }
}

impl SessionState {
    /// Begins a fetch and returns its number. An earlier fetch that still waits responds without records.
    pub(crate) fn begin_fetch(&mut self) -> u64 {
        self.stop_waiting(self.fetch);
        self.fetch += 1;
        self.fetch
    }

    pub(crate) fn may_acquire(&self, fetch: u64) -> bool {
        self.fetch == fetch && !self.is_closed
    }

    /// From now on, partitions give this session their turn and notify `wakeup`.
    pub(crate) fn start_waiting(&mut self, fetch: u64, wakeup: &Arc<Notify>) {
        if self.may_acquire(fetch) {
            self.inbox.set_waiting(Some(wakeup.clone()));
        }
    }

    pub(crate) fn stop_waiting(&mut self, fetch: u64) {
        if self.fetch == fetch {
            self.inbox.set_waiting(None);
            self.collect_pending();
            self.pass_turns();
        }
    }

    pub(crate) fn partition_count(&self) -> usize {
        self.slots.len()
    }

    /// The partitions that use memory, including forgotten ones.
    pub(crate) fn retained_count(&self) -> usize {
        self.slots.len() + self.forgotten.len()
    }

    /// Adds partitions, and then forgets others. A full request forgets all that it does not name.
    pub(crate) fn update(&mut self, added: &[PartitionId], mut forgotten: Vec<PartitionId>, is_full: bool) {
        if self.is_closed {
            return;
        }
        if is_full {
            let added: HashSet<_> = added.iter().collect();
            forgotten.extend(self.slots.keys().filter(|id| !added.contains(id)));
        }
        for &id in added {
            self.slots.entry(id).or_default();
            self.keep_pending(id);
        }
        if forgotten.is_empty() {
            return;
        }
        self.forgotten.retain(|_, led| led.strong_count() > 0);
        for id in forgotten {
            if let Some(attachment) = self.slots.remove(&id).and_then(|slot| slot.attachment) {
                self.forgotten.insert(id, Arc::downgrade(&attachment.led));
            }
        }
        self.pending.retain(|id| self.slots.contains_key(id));
        // The limit counts partitions, so the capacity of forgotten ones must be released.
        self.slots.shrink_to(2 * self.slots.len());
        self.pending.shrink_to(2 * self.slots.len());
        self.forgotten.shrink_to(2 * self.forgotten.len());
    }

    /// Makes the partitions that have notified this session pending, and returns how many are pending.
    pub(crate) fn collect_pending(&mut self) -> usize {
        for id in self.inbox.take_ready() {
            self.keep_pending(id);
            self.notified.push(id);
        }
        self.pending.len()
    }

    /// Removes the next pending partition. Its attachment is `None` until the caller sets it.
    pub(crate) fn next_pending(&mut self) -> Option<(PartitionId, &mut Option<Attachment>)> {
        let id = self.pending.pop_front()?;
        let slot = self.slots.get_mut(&id)?;
        slot.is_pending = false;
        Some((id, &mut slot.attachment))
    }

    pub(crate) fn keep_pending(&mut self, id: PartitionId) {
        if let Some(slot) = self.slots.get_mut(&id).filter(|slot| !slot.is_pending) {
            slot.is_pending = true;
            self.pending.push_back(id);
        }
    }

    /// Passes on the turns that a round did not use.
    pub(crate) fn pass_turns(&mut self) {
        for id in self.notified.drain(..) {
            if let Some(attachment) = self.slots.get(&id).and_then(|slot| slot.attachment.as_ref()) {
                attachment.led.pass_turn(self.inbox.owner);
            }
        }
    }

    /// Releases the member's records. A fetch that waits responds without records.
    pub(crate) fn close(&mut self, end: SessionEnd, now_ms: u64) {
        self.is_closed = true;
        self.inbox.set_waiting(None);
        self.pending.clear();
        for led in self.forgotten.drain().filter_map(|(_, led)| led.upgrade()) {
            led.release(self.inbox.owner, end, now_ms);
        }
        for attachment in self.slots.drain().filter_map(|(_, slot)| slot.attachment) {
            attachment.led.release(self.inbox.owner, end, now_ms);
        }
    }
}

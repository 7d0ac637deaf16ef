//! How far this node has put the metadata into effect, for the callers that wait for it.

use std::collections::HashSet;
use std::time::Duration;

use parking_lot::{Condvar, Mutex};
use uuid::Uuid;

/// The published version, and the topics whose logs do not match it yet.
#[derive(Default)]
pub(super) struct Published {
    state: Mutex<State>,
    changed: Condvar,
}

#[derive(Default)]
struct State {
    version: u64,
    closed: bool,
    /// Topics with logs that are still to be created or deleted.
    pending: HashSet<Uuid>,
}

impl Published {
    /// Records a publication. `topics` are those that it changed, each with whether it has pending logs.
    pub(super) fn advance(&self, version: u64, topics: impl Iterator<Item = (Uuid, bool)>) {
        let mut state = self.state.lock();
        state.version = version;
        for (id, is_pending) in topics {
            match is_pending {
                true => state.pending.insert(id),
                false => state.pending.remove(&id),
            };
        }
        if state.pending.is_empty() {
            state.pending.shrink_to_fit();
        }
        drop(state);
        self.changed.notify_all();
    }

    pub(super) fn version(&self) -> u64 {
        self.state.lock().version
    }

    /// Waits until that version is published.
    pub(super) fn wait_for_version(&self, version: u64, timeout: Option<Duration>) {
        self.wait_while(timeout, |state| state.version < version);
    }

    /// Waits until the logs of these topics are created or deleted as published, or have failed.
    pub(super) fn wait_for_logs(&self, topics: &[Uuid], timeout: Option<Duration>) {
        self.wait_while(timeout, |state| topics.iter().any(|id| state.pending.contains(id)));
    }

    /// Like [`Published::wait_for_logs`], for all topics.
    pub(super) fn wait_for_all_logs(&self, timeout: Option<Duration>) {
        self.wait_while(timeout, |state| !state.pending.is_empty());
    }

    /// Ends all waits, for shutdown.
    pub(super) fn close(&self) {
        self.state.lock().closed = true;
        self.changed.notify_all();
    }

    fn wait_while(&self, timeout: Option<Duration>, waits: impl Fn(&State) -> bool) {
        let waits = |state: &mut State| !state.closed && waits(state);
        let mut state = self.state.lock();
        match timeout {
            Some(timeout) => _ = self.changed.wait_while_for(&mut state, waits, timeout),
            None => self.changed.wait_while(&mut state, waits),
        }
    }
}

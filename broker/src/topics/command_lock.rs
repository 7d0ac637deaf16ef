//! Serializes metadata commands, in the order of their arrival. The liveness check needs the age of the oldest unfinished command,
//! because heartbeats can wait after a request in this queue.

use std::collections::BTreeMap;
use std::time::Duration;

use parking_lot::{Condvar, Mutex};

use super::command_group::CommandGroup;

/// Admits one command at a time.
#[derive(Default)]
pub(super) struct CommandLock {
    state: Mutex<State>,
    released: Condvar,
}

#[derive(Default)]
struct State {
    /// The sequence numbers of the next arrival, and of the holder.
    next: u64,
    holder: u64,
    /// What the last holder has left for the next one to commit.
    group: Option<CommandGroup>,
    /// The arrival times of the unfinished commands, by sequence number.
    arrivals: BTreeMap<u64, Duration>,
}

/// Holds the lock until it is dropped or handed over, and counts its command as unfinished until it is dropped.
pub(super) struct CommandGuard<'a> {
    lock: &'a CommandLock,
    sequence: u64,
}

impl CommandLock {
    /// Waits for the lock, for a command that arrives `now` by the monotonic clock. The caller must commit the returned group, or
    /// hand it over.
    pub(super) fn acquire(&self, now: Duration) -> (CommandGuard<'_>, Option<CommandGroup>) {
        let mut state = self.state.lock();
        let sequence = state.next;
        state.next += 1;
        state.arrivals.insert(sequence, now);
        self.released.wait_while(&mut state, |state| state.holder != sequence);
        (CommandGuard { lock: self, sequence }, state.group.take())
    }

    /// How many commands wait for the lock. A waiter never gives up.
    pub(super) fn waiters(&self) -> u64 {
        let state = self.state.lock();
        state.next.saturating_sub(state.holder + 1)
    }

    /// The arrival time of the oldest unfinished command.
    pub(super) fn oldest(&self) -> Option<Duration> {
        self.state.lock().arrivals.first_key_value().map(|(_, arrived)| *arrived)
    }
}

impl CommandGuard<'_> {
    /// Releases the lock unless that was done, and leaves `group` to its next holder. With a group, a command must be waiting.
    pub(super) fn hand_over(&self, group: Option<CommandGroup>) {
        let mut state = self.lock.state.lock();
        if state.holder == self.sequence {
            (state.holder, state.group) = (self.sequence + 1, group);
            self.lock.released.notify_all();
        }
    }
}

impl Drop for CommandGuard<'_> {
    fn drop(&mut self) {
        self.lock.state.lock().arrivals.remove(&self.sequence);
        self.hand_over(None);
    }
}

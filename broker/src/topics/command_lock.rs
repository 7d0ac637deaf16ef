//! Serializes metadata commands, each until the quorum has applied it. The liveness check needs the age of the oldest
//! queued command, because heartbeats can wait behind a request in this queue.

use std::collections::BTreeMap;
use std::time::Duration;

use parking_lot::{Mutex, MutexGuard};

/// One command at a time.
#[derive(Default)]
pub(super) struct Turns {
    one: Mutex<()>,
    /// When those came who have their turn or wait for it, the oldest first.
    came: Mutex<BTreeMap<u64, Duration>>,
}

/// A command's turn, until it is dropped.
pub(super) struct Turn<'a> {
    turns: &'a Turns,
    place: u64,
    _one: MutexGuard<'a, ()>,
}

impl Turns {
    /// Waits for the turn of a command that comes `now`, by the monotonic clock.
    pub(super) fn wait(&self, now: Duration) -> Turn<'_> {
        let place = {
            let mut came = self.came.lock();
            let place = came.last_key_value().map_or(0, |(last, _)| last + 1);
            came.insert(place, now);
            place
        };
        Turn { turns: self, place, _one: self.one.lock() }
    }

    /// When the oldest command came that has not ended.
    pub(super) fn oldest(&self) -> Option<Duration> {
        self.came.lock().first_key_value().map(|(_, came)| *came)
    }
}

impl Drop for Turn<'_> {
    fn drop(&mut self) {
        self.turns.came.lock().remove(&self.place);
    }
}

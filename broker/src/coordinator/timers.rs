//! Deadlines of one machine. Pure: time is a number of milliseconds that the caller brings.

use std::cmp::Reverse;
use std::collections::{BinaryHeap, HashMap};
use std::hash::Hash;

/// Which timers are set, and which is due first.
///
/// A heartbeat moves its member's deadline into the future, and almost every timer is moved many times before it fires.
/// So moving it later only changes `deadlines`; the entry in `queue` is found stale when its time comes, and only then put
/// where it belongs.
#[derive(Debug)]
pub(super) struct Timers<K> {
    deadlines: HashMap<K, Deadline>,
    queue: BinaryHeap<Reverse<(u64, K)>>,
}

impl<K: Ord> Default for Timers<K> {
    fn default() -> Timers<K> {
        Timers { deadlines: HashMap::new(), queue: BinaryHeap::new() }
    }
}

#[derive(Debug)]
struct Deadline {
    at_ms: u64,
    /// The earliest entry in the queue for this key.
    queued_ms: u64,
}

impl<K: Clone + Eq + Hash + Ord> Timers<K> {
    /// Sets or moves a timer.
    pub(super) fn set(&mut self, key: K, at_ms: u64) {
        match self.deadlines.get_mut(&key) {
            Some(deadline) if deadline.queued_ms <= at_ms => deadline.at_ms = at_ms,
            _ => {
                self.queue.push(Reverse((at_ms, key.clone())));
                self.deadlines.insert(key, Deadline { at_ms, queued_ms: at_ms });
            }
        }
    }

    /// Cancels a timer. Its entry stays in the queue until more than half of them are stale.
    pub(super) fn cancel(&mut self, key: &K) {
        self.deadlines.remove(key);
        if self.queue.len() > 64 && self.queue.len() > 2 * self.deadlines.len() {
            self.rebuild();
        }
    }

    fn rebuild(&mut self) {
        let entry = |(key, deadline): (&K, &mut Deadline)| {
            deadline.queued_ms = deadline.at_ms;
            Reverse((deadline.at_ms, key.clone()))
        };
        self.queue = self.deadlines.iter_mut().map(entry).collect();
    }

    /// Takes out one timer whose time has come.
    pub(super) fn pop_due(&mut self, now_ms: u64) -> Option<K> {
        while self.next_ms().is_some_and(|at_ms| at_ms <= now_ms) {
            let Reverse((queued_ms, key)) = self.queue.pop()?;
            let Some(deadline) = self.deadlines.get_mut(&key) else { continue };
            if deadline.queued_ms != queued_ms {
                continue;
            }
            if deadline.at_ms > now_ms {
                deadline.queued_ms = deadline.at_ms;
                self.queue.push(Reverse((deadline.at_ms, key)));
                continue;
            }
            self.deadlines.remove(&key);
            return Some(key);
        }
        None
    }

    /// When to look again; not later than the next deadline.
    pub(super) fn next_ms(&self) -> Option<u64> {
        self.queue.peek().map(|Reverse((at_ms, _))| *at_ms)
    }
}

#[cfg(test)]
mod tests;

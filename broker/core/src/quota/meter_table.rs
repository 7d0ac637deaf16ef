//! The meters of all clients that have a quota. The table is bounded, however many client ids appear.

use std::collections::HashMap;
use std::hash::{BuildHasher, RandomState};

use super::meter::{Meter, Windows};
use super::rules::Who;

/// Stands for all who find no room of their own.
const OTHERS: &str = "(others)";

/// Bytes of a name that are kept, to be shown.
const SHOWN_BYTES: usize = 256;

fn shown(name: &str) -> Box<str> {
    name[..name.floor_char_boundary(SHOWN_BYTES)].into()
}

/// A meter, and whose it is: names as far as they are shown.
#[derive(Debug)]
pub struct Entry<M> {
    pub user: Box<str>,
    pub client_id: Box<str>,
    /// The quota when it was used last.
    pub limit: f64,
    /// Milliseconds for which it had to wait, all together.
    pub throttled_ms: u64,
    pub meter: M,
}

/// Meters by user and client id.
#[derive(Debug)]
pub struct Book<M> {
    room: usize,
    windows: Windows,
    /// Names come from clients: the keys are hashes that nobody outside can choose.
    hasher: RandomState,
    entries: HashMap<u64, Entry<M>>,
}

impl<M: Meter> Book<M> {
    pub fn new(room: usize, windows: Windows) -> Book<M> {
        Book { room, windows, hasher: RandomState::new(), entries: HashMap::new() }
    }

    /// The meter that a quota names. See [`Book::entry_of`].
    pub fn entry(&mut self, who: Who<'_>, limit: f64) -> &mut Entry<M> {
        self.entry_of(who.user, who, limit)
    }

    /// The meter `who` for a request of `user`. When the book is full, the new client ids of a user share one meter, so that a user
    /// who varies the client id does not get others throttled. At twice the capacity, further users share one meter too.
    pub(super) fn entry_of(&mut self, user: &str, who: Who<'_>, limit: f64) -> &mut Entry<M> {
        let (mut key, mut named) = (self.hasher.hash_one(who), who);
        for (capacity, user) in [(self.room, user), (self.room.saturating_mul(2), OTHERS)] {
            if self.entries.len() >= capacity && !self.entries.contains_key(&key) {
                named = Who { user, client_id: OTHERS };
                key = self.hasher.hash_one(named);
            }
        }
        let entry = self.entries.entry(key).or_insert_with(|| Entry {
            user: shown(named.user),
            client_id: shown(named.client_id),
            limit,
            throttled_ms: 0,
            meter: M::default(),
        });
        entry.limit = limit;
        entry
    }

    /// Forgets those who used nothing of late.
    pub fn sweep(&mut self, now_ms: u64) {
        let windows = self.windows;
        self.entries.retain(|_, entry| !entry.meter.is_idle(now_ms, windows, entry.limit));
        if self.entries.is_empty() {
            self.entries = HashMap::new();
        }
    }

    pub fn entries(&mut self) -> impl Iterator<Item = &mut Entry<M>> {
        self.entries.values_mut()
    }

    /// How many have one.
    #[cfg(test)]
    pub fn count(&self) -> usize {
        self.entries.len()
    }
}

#[cfg(test)]
mod tests;

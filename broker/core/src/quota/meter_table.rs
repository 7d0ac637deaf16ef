//! The meters of all clients that have a quota. The table is bounded, however many client ids appear.

use std::collections::HashMap;
use std::hash::{BuildHasher, RandomState};
use std::sync::atomic::{AtomicUsize, Ordering};

use parking_lot::Mutex;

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
pub(crate) struct Entry<M> {
    pub user: Box<str>,
    pub client_id: Box<str>,
    /// The quota when it was used last.
    pub limit: f64,
    /// Milliseconds for which it had to wait, all together.
    pub throttled_ms: u64,
    pub meter: M,
}

impl<M: Meter> Entry<M> {
    fn new(who: Who<'_>, limit: f64) -> Entry<M> {
        Entry { user: shown(who.user), client_id: shown(who.client_id), limit, throttled_ms: 0, meter: M::default() }
    }
}

/// The meters that may serve `who` for a request of `user`, in order, each with the size of the table up to which it is created.
/// When the table is full, the new client ids of a user share one meter, so that a user who varies the client id does not get
/// others throttled. At twice the capacity, further users share one meter too.
fn candidates<'a>(user: &'a str, who: Who<'a>, capacity: usize) -> [(Who<'a>, usize); 2] {
    [(who, capacity), (Who { user, client_id: OTHERS }, capacity.saturating_mul(2))]
}

/// The meter of all clients for which no candidate exists or fits.
const OVERFLOW: Who<'static> = Who { user: OTHERS, client_id: OTHERS };

fn remove_idle<M: Meter>(entries: &mut HashMap<u64, Entry<M>>, now_ms: u64, windows: Windows) {
    entries.retain(|_, entry| !entry.meter.is_idle(now_ms, windows, entry.limit));
    if entries.is_empty() {
        *entries = HashMap::new();
    }
}

/// Meters by user and client id.
#[derive(Debug)]
pub(crate) struct Book<M> {
    room: usize,
    windows: Windows,
    /// Names come from clients: the keys are hashes that nobody outside can choose.
    hasher: RandomState,
    entries: HashMap<u64, Entry<M>>,
}

impl<M: Meter> Book<M> {
    pub(crate) fn new(room: usize, windows: Windows) -> Book<M> {
        Book { room, windows, hasher: RandomState::new(), entries: HashMap::new() }
    }

    /// The meter of `who`, or a shared one if the table is full.
    pub(crate) fn entry(&mut self, who: Who<'_>, limit: f64) -> &mut Entry<M> {
        let fits = |(named, capacity): &(Who<'_>, usize)| {
            self.entries.len() < *capacity || self.entries.contains_key(&self.hasher.hash_one(named))
        };
        let named = candidates(who.user, who, self.room).into_iter().find(fits).map_or(OVERFLOW, |(named, _)| named);
        let entry = self.entries.entry(self.hasher.hash_one(named)).or_insert_with(|| Entry::new(named, limit));
        entry.limit = limit;
        entry
    }

    /// Forgets those who used nothing of late.
    pub(crate) fn sweep(&mut self, now_ms: u64) {
        remove_idle(&mut self.entries, now_ms, self.windows);
    }

    /// How many have one.
    #[cfg(test)]
    pub(crate) fn count(&self) -> usize {
        self.entries.len()
    }
}

/// Locks of a [`ShardedMeters`].
const SHARDS: usize = 32;

/// One lock, in a cache line of its own.
#[repr(align(128))]
struct Shard<M>(Mutex<HashMap<u64, Entry<M>>>);

/// A [`Book`] that all request workers use at once: clients with different meters rarely share a lock. The capacity is that of
/// the whole table.
pub(super) struct ShardedMeters<M> {
    capacity: usize,
    windows: Windows,
    hasher: RandomState,
    /// The entries of all shards. Changes only under the lock of the shard concerned.
    len: AtomicUsize,
    shards: Box<[Shard<M>]>,
}

impl<M: Meter> ShardedMeters<M> {
    pub(super) fn new(capacity: usize, windows: Windows) -> ShardedMeters<M> {
        let shards = (0..SHARDS).map(|_| Shard(Mutex::default())).collect();
        ShardedMeters { capacity, windows, hasher: RandomState::new(), len: AtomicUsize::new(0), shards }
    }

    /// Runs `update` on the meter of `who` for a request of `user`, or on a shared one if the table is full.
    pub(super) fn with_entry<T>(
        &self,
        user: &str,
        who: Who<'_>,
        limit: f64,
        update: impl FnOnce(&mut Entry<M>) -> T,
    ) -> T {
        let mut candidates = candidates(user, who, self.capacity).into_iter();
        loop {
            let (named, capacity) = candidates.next().unwrap_or((OVERFLOW, usize::MAX));
            let key = self.hasher.hash_one(named);
            let mut shard = self.shards[key as usize % SHARDS].0.lock();
            let grow = |len: usize| (len < capacity).then(|| len + 1);
            let entry = match shard.get_mut(&key) {
                Some(entry) => entry,
                None if self.len.try_update(Ordering::Relaxed, Ordering::Relaxed, grow).is_ok() => {
                    shard.entry(key).or_insert_with(|| Entry::new(named, limit))
                }
                None => continue,
            };
            entry.limit = limit;
            return update(entry);
        }
    }

    /// Removes the idle meters.
    pub(super) fn sweep(&self, now_ms: u64) {
        if self.len.load(Ordering::Relaxed) == 0 {
            return;
        }
        for shard in &self.shards {
            let mut entries = shard.0.lock();
            let before = entries.len();
            remove_idle(&mut entries, now_ms, self.windows);
            self.len.fetch_sub(before - entries.len(), Ordering::Relaxed);
        }
    }

    /// The number of meters.
    #[cfg(test)]
    pub(super) fn count(&self) -> usize {
        self.len.load(Ordering::Relaxed)
    }

    /// Visits every meter, in no particular order.
    pub(super) fn for_each(&self, mut visit: impl FnMut(&mut Entry<M>)) {
        self.shards.iter().for_each(|shard| shard.0.lock().values_mut().for_each(&mut visit));
    }
}

#[cfg(test)]
mod tests;

//! The broker's state for batches of producers that their log does not know: which batches it has postponed, and how many
//! more producers fit into memory. `api/produce/first_batch.rs` decides with it.

use std::collections::BTreeMap;
use std::sync::atomic::{AtomicUsize, Ordering};

use parking_lot::Mutex;

/// How many postponed batches a broker remembers at least.
const POSTPONED_BATCHES: usize = 1 << 16;

/// A map by hash that keeps its `N` newest entries at least, and twice as many at most.
pub(crate) struct RecentMap<V, const N: usize> {
    young: BTreeMap<u64, V>,
    old: BTreeMap<u64, V>,
}

impl<V, const N: usize> Default for RecentMap<V, N> {
    fn default() -> Self {
        RecentMap { young: BTreeMap::new(), old: BTreeMap::new() }
    }
}

impl<V, const N: usize> RecentMap<V, N> {
    pub(crate) fn get(&self, key: u64) -> Option<&V> {
        self.young.get(&key).or_else(|| self.old.get(&key))
    }

    /// Returns whether it evicted other entries.
    pub(crate) fn insert(&mut self, key: u64, value: V) -> bool {
        self.young.insert(key, value);
        self.young.len() >= N && !std::mem::replace(&mut self.old, std::mem::take(&mut self.young)).is_empty()
    }
}

pub(crate) struct NewProducers {
    /// The hashes of postponed batches, to recognize a retry on another connection.
    pub(crate) postponed: Mutex<RecentMap<(), POSTPONED_BATCHES>>,
    /// How many producers have been admitted to logs since startup.
    admitted: AtomicUsize,
    /// The value of `admitted` at which the memory is full.
    full_at: AtomicUsize,
    /// A log with fewer producers admits one even then, so that a flood on one topic does not stop the others.
    reserved_per_log: AtomicUsize,
}

impl Default for NewProducers {
    fn default() -> NewProducers {
        NewProducers {
            postponed: Mutex::default(),
            admitted: AtomicUsize::new(0),
            full_at: AtomicUsize::new(usize::MAX),
            reserved_per_log: AtomicUsize::new(0),
        }
    }
}

impl NewProducers {
    /// Counts one more producer for a log that has `in_log`. Returns false if there is no memory for it.
    pub(crate) fn admit(&self, in_log: usize) -> bool {
        let fits = self.admitted() < self.full_at.load(Ordering::Relaxed)
            || in_log < self.reserved_per_log.load(Ordering::Relaxed);
        self.admitted.fetch_add(usize::from(fits), Ordering::Relaxed);
        fits
    }

    pub(crate) fn admitted(&self) -> usize {
        self.admitted.load(Ordering::Relaxed)
    }

    /// Admits producers until [`NewProducers::admitted`] reaches `full_at`, and then only to logs with fewer than
    /// `reserved_per_log`.
    pub(crate) fn set_capacity(&self, full_at: usize, reserved_per_log: usize) {
        self.reserved_per_log.store(reserved_per_log, Ordering::Relaxed);
        self.full_at.store(full_at, Ordering::Relaxed);
    }
}

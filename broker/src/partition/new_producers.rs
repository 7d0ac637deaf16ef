//! The broker's state for batches from producers that are unknown to the log: which of these batches the broker has postponed,
//! and how many more producers fit into memory. `api/produce/first_batch.rs` uses this state to decide whether to admit a batch.
//!
//! When active producers fill seven eighths of `producer.state.max.bytes`, two reserves of a sixteenth each remain: one for logs
//! with few producers, and one for principals with few producers. Logs do not store principals, so a principal's producer count
//! is an estimate: the producers admitted for it to each topic, scaled down to the producers that are still active in that topic.

use std::collections::{BTreeMap, HashMap};
use std::sync::Arc;

use jackdaw_broker_core::budget::Largest;
use jackdaw_security::Principal;
use parking_lot::Mutex;

/// A batch that may have a predecessor gets a retriable error once. A broker remembers at least this many of these
/// postponed batches, to accept their retries.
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

    /// Inserts an entry, and returns whether that evicted other entries.
    pub(crate) fn insert(&mut self, key: u64, value: V) -> bool {
        self.young.insert(key, value);
        self.young.len() >= N && !std::mem::replace(&mut self.old, std::mem::take(&mut self.young)).is_empty()
    }
}

/// How many more producers may be admitted.
#[derive(Clone, Copy)]
pub(crate) struct Capacity {
    /// The number of producers that may be admitted for any principal and any log.
    pub(crate) free: usize,
    /// `free` plus the reserve for principals. A principal may use the reserve while it has fewer producers than this number.
    pub(crate) with_reserve: usize,
    /// A log with fewer producers than this always admits a new one.
    pub(crate) reserved_per_log: usize,
    /// The producers that `producer.state.max.bytes` allows in all.
    pub(crate) limit: usize,
}

impl Default for Capacity {
    fn default() -> Capacity {
        Capacity { free: usize::MAX, with_reserve: usize::MAX, reserved_per_log: 0, limit: 0 }
    }
}

impl Capacity {
    fn consume(&mut self, producers: usize) {
        self.free = self.free.saturating_sub(producers);
        self.with_reserve = self.with_reserve.saturating_sub(producers);
    }
}

/// The estimated number of producers of one principal.
#[derive(Default)]
struct PrincipalProducers {
    total: usize,
    by_topic: HashMap<Arc<str>, usize>,
}

#[derive(Default)]
struct Admissions {
    /// The number of producers admitted since startup.
    count: usize,
    capacity: Capacity,
    by_principal: HashMap<Principal, PrincipalProducers>,
}

#[derive(Default)]
pub(crate) struct NewProducers {
    /// The hashes of postponed batches, to recognize a retry on another connection.
    pub(crate) postponed: Mutex<RecentMap<(), POSTPONED_BATCHES>>,
    admissions: Mutex<Admissions>,
}

impl NewProducers {
    /// Admits a new producer to a log of `topic` that already has `in_log` producers. Returns false if there is no memory for it.
    pub(crate) fn admit(&self, principal: Option<&Principal>, topic: &Arc<str>, in_log: usize) -> bool {
        let Admissions { count, capacity, by_principal } = &mut *self.admissions.lock();
        let held = || principal.and_then(|principal| by_principal.get(principal)).map_or(0, |held| held.total);
        if capacity.free == 0 && in_log >= capacity.reserved_per_log && held() >= capacity.with_reserve {
            return false;
        }
        *count += 1;
        capacity.consume(1);
        if let Some(principal) = principal {
            let held = by_principal.entry(principal.clone()).or_default();
            held.total += 1;
            *held.by_topic.entry(topic.clone()).or_default() += 1;
        }
        true
    }

    /// The active producers, and the limit. Producers that have become idle count until the next scan.
    pub(crate) fn usage(&self) -> (usize, usize) {
        let Capacity { free, limit, .. } = self.admissions.lock().capacity;
        ((limit - limit / 8).saturating_sub(free), limit)
    }

    /// How many producers have been admitted to logs since startup.
    pub(crate) fn admitted(&self) -> usize {
        self.admissions.lock().count
    }

    /// Applies a scan that began at this value of [`NewProducers::admitted`], and found the `active` producers of each topic.
    pub(crate) fn update(&self, admitted: usize, scanned: Capacity, active: &HashMap<&str, usize>) {
        let Admissions { count, capacity, by_principal } = &mut *self.admissions.lock();
        *capacity = scanned;
        capacity.consume(*count - admitted);
        let mut counted: HashMap<Arc<str>, usize> = HashMap::new();
        for (topic, producers) in by_principal.values().flat_map(|held| &held.by_topic) {
            *counted.entry(topic.clone()).or_default() += producers;
        }
        by_principal.retain(|_, held| {
            held.by_topic.retain(|topic, producers| {
                let (active, counted) = (active.get(&**topic).copied().unwrap_or(0), counted[topic]);
                *producers = producers.saturating_mul(active.min(counted)) / counted;
                *producers > 0
            });
            held.total = held.by_topic.values().sum();
            held.total > 0
        });
    }

    /// The principals with the most producers.
    pub(crate) fn largest(&self) -> Largest {
        let mut largest = Largest::default();
        for (principal, held) in &self.admissions.lock().by_principal {
            largest.offer(&principal.to_string(), held.total);
        }
        largest
    }
}

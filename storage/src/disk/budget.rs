//! A limit on kernel resources (maps, descriptors), which evicts the least recently used.

use std::collections::VecDeque;
use std::sync::atomic::{AtomicBool, AtomicUsize, Ordering};
use std::sync::{Arc, Weak};

use arc_swap::ArcSwapOption;
use parking_lot::Mutex;

/// Holds one resource. A clone of its `Arc` keeps the resource alive after its eviction.
pub(crate) struct Slot<T> {
    value: ArcSwapOption<T>,
    used: AtomicBool,
    /// It must not be evicted: a file with unsynced bytes must stay open to see the error of its sync.
    pinned: AtomicBool,
}

impl<T> Slot<T> {
    pub(crate) fn empty() -> Arc<Slot<T>> {
        Arc::new(Slot { value: ArcSwapOption::empty(), used: AtomicBool::new(false), pinned: AtomicBool::new(false) })
    }

    /// The resource; counts as a use.
    pub(crate) fn get(&self) -> Option<Arc<T>> {
        let value = self.value.load_full()?;
        if !self.used.load(Ordering::Relaxed) {
            self.used.store(true, Ordering::Relaxed);
        }
        Some(value)
    }

    pub(crate) fn pin(&self, pinned: bool) {
        if self.pinned.load(Ordering::Relaxed) != pinned {
            self.pinned.store(pinned, Ordering::Relaxed);
        }
    }

    pub(crate) fn is_pinned(&self) -> bool {
        self.pinned.load(Ordering::Relaxed)
    }

    pub(crate) fn clear(&self) {
        self.value.store(None);
    }
}

/// A ring of slots with clock eviction: a slot that was used since the last sweep survives the next one.
pub(crate) struct Budget<T> {
    limit: usize,
    ring: Mutex<VecDeque<Weak<Slot<T>>>>,
    /// Length of the ring, readable without its lock.
    len: AtomicUsize,
    /// The resources that are held outside the ring.
    leases: Arc<()>,
}

/// Counts one resource that its holder releases by itself, until it is dropped.
pub(crate) struct Lease {
    _count: Arc<()>,
}

/// The most slots that one admission scans. If most are pinned, the budget is exceeded until a caller of [`Budget::is_over`]
/// syncs them.
const SWEEP_MAX: usize = 64;
/// Smaller batches would share too few syncs.
const BATCH_MIN: usize = 64;

impl<T> Budget<T> {
    pub(crate) fn new(limit: usize) -> Budget<T> {
        Budget {
            limit: limit.max(1),
            ring: Mutex::new(VecDeque::new()),
            len: AtomicUsize::new(0),
            leases: Arc::default(),
        }
    }

    /// `None` if leases would take more than half of the budget.
    pub(crate) fn lease(&self) -> Option<Lease> {
        (self.leased() < self.limit / 2).then(|| Lease { _count: Arc::clone(&self.leases) })
    }

    fn leased(&self) -> usize {
        Arc::strong_count(&self.leases) - 1
    }

    /// Puts `value` in the slot, unless another thread was faster. Returns the slot's value.
    pub(crate) fn admit(&self, slot: &Arc<Slot<T>>, value: Arc<T>) -> Arc<T> {
        let mut ring = self.ring.lock();
        if let Some(present) = slot.get() {
            return present;
        }
        slot.value.store(Some(Arc::clone(&value)));
        slot.used.store(true, Ordering::Relaxed);
        ring.push_back(Arc::downgrade(slot));
        self.sweep(&mut ring, SWEEP_MAX);
        value
    }

    /// Whether more is held than allowed, because too much of it is pinned.
    pub(crate) fn is_over(&self) -> bool {
        self.len.load(Ordering::Relaxed) + self.leased() > self.limit
    }

    /// Whether it is so far over its limit that nothing more should be pinned.
    #[inline]
    pub(crate) fn is_exhausted(&self) -> bool {
        self.len.load(Ordering::Relaxed).saturating_sub(self.limit) > self.limit / 4
    }

    /// How many resources one operation may hold at once. Work on more logs proceeds in such batches.
    pub(crate) fn batch_size(&self) -> usize {
        (self.limit / 8).max(BATCH_MIN)
    }

    /// Evicts down to the limit after slots were unpinned.
    pub(crate) fn shrink(&self) {
        let mut ring = self.ring.lock();
        let steps = ring.len() * 2;
        self.sweep(&mut ring, steps);
    }

    /// Evicts what was not used since the last call. The cost is linear in what is held.
    pub(crate) fn let_go_of_unused(&self) {
        self.evict_slots(|slot, _| !slot.used.swap(false, Ordering::Relaxed));
    }

    /// Evicts the values that match, unless they are pinned. The cost is linear in what is held.
    pub(crate) fn evict_where(&self, matches: impl Fn(&T) -> bool) {
        self.evict_slots(|_, value| matches(value));
    }

    fn evict_slots(&self, matches: impl Fn(&Slot<T>, &T) -> bool) {
        // Dropped after the lock is released: requests wait for that lock, and unmapping takes time.
        let mut evicted = Vec::new();
        let mut ring = self.ring.lock();
        ring.retain(|weak| {
            let Some(slot) = weak.upgrade() else { return false };
            let Some(value) = slot.value.load_full() else { return false };
            let stays = slot.pinned.load(Ordering::Relaxed) || !matches(&slot, &value);
            if !stays {
                slot.clear();
                evicted.push(value);
            }
            stays
        });
        self.len.store(ring.len(), Ordering::Relaxed);
    }

    /// The number of resources held.
    #[cfg(test)]
    pub(crate) fn held(&self) -> usize {
        let holds = |w: &Weak<Slot<T>>| w.upgrade().is_some_and(|s| s.value.load().is_some());
        self.ring.lock().iter().filter(|w| holds(w)).count()
    }

    fn sweep(&self, ring: &mut VecDeque<Weak<Slot<T>>>, steps: usize) {
        for _ in 0..steps {
            if ring.len() + self.leased() <= self.limit {
                break;
            }
            let Some(weak) = ring.pop_front() else { break };
            let Some(slot) = weak.upgrade() else { continue };
            if slot.value.load().is_none() {
                continue;
            }
            if slot.pinned.load(Ordering::Relaxed) || slot.used.swap(false, Ordering::Relaxed) {
                ring.push_back(weak);
            } else {
                slot.value.store(None);
            }
        }
        self.len.store(ring.len(), Ordering::Relaxed);
    }
}

#[cfg(test)]
mod tests;

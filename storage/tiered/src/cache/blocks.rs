//! The cache of blocks, with its byte budget.
//!
//! A block is charged before its download begins, and cannot be evicted while it is pinned. The download pins it until its
//! first read, and each reader pins it until the bytes are dropped. If the pinned blocks fill the budget, readers wait in order.

use std::collections::{BTreeMap, HashMap, VecDeque};
use std::sync::Arc;
use std::time::Duration;

use bytes::Bytes;
use parking_lot::Mutex;
use tokio::sync::{Notify, watch};

use super::{CacheStats, FAILURE_KEPT, Outcome, wait};
use crate::error::Result;
use crate::layout::names::{Kind, ObjectId, PartitionId};
use crate::layout::segment::{Block, SegmentRef};
use crate::store::Store;

/// How long a requested block stays pinned for a reader that stopped waiting and will retry.
const REQUESTED_PINNED: Duration = Duration::from_secs(1);
/// How long a block that was read ahead stays pinned for its reader.
const AHEAD_PINNED: Duration = Duration::from_secs(10);
/// The least that a block is charged, which covers the memory of its entry.
const MIN_CHARGE: usize = 4096;

#[derive(Clone, Copy, PartialEq, Eq, Hash)]
struct Key {
    partition: PartitionId,
    object: ObjectId,
    position: u64,
}

impl Key {
    fn of(partition: PartitionId, segment: &SegmentRef, block: &Block) -> Key {
        Key { partition, object: segment.id, position: block.position }
    }
}

fn charge(block: &Block) -> usize {
    (block.len as usize).max(MIN_CHARGE)
}

pub(crate) struct BlockCache {
    capacity: usize,
    state: Mutex<State>,
    /// The queue of readers that wait for budget. The first holds the lock.
    queue: tokio::sync::Mutex<()>,
    /// Wakes the first reader in the queue.
    unpinned: Notify,
}

#[derive(Default)]
struct State {
    entries: HashMap<Key, Entry>,
    /// The entries without pins, by when they lost the last one.
    evictable: BTreeMap<u64, Key>,
    releases: u64,
    /// The charge of all entries, and of those with pins.
    used: usize,
    pinned: usize,
    /// The charge of the blocks that are pinned by read-ahead, in all and for each partition that has any.
    ahead: usize,
    ahead_by_partition: HashMap<PartitionId, usize>,
    hits: u64,
    misses: u64,
}

struct Entry {
    outcome: Outcome<Bytes>,
    charge: usize,
    pins: usize,
    /// Its key in `evictable`, if it has no pins.
    released: u64,
    first_read: Arc<Notify>,
}

/// Keeps a block in the cache. It must not be dropped while the state is locked.
struct Pin {
    cache: Arc<BlockCache>,
    key: Key,
    is_ahead: bool,
}

/// A reader's claim on a block that may still be in flight.
struct Claim {
    pin: Pin,
    outcome: Outcome<Bytes>,
    first_read: Arc<Notify>,
}

/// A block that a download must provide.
struct Slot {
    block: Block,
    sender: watch::Sender<Option<Result<Bytes>>>,
    first_read: Arc<Notify>,
    pin: Pin,
}

/// The owner of the bytes that a reader gets.
struct PinnedBytes {
    bytes: Bytes,
    _pin: Pin,
}

impl AsRef<[u8]> for PinnedBytes {
    fn as_ref(&self) -> &[u8] {
        &self.bytes
    }
}

impl BlockCache {
    pub(crate) fn new(capacity: usize) -> BlockCache {
        BlockCache { capacity, state: Mutex::default(), queue: tokio::sync::Mutex::new(()), unpinned: Notify::new() }
    }

    pub(crate) fn stats(&self) -> CacheStats {
        let state = self.state.lock();
        CacheStats { capacity: self.capacity as u64, used: state.used as u64, hits: state.hits, misses: state.misses }
    }

    /// Returns the verified bytes of a block. They hold its share of the budget until they are dropped.
    pub(crate) async fn get(
        self: &Arc<Self>,
        store: &Store,
        partition: PartitionId,
        segment: &SegmentRef,
        block: Block,
    ) -> Result<Bytes> {
        let claim = match self.try_claim(store, partition, segment, block, !self.has_queue()) {
            Some(claim) => claim,
            None => {
                let _first = self.queue.lock().await;
                loop {
                    match self.try_claim(store, partition, segment, block, true) {
                        Some(claim) => break claim,
                        None => self.unpinned.notified().await,
                    }
                }
            }
        };
        let bytes = wait(claim.outcome).await?;
        claim.first_read.notify_one();
        Ok(Bytes::from_owner(PinnedBytes { bytes, _pin: claim.pin }))
    }

    /// The bytes that a reader of `partition` may have ahead of it: an equal share of half of the budget.
    pub(crate) fn read_ahead_share(&self, partition: PartitionId) -> usize {
        let state = self.state.lock();
        let others = state.ahead_by_partition.len() - usize::from(state.ahead_by_partition.contains_key(&partition));
        self.capacity / 2 / (others + 1)
    }

    /// Whether the block is cached or in flight.
    pub(crate) fn contains(&self, partition: PartitionId, segment: &SegmentRef, block: &Block) -> bool {
        self.state.lock().entries.contains_key(&Key::of(partition, segment, block))
    }

    /// Downloads consecutive blocks with one request, up to the first that is cached. Returns false and does nothing if there
    /// is no budget to spare.
    pub(crate) fn read_ahead(
        self: &Arc<Self>,
        store: &Store,
        partition: PartitionId,
        segment: &SegmentRef,
        blocks: &[Block],
    ) -> bool {
        let key = |block: &Block| Key::of(partition, segment, block);
        let mut state = self.state.lock();
        let missing = &blocks[..blocks.iter().take_while(|block| !state.entries.contains_key(&key(block))).count()];
        let needed: usize = missing.iter().map(charge).sum();
        if self.has_queue() || state.ahead + needed > self.capacity / 2 || !state.free(needed, self.capacity) {
            return false;
        }
        let slots: VecDeque<_> = missing.iter().map(|block| self.add(&mut state, key(block), *block, true)).collect();
        drop(state);
        download(store, partition, segment, slots);
        true
    }

    fn has_queue(&self) -> bool {
        self.queue.try_lock().is_err()
    }

    /// Pins a block. If it is missing, starts its download, provided that `may_download` is set and there is budget.
    fn try_claim(
        self: &Arc<Self>,
        store: &Store,
        partition: PartitionId,
        segment: &SegmentRef,
        block: Block,
        may_download: bool,
    ) -> Option<Claim> {
        let key = Key::of(partition, segment, &block);
        let mut guard = self.state.lock();
        let state = &mut *guard;
        let slot = if state.entries.contains_key(&key) {
            state.hits += 1;
            None
        } else if may_download && state.free(charge(&block), self.capacity) {
            state.misses += 1;
            Some(self.add(state, key, block, false))
        } else {
            return None;
        };
        let entry = state.entries.get_mut(&key).expect("the entry was found or added under this lock");
        if entry.pins == 0 {
            state.evictable.remove(&entry.released);
            state.pinned += entry.charge;
        }
        entry.pins += 1;
        let pin = Pin { cache: self.clone(), key, is_ahead: false };
        let claim = Claim { pin, outcome: entry.outcome.clone(), first_read: entry.first_read.clone() };
        drop(guard);
        download(store, partition, segment, slot.into_iter().collect());
        Some(claim)
    }

    /// Adds the entry of a missing block, pinned for its download.
    fn add(self: &Arc<Self>, state: &mut State, key: Key, block: Block, is_ahead: bool) -> Slot {
        let (sender, outcome) = watch::channel(None);
        let (charge, first_read) = (charge(&block), Arc::new(Notify::new()));
        state.entries.insert(key, Entry { outcome, charge, pins: 1, released: 0, first_read: first_read.clone() });
        state.used += charge;
        state.pinned += charge;
        if is_ahead {
            state.ahead += charge;
            *state.ahead_by_partition.entry(key.partition).or_default() += charge;
        }
        Slot { block, sender, first_read, pin: Pin { cache: self.clone(), key, is_ahead } }
    }
}

impl State {
    /// Evicts until `needed` bytes fit; false if the pinned blocks prevent that. A block that exceeds the whole budget fits
    /// into an empty cache, so that every batch can be read.
    fn free(&mut self, needed: usize, capacity: usize) -> bool {
        if self.pinned > 0 && self.pinned + needed > capacity {
            return false;
        }
        while self.used + needed > capacity
            && let Some((_, oldest)) = self.evictable.pop_first()
        {
            self.remove(&oldest);
        }
        true
    }

    fn remove(&mut self, key: &Key) {
        self.used -= self.entries.remove(key).map_or(0, |entry| entry.charge);
    }
}

impl Drop for Pin {
    fn drop(&mut self) {
        let mut guard = self.cache.state.lock();
        let state = &mut *guard;
        let Some(entry) = state.entries.get_mut(&self.key) else { return };
        if self.is_ahead
            && let Some(ahead) = state.ahead_by_partition.get_mut(&self.key.partition)
        {
            state.ahead -= entry.charge;
            *ahead -= entry.charge;
            if *ahead == 0 {
                state.ahead_by_partition.remove(&self.key.partition);
            }
        }
        entry.pins -= 1;
        if entry.pins > 0 {
            return;
        }
        state.pinned -= entry.charge;
        let is_loaded = matches!(*entry.outcome.borrow(), Some(Ok(_)));
        if is_loaded {
            state.releases += 1;
            entry.released = state.releases;
            state.evictable.insert(state.releases, self.key);
        } else {
            state.remove(&self.key);
        }
        drop(guard);
        self.cache.unpinned.notify_one();
    }
}

impl Slot {
    /// Passes the result to the readers, and keeps the block pinned until the first read or a timeout.
    fn fill(self, store: &Store, result: Result<Bytes>) {
        let Slot { sender, first_read, pin, .. } = self;
        let pinned_for = match result {
            Ok(_) if pin.is_ahead => AHEAD_PINNED,
            Ok(_) => REQUESTED_PINNED,
            Err(_) => FAILURE_KEPT,
        };
        sender.send_replace(Some(result));
        store.spawn(async move {
            let _ = tokio::time::timeout(pinned_for, first_read.notified()).await;
            drop(pin);
        });
    }
}

/// Starts one request for consecutive blocks. Each is available as soon as it has arrived and passed its checksum.
fn download(store: &Store, partition: PartitionId, segment: &SegmentRef, slots: VecDeque<Slot>) {
    let Some(start) = slots.front().map(|slot| slot.block.position) else { return };
    let lens: Vec<usize> = slots.iter().map(|slot| slot.block.len as usize).collect();
    let (key, object_len) = (partition.key(Kind::Segment, segment.id), segment.object_len());
    let slots = Arc::new(Mutex::new(slots));
    let deliver = {
        let (store, key, slots) = (store.clone(), key.clone(), slots.clone());
        move |bytes: Bytes| {
            let Some(slot) = slots.lock().pop_front() else { return };
            let result = slot.block.verify(&key, &bytes).inspect_err(|error| store.report(error));
            slot.fill(&store, result.map(|()| bytes));
        }
    };
    let owned = store.clone();
    store.spawn(async move {
        if let Err(error) = owned.get_pieces(&key, object_len, start, lens, deliver).await {
            owned.report(&error);
            slots.lock().drain(..).for_each(|slot| slot.fill(&owned, Err(error.clone())));
        }
    });
}

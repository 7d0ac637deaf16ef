//! The partitions that one client fetches: what it requested for each, what it was sent, and which ones to read next.
//!
//! Each partition has a *slot*, its index in the table. It is *pending* from the moment that the client adds or changes
//! it, or the caller [marks](Partitions::mark) it, until the caller [reports](Partitions::report) it as idle. A round
//! reads only the pending partitions.

use std::collections::HashMap;

use super::session::{Params, ReadSummary, TopicKey, Wanted};
use crate::metadata::names::MAX_NAME_LENGTH;

/// One partition of a client.
#[derive(Debug)]
pub struct Entry<T> {
    wanted: Wanted,
    /// The caller's state. It is reset when the entry gets another slot.
    pub state: T,
    high_watermark: i64,
    log_start_offset: i64,
    /// Partitions are served in ascending order of this number.
    order: u64,
    /// The slot of the partition that followed this one in the last full request.
    next: usize,
    is_pending: bool,
}

impl<T> Entry<T> {
    /// What the client requested.
    pub fn wanted(&self) -> &Wanted {
        &self.wanted
    }

    /// The high watermark that the client last accepted; -1 if none.
    pub fn high_watermark(&self) -> i64 {
        self.high_watermark
    }

    /// The log start offset that the client was last sent; -1 if none.
    pub fn log_start_offset(&self) -> i64 {
        self.log_start_offset
    }
}

/// The partitions of one client, each with a `T` of the caller's.
#[derive(Debug, Default)]
pub struct Partitions<T> {
    entries: Vec<Entry<T>>,
    slots: HashMap<(TopicKey, i32), usize>,
    /// May hold repeated and outdated slots until [`Partitions::pending`] removes them.
    pending: Vec<usize>,
    /// The slots in the order of the last full request.
    listing: Vec<usize>,
    next_order: u64,
    max_bytes: u64,
    oversized_names: usize,
}

fn max_bytes(params: &Params) -> u64 {
    u64::try_from(params.max_bytes).unwrap_or(0)
}

fn is_oversized(topic: &TopicKey) -> bool {
    matches!(topic, TopicKey::Name(name) if name.len() > MAX_NAME_LENGTH)
}

impl<T: Default> Partitions<T> {
    /// The number of partitions.
    pub fn len(&self) -> usize {
        self.entries.len()
    }

    /// Whether there is no partition.
    pub fn is_empty(&self) -> bool {
        self.entries.is_empty()
    }

    /// The sum of the partitions' own limits, in bytes.
    pub fn max_bytes(&self) -> u64 {
        self.max_bytes
    }

    /// Whether the table may outlive its request: it has a partition, and no name that is too long for a topic.
    pub fn may_be_cached(&self) -> bool {
        !self.is_empty() && self.oversized_names == 0
    }

    /// The entry in a slot. Panics unless the slot is below [`Partitions::len`].
    pub fn entry(&self, slot: usize) -> &Entry<T> {
        &self.entries[slot]
    }

    /// The request and the caller's state in a slot. Panics unless the slot is below [`Partitions::len`].
    pub fn entry_mut(&mut self, slot: usize) -> (&Wanted, &mut T) {
        let entry = &mut self.entries[slot];
        (&entry.wanted, &mut entry.state)
    }

    /// Adds a partition after all others, or updates its parameters. Returns whether its fetch offset advanced.
    pub fn put(&mut self, topic: &TopicKey, partition: i32, params: Params) -> bool {
        let slot = self.find_or_add(topic, partition, params);
        let has_advanced = params.fetch_offset > self.entries[slot].wanted.params.fetch_offset;
        self.update(slot, params);
        has_advanced
    }

    /// The slot of a partition, if it is in the table.
    pub fn slot(&self, topic: TopicKey, partition: i32) -> Option<usize> {
        self.slots.get(&(topic, partition)).copied()
    }

    /// Removes a partition, if it is in the table.
    pub fn forget(&mut self, topic: &TopicKey, partition: i32) {
        if let Some(&slot) = self.slots.get(&(topic.clone(), partition)) {
            self.remove(slot);
        }
    }

    /// Replaces the partitions by those of a full request, in its order. A partition that is named again with the same
    /// parameters keeps its state and does not become pending. One that is named twice is listed once.
    ///
    /// Clients repeat their order, or rotate it, so most partitions are found without hashing.
    pub fn replace<'a>(&mut self, request: impl IntoIterator<Item = (&'a TopicKey, i32, Params)>) {
        let first_order = self.next_order;
        let mut previous = self.listing.last().copied().filter(|slot| *slot < self.entries.len());
        self.listing.clear();
        for (topic, partition, params) in request {
            let is_named = |entry: &Entry<T>| entry.wanted.partition == partition && entry.wanted.topic == *topic;
            let guess = previous.map(|previous| self.entries[previous].next);
            let known = self.entries.len();
            let slot = match guess {
                Some(guess) if self.entries.get(guess).is_some_and(is_named) => guess,
                _ => self.find_or_add(topic, partition, params),
            };
            self.update(slot, params);
            if slot >= known || self.entries[slot].order < first_order {
                self.move_to_back(slot);
                self.listing.push(slot);
                if let Some(previous) = previous.replace(slot) {
                    self.entries[previous].next = slot;
                }
            }
        }
        if self.listing.len() < self.entries.len() {
            for slot in (0..self.entries.len()).rev() {
                if self.entries[slot].order < first_order {
                    self.remove(slot);
                }
            }
            self.listing = self.in_order();
        }
        if let (Some(&first), Some(&last)) = (self.listing.first(), self.listing.last()) {
            self.entries[last].next = first;
        }
    }

    /// The slots in the order of the last [`Partitions::replace`]. Valid until a partition is added or forgotten.
    pub fn listing(&self) -> &[usize] {
        &self.listing
    }

    /// All slots, in serving order.
    pub fn in_order(&self) -> Vec<usize> {
        let mut slots: Vec<usize> = (0..self.entries.len()).collect();
        slots.sort_unstable_by_key(|slot| self.entries[*slot].order);
        slots
    }

    /// Makes a partition pending. A slot that no longer exists is ignored.
    pub fn mark(&mut self, slot: usize) {
        if self.entries.get_mut(slot).is_some_and(|entry| !std::mem::replace(&mut entry.is_pending, true)) {
            self.pending.push(slot);
        }
    }

    /// The pending slots, in serving order.
    pub fn pending(&mut self) -> Vec<usize> {
        self.clean_pending();
        self.pending.clone()
    }

    /// Records what the client is sent for a partition, and returns whether an incremental response has to include it.
    /// The partition stays pending unless it `is_idle`.
    pub fn report(&mut self, slot: usize, summary: &ReadSummary, is_idle: bool) -> bool {
        let entry = &mut self.entries[slot];
        let is_unusable = summary.has_error || summary.has_redirect;
        let has_changed = summary.has_records
            || is_unusable
            || (entry.high_watermark, entry.log_start_offset) != (summary.high_watermark, summary.log_start_offset);
        // A client ignores the high watermark that comes with an error or a redirect, so it is sent again afterwards.
        entry.high_watermark = if is_unusable { -1 } else { summary.high_watermark };
        entry.log_start_offset = summary.log_start_offset;
        entry.is_pending &= !is_idle;
        has_changed
    }

    /// Serves a partition last from now on, so that it does not starve the others under `max_bytes`.
    pub fn move_to_back(&mut self, slot: usize) {
        self.entries[slot].order = self.next_order;
        self.next_order += 1;
    }

    fn clean_pending(&mut self) {
        let entries = &self.entries;
        self.pending.retain(|slot| entries.get(*slot).is_some_and(|entry| entry.is_pending));
        self.pending.sort_unstable_by_key(|slot| entries[*slot].order);
        self.pending.dedup();
    }

    fn find_or_add(&mut self, topic: &TopicKey, partition: i32, params: Params) -> usize {
        let new = self.entries.len();
        let slot = *self.slots.entry((topic.clone(), partition)).or_insert(new);
        if slot == new {
            self.entries.push(Entry {
                wanted: Wanted { topic: topic.clone(), partition, params },
                state: T::default(),
                high_watermark: -1,
                log_start_offset: -1,
                order: 0,
                next: 0,
                is_pending: false,
            });
            self.max_bytes += max_bytes(&params);
            self.oversized_names += usize::from(is_oversized(topic));
            self.move_to_back(slot);
            self.mark(slot);
        }
        slot
    }

    #[inline]
    fn update(&mut self, slot: usize, params: Params) {
        let entry = &mut self.entries[slot];
        let known = &mut entry.wanted.params;
        if *known != params {
            if known.current_leader_epoch != params.current_leader_epoch {
                // A follower discards a response of an earlier leader epoch, so it may lack the high watermark.
                entry.high_watermark = -1;
            }
            self.max_bytes = self.max_bytes - max_bytes(known) + max_bytes(&params);
            *known = params;
            self.mark(slot);
        }
    }

    /// The last entry takes the free slot, so that the table stays dense.
    fn remove(&mut self, slot: usize) {
        let Wanted { topic, partition, params } = self.entries.swap_remove(slot).wanted;
        self.max_bytes -= max_bytes(&params);
        self.oversized_names -= usize::from(is_oversized(&topic));
        self.slots.remove(&(topic, partition));
        if let Some(moved) = self.entries.get_mut(slot) {
            (moved.state, moved.is_pending) = (T::default(), false);
            self.slots.insert((moved.wanted.topic.clone(), moved.wanted.partition), slot);
            self.mark(slot);
        }
        // The memory limit counts partitions, so the capacity of forgotten ones must be released.
        if self.entries.capacity() > 4 * self.entries.len() + 64 {
            self.clean_pending();
            self.pending.shrink_to_fit();
            self.entries.shrink_to_fit();
            self.slots.shrink_to_fit();
            self.listing = Vec::new();
        }
    }
}

#[cfg(test)]
mod tests;

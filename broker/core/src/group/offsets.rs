//! The committed offsets of one group.

use std::collections::{BTreeMap, BTreeSet};
use std::sync::Arc;

use super::footprint;
use super::records::OffsetValue;
use crate::TopicPartition;
use crate::budget::Usage;

/// Topic → partition → what was committed last.
#[derive(Debug, Default)]
pub struct Offsets {
    topics: BTreeMap<Arc<str>, BTreeMap<i32, Committed>>,
    /// The number of offsets in all topics.
    count: usize,
    /// The estimated memory of `topics`.
    bytes: usize,
}

#[derive(Debug)]
struct Committed {
    value: OffsetValue,
    /// Position among all records applied to the shard. A transaction's offset takes effect when the transaction ends,
    /// and must not replace one that was committed after it was written.
    /// The highest bit is [`COPY`].
    sequence: u64,
}

/// Marks an offset that a mirror has copied. A field of its own would add 8 bytes to every offset.
const COPY: u64 = 1 << 63;

impl Offsets {
    /// There are none.
    pub fn is_empty(&self) -> bool {
        self.topics.is_empty()
    }

    /// Stores an offset, unless a later one is there.
    pub fn put(&mut self, topic: Arc<str>, partition: i32, value: OffsetValue, sequence: u64) {
        let topic_bytes = footprint::topic(&topic);
        let partitions = self.topics.entry(topic).or_insert_with(|| {
            self.bytes += topic_bytes;
            BTreeMap::new()
        });
        if partitions.get(&partition).is_none_or(|present| (present.sequence & !COPY) < sequence) {
            self.bytes += footprint::offset(&value.metadata);
            match partitions.insert(partition, Committed { value, sequence }) {
                Some(old) => self.bytes -= footprint::offset(&old.value.metadata),
                None => self.count += 1,
            }
        }
    }

    /// The estimated memory of the offsets. Each is charged for the id of its group, because deleting them builds all their
    /// tombstones at once, and each tombstone repeats the id.
    pub(super) fn bytes(&self, group: &str) -> usize {
        self.bytes + self.count * group.len()
    }

    /// How much [`Offsets::bytes`] grows when this offset is stored.
    pub(super) fn growth(&self, group: &str, topic: &str, partition: i32, value: &OffsetValue) -> usize {
        let new = footprint::offset(&value.metadata);
        match self.topics.get(topic).map(|partitions| partitions.get(&partition)) {
            Some(Some(old)) => new.saturating_sub(footprint::offset(&old.value.metadata)),
            Some(None) => new + group.len(),
            None => Offsets::first_of_topic(group, topic, value),
        }
    }

    /// The growth for a topic in which the group has no offset yet.
    pub(super) fn first_of_topic(group: &str, topic: &str, value: &OffsetValue) -> usize {
        footprint::topic(topic) + footprint::offset(&value.metadata) + group.len()
    }

    /// Marks an offset as a mirror's copy, until it is replaced.
    pub(super) fn mark_as_copy(&mut self, topic: &str, partition: i32) {
        if let Some(committed) = self.topics.get_mut(topic).and_then(|partitions| partitions.get_mut(&partition)) {
            committed.sequence |= COPY;
        }
    }

    /// Whether a mirror has copied this offset from its source.
    pub(super) fn is_copy(&self, topic: &str, partition: i32) -> bool {
        let committed = self.topics.get(topic).and_then(|partitions| partitions.get(&partition));
        committed.is_some_and(|committed| committed.sequence & COPY != 0)
    }

    /// The position of an offset among all records applied to the shard; 0 if it is missing.
    pub(super) fn sequence(&self, topic: &str, partition: i32) -> u64 {
        let committed = self.topics.get(topic).and_then(|partitions| partitions.get(&partition));
        committed.map_or(0, |committed| committed.sequence & !COPY)
    }

    /// Forgets an offset.
    pub fn remove(&mut self, topic: &str, partition: i32) {
        if let Some(partitions) = self.topics.get_mut(topic) {
            if let Some(old) = partitions.remove(&partition) {
                self.bytes -= footprint::offset(&old.value.metadata);
                self.count -= 1;
            }
            if partitions.is_empty() {
                self.bytes -= footprint::topic(topic);
                self.topics.remove(topic);
            }
        }
    }

    /// The offset of one partition.
    pub fn get(&self, topic: &str, partition: i32) -> Option<&OffsetValue> {
        self.topics.get(topic)?.get(&partition).map(|committed| &committed.value)
    }

    /// All of them.
    pub fn iter(&self) -> impl Iterator<Item = (&Arc<str>, i32, &OffsetValue)> {
        let of_topic = |(topic, partitions)| {
            let partitions: &BTreeMap<i32, Committed> = partitions;
            partitions.iter().map(move |(partition, committed)| (topic, *partition, &committed.value))
        };
        self.topics.iter().flat_map(of_topic)
    }

    /// All of them, topic by topic.
    pub fn by_topic(&self) -> impl Iterator<Item = (&Arc<str>, impl Iterator<Item = (i32, &OffsetValue)>)> {
        self.topics.iter().map(|(topic, partitions)| {
            (topic, partitions.iter().map(|(partition, committed)| (*partition, &committed.value)))
        })
    }
}

/// Offsets written inside transactions that have not ended: they become visible when a commit marker arrives and vanish
/// with an abort marker.
#[derive(Debug, Default)]
pub struct OpenTransactions {
    by_producer: BTreeMap<i64, BTreeMap<OffsetKey, Held>>,
    of_groups: BTreeMap<Arc<str>, OfGroup>,
}

/// What open transactions hold of one group.
#[derive(Debug, Default)]
struct OfGroup {
    producers: BTreeSet<i64>,
    /// The sum of [`Held::usage`].
    usage: Usage,
}

/// Group, topic and partition.
type OffsetKey = (Arc<str>, Arc<str>, i32);

#[derive(Debug)]
struct Held {
    value: OffsetValue,
    sequence: u64,
    /// Its own memory, and the stored bytes that are reserved for its commit.
    usage: Usage,
}

/// One offset of an open transaction.
#[derive(Debug)]
pub struct PendingOffset {
    /// The group.
    pub group: Arc<str>,
    /// The topic.
    pub topic: Arc<str>,
    /// The partition.
    pub partition: i32,
    /// What will be committed.
    pub value: OffsetValue,
    /// Position among all records applied to the shard.
    pub sequence: u64,
}

impl OpenTransactions {
    /// Stores a transaction's offset in place of its earlier one for that partition, and reserves `stored` bytes for the commit,
    /// which cannot be rejected.
    pub(super) fn put(&mut self, producer_id: i64, offset: PendingOffset, stored: usize) {
        let PendingOffset { group, topic, partition, value, sequence } = offset;
        let usage = Usage { stored, active: footprint::pending_offset(&group, &topic, &value.metadata) };
        let of_group = self.of_groups.entry(group.clone()).or_default();
        of_group.producers.insert(producer_id);
        let held = self.by_producer.entry(producer_id).or_default();
        let old = held.insert((group, topic, partition), Held { value, sequence, usage });
        of_group.usage = of_group.usage + usage - old.map(|old| old.usage).unwrap_or_default();
    }

    /// The estimated memory of a group's pending offsets, with their reservations; `None` if it has none.
    pub(super) fn usage(&self, group: &str) -> Option<Usage> {
        self.of_groups.get(group).map(|it| it.usage + Usage::active(it.producers.len() * footprint::TRANSACTION))
    }

    /// Whether the producer's transaction holds an offset of the group in `topic`.
    pub(super) fn hold_topic(&self, producer_id: i64, group: &Arc<str>, topic: &Arc<str>) -> bool {
        let place = |partition| (group.clone(), topic.clone(), partition);
        self.by_producer
            .get(&producer_id)
            .is_some_and(|held| held.range(place(i32::MIN)..=place(i32::MAX)).next().is_some())
    }

    /// The transaction ended: its offsets.
    pub fn end(&mut self, producer_id: i64) -> Vec<PendingOffset> {
        let held = self.by_producer.remove(&producer_id).unwrap_or_default();
        for ((group, ..), offset) in &held {
            if let Some(of_group) = self.of_groups.get_mut(group) {
                of_group.usage = of_group.usage - offset.usage;
            }
            self.release(group, producer_id);
        }
        let pending = |((group, topic, partition), Held { value, sequence, .. })| PendingOffset {
            group,
            topic,
            partition,
            value,
            sequence,
        };
        held.into_iter().map(pending).collect()
    }

    fn release(&mut self, group: &Arc<str>, producer_id: i64) {
        if let Some(OfGroup { producers, .. }) = self.of_groups.get_mut(group) {
            producers.remove(&producer_id);
            if producers.is_empty() {
                self.of_groups.remove(group);
            }
        }
    }

    /// The offset was deleted, so what open transactions hold for it is void.
    pub fn forget(&mut self, group: &str, topic: &str, partition: i32) {
        let place: OffsetKey = (group.into(), topic.into(), partition);
        for producer_id in self.of_groups.get(group).map(|it| it.producers.clone()).unwrap_or_default() {
            let Some(held) = self.by_producer.get_mut(&producer_id) else { continue };
            if let Some(offset) = held.remove(&place)
                && let Some(of_group) = self.of_groups.get_mut(group)
            {
                of_group.usage = of_group.usage - offset.usage;
            }
            let holds_others = held.keys().any(|(of, ..)| **of == *group);
            if held.is_empty() {
                self.by_producer.remove(&producer_id);
            }
            if !holds_others {
                self.release(&place.0, producer_id);
            }
        }
    }

    /// An open transaction holds an offset of this partition.
    pub fn hold(&self, group: &str, topic: &str, partition: i32) -> bool {
        let holds = || {
            let place: OffsetKey = (group.into(), topic.into(), partition);
            self.of_producers(group).any(|held| held.contains_key(&place))
        };
        self.hold_any(group) && holds()
    }

    /// An open transaction holds an offset of the group.
    pub fn hold_any(&self, group: &str) -> bool {
        self.of_groups.contains_key(group)
    }

    /// The groups that open transactions hold offsets of.
    pub fn groups(&self) -> impl ExactSizeIterator<Item = &Arc<str>> {
        self.of_groups.keys()
    }

    /// Topics and partitions of a group that open transactions hold offsets of; some more than once.
    pub fn of_group(&self, group: &str) -> impl Iterator<Item = TopicPartition> {
        let places = self.of_producers(group).flat_map(|held| held.keys());
        places
            .filter(move |(of, ..)| **of == *group)
            .map(|(_, topic, partition)| TopicPartition::new(topic.clone(), *partition))
    }

    fn of_producers(&self, group: &str) -> impl Iterator<Item = &BTreeMap<OffsetKey, Held>> {
        let producers = self.of_groups.get(group).into_iter().flat_map(|it| &it.producers);
        producers.filter_map(|producer_id| self.by_producer.get(producer_id))
    }

    /// Lowers each offset for which `lowered` returns another, given its topic, partition and sequence.
    pub(super) fn lower(&mut self, lowered: impl Fn(&str, i32, u64, &OffsetValue) -> Option<i64>) {
        for ((_, topic, partition), held) in self.by_producer.values_mut().flatten() {
            if let Some(offset) = lowered(topic, *partition, held.sequence, &held.value) {
                (held.value.offset, held.value.leader_epoch) = (offset, -1);
            }
        }
    }

    /// The lowest offset that open transactions hold for a group in one partition.
    pub(super) fn lowest(&self, group: &Arc<str>, topic: &Arc<str>, partition: i32) -> Option<i64> {
        let place: OffsetKey = (group.clone(), topic.clone(), partition);
        self.of_producers(group).filter_map(|held| Some(held.get(&place)?.value.offset)).min()
    }

    /// All that open transactions hold: group, topic, partition and what would be committed.
    pub fn iter(&self) -> impl Iterator<Item = (&Arc<str>, &Arc<str>, i32, &OffsetValue)> {
        let held = self.by_producer.values().flatten();
        held.map(|((group, topic, partition), held)| (group, topic, *partition, &held.value))
    }
}

//! Offsets in topics that were deleted: they are forgotten, and those in the next topic of the name are not.

use std::collections::{BTreeSet, HashMap};
use std::sync::Arc;

use uuid::Uuid;

use super::Shard;
use crate::group::records::OffsetValue;
use crate::group::{GroupId, Step};

/// Names of topics that were deleted, each with the id of the topic that has it now.
pub type Successors = HashMap<Arc<str>, Option<Uuid>>;

impl Shard {
    /// These topics are gone, and with them every offset in them, but for those in the topics that have their names now.
    /// It goes through the groups once, however many topics there are, and only if one of them has consumed such a topic.
    pub fn topics_deleted(&mut self, successors: &Successors, step: &mut Step) {
        self.forget_offsets(successors, |value, successor| Some(value.topic_id) != successor, step);
    }

    pub(super) fn note_consumed(&mut self, topic: &Arc<str>) {
        if !self.consumed_topics.contains(topic) {
            self.consumed_topics.insert(topic.clone());
        }
    }

    /// A tombstone takes what a group has committed in a partition, and what open transactions hold for it. Where only
    /// one of them is gone, both stay: nobody is told an offset in a topic that was deleted.
    fn forget_offsets(
        &mut self,
        topics: &Successors,
        is_gone: impl Fn(&OffsetValue, Option<Uuid>) -> bool,
        step: &mut Step,
    ) {
        let (mut gone, mut kept) = (BTreeSet::new(), BTreeSet::new());
        let mut sort = |group: &GroupId, topic: &Arc<str>, partition: i32, value: &OffsetValue| {
            let Some(successor) = topics.get(topic) else { return };
            let places = if is_gone(value, *successor) { &mut gone } else { &mut kept };
            places.insert((group.clone(), topic.clone(), partition));
        };
        let consumed = topics.keys().filter(|topic| self.consumed_topics.remove(*topic)).count();
        for (id, group) in self.groups.iter().take_while(|_| consumed > 0) {
            for (topic, offsets) in group.offsets.by_topic().filter(|(topic, _)| topics.contains_key(*topic)) {
                offsets.for_each(|(partition, value)| sort(id, topic, partition, value));
            }
        }
        for (group, topic, partition, value) in self.transactions.iter() {
            sort(group, topic, partition, value);
        }
        kept.iter().for_each(|(_, topic, _)| self.note_consumed(topic));
        for (group, topic, partition) in gone.difference(&kept) {
            self.write_tombstone(group, topic.clone(), *partition, step);
        }
    }

    /// Forgets offsets in topics that are not those of their name now, as `id_of` tells: they were deleted while nobody
    /// could tell this shard. What was committed since the log was read stays: its topic may be newer than what `id_of`
    /// knows.
    pub fn forget_replaced(&mut self, id_of: &dyn Fn(&str) -> Option<Uuid>, step: &mut Step) {
        let read = std::mem::take(&mut self.read_topics);
        let is_replaced = |value: &OffsetValue, id| value.is_of_another(id) && read.contains(&value.topic_id);
        let mut replaced = Successors::new();
        for (topic, offsets) in self.groups.values().flat_map(|group| group.offsets.by_topic()) {
            let id = id_of(topic);
            if offsets.into_iter().any(|(_, value)| is_replaced(value, id)) {
                replaced.insert(topic.clone(), id);
            }
        }
        for (_, topic, _, value) in self.transactions.iter() {
            let id = id_of(topic);
            if is_replaced(value, id) {
                replaced.insert(topic.clone(), id);
            }
        }
        let is_gone =
            |value: &OffsetValue, id: Option<Uuid>| Some(value.topic_id) != id && read.contains(&value.topic_id);
        self.forget_offsets(&replaced, is_gone, step);
        self.read_topics = read;
    }
}

//! Saves the offsets of soft-deleted topics, and restores them when their topics are undeleted.
//!
//! A committed offset has its topic's name in its key, which the next topic of that name overwrites. So it is saved under the
//! topic id, outside its group: clients do not see it, and the group can expire.
//!
//! - Each decision needs only the current image, so a coordinator may have missed any earlier one.
//! - An offset's new record precedes the tombstone of its old one. So each prefix of the log has it, and a load completes the move.
//! - Saved offsets count for no principal. Instead, they are evicted if a deletion leaves the budget nearly full.

use std::cell::LazyCell;
use std::collections::{BTreeMap, BTreeSet, HashMap};
use std::sync::Arc;

use uuid::Uuid;

use super::Shard;
use crate::budget::Usage;
use crate::group::records::{GroupType, OffsetValue, Record, RecordError, SavedOffset};
use crate::group::{GroupId, Step, footprint};
use crate::metadata::deleted_topics;
use crate::metadata::image::Image;

#[derive(Debug, Default)]
pub(super) struct SavedOffsets {
    by_topic: BTreeMap<Uuid, BTreeMap<(GroupId, i32), OffsetValue>>,
    charged: Usage,
    /// The records of the running step.
    unwritten: Vec<SavedOffset>,
    /// The topic id and leader epoch of each undeletion whose offsets are restored.
    restored: BTreeSet<(Uuid, i32)>,
}

/// For each name: when the topics that had it were deleted, with their ids.
fn deletions_by_name(image: &Image) -> HashMap<&str, BTreeMap<i64, Uuid>> {
    let deleted = deleted_topics::all(image).map(|(id, it)| (&*it.name, it.deleted_ms, id));
    let undeleted = deleted_topics::undeletions(image).map(|(id, it)| (&*it.former_name, it.deleted_ms, id));
    let mut by_name: HashMap<_, BTreeMap<_, _>> = HashMap::new();
    for (name, deleted_ms, id) in deleted.chain(undeleted) {
        by_name.entry(name).or_default().insert(deleted_ms, id);
    }
    by_name
}

impl Shard {
    /// Saves, restores and drops offsets as the step's image requires. It must precede [`Shard::topics_deleted`] and
    /// [`Shard::forget_replaced`] for that image.
    pub fn reconcile_saved_offsets(&mut self, step: &mut Step) {
        self.reconcile(true, step);
    }

    /// [`Shard::reconcile_saved_offsets`] if only the topics in `gone` were deleted since the last call. It visits the groups only
    /// if one of them has consumed such a topic, or after an undeletion.
    pub fn reconcile_after_deletions(&mut self, gone: &[Arc<str>], step: &mut Step) {
        let image = &step.config.environment.image;
        let has_undeletion = deleted_topics::undeletions(image).any(|(id, _)| self.is_restoring(image, id));
        self.reconcile(has_undeletion || gone.iter().any(|topic| self.consumed_topics.contains(topic)), step);
    }

    fn reconcile(&mut self, may_have_unsaved: bool, step: &mut Step) {
        let image = step.config.environment.image.clone();
        if may_have_unsaved && deleted_topics::has_any(&image) {
            self.save_offsets(&image, step);
        }
        let ended = self.saved.by_topic.keys().copied().filter(|id| deleted_topics::get(&image, *id).is_none());
        for id in ended.collect::<Vec<_>>() {
            self.release_saved_offsets(id, step);
        }
        self.saved.restored = deleted_topics::undeletions(&image).map(|(id, it)| (id, it.leader_epoch)).collect();
        for (id, topic) in deleted_topics::all(&image) {
            if self.saved.by_topic.is_empty() || !self.ledger.account.budget().is_nearly_full() {
                break;
            }
            if self.saved.by_topic.contains_key(&id) {
                tracing::warn!(
                    topic = %topic.name,
                    "evicting committed offsets of a deleted topic, so an undeletion will not restore them: raise \
                     group.state.max.bytes"
                );
                self.release_saved_offsets(id, step);
            }
        }
    }

    /// Saves the offsets whose topics are soft-deleted, or were undeleted under other names.
    fn save_offsets(&mut self, image: &Image, step: &mut Step) {
        let (deletions, mut found) = (LazyCell::new(|| deletions_by_name(image)), Vec::new());
        let owner = |topic: &str, value: &OffsetValue| match value.topic_id {
            // Imported offsets and those with their own retention are stored without a topic id.
            id if id.is_nil() => deletions.get(topic)?.range(value.commit_timestamp_ms..).next().map(|(_, id)| *id),
            id => deleted_topics::is_known(image, id).then_some(id),
        };
        for (group, present) in &self.groups {
            for (topic, offsets) in present.offsets.by_topic() {
                let current = image.topic(topic).map(|topic| topic.id);
                for (partition, value) in offsets.filter(|(_, value)| Some(value.topic_id) != current) {
                    if let Some(topic_id) = owner(topic, value) {
                        found.push((
                            group.clone(),
                            topic.clone(),
                            partition,
                            OffsetValue { topic_id, ..value.clone() },
                        ));
                    }
                }
            }
        }
        // A tombstone would also void what an open transaction holds for the topic that has the name now.
        let pending = self.transactions.iter();
        let pending =
            pending.filter(|(_, topic, _, value)| image.topic(topic).is_some_and(|it| it.id == value.topic_id));
        let pending: BTreeSet<_> =
            pending.map(|(group, topic, index, _)| (group.clone(), topic.clone(), index)).collect();
        for (group, topic, partition, value) in found {
            if !pending.contains(&(group.clone(), topic.clone(), partition)) {
                self.write_tombstone(&group, topic, partition, step);
            }
            let saved = self.saved.by_topic.get(&value.topic_id).and_then(|it| it.get(&(group.clone(), partition)));
            if saved.is_none_or(|saved| saved.commit_timestamp_ms <= value.commit_timestamp_ms) {
                self.write_saved(SavedOffset { group, topic_id: value.topic_id, partition, value: Some(value) });
            }
        }
    }

    /// Drops the saved offsets of a topic, after restoring them if it exists.
    fn release_saved_offsets(&mut self, topic_id: Uuid, step: &mut Step) {
        let name = step.config.environment.image.topic_by_id(topic_id).map(|topic| topic.name.clone());
        for ((group, partition), mut value) in self.saved.by_topic.get(&topic_id).cloned().unwrap_or_default() {
            let is_superseded = |topic: &str| {
                self.groups.get(&group).is_some_and(|it| {
                    it.membership.group_type() == GroupType::Share
                        || it.offsets.get(topic, partition).is_some_and(|newer| !newer.is_of_another(Some(topic_id)))
                })
            };
            if let Some(topic) = name.clone().filter(|topic| !is_superseded(topic)) {
                let undeletion = deleted_topics::undeletion(&step.config.environment.image, topic_id);
                // New records will get the offsets of those that did not return.
                if let Some(&end) =
                    undeletion.and_then(|it| it.truncated.get(&partition)).filter(|end| **end < value.offset)
                {
                    (value.offset, value.leader_epoch) = (end, -1);
                }
                // The retention starts again.
                let value =
                    OffsetValue { topic_id, commit_timestamp_ms: step.now_ms, expire_timestamp_ms: None, ..value };
                let record = Record::Offset { group: group.clone(), topic, partition, value: Some(value) };
                // Unlike a commit, this is visible before it is replicated, because the next coordinator would repeat it.
                self.apply(record.clone());
                step.effects.records.push(record);
            }
            self.write_saved(SavedOffset { group, topic_id, partition, value: None });
        }
    }

    /// The topic ids and partitions of a group's saved offsets.
    fn saved_partitions(&self, group: &GroupId) -> impl Iterator<Item = (Uuid, i32)> {
        self.saved.by_topic.iter().flat_map(move |(id, offsets)| {
            let of_group = offsets.range((group.clone(), i32::MIN)..=(group.clone(), i32::MAX));
            of_group.map(move |((_, partition), _)| (*id, *partition))
        })
    }

    pub(super) fn delete_saved_offsets(&mut self, group: &GroupId) {
        for (topic_id, partition) in self.saved_partitions(group).collect::<Vec<_>>() {
            self.write_saved(SavedOffset { group: group.clone(), topic_id, partition, value: None });
        }
    }

    /// Whether the group has offsets in a soft-deleted topic.
    pub fn has_saved_offsets(&self, group: &GroupId) -> bool {
        self.saved_partitions(group).next().is_some()
    }

    /// Whether `image` has an undeletion of this topic whose offsets are not restored yet.
    pub fn is_restoring(&self, image: &Image, id: Uuid) -> bool {
        deleted_topics::undeletion(image, id).is_some_and(|it| !self.saved.restored.contains(&(id, it.leader_epoch)))
    }

    fn write_saved(&mut self, record: SavedOffset) {
        self.apply_saved(record.clone());
        self.saved.unwritten.push(record);
    }

    fn apply_saved(&mut self, SavedOffset { group, topic_id, partition, value }: SavedOffset) {
        let (saved, id_bytes) = (&mut self.saved, group.len());
        let size = |value: &OffsetValue| footprint::offset(&value.metadata) + id_bytes;
        let mut bytes = saved.charged.stored + value.as_ref().map_or(0, size);
        let offsets = saved.by_topic.entry(topic_id).or_insert_with(|| {
            bytes += footprint::topic("");
            BTreeMap::new()
        });
        let old = match value {
            Some(value) => offsets.insert((group, partition), value),
            None => offsets.remove(&(group, partition)),
        };
        bytes -= old.as_ref().map_or(0, size);
        if offsets.is_empty() {
            saved.by_topic.remove(&topic_id);
            bytes -= footprint::topic("");
        }
        self.ledger.account.update(&mut saved.charged, Usage::stored(bytes));
    }

    /// Applies a record of the log if it is a saved offset, which [`Record::decode`] skips.
    pub fn replay_saved_offset(&mut self, key: &[u8], value: Option<&[u8]>) -> Result<(), RecordError> {
        if let Some(record) = SavedOffset::decode(key, value)? {
            self.apply_saved(record);
        }
        Ok(())
    }

    /// Whether the last step has changed saved offsets. Its records are then those of [`Shard::take_records`].
    #[inline]
    pub fn has_unwritten_offsets(&self) -> bool {
        !self.saved.unwritten.is_empty()
    }

    /// The keys and values to append for the last step, whose effects have `records`.
    pub fn take_records(&mut self, records: &[Record]) -> Vec<(Vec<u8>, Option<Vec<u8>>)> {
        let unwritten = std::mem::take(&mut self.saved.unwritten);
        let (mut all, tombstones): (Vec<_>, Vec<_>) =
            unwritten.iter().map(SavedOffset::encode).partition(|(_, value)| value.is_some());
        all.extend(records.iter().map(|record| (record.key(), self.stored_value(record))));
        all.extend(tombstones);
        all
    }
}

//! What groups have consumed: asked by group, and by topic, for retention.

use std::collections::{HashMap, HashSet};
use std::sync::Arc;

use jackdaw_broker_core::TopicPartition;
use jackdaw_broker_core::group::records::Record;
use jackdaw_broker_core::group::shard::{CommitOffset, CopyHistory, FetchedOffset, MirroredOffset, NotCopied};
use jackdaw_broker_core::group::{GroupError, GroupId};
use uuid::Uuid;

use super::groups::Groups;
use super::outcome::Outcome;

/// How far one group has come in one partition.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct CommittedOffset {
    /// The group.
    pub group: Arc<str>,
    /// The next offset that it will read.
    pub offset: i64,
    /// Whether it has members now.
    pub is_active: bool,
}

/// Committed offsets with the topic and partition they are of.
pub(crate) type FetchedOffsets = Vec<(Arc<str>, i32, FetchedOffset)>;

/// By topic and partition.
pub(crate) type CommittedOffsets = HashMap<TopicPartition, Vec<CommittedOffset>>;

/// The principal for whose share of the memory budget copied offsets count.
const MIRRORS: &str = "(mirrors)";

impl Groups {
    /// OffsetFetch of some partitions, answered in their order.
    pub(crate) fn fetch_offsets(
        &self,
        group: &GroupId,
        partitions: &[TopicPartition],
        require_stable: bool,
    ) -> Outcome<Result<Vec<FetchedOffset>, GroupError>> {
        if let Err(error) = self.coordination_confirmed(group) {
            return Outcome::Now(Err(error));
        }
        self.read(group, |shard, below| shard.fetch_offsets_below(below, group, partitions, require_stable))
    }

    /// OffsetFetch of everything that the group committed.
    pub fn fetch_all(&self, group: &GroupId, require_stable: bool) -> Outcome<Result<FetchedOffsets, GroupError>> {
        if let Err(error) = self.coordination_confirmed(group) {
            return Outcome::Now(Err(error));
        }
        self.read(group, |shard, below| shard.fetch_all_below(below, group, require_stable))
    }

    /// Stores offsets that the group has committed at the source of a mirror, as far as they are `released`.
    pub(crate) fn copy_offsets(
        &self,
        group: &GroupId,
        offsets: Vec<MirroredOffset>,
        history: &mut CopyHistory,
        released: &dyn Fn(&CommitOffset) -> Option<CommitOffset>,
    ) -> Outcome<Result<Option<NotCopied>, GroupError>> {
        if let Err(error) = self.shards.check_min_isr(group) {
            return Outcome::Now(Err(error.into()));
        }
        self.step(group, |shard, step| {
            shard.on_behalf_of(MIRRORS, |shard| shard.copy_offsets(group, offsets, history, released, step))
        })
    }

    /// The loaded groups that `is_wanted` selects.
    pub(crate) fn ids(&self, is_wanted: &dyn Fn(&GroupId) -> bool) -> Vec<GroupId> {
        let mut found = Vec::new();
        self.shards.each_available(|shard| {
            found.extend(shard.offsets().map(|(id, ..)| id).filter(|id| is_wanted(id)).cloned())
        });
        found
    }

    /// The loaded groups whose offsets would be committed at a source that lacks them. `topic` is as for
    /// `Shard::offsets_to_forward`.
    pub(crate) fn with_offsets_to_forward(&self, topic: &dyn Fn(&str) -> Option<(Uuid, i64)>) -> Vec<GroupId> {
        let (mut found, history) = (Vec::new(), CopyHistory::default());
        self.shards.each_available(|shard| {
            let has_any = |id: &&GroupId| !shard.offsets_to_forward(id, topic, &|_, _| None, &history).is_empty();
            found.extend(shard.offsets().map(|(id, ..)| id).filter(has_any).cloned());
        });
        found
    }

    /// The `Shard::unused_copies` of all loaded groups that have any.
    pub(crate) fn unused_copies(
        &self,
        since_ms: &dyn Fn(&str) -> Option<i64>,
    ) -> HashMap<GroupId, Vec<TopicPartition>> {
        let mut found = HashMap::new();
        self.shards.each_available(|shard| {
            let copies = shard.offsets().map(|(group, ..)| (group.clone(), shard.unused_copies(group, since_ms)));
            found.extend(copies.filter(|(_, copies)| !copies.is_empty()));
        });
        found
    }

    /// The committed offsets in one partition of `__consumer_offsets`, as records. `name` gets the leader epoch and the log
    /// end offset that they are current for, and returns `None` if they are not needed. Also `None` unless the partition is
    /// led here and loaded.
    pub(crate) fn offset_records<T>(
        &self,
        index: i32,
        name: impl FnOnce(i32, i64) -> Option<T>,
    ) -> Option<(T, Vec<Record>)> {
        let cell = self.shards.partition(index).ok()?;
        let inner = cell.ready().ok()?;
        let name = name(cell.coordinator_epoch(), cell.partition.log().log_end_offset())?;
        let mut records = Vec::new();
        for (group, _, offsets) in inner.machine.offsets() {
            records.extend(offsets.iter().map(|(topic, partition, value)| Record::Offset {
                group: group.clone(),
                topic: topic.clone(),
                partition,
                value: Some(value.clone()),
            }));
        }
        Some((name, records))
    }

    /// What all groups have committed in these topics; `None` while some group is not loaded yet. Groups whose
    /// partition cannot be read are missing. Goes through all groups: not for a request.
    pub fn committed(&self, topics: &HashSet<Arc<str>>) -> Option<CommittedOffsets> {
        let mut found = CommittedOffsets::new();
        let image = self.following.lock().clone();
        let is_whole = self.shards.each(|shard| {
            for (group, is_active, offsets) in shard.offsets() {
                for (topic, partitions) in offsets.by_topic().filter(|(topic, _)| topics.contains(*topic)) {
                    // A commit may have come in just after its topic was deleted.
                    let id = image.topic(topic).map(|topic| topic.id);
                    for (partition, value) in partitions.filter(|(_, value)| !value.is_of_another(id)) {
                        let committed = CommittedOffset { group: group.clone(), offset: value.offset, is_active };
                        found.entry(TopicPartition::new(topic.clone(), partition)).or_default().push(committed);
                    }
                }
            }
        });
        is_whole.is_ok().then_some(found)
    }
}

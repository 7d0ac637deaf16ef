//! Tiered storage as the metadata stores it: the head and the backup of each partition, and the owner of the store.
//!
//! The objects of a partition are listed by a manifest in the store, so the metadata grows with the number of partitions and
//! not with their history. `controller::tiered` decides the changes.

use std::sync::Arc;

use imbl::ordmap::DiffItem;
use imbl::{OrdMap, OrdSet};
use jackdaw_protocol::PartitionId;
use serde::{Deserialize, Serialize};
use uuid::Uuid;

use super::image::{Configs, TopicImage};
use crate::config::remote::ENABLE;

/// The committed part of a partition in the object store. An object counts only if a head's manifest lists it.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[serde(default)]
pub struct Head {
    /// Rises by one whenever `manifest` changes, and is never reused. It is 0 before the first upload.
    pub generation: u64,
    /// Records below this offset are deleted, in both tiers.
    pub log_start: i64,
    /// The offset after the last tiered record.
    pub end: i64,
    /// The leader epoch of the last tiered batch; -1 if there is none.
    pub last_epoch: i32,
    /// The size of the batches in the objects that have records at or above `log_start`.
    pub bytes: u64,
    /// The id of the manifest; none if no record is tiered.
    pub manifest: Option<Arc<str>>,
    /// The time of the last upload, in milliseconds since the epoch.
    pub uploaded_ms: i64,
}

impl Default for Head {
    fn default() -> Head {
        Head { generation: 0, log_start: 0, end: 0, last_epoch: -1, bytes: 0, manifest: None, uploaded_ms: 0 }
    }
}

impl Head {
    /// Whether no record is tiered: none was uploaded, all have expired, or tiering was disabled.
    pub fn is_empty(&self) -> bool {
        self.manifest.is_none()
    }

    /// Whether a record was tiered since tiering was last enabled, even if all have expired.
    pub fn has_had_records(&self) -> bool {
        !self.is_empty() || self.uploaded_ms > 0
    }

    /// The offset at which the next object begins.
    pub fn next_offset(&self) -> i64 {
        self.end.max(self.log_start)
    }

    /// Whether the offset is in the object store.
    pub fn contains(&self, offset: i64) -> bool {
        !self.is_empty() && (self.log_start..self.end).contains(&offset)
    }
}

/// One of the two series of objects that a partition can have, with the partition's index. Each has a head.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub enum Series {
    /// A copy of a log that is not tiered.
    Backup(i32),
    /// The tiered records.
    Tiered(i32),
}

impl Series {
    /// The partition's index in its topic.
    pub fn partition(self) -> i32 {
        let (Series::Backup(partition) | Series::Tiered(partition)) = self;
        partition
    }
}

/// The offsets and the last leader epoch of a [`Head`].
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct Extent {
    pub log_start: i64,
    pub end: i64,
    pub last_epoch: i32,
}

impl From<&Head> for Extent {
    fn from(head: &Head) -> Extent {
        Extent { log_start: head.log_start, end: head.end, last_epoch: head.last_epoch }
    }
}

/// The state of a partition's backup. `metadata::backups` has its rules.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Backup {
    /// What the next upload builds on.
    pub(super) head: Head,
    /// What the operator has deleted, until the next upload. A download may have been in flight, and groups may have
    /// offsets up to its end.
    pub(super) deleted: Option<Extent>,
}

impl Backup {
    pub(super) fn empty(generation: u64, deleted: Option<Extent>) -> Backup {
        Backup { head: Head { generation, ..Head::default() }, deleted }
    }
}

/// The claim of a cluster to its place in the object store.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
#[serde(default)]
pub struct Owner {
    /// The number in the names of the cluster's objects. Each restore raises it.
    pub number: u32,
    /// Distinguishes this cluster from another with the same cluster id; nil before the claim.
    pub token: Uuid,
    /// Whether the store belongs to another cluster, or does not match the metadata. No head changes then.
    pub fenced: bool,
}

/// Everything that the metadata says about tiered storage.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct Tiered {
    /// This cluster's claim to the store.
    pub owner: Owner,
    pub(super) topics: OrdSet<Uuid>,
    heads: OrdMap<PartitionId, Head>,
    backups: OrdMap<PartitionId, Backup>,
}

/// Whether a topic with these overrides is tiered. The setting has no broker default.
pub fn is_enabled(configs: &Configs) -> bool {
    configs.get(ENABLE).is_some_and(|value| value.trim().eq_ignore_ascii_case("true"))
}

impl Tiered {
    /// Whether the metadata has nothing about tiered storage.
    pub fn is_empty(&self) -> bool {
        self.owner == Owner::default() && self.topics.is_empty()
    }

    /// The head of a partition; none before its first change.
    pub fn head(&self, topic: Uuid, partition: i32) -> Option<&Head> {
        self.heads.get(&(topic, partition))
    }

    /// All heads, with their topic ids and partition indexes.
    pub fn heads(&self) -> impl Iterator<Item = (Uuid, i32, &Head)> {
        self.heads.iter().map(|((topic, partition), head)| (*topic, *partition, head))
    }

    /// The heads of one topic, with their partition indexes.
    pub fn heads_of(&self, topic: Uuid) -> impl Iterator<Item = (i32, &Head)> {
        of_topic(&self.heads, topic)
    }

    /// The heads that are new or different since `before`. For an earlier version of this state, the cost is that of the changes.
    pub fn changed_since<'a>(&'a self, before: &'a Tiered) -> impl Iterator<Item = (Uuid, i32, &'a Head)> {
        changed(&before.heads, &self.heads)
    }

    /// Like [`Tiered::head`], for backups too.
    pub fn head_in(&self, topic: Uuid, series: Series) -> Option<&Head> {
        match series {
            Series::Backup(partition) => self.backup(topic, partition).map(|backup| &backup.head),
            Series::Tiered(partition) => self.head(topic, partition),
        }
    }

    /// Like [`Tiered::heads`], followed by those of backups.
    pub fn all_heads(&self) -> impl Iterator<Item = (Uuid, Series, &Head)> {
        let backups = self.backups.iter().map(|((topic, index), it)| (*topic, Series::Backup(*index), &it.head));
        self.heads().map(|(topic, index, head)| (topic, Series::Tiered(index), head)).chain(backups)
    }

    /// Like [`Tiered::changed_since`], for backups too.
    pub fn series_changed_since<'a>(&'a self, before: &'a Tiered) -> impl Iterator<Item = (Uuid, Series)> {
        let backups = changed(&before.backups, &self.backups).map(|(topic, index, _)| (topic, Series::Backup(index)));
        self.changed_since(before).map(|(topic, index, _)| (topic, Series::Tiered(index))).chain(backups)
    }

    pub(super) fn backup(&self, topic: Uuid, partition: i32) -> Option<&Backup> {
        self.backups.get(&(topic, partition))
    }

    pub(super) fn backups_of(&self, topic: Uuid) -> impl DoubleEndedIterator<Item = (i32, &Backup)> {
        of_topic(&self.backups, topic)
    }

    pub(super) fn set_backup(&mut self, topic: Uuid, partition: i32, backup: Backup) {
        self.topics.insert(topic);
        self.backups.insert((topic, partition), backup);
    }

    /// Uses a generation, so that no upload in flight can extend the removed backup.
    pub(super) fn remove_backup(&mut self, topic: Uuid, partition: i32) {
        if let Some(head) = self.head_in(topic, Series::Backup(partition)) {
            let generation = head.generation + u64::from(head.end > 0);
            self.set_backup(topic, partition, Backup::empty(generation, None));
        }
    }

    /// The existing topics that are or were tiered or backed up.
    pub fn topics(&self) -> impl Iterator<Item = Uuid> {
        self.topics.iter().copied()
    }

    pub(super) fn set_head(&mut self, topic: Uuid, partition: i32, head: Head) {
        self.topics.insert(topic);
        self.heads.insert((topic, partition), head);
    }

    /// Follows the settings of a new or changed topic. Disabling empties every head in a new generation, so that no upload
    /// in flight can be committed later.
    pub(super) fn configure(&mut self, topic: &TopicImage, was_enabled: bool) {
        if is_enabled(&topic.configs) {
            self.topics.insert(topic.id);
        } else if was_enabled {
            for (partition, _) in (0..).zip(&topic.partitions) {
                if self.head(topic.id, partition).is_some_and(Head::has_had_records) {
                    // Leaders have followed the tiered records, so their logs may no longer continue the backup.
                    self.remove_backup(topic.id, partition);
                }
                let generation = self.head(topic.id, partition).map_or(0, |head| head.generation) + 1;
                self.set_head(topic.id, partition, Head { generation, ..Head::default() });
            }
        }
    }

    /// Moves what `from` has of a topic here.
    pub(super) fn take_topic(&mut self, from: &mut Tiered, topic: Uuid) {
        if from.topics.contains(&topic) {
            self.topics.insert(topic);
            from.heads_of(topic).for_each(|(index, head)| self.set_head(topic, index, head.clone()));
            from.backups_of(topic).for_each(|(index, backup)| self.set_backup(topic, index, backup.clone()));
            from.remove_topic(topic);
        }
    }

    pub(super) fn remove_topic(&mut self, topic: Uuid) {
        if self.topics.remove(&topic).is_some() {
            remove_topic(&mut self.heads, topic);
            remove_topic(&mut self.backups, topic);
        }
    }
}

fn of_topic<T>(map: &OrdMap<PartitionId, T>, topic: Uuid) -> impl DoubleEndedIterator<Item = (i32, &T)> {
    map.range((topic, 0)..=(topic, i32::MAX)).map(|((_, partition), value)| (*partition, value))
}

fn changed<'a, T: PartialEq>(
    before: &'a OrdMap<PartitionId, T>,
    after: &'a OrdMap<PartitionId, T>,
) -> impl Iterator<Item = (Uuid, i32, &'a T)> {
    before.diff(after).filter_map(|change| match change {
        DiffItem::Add(key, value) | DiffItem::Update { new: (key, value), .. } => Some((key.0, key.1, value)),
        DiffItem::Remove(..) => None,
    })
}

fn remove_topic<T: Clone>(map: &mut OrdMap<PartitionId, T>, topic: Uuid) {
    let partitions: Vec<i32> = of_topic(map, topic).map(|(partition, _)| partition).collect();
    for partition in partitions {
        map.remove(&(topic, partition));
    }
}

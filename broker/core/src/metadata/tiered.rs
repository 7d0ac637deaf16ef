//! Tiered storage as the metadata stores it: one head for each partition, and the owner of the store.
//!
//! The objects of a partition are listed by a manifest in the store, so the metadata grows with the number of partitions and
//! not with their history. `controller::tiered` decides the changes.

use std::ops::RangeInclusive;
use std::sync::Arc;

use imbl::ordmap::DiffItem;
use imbl::{OrdMap, OrdSet};
use serde::{Deserialize, Serialize};
use uuid::Uuid;

use super::image::{Configs, TopicImage};
use super::record::uuid_text;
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

    /// Whether a record was tiered since tiering was last enabled, even if all have expired. Internal.
    #[doc(hidden)]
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

/// The claim of a cluster to its place in the object store.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
#[serde(default)]
pub struct Owner {
    /// The number in the names of the cluster's objects. Each restore raises it.
    pub number: u32,
    /// Distinguishes this cluster from another with the same cluster id; nil before the claim.
    #[serde(with = "uuid_text")]
    pub token: Uuid,
    /// Whether the store belongs to another cluster, or does not match the metadata. No head changes then.
    pub fenced: bool,
}

/// Everything that the metadata says about tiered storage.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
#[serde(from = "Stored", into = "Stored")]
pub struct Tiered {
    /// This cluster's claim to the store.
    pub owner: Owner,
    topics: OrdSet<Uuid>,
    heads: OrdMap<(Uuid, i32), Head>,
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

    /// All heads, with their topic ids and partition indexes. Those of backups have negative indexes.
    pub fn heads(&self) -> impl Iterator<Item = (Uuid, i32, &Head)> {
        self.heads.iter().map(|((topic, partition), head)| (*topic, *partition, head))
    }

    /// The heads of one topic, with their partition indexes.
    pub fn heads_of(&self, topic: Uuid) -> impl Iterator<Item = (i32, &Head)> {
        self.heads_in(topic, 0..=i32::MAX)
    }

    pub(super) fn heads_in(&self, topic: Uuid, indexes: RangeInclusive<i32>) -> impl Iterator<Item = (i32, &Head)> {
        self.heads.range((topic, *indexes.start())..=(topic, *indexes.end())).map(|((_, index), head)| (*index, head))
    }

    /// The heads that are new or different since `before`. For an earlier version of this state, the cost is that of the changes.
    pub fn changed_since<'a>(&'a self, before: &'a Tiered) -> impl Iterator<Item = (Uuid, i32, &'a Head)> {
        before.heads.diff(&self.heads).filter_map(|change| match change {
            DiffItem::Add(key, head) | DiffItem::Update { new: (key, head), .. } => Some((key.0, key.1, head)),
            DiffItem::Remove(..) => None,
        })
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
                    super::backups::remove(self, topic.id, partition);
                }
                let generation = self.head(topic.id, partition).map_or(0, |head| head.generation) + 1;
                self.set_head(topic.id, partition, Head { generation, ..Head::default() });
            }
        }
    }

    pub(super) fn remove_topic(&mut self, topic: Uuid) {
        if self.topics.remove(&topic).is_none() {
            return;
        }
        let partitions: Vec<i32> = self.heads_in(topic, i32::MIN..=i32::MAX).map(|(partition, _)| partition).collect();
        for partition in partitions {
            self.heads.remove(&(topic, partition));
        }
    }
}

/// [`Tiered`] in a snapshot.
#[derive(Default, Serialize, Deserialize)]
#[serde(default)]
struct Stored {
    owner: Owner,
    topics: Vec<(StoredId, Vec<(i32, Head)>)>,
}

#[derive(Serialize, Deserialize)]
struct StoredId(#[serde(with = "uuid_text")] Uuid);

impl From<Tiered> for Stored {
    fn from(tiered: Tiered) -> Stored {
        let heads =
            |id| tiered.heads_in(id, i32::MIN..=i32::MAX).map(|(partition, head)| (partition, head.clone())).collect();
        Stored { owner: tiered.owner, topics: tiered.topics().map(|id| (StoredId(id), heads(id))).collect() }
    }
}

impl From<Stored> for Tiered {
    fn from(stored: Stored) -> Tiered {
        let mut tiered = Tiered { owner: stored.owner, ..Tiered::default() };
        for (StoredId(id), heads) in stored.topics {
            tiered.topics.insert(id);
            heads.into_iter().for_each(|(partition, head)| tiered.set_head(id, partition, head));
        }
        tiered
    }
}

//! Deleted topics that can still be undeleted. Pure.
//!
//! A *soft deletion* moves a topic out of the image's topics, so its name is free, and no client can see it. Its id stays known until it is
//! purged: brokers keep its logs as discarded records, and the coordinators and the bucket keep what belongs to that id.
//!
//! An undeleted topic has its former id, and possibly another name. A node can apply both records between two publications.
//! Its partitions begin without a leader, and with the best copies in their ELR, so the ordinary election waits until a log is back.

use std::collections::BTreeMap;
use std::sync::Arc;

use imbl::OrdSet;
use serde::{Deserialize, Serialize};
use uuid::Uuid;

use super::footprint;
use super::image::{Configs, Image, PartitionImage, TopicImage};
use super::persistent_map::{PersistentMap, Summary};
use super::record::PartitionState;
use super::tiered::Tiered;

/// The generation (`record_versions::READS`) from which nodes read the records of this module.
pub const GENERATION: u16 = 8;
/// The number of purges that a broker can miss, and still erase their logs instead of keeping strays.
const REMEMBERED_PURGES: usize = 10_000;

/// A topic as it was at its deletion.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct DeletedTopic {
    pub name: Arc<str>,
    /// By the controller's clock.
    pub deleted_ms: i64,
    pub configs: Configs,
    pub partitions: Vec<PartitionState>,
    /// Only its own heads and backups.
    #[serde(default, skip_serializing_if = "Tiered::is_empty")]
    pub tiered: Tiered,
}

/// The last undeletion of an existing topic.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct Undeletion {
    pub former_name: Arc<str>,
    pub deleted_ms: i64,
    /// In every partition, earlier records have a lower leader epoch, and later ones a higher one.
    pub leader_epoch: i32,
    /// The end offsets of the partitions that may have returned without their last records.
    pub truncated: BTreeMap<i32, i64>,
}

#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
#[serde(default)]
pub(super) struct State {
    /// The cluster was created by a release with soft deletion.
    pub(super) is_default: bool,
    pub(super) topics: PersistentMap<Uuid, DeletedTopic, Totals>,
    pub(super) undeletions: PersistentMap<Uuid, Undeletion, ()>,
    /// The ids of the last purged topics, by the version of the image.
    purged: PersistentMap<u64, Uuid, ()>,
}

impl State {
    pub(super) fn is_empty(&self) -> bool {
        !self.is_default && self.topics.is_empty() && self.undeletions.is_empty() && self.purged.is_empty()
    }
}

#[derive(Clone, Default)]
pub(super) struct Totals {
    by_time: OrdSet<(i64, Uuid)>,
    by_name: OrdSet<(Arc<str>, Uuid)>,
    partitions: usize,
    config_bytes: usize,
}

impl Summary<Uuid, DeletedTopic> for Totals {
    fn add(&mut self, id: &Uuid, topic: &Arc<DeletedTopic>) {
        self.by_time.insert((topic.deleted_ms, *id));
        self.by_name.insert((topic.name.clone(), *id));
        self.partitions += topic.partitions.len();
        self.config_bytes += footprint::configs(&topic.configs);
    }

    fn remove(&mut self, id: &Uuid, topic: &Arc<DeletedTopic>) {
        self.by_time.remove(&(topic.deleted_ms, *id));
        self.by_name.remove(&(topic.name.clone(), *id));
        self.partitions -= topic.partitions.len();
        self.config_bytes -= footprint::configs(&topic.configs);
    }
}

/// The deleted topic of this id.
pub fn get(image: &Image, id: Uuid) -> Option<&DeletedTopic> {
    image.deleted.topics.get(&id)
}

/// All deleted topics, the oldest deletion first.
pub fn all(image: &Image) -> impl Iterator<Item = (Uuid, &DeletedTopic)> {
    image.deleted.topics.summary().by_time.iter().filter_map(|(_, id)| Some((*id, get(image, *id)?)))
}

/// The ids of the deleted topics that had this name.
pub fn named<'a>(image: &'a Image, name: &str) -> impl Iterator<Item = Uuid> + use<'a> {
    let name = Arc::<str>::from(name);
    image.deleted.topics.summary().by_name.range((name.clone(), Uuid::nil())..=(name, Uuid::max())).map(|(_, id)| *id)
}

/// The last undeletion of an existing topic.
pub fn undeletion(image: &Image, id: Uuid) -> Option<&Undeletion> {
    image.deleted.undeletions.get(&id)
}

/// The last undeletions of all existing topics.
pub fn undeletions(image: &Image) -> impl Iterator<Item = (Uuid, &Undeletion)> {
    image.deleted.undeletions.iter().map(|(id, undeletion)| (*id, undeletion))
}

/// The topics that were purged last.
pub fn purged(image: &Image) -> impl Iterator<Item = Uuid> {
    image.deleted.purged.values().copied()
}

/// Whether any topic is soft-deleted or was undeleted.
pub fn has_any(image: &Image) -> bool {
    !(image.deleted.topics.is_empty() && image.deleted.undeletions.is_empty())
}

/// Whether the topic of this id exists or can be undeleted.
pub(crate) fn is_known(image: &Image, id: Uuid) -> bool {
    image.topic_by_id(id).is_some() || get(image, id).is_some()
}

/// The topics that were soft-deleted, undeleted or purged since `before`; some may be listed twice. The cost is that of the changes.
pub fn changed_since<'a>(image: &'a Image, before: &'a Image) -> impl Iterator<Item = Uuid> {
    let (now, before) = (&image.deleted, &before.deleted);
    let undeleted = now.undeletions.changes_since(&before.undeletions).map(|(id, ..)| *id);
    now.topics.changes_since(&before.topics).map(|(id, ..)| *id).chain(undeleted)
}

pub(crate) fn is_default(image: &Image) -> bool {
    image.deleted.is_default
}

/// The topics that were deleted by `deleted_by_ms`, and the oldest ones that exceed either limit.
pub(crate) fn expired(
    image: &Image,
    deleted_by_ms: i64,
    max_partitions: usize,
    max_config_bytes: usize,
) -> impl Iterator<Item = Uuid> {
    let &Totals { mut partitions, mut config_bytes, .. } = image.deleted.topics.summary();
    all(image).map_while(move |(id, topic)| {
        let is_due =
            topic.deleted_ms <= deleted_by_ms || partitions > max_partitions || config_bytes > max_config_bytes;
        partitions -= topic.partitions.len();
        config_bytes -= footprint::configs(&topic.configs);
        is_due.then_some(id)
    })
}

/// Keeps a topic that has just left the image.
pub(super) fn keep(image: &mut Image, topic: &TopicImage, deleted_ms: i64) {
    let (name, configs) = (topic.name.clone(), topic.configs.clone());
    let partitions = topic.partitions.iter().map(PartitionImage::state).collect();
    let mut tiered = Tiered::default();
    tiered.take_topic(&mut image.tiered, topic.id);
    image.deleted.topics.insert(topic.id, DeletedTopic { name, deleted_ms, configs, partitions, tiered });
}

/// None if the topic is unknown.
pub(super) fn purge(image: &mut Image, id: Uuid) -> Option<()> {
    let State { topics, purged, .. } = &mut image.deleted;
    topics.remove(&id)?;
    purged.insert(image.version, id);
    let oldest = *purged.keys().next()?;
    if purged.len() > REMEMBERED_PURGES {
        purged.remove(&oldest);
    }
    Some(())
}

/// Returns a deleted topic to the image, with these ELRs; none if it is unknown.
pub(super) fn undelete(
    image: &mut Image,
    id: Uuid,
    name: Arc<str>,
    elrs: &[Vec<i32>],
    truncated: &[(i32, i64)],
) -> Option<()> {
    let mut topic = image.deleted.topics.remove(&id)?;
    let leader_epoch = topic.partitions.iter().map(|it| it.leader_epoch).max().unwrap_or(0).saturating_add(1);
    let leaderless = |(index, before): (usize, PartitionState)| PartitionState {
        leader: PartitionImage::NO_LEADER,
        leader_epoch,
        partition_epoch: before.partition_epoch.saturating_add(1),
        isr: Vec::new(),
        elr: elrs.get(index).cloned().unwrap_or_default(),
        last_known_elr: Vec::new(),
        recovering: false,
        ..before
    };
    let partitions = topic.partitions.into_iter().enumerate().map(leaderless).map(PartitionImage::from).collect();
    image.put(TopicImage { name, id, partitions, configs: topic.configs });
    image.tiered.take_topic(&mut topic.tiered, id);
    let undeletion = Undeletion {
        former_name: topic.name,
        deleted_ms: topic.deleted_ms,
        leader_epoch,
        truncated: truncated.iter().copied().collect(),
    };
    image.deleted.undeletions.insert(id, undeletion);
    Some(())
}

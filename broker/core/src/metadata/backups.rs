//! The backups of partitions that are not tiered, as the metadata stores them. Pure. Internal.
//!
//! A backup is a second [`Head`] of its partition, under a negative index. So it is committed, fenced, checkpointed and swept
//! like tiered records, and a partition that becomes tiered keeps it until those have caught up. Its `uploaded_ms` is a time
//! before which every appended record is in the backup.
//!
//! Only the metadata ends a backup. A broker's own default can start one, but may differ between nodes or be lost.

use uuid::Uuid;

use super::image::{Configs, Image, TopicImage};
use super::names;
use super::tiered::{self, Head, Tiered};
use crate::config::remote::{BACKUP, BACKUP_DEFAULT};
use crate::config::schemas;

/// The generation (`record_versions::READS`) from which nodes read backups.
pub const GENERATION: u16 = 6;

/// The index of the head that is a partition's backup.
pub fn head_index(partition: i32) -> i32 {
    !partition
}

/// The partition that a head of either kind belongs to.
pub fn partition_of(head_index: i32) -> i32 {
    head_index.max(!head_index)
}

/// The backup of a partition. That of a log whose records are all deleted has offsets, but no manifest.
pub fn of(tiered: &Tiered, topic: Uuid, partition: i32) -> Option<&Head> {
    tiered.head(topic, head_index(partition)).filter(|head| head.end > 0)
}

/// The backups of a topic, with their partitions.
pub fn of_topic(tiered: &Tiered, topic: Uuid) -> impl Iterator<Item = (i32, &Head)> {
    let heads = tiered.heads_in(topic, i32::MIN..=-1);
    heads.filter(|(_, head)| head.end > 0).map(|(index, head)| (partition_of(index), head))
}

/// Whether any partition of the topic has a backup.
pub fn exist(tiered: &Tiered, topic: Uuid) -> bool {
    of_topic(tiered, topic).next().is_some()
}

/// Whether the controller accepts new backups of the topic.
pub fn are_accepted(image: &Image, topic: &TopicImage) -> bool {
    !tiered::is_enabled(&topic.configs) && !are_ended(image, topic)
}

/// A mirror may truncate its topics, and a restore omits them. Group offsets and schemas have their own copies.
fn are_ended(image: &Image, topic: &TopicImage) -> bool {
    flag(&topic.configs, BACKUP).or_else(|| flag(&image.cluster_configs, BACKUP_DEFAULT)) == Some(false)
        || image.mirrors.read_only(topic.id).is_some()
        || names::is_internal(&topic.name)
        || schemas::is_managed(&topic.configs)
}

pub(super) fn flag(configs: &Configs, name: &str) -> Option<bool> {
    configs.get(name).map(|value| value.trim().eq_ignore_ascii_case("true"))
}

/// Removes the backups that a change of this topic, or else of the cluster's settings, has ended.
pub(super) fn remove_ended(image: &mut Image, changed: Option<Uuid>) {
    for id in changed.map_or_else(|| image.tiered.topics().collect(), |id| vec![id]) {
        if image.topic_by_id(id).is_some_and(|topic| are_ended(image, topic)) {
            let partitions: Vec<i32> = of_topic(&image.tiered, id).map(|(partition, _)| partition).collect();
            partitions.into_iter().for_each(|partition| remove(&mut image.tiered, id, partition));
        }
    }
}

/// Removes a backup once the tiered records reach its end, or have a later leader epoch below it, and so another history.
pub(super) fn remove_if_tiered(tiered: &mut Tiered, topic: Uuid, partition: i32) {
    let both = tiered.head(topic, partition).zip(of(tiered, topic, partition));
    if both.is_some_and(|(head, backup)| {
        head.next_offset() >= backup.end || (0..head.last_epoch).contains(&backup.last_epoch)
    }) {
        remove(tiered, topic, partition);
    }
}

/// Uses a generation, so that no upload in flight can extend the removed backup.
pub(super) fn remove(tiered: &mut Tiered, topic: Uuid, partition: i32) {
    if let Some(generation) = of(tiered, topic, partition).map(|head| head.generation + 1) {
        tiered.set_head(topic, head_index(partition), Head { generation, ..Head::default() });
    }
}

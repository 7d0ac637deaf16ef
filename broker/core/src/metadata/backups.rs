//! The backups of partitions that are not tiered, as the metadata stores them. Pure.
//!
//! A backup is a second [`Series`] of its partition, with its own [`Head`]. So it is committed, fenced, checkpointed and swept
//! like tiered records, and a partition that becomes tiered keeps it until those have caught up. Its `uploaded_ms` is a time
//! before which every appended record is in the backup.
//!
//! Only the metadata ends a backup. A broker's own default can start one, but may differ between nodes or be lost.

use std::sync::Arc;

use uuid::Uuid;

use super::image::{Configs, Image, TopicImage};
use super::names;
use super::tiered::{self, Backup, Extent, Head, Series, Tiered};
use crate::config::remote::{BACKUP, BACKUP_DEFAULT};
use crate::config::schemas;

/// The generation (`record_versions::READS`) from which nodes read backups.
pub const GENERATION: u16 = 6;

/// The backup of a partition. That of a log whose records are all deleted has offsets, but no manifest.
pub fn of(tiered: &Tiered, topic: Uuid, partition: i32) -> Option<&Head> {
    tiered.head_in(topic, Series::Backup(partition)).filter(|head| head.end > 0)
}

/// What remains of a backup that the operator has deleted.
pub fn deleted(tiered: &Tiered, topic: Uuid, partition: i32) -> Option<Extent> {
    tiered.backup(topic, partition)?.deleted
}

/// The backups of a topic, with their partitions.
pub fn of_topic(tiered: &Tiered, topic: Uuid) -> impl Iterator<Item = (i32, &Head)> {
    tiered.backups_of(topic).map(|(partition, backup)| (partition, &backup.head)).filter(|(_, head)| head.end > 0)
}

/// Whether any partition of the topic has a backup.
pub fn exist(tiered: &Tiered, topic: Uuid) -> bool {
    of_topic(tiered, topic).next().is_some()
}

/// Whether any partition has a backup.
pub fn exist_in_cluster(tiered: &Tiered) -> bool {
    tiered.topics().any(|topic| exist(tiered, topic))
}

/// The brokers that report restore points: all, while a backup exists.
pub fn reporters(image: &Image) -> Vec<i32> {
    if exist_in_cluster(&image.tiered) { image.brokers.keys().copied().collect() } else { Vec::new() }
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

/// The value of a boolean setting, if it is set.
pub fn flag(configs: &Configs, name: &str) -> Option<bool> {
    configs.get(name).map(|value| value.trim().eq_ignore_ascii_case("true"))
}

/// Removes the backups that a change of this topic, or else of the cluster's settings, has ended.
pub(super) fn remove_ended(image: &mut Image, changed: Option<Uuid>) {
    for id in changed.map_or_else(|| image.tiered.topics().collect(), |id| vec![id]) {
        let is_ended =
            |topic: &&Arc<TopicImage>| image.tiered.backups_of(id).next().is_some() && are_ended(image, topic);
        let Some(topic) = image.topic_by_id(id).filter(is_ended).cloned() else { continue };
        for (index, partition) in (0..).zip(&topic.partitions) {
            // The offsets of a mirror's copy are its source's.
            if image.mirrors.read_only(id).is_some() {
                image.tiered.remove_backup(id, index);
            } else {
                delete(&mut image.tiered, id, index, partition.leader_epoch);
            }
        }
    }
}

/// Like [`Tiered::remove_backup`], but keeps what [`deleted`] returns.
fn delete(tiered: &mut Tiered, topic: Uuid, partition: i32, leader_epoch: i32) {
    if let Some(&Head { generation, log_start, end, last_epoch, .. }) = of(tiered, topic, partition) {
        // After a restore with lost objects, only this bound is known.
        let last_epoch = if last_epoch < 0 { leader_epoch - 1 } else { last_epoch };
        let deleted = Extent { log_start, end, last_epoch };
        tiered.set_backup(topic, partition, Backup::empty(generation + 1, Some(deleted)));
    }
}

/// Removes a backup once the tiered records reach its end, or have a later leader epoch below it, and so another history.
pub(super) fn remove_if_tiered(tiered: &mut Tiered, topic: Uuid, partition: i32) {
    let both = tiered.head(topic, partition).zip(of(tiered, topic, partition));
    if both.is_some_and(|(head, backup)| {
        head.next_offset() >= backup.end || (0..head.last_epoch).contains(&backup.last_epoch)
    }) {
        tiered.remove_backup(topic, partition);
    }
}

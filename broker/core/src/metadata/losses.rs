//! The leader epochs after which a partition may have lost records: in an unclean election, or in a crash of its last
//! replica. Share state without the epochs of its log needs them to distinguish a loss from an ordinary failover.
//!
//! No record stores them: every node derives them, and only while `__share_group_state` exists.

use std::sync::Arc;

use serde::{Deserialize, Serialize};
use uuid::Uuid;

use super::image::{Image, PartitionImage, TopicImage};
use super::names::SHARE_GROUP_STATE;
use super::persistent_map::PersistentMap;

/// By topic id and partition index.
pub(super) type AllLosses = PersistentMap<Uuid, PersistentMap<i32, Losses, ()>, ()>;

/// The possible losses of one partition.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct Losses {
    /// The last leader epoch before the first of them.
    pub intact_through: i32,
    /// The leader epoch that the last unclean election began.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub unclean_epoch: Option<i32>,
}

/// The possible losses of a partition, if it has any.
pub fn of(image: &Image, topic: Uuid, partition: i32) -> Option<Losses> {
    image.losses.get(&topic)?.get(&partition).copied()
}

/// Records the elections of ineligible replicas among `changed`, the next states of partitions of topic `id`.
pub(super) fn record_elections<'a>(
    image: &mut Image,
    id: Uuid,
    changed: impl IntoIterator<Item = (i32, &'a PartitionImage)>,
) {
    if image.topic(SHARE_GROUP_STATE).is_none() {
        return;
    }
    let Some(topic) = image.topic_by_id(id).cloned() else { return };
    for (index, after) in changed {
        let (before, leader) = (&topic.partitions[index as usize], after.leader);
        if leader != PartitionImage::NO_LEADER && !before.isr.contains(&leader) && !before.elr().contains(&leader) {
            let first = Losses { intact_through: before.leader_epoch, unclean_epoch: None };
            let mut losses = of(image, id, index).unwrap_or(first);
            // Otherwise the controller has compared the logs, and elected a complete one.
            if after.is_recovering() {
                losses.unclean_epoch = Some(after.leader_epoch);
            }
            set(image, id, index, losses);
        }
    }
}

/// Records the partitions that `broker`, which has registered after a crash, may lead without catching up.
pub(super) fn record_crash(image: &mut Image, broker: i32) {
    if image.topic(SHARE_GROUP_STATE).is_none() {
        return;
    }
    let topics: Vec<Arc<TopicImage>> = image.topics().cloned().collect();
    for topic in topics {
        for (index, partition) in (0..).zip(&topic.partitions) {
            let may_lead = partition.isr.contains(&broker) || partition.elr().contains(&broker);
            if may_lead && of(image, topic.id, index).is_none() {
                set(image, topic.id, index, Losses { intact_through: partition.leader_epoch, unclean_epoch: None });
            }
        }
    }
}

fn set(image: &mut Image, id: Uuid, index: i32, losses: Losses) {
    let mut partitions = image.losses.remove(&id).unwrap_or_default();
    partitions.insert(index, losses);
    image.losses.insert(id, partitions);
}

#[cfg(test)]
mod tests;

//! The offsets at which `mirror rewind` has truncated partitions. A group's earlier position above such an offset refers to
//! records that others have replaced.
//!
//! No record stores them: every node derives them when a topic leaves `Rewinding`, which is before anything is appended
//! again. They stay until the topic is deleted, because a group may return long after the mirror is gone.

use std::collections::BTreeMap;

use serde::{Deserialize, Serialize};
use uuid::Uuid;

use super::image::Image;
use super::mirrors::{MirrorState, MirrorTopic};
use super::persistent_map::PersistentMap;

/// The most rewinds that a partition keeps. Beyond that the oldest two are merged, which can only repeat records.
const MAX_REWINDS: usize = 16;

/// By topic id and partition index, oldest first.
pub(super) type Rewinds = PersistentMap<Uuid, BTreeMap<i32, Vec<Rewind>>, ()>;

/// One truncation of a partition.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct Rewind {
    /// The first offset that may have been discarded.
    pub offset: i64,
    /// The first local leader epoch after the truncation.
    pub leader_epoch: i32,
    /// When the operator requested it, in milliseconds since the epoch.
    pub at_ms: i64,
}

/// The rewinds of a partition, oldest first.
pub fn of(image: &Image, topic: Uuid, partition: i32) -> &[Rewind] {
    image.rewinds.get(&topic).and_then(|partitions| partitions.get(&partition)).map_or(&[], Vec::as_slice)
}

/// The topic id, the index and the rewinds of each partition that has any.
pub fn all(image: &Image) -> impl Iterator<Item = (Uuid, i32, &[Rewind])> {
    let topics = image.rewinds.iter();
    topics.flat_map(|(id, partitions)| partitions.iter().map(move |(index, list)| (*id, *index, list.as_slice())))
}

/// The lowest offset at which a partition was truncated in or after a local leader epoch.
pub fn truncated_since_epoch(image: &Image, topic: Uuid, partition: i32, leader_epoch: i32) -> Option<i64> {
    let later = of(image, topic, partition).iter().filter(|rewind| rewind.leader_epoch > leader_epoch);
    later.map(|rewind| rewind.offset).min()
}

/// Adds the truncations of topic `id` if `next`, its next mirror state, ends a rewind.
pub(super) fn record(image: &mut Image, id: Uuid, next: Option<&MirrorTopic>) {
    let is_rewinding = |topic: &MirrorTopic| topic.state == MirrorState::Rewinding;
    let (Some(topic), Some(mirrored)) = (image.topic_by_id(id), image.mirrors.topic(id)) else { return };
    if !is_rewinding(mirrored) || next.is_some_and(is_rewinding) {
        return;
    }
    let mut partitions = image.rewinds.get(&id).cloned().unwrap_or_default();
    for (index, partition) in (0..).zip(&topic.partitions) {
        let Some(offset) = mirrored.partition(index).diverged_at else { continue };
        let list = partitions.entry(index).or_default();
        // The next record of the same command raises the leader epochs.
        list.push(Rewind { offset, leader_epoch: partition.leader_epoch.saturating_add(1), at_ms: mirrored.since_ms });
        if list.len() > MAX_REWINDS {
            let oldest = list.remove(0);
            list[0].offset = list[0].offset.min(oldest.offset);
        }
    }
    if !partitions.is_empty() {
        image.rewinds.insert(id, partitions);
    }
}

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

/// By topic id.
pub(super) type Rewinds = PersistentMap<Uuid, TopicRewinds, ()>;

/// The rewinds of one topic.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
pub(super) struct TopicRewinds {
    /// The [`MirrorTopic::since_ms`] that the first rewind has replaced, until the topic is stopped.
    mirrored_since_ms: Option<i64>,
    /// By partition index, oldest first.
    partitions: BTreeMap<i32, Vec<Rewind>>,
}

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
    image.rewinds.get(&topic).and_then(|topic| topic.partitions.get(&partition)).map_or(&[], Vec::as_slice)
}

/// The topic id, the index and the rewinds of each partition that has any.
pub fn all(image: &Image) -> impl Iterator<Item = (Uuid, i32, &[Rewind])> {
    let topics = image.rewinds.iter();
    topics.flat_map(|(id, topic)| topic.partitions.iter().map(move |(index, list)| (*id, *index, list.as_slice())))
}

/// The lowest offset at which a partition was truncated in or after a local leader epoch.
pub fn truncated_since_epoch(image: &Image, topic: Uuid, partition: i32, leader_epoch: i32) -> Option<i64> {
    let later = of(image, topic, partition).iter().filter(|rewind| rewind.leader_epoch > leader_epoch);
    later.map(|rewind| rewind.offset).min()
}

/// When topic `id`, whose state is `mirrored`, became a mirror topic, in milliseconds since the epoch.
pub fn mirrored_since_ms(image: &Image, id: Uuid, mirrored: &MirrorTopic) -> i64 {
    image.rewinds.get(&id).and_then(|topic| topic.mirrored_since_ms).unwrap_or(mirrored.since_ms)
}

/// The offset at which a running rewind truncates a partition.
pub(crate) fn truncating_at(image: &Image, topic: Uuid, partition: i32) -> Option<i64> {
    image.mirrors.topic(topic).filter(|it| it.state == MirrorState::Rewinding)?.partition(partition).diverged_at
}

/// Follows topic `id` into `next`, its next mirror state. The end of a rewind adds its truncations.
pub(super) fn record(image: &mut Image, id: Uuid, next: Option<&MirrorTopic>) {
    let is_rewinding = |topic: &MirrorTopic| topic.state == MirrorState::Rewinding;
    let (Some(topic), Some(mirrored)) = (image.topic_by_id(id), image.mirrors.topic(id)) else { return };
    if next.is_some_and(|next| next.state == mirrored.state) {
        return;
    }
    let TopicRewinds { mut mirrored_since_ms, mut partitions } = image.rewinds.get(&id).cloned().unwrap_or_default();
    if next.is_some_and(is_rewinding) {
        mirrored_since_ms.get_or_insert(mirrored.since_ms);
    } else if next.is_none_or(|next| next.state.is_final()) {
        mirrored_since_ms = None;
    }
    for (index, partition) in (0..).zip(&topic.partitions).filter(|_| is_rewinding(mirrored)) {
        let Some(offset) = mirrored.partition(index).diverged_at else { continue };
        let list = partitions.entry(index).or_default();
        // The next record of the same command raises the leader epochs.
        list.push(Rewind { offset, leader_epoch: partition.leader_epoch.saturating_add(1), at_ms: mirrored.since_ms });
        if list.len() > MAX_REWINDS {
            let oldest = list.remove(0);
            list[0].offset = list[0].offset.min(oldest.offset);
        }
    }
    if partitions.is_empty() && mirrored_since_ms.is_none() {
        image.rewinds.remove(&id);
    } else {
        image.rewinds.insert(id, TopicRewinds { mirrored_since_ms, partitions });
    }
}

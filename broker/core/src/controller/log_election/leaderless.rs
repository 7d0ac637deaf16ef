//! Tracks the partitions that have no leader, at the cost of the topics that changed.

use std::collections::BTreeMap;

pub use jackdaw_protocol::PartitionId;

use crate::metadata::image::{Image, PartitionImage};

/// A value for each partition without a leader. It is reset when the leader epoch changes.
#[derive(Default)]
pub struct Leaderless<T> {
    image: Image,
    /// With the leader epoch.
    partitions: BTreeMap<PartitionId, (i32, T)>,
}

impl<T: Default> Leaderless<T> {
    /// Follows the metadata. An image that is not newer than the last one is ignored, so each must be a committed one.
    pub fn follow(&mut self, image: &Image) {
        if image.version <= self.image.version {
            return;
        }
        for id in image.topics_changed_since(&self.image) {
            let mut before: BTreeMap<_, _> =
                self.partitions.extract_if((id, 0)..=(id, i32::MAX), |_, _| true).collect();
            let partitions = (0..).zip(image.topic_by_id(id).into_iter().flat_map(|topic| &topic.partitions));
            for (index, partition) in partitions.filter(|(_, it)| it.leader == PartitionImage::NO_LEADER) {
                let kept = before.remove(&(id, index)).filter(|(epoch, _)| *epoch == partition.leader_epoch);
                self.partitions.insert((id, index), kept.unwrap_or_else(|| (partition.leader_epoch, T::default())));
            }
        }
        self.image = image.clone();
    }

    /// Whether every partition has a leader.
    pub fn is_empty(&self) -> bool {
        self.partitions.is_empty()
    }

    /// The value of a partition that has no leader.
    pub(super) fn get(&self, id: PartitionId) -> Option<&T> {
        self.partitions.get(&id).map(|(_, value)| value)
    }

    /// The value of a partition that has no leader in this leader epoch.
    pub fn in_epoch(&mut self, id: PartitionId, leader_epoch: i32) -> Option<&mut T> {
        self.partitions.get_mut(&id).filter(|(epoch, _)| *epoch == leader_epoch).map(|(_, value)| value)
    }

    /// All partitions without a leader.
    pub fn iter_mut(&mut self) -> impl Iterator<Item = (PartitionId, &mut T)> {
        self.partitions.iter_mut().map(|(id, (_, value))| (*id, value))
    }
}

//! The leader epochs after which a partition may have lost records: in an unclean election, or in a crash of its last
//! replica. Share state without the epochs of its log needs them to distinguish a loss from an ordinary failover,
//! and so does the doctor for the records that a replica discards.
//!
//! No record stores them: every node derives them. Those of partitions with one replica are kept only while `__share_group_state`
//! exists, and its creation forgets the earlier ones, which concern no share group.

use std::collections::BTreeMap;
use std::sync::Arc;

use serde::{Deserialize, Serialize};
use uuid::Uuid;

use super::image::{Image, PartitionImage, TopicImage};
use super::names::SHARE_GROUP_STATE;
use super::persistent_map::PersistentMap;

/// By topic id.
pub(super) type AllLosses = PersistentMap<Uuid, Runs, ()>;

/// The first index of each run of partitions with equal losses, ascending. A crash usually affects a whole topic alike.
type Runs = Vec<(i32, Option<Losses>)>;

/// The possible losses of one partition.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct Losses {
    /// The last leader epoch before the first of them.
    pub intact_through: i32,
    /// The last leader epoch before the last of them.
    pub last_after: i32,
    /// The leader epoch that the last unclean election began.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub unclean_epoch: Option<i32>,
}

/// A possible loss in a partition.
struct Loss {
    index: i32,
    after_epoch: i32,
    unclean_epoch: Option<i32>,
}

/// The possible losses of a partition, if it has any.
pub fn of(image: &Image, topic: Uuid, partition: i32) -> Option<Losses> {
    let runs = image.losses.get(&topic)?;
    runs[..runs.partition_point(|(first, _)| *first <= partition)].last()?.1
}

/// Records the elections of ineligible replicas among `changed`, the next states of partitions of topic `id`.
pub(super) fn record_elections<'a>(
    image: &mut Image,
    id: Uuid,
    changed: impl IntoIterator<Item = (i32, &'a PartitionImage)>,
) {
    let is_tracked = tracking(image);
    let Some(topic) = image.topic_by_id(id).cloned() else { return };
    let losses = changed.into_iter().filter_map(|(index, after)| {
        let before = &topic.partitions[index as usize];
        // A reassignment can add a replica to the ISR and elect it in one change.
        let has_caught_up = before.leader != PartitionImage::NO_LEADER && !after.is_recovering();
        let is_clean = after.leader == PartitionImage::NO_LEADER || may_lead(before, after.leader) || has_caught_up;
        // Otherwise the controller has compared the logs, and elected a complete one.
        let unclean_epoch = after.is_recovering().then_some(after.leader_epoch);
        (!is_clean && is_tracked(before)).then_some(Loss { index, after_epoch: before.leader_epoch, unclean_epoch })
    });
    record(image, id, losses);
}

/// Records the partitions that `broker`, which has registered after a crash, may lead without catching up.
pub(super) fn record_crash(image: &mut Image, broker: i32) {
    let is_tracked = tracking(image);
    let topics: Vec<Arc<TopicImage>> = image.topics().cloned().collect();
    for topic in topics {
        let affected = (0..).zip(&topic.partitions).filter(|(_, it)| is_tracked(it) && may_lead(it, broker));
        let losses = affected.map(|(index, it)| Loss { index, after_epoch: it.leader_epoch, unclean_epoch: None });
        record(image, topic.id, losses);
    }
}

/// Whether the losses of a partition are recorded.
fn tracking(image: &Image) -> impl Fn(&PartitionImage) -> bool + use<> {
    let has_share_state = image.topic(SHARE_GROUP_STATE).is_some();
    move |partition| has_share_state || partition.replicas.len() > 1
}

fn may_lead(partition: &PartitionImage, broker: i32) -> bool {
    partition.isr.contains(&broker) || partition.elr().contains(&broker)
}

fn record(image: &mut Image, id: Uuid, losses: impl Iterator<Item = Loss>) {
    let mut starts = BTreeMap::new();
    for Loss { index, after_epoch, unclean_epoch } in losses {
        let earlier = of(image, id, index);
        let intact_through = earlier.map_or(after_epoch, |earlier| earlier.intact_through);
        let unclean_epoch = unclean_epoch.or(earlier.and_then(|earlier| earlier.unclean_epoch));
        starts.insert(index, Some(Losses { intact_through, last_after: after_epoch, unclean_epoch }));
        starts.entry(index + 1).or_insert_with(|| of(image, id, index + 1));
    }
    if starts.is_empty() {
        return;
    }
    let mut runs = image.losses.remove(&id).unwrap_or_default();
    runs.retain(|(first, _)| !starts.contains_key(first));
    runs.extend(starts);
    runs.sort_by_key(|(first, _)| *first);
    runs.dedup_by_key(|(_, losses)| *losses);
    runs.shrink_to_fit();
    image.losses.insert(id, runs);
}

#[cfg(test)]
mod tests;

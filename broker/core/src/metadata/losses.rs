//! The leader epochs after which a partition may have lost records: in an unclean election, or in a crash of its last
//! replica. Share state without the epochs of its log needs them to distinguish a loss from an ordinary failover.
//!
//! No record stores them: every node derives them, and only while `__share_group_state` exists.
//!
//! The *uncertain elections* are always derived: those of a replica that was not eligible, or of an only one without its disk.
//! Any other leader has every committed record, also after a crash, so the tail that a follower then truncates had none.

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
    find(&image.losses, topic, partition)
}

/// The last leader epoch before the last uncertain election of a partition.
pub fn last_uncertain_election(image: &Image, topic: Uuid, partition: i32) -> Option<i32> {
    find(&image.uncertain_elections, topic, partition).map(|it| it.last_after)
}

/// Whether `broker` has registered after a crash, and has not shut down cleanly with all its replicas in the ISR since.
pub(crate) fn has_crashed(image: &Image, broker: i32) -> bool {
    image.crashed_brokers.contains(&broker)
}

fn find(all: &AllLosses, topic: Uuid, partition: i32) -> Option<Losses> {
    let runs = all.get(&topic)?;
    runs[..runs.partition_point(|(first, _)| *first <= partition)].last()?.1
}

/// Records the uncertain elections and those of ineligible replicas among `changed`, the next states of partitions of topic `id`.
pub(super) fn record_elections<'a>(
    image: &mut Image,
    id: Uuid,
    changed: impl IntoIterator<Item = (i32, &'a PartitionImage)> + Clone,
) {
    let Some(topic) = image.topic_by_id(id).cloned() else { return };
    let uncertain = changed.clone().into_iter().filter_map(|(index, after)| {
        let before = &topic.partitions[index as usize];
        let loss = Loss { index, after_epoch: before.leader_epoch, unclean_epoch: None };
        is_uncertain(before, after).then_some(loss)
    });
    record(&mut image.uncertain_elections, id, uncertain);
    if image.topic(SHARE_GROUP_STATE).is_none() {
        return;
    }
    let losses = changed.into_iter().filter_map(|(index, after)| {
        let before = &topic.partitions[index as usize];
        // A reassignment can add a replica to the ISR and elect it in one change.
        let has_caught_up = before.leader != PartitionImage::NO_LEADER && !after.is_recovering();
        let is_clean = after.leader == PartitionImage::NO_LEADER || may_lead(before, after.leader) || has_caught_up;
        // Otherwise the controller has compared the logs, and elected a complete one.
        let unclean_epoch = after.is_recovering().then_some(after.leader_epoch);
        (!is_clean).then_some(Loss { index, after_epoch: before.leader_epoch, unclean_epoch })
    });
    record(&mut image.losses, id, losses);
}

/// Records the partitions that `broker`, which has registered after a crash, may lead without catching up.
pub(super) fn record_crash(image: &mut Image, broker: i32) {
    if image.topic(SHARE_GROUP_STATE).is_none() {
        return;
    }
    let topics: Vec<Arc<TopicImage>> = image.topics().cloned().collect();
    for topic in topics {
        let affected = (0..).zip(&topic.partitions).filter(|(_, partition)| may_lead(partition, broker));
        let losses = affected.map(|(index, it)| Loss { index, after_epoch: it.leader_epoch, unclean_epoch: None });
        record(&mut image.losses, topic.id, losses);
    }
}

/// Records the partitions whose only replica restarts empty, because `broker` has registered with none of its disks.
pub(super) fn record_lost_disks(image: &mut Image, broker: i32) {
    let topics: Vec<Arc<TopicImage>> = image.topics().cloned().collect();
    for topic in topics {
        let affected = (0..).zip(&topic.partitions).filter(|(_, partition)| *partition.replicas == [broker]);
        let losses = affected.map(|(index, it)| Loss { index, after_epoch: it.leader_epoch, unclean_epoch: None });
        record(&mut image.uncertain_elections, topic.id, losses);
    }
}

/// Forgets the crash of `broker` if all its replicas have returned to their ISRs. Any other one may still be as the crash left it.
pub(super) fn forget_crash_if_caught_up(image: &mut Image, broker: i32) {
    let is_outside_isr = |it: &PartitionImage| it.replicas.contains(&broker) && !it.isr.contains(&broker);
    if image.crashed_brokers.contains(&broker) && !image.topics().any(|it| it.partitions.iter().any(is_outside_isr)) {
        Arc::make_mut(&mut image.crashed_brokers).remove(&broker);
    }
}

fn is_uncertain(before: &PartitionImage, after: &PartitionImage) -> bool {
    let is_ineligible = after.leader != PartitionImage::NO_LEADER && !may_lead(before, after.leader);
    // A reassignment can add a replica to the ISR and elect it in one change.
    is_ineligible && before.replicas.len() > 1 && (before.leader == PartitionImage::NO_LEADER || after.is_recovering())
}

fn may_lead(partition: &PartitionImage, broker: i32) -> bool {
    partition.isr.contains(&broker) || partition.elr().contains(&broker)
}

fn record(all: &mut AllLosses, id: Uuid, losses: impl Iterator<Item = Loss>) {
    let mut starts = BTreeMap::new();
    for Loss { index, after_epoch, unclean_epoch } in losses {
        let earlier = find(all, id, index);
        let intact_through = earlier.map_or(after_epoch, |earlier| earlier.intact_through);
        let unclean_epoch = unclean_epoch.or(earlier.and_then(|earlier| earlier.unclean_epoch));
        starts.insert(index, Some(Losses { intact_through, last_after: after_epoch, unclean_epoch }));
        starts.entry(index + 1).or_insert_with(|| find(all, id, index + 1));
    }
    if starts.is_empty() {
        return;
    }
    let mut runs = all.remove(&id).unwrap_or_default();
    runs.retain(|(first, _)| !starts.contains_key(first));
    runs.extend(starts);
    runs.sort_by_key(|(first, _)| *first);
    runs.dedup_by_key(|(_, losses)| *losses);
    runs.shrink_to_fit();
    all.insert(id, runs);
}

#[cfg(test)]
mod tests;

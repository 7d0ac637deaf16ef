//! Elections that were asked for, and those that fall due by themselves. Pure.

use std::collections::BTreeSet;

use super::disks::{OfflineReplica, go_on_without};
use crate::metadata::election::{Election, Goal, least, rules, settle};
use crate::metadata::image::{Image, PartitionImage, TopicImage};
use crate::metadata::record::{ElectionDefaults, Record};

/// Which leader shall be elected.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Wanted {
    /// The first replica, if it is in sync.
    Preferred,
    /// Any replica that is there, if there is no leader, or none that can serve. Records that it does not hold are
    /// lost.
    Unclean,
}

/// Why nobody was elected.
#[derive(Clone, Debug, PartialEq, Eq, thiserror::Error)]
pub enum ElectError {
    #[error("No such topic as {0}")]
    UnknownTopic(String),
    #[error("No such partition as {topic}-{partition}")]
    UnknownPartition { topic: String, partition: i32 },
    #[error("Leader election not needed for topic partition.")]
    NotNeeded,
    #[error("The preferred leader was not available.")]
    PreferredNotAvailable,
    #[error("Eligible topic partition leaders are not available.")]
    NobodyEligible,
}

/// The most partitions that get a leader in one pass of automatic elections. The next pass continues.
pub const ELECTIONS_PER_PASS: usize = 1_000;

/// Elects a leader of one partition.
pub fn elect(
    image: &Image,
    offline: &super::disks::Offline,
    topic: &str,
    partition: i32,
    wanted: Wanted,
    defaults: ElectionDefaults,
) -> Result<Record, ElectError> {
    let defaults = least(image, defaults);
    let image_of = image.topic(topic).ok_or_else(|| ElectError::UnknownTopic(topic.to_owned()))?;
    let unknown = || ElectError::UnknownPartition { topic: topic.to_owned(), partition };
    let index = usize::try_from(partition).map_err(|_| unknown())?;
    let before = image_of.partitions.get(index).ok_or_else(unknown)?;
    if wanted == Wanted::Unclean && offline.contains(image, before.leader, image_of.id, partition) {
        let leader = OfflineReplica { broker: before.leader, is_intact: false };
        let record = go_on_without(image, offline, image_of, index, leader, Election::Unclean, defaults);
        return record.ok_or(ElectError::NobodyEligible);
    }
    if is_settled(before, wanted) {
        return Err(ElectError::NotNeeded);
    }
    elect_in(image, image_of, index, wanted, defaults).ok_or(match wanted {
        Wanted::Preferred => ElectError::PreferredNotAvailable,
        Wanted::Unclean => ElectError::NobodyEligible,
    })
}

fn is_settled(partition: &PartitionImage, wanted: Wanted) -> bool {
    match wanted {
        Wanted::Preferred => partition.replicas.first() == Some(&partition.leader),
        Wanted::Unclean => partition.leader != PartitionImage::NO_LEADER,
    }
}

fn elect_in(
    image: &Image,
    topic: &TopicImage,
    index: usize,
    wanted: Wanted,
    defaults: ElectionDefaults,
) -> Option<Record> {
    let election = match wanted {
        Wanted::Preferred => Election::Preferred,
        Wanted::Unclean => Election::Unclean,
    };
    let goal = Goal::elect(election, rules(topic, &image.cluster_configs, defaults).min_insync_replicas);
    let after = settle(topic.partitions.get(index)?, &goal, &may_lead(image))?;
    let partition = i32::try_from(index).ok()?;
    is_settled(&after, wanted).then(|| Record::PartitionChanged { id: topic.id, partition, state: after.state() })
}

/// Who may lead. Where no broker registers there is but one, and it may.
pub(super) fn may_lead(image: &Image) -> impl Fn(i32) -> bool {
    |broker| image.brokers.is_empty() || image.is_active(broker)
}

/// Gives the preferred leaders their partitions back, where they are in the ISR (`auto.leader.rebalance.enable`). It elects none of
/// the `skipped` brokers.
pub fn balance(image: &Image, defaults: ElectionDefaults, skipped: &BTreeSet<i32>) -> Vec<Record> {
    let is_due = |partition: &PartitionImage| {
        let first =
            partition.replicas.first().filter(|first| partition.isr.contains(first) && !skipped.contains(first));
        !is_settled(partition, Wanted::Preferred) && first.is_some_and(|first| may_lead(image)(*first))
    };
    let (mut records, defaults) = (Vec::new(), least(image, defaults));
    for topic in image.topics() {
        for (index, _) in topic.partitions.iter().enumerate().filter(|(_, partition)| is_due(partition)) {
            records.extend(elect_in(image, topic, index, Wanted::Preferred, defaults));
            if records.len() == ELECTIONS_PER_PASS {
                return records;
            }
        }
    }
    records
}

#[cfg(test)]
mod tests;

//! The state of a partition without a replica that is intact, but holds up its commits.

use std::collections::{BTreeMap, BTreeSet};

use jackdaw_protocol::PartitionId;

use crate::metadata::election::{Election, Goal, is_enough, least, rules, settle};
use crate::metadata::eligibility::unconfirmed_min_isr;
use crate::metadata::image::{Image, PartitionImage, TopicImage};
use crate::metadata::record::{ElectionDefaults, Record};

/// The most partitions of one metadata change.
pub(crate) const AT_ONCE: usize = 1000;

/// Removes `broker` from the ISR, if another of its members `may_lead`, or of the ELR if there is none. The replica enters the ELR:
/// the leader may crash before it has committed anything without it.
pub(crate) fn without(
    image: &Image,
    topic: &TopicImage,
    (index, partition): (i32, &PartitionImage),
    broker: i32,
    min_isr: i32,
    may_lead: &dyn Fn(i32) -> bool,
) -> Option<Record> {
    let others: Vec<i32> = partition.isr.iter().copied().filter(|replica| *replica != broker).collect();
    let may_lead = |replica: i32| replica != broker && image.is_active(replica) && may_lead(replica);
    let successors = if others.is_empty() { partition.elr() } else { &others };
    if !partition.isr.contains(&broker) || !successors.iter().any(|replica| may_lead(*replica)) {
        return None;
    }
    let goal = Goal::elect(Election::Online, unconfirmed_min_isr(image, partition, min_isr));
    let state = settle(partition, &Goal { isr: Some(&others), ..goal }, &may_lead)?.state();
    Some(Record::PartitionChanged { id: topic.id, partition: index, state })
}

/// Whether the ISR has `broker`, and two replicas and `min.insync.replicas` besides.
pub fn may_leave(
    image: &Image,
    topic: &TopicImage,
    partition: &PartitionImage,
    broker: i32,
    defaults: ElectionDefaults,
) -> bool {
    let min_isr = || rules(topic, &image.cluster_configs, defaults).min_insync_replicas;
    partition.isr.contains(&broker)
        && partition.isr.len() > 2
        && is_enough(partition.isr.len() - 1, min_isr(), partition.replicas.len())
}

/// Removes the replicas that `broker` has on degraded directories from their ISRs. No other `degraded` broker becomes a leader.
pub fn without_degraded(
    image: &Image,
    broker: i32,
    partitions: &[PartitionId],
    degraded: &BTreeSet<i32>,
    defaults: ElectionDefaults,
) -> Vec<Record> {
    let defaults = least(image, defaults);
    let record = |&(id, index): &PartitionId| {
        let topic = image.topic_by_id(id)?;
        let partition = topic.partitions.get(usize::try_from(index).ok()?)?;
        let min_isr = rules(topic, &image.cluster_configs, defaults).min_insync_replicas;
        let may_lead = |replica| replica == partition.leader || !degraded.contains(&replica);
        may_leave(image, topic, partition, broker, defaults)
            .then(|| without(image, topic, (index, partition), broker, min_isr, &may_lead))?
    };
    BTreeSet::from_iter(partitions).into_iter().filter_map(record).take(AT_ONCE).collect()
}

/// Whether every follower in the ISR reports that it cannot reach the leader.
pub fn is_unreachable(partition: &PartitionImage, unreachable: &BTreeMap<i32, BTreeSet<i32>>) -> bool {
    let mut followers = partition.isr.iter().filter(|replica| **replica != partition.leader);
    partition.isr.len() > 1 && unreachable.get(&partition.leader).is_some_and(|by| followers.all(|it| by.contains(it)))
}

/// Whether the leader is alone in the ISR, and no running replica can join it.
fn is_alone_and_unreachable(
    image: &Image,
    partition: &PartitionImage,
    unreachable: &BTreeMap<i32, BTreeSet<i32>>,
) -> bool {
    let mut followers = partition.replicas.iter().filter(|it| **it != partition.leader && image.is_active(**it));
    partition.isr.len() == 1 && unreachable.get(&partition.leader).is_some_and(|by| followers.all(|it| by.contains(it)))
}

/// Replaces the leaders that none of their followers can reach. They commit nothing, so any smaller ISR is better.
pub fn without_unreachable(
    image: &Image,
    unreachable: &BTreeMap<i32, BTreeSet<i32>>,
    defaults: ElectionDefaults,
) -> Vec<Record> {
    let defaults = least(image, defaults);
    let all = image.topics().flat_map(|topic| (0..).zip(&topic.partitions).map(move |it| (topic, it)));
    let is_blocked = |it| is_unreachable(it, unreachable) || is_alone_and_unreachable(image, it, unreachable);
    let records = all.filter(|(_, (_, partition))| is_blocked(partition)).filter_map(|(topic, it)| {
        let min_isr = rules(topic, &image.cluster_configs, defaults).min_insync_replicas;
        without(image, topic, it, it.1.leader, min_isr, &|replica| !unreachable.contains_key(&replica))
    });
    records.take(AT_ONCE).collect()
}

#[cfg(test)]
mod tests;

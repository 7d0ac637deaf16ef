//! After a crash, an eligible replica transfers its eligibility to a *successor*: a replica that has its whole log, and more. Pure.
//!
//! The additional records are usually an uncommitted tail, but they are acknowledged ones if the crashed broker's disk went back in
//! time. No replica can tell which. The successor has every record of the eligible replica, so it is the better leader in both cases.
//! An absent member of the ELR may have still more, so the broker waits for that one first. Internal to Jackdaw.
//!
//! A crashed replica that cannot be compared leaves the ELR to an absent member. It can reverse this [`Suspension`] later.
//! The last known ELR notes it like a broker without its disk, so that the other member waits for it in turn ([`may_have_more`]).

use std::collections::{BTreeMap, BTreeSet};

use uuid::Uuid;

use super::suspects::{REPORTED_AT_ONCE, has_other_eligible, is_counted_on, without};
use crate::metadata::election::{Election, Goal, is_enough, least, rules, settle};
use crate::metadata::image::{Image, PartitionImage};
use crate::metadata::record::{ElectionDefaults, Record};

/// The replica that continues the log of a registering broker.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct Successor {
    pub partition: (Uuid, i32),
    pub broker: i32,
    /// In which it compared the logs.
    pub broker_epoch: i64,
}

/// The records that replace `broker` by its successors in the ELR. Every release can apply them.
pub fn transfers(image: &Image, broker: i32, successors: &[Successor], defaults: ElectionDefaults) -> Vec<Record> {
    let defaults = least(image, defaults);
    let distinct: BTreeMap<_, _> = successors.iter().take(REPORTED_AT_ONCE).map(|it| (it.partition, it)).collect();
    distinct.into_values().filter_map(|successor| transfer(image, broker, successor, defaults)).collect()
}

fn transfer(image: &Image, broker: i32, successor: &Successor, defaults: ElectionDefaults) -> Option<Record> {
    let (id, index) = successor.partition;
    let topic = image.topic_by_id(id)?;
    let mut partition = topic.partitions.get(usize::try_from(index).ok()?)?.clone();
    // After a restart, the successor may have another log.
    image.broker_of_epoch(successor.broker, successor.broker_epoch)?;
    if successor.broker == broker
        || !partition.replicas.contains(&successor.broker)
        || !is_counted_on(&partition, broker)
    {
        return None;
    }
    if !is_counted_on(&partition, successor.broker) {
        partition.rare.get_or_insert_default().elr.push(successor.broker);
    }
    let (lost, min_isr) = ([broker], rules(topic, &image.cluster_configs, defaults).min_insync_replicas);
    let goal = Goal { lost: &lost, ..Goal::elect(Election::Online, min_isr) };
    let mut state = settle(&partition, &goal, &|replica| image.is_active(replica))?.state();
    // While a replica is eligible, this lists only brokers that lack a disk or are suspended.
    state.last_known_elr.retain(|replica| *replica != broker);
    Some(Record::PartitionChanged { id, partition: index, state })
}

/// The state of a partition in which a replica was last known to have every committed record.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct Suspension {
    partition_epoch: i32,
    /// The leader epoch, if the partition had no leader.
    leaderless_epoch: Option<i32>,
    min_insync_replicas: i32,
}

impl Suspension {
    /// None if `broker` is not in the ELR.
    pub fn new(partition: &PartitionImage, broker: i32, rules: ElectionDefaults) -> Option<Suspension> {
        partition.elr().contains(&broker).then_some(Suspension {
            partition_epoch: partition.partition_epoch,
            leaderless_epoch: (partition.leader == PartitionImage::NO_LEADER).then_some(partition.leader_epoch),
            min_insync_replicas: rules.min_insync_replicas,
        })
    }

    /// The suspension that was stored with this [`Suspension::leaderless_epoch`]; none if a leader was elected since.
    pub fn restore(partition: &PartitionImage, leaderless_epoch: i32, rules: ElectionDefaults) -> Option<Suspension> {
        let is_unchanged = partition.leader == PartitionImage::NO_LEADER && partition.leader_epoch == leaderless_epoch;
        is_unchanged.then_some(Suspension {
            partition_epoch: partition.partition_epoch,
            leaderless_epoch: Some(leaderless_epoch),
            min_insync_replicas: rules.min_insync_replicas,
        })
    }

    /// The latest leader epoch without a leader before which nothing was committed.
    pub fn leaderless_epoch(&self) -> Option<i32> {
        self.leaderless_epoch
    }

    /// Whether the eligibility can never be resumed.
    pub fn has_expired(&self, partition: &PartitionImage, rules: ElectionDefaults) -> bool {
        // To commit, the ISR must expand, and to resume, it must shrink again. The suspension or an election is a third change.
        let may_have_committed = partition.partition_epoch - self.partition_epoch > 2
            || rules.min_insync_replicas < self.min_insync_replicas;
        may_have_committed && self.leaderless_epoch != Some(partition.leader_epoch)
    }

    /// Counts changes from this state on, if it has no leader and nothing was committed before it.
    pub fn renew(&mut self, partition: &PartitionImage, rules: ElectionDefaults) {
        // With a minimum of 1, an election alone allows a commit.
        if partition.leader == PartitionImage::NO_LEADER
            && self.min_insync_replicas > 1
            && !self.has_expired(partition, rules)
        {
            (self.partition_epoch, self.leaderless_epoch) = (partition.partition_epoch, Some(partition.leader_epoch));
        }
    }

    /// Whether the partition has committed nothing since the suspension: it has no leader, or a new one below the minimum ISR.
    pub fn can_resume(&self, partition: &PartitionImage, rules: ElectionDefaults) -> bool {
        let has_new_lone_leader = self.leaderless_epoch.is_some()
            && self.min_insync_replicas > 1
            && !is_enough(partition.isr.len(), rules.min_insync_replicas, partition.replicas.len());
        (partition.leader == PartitionImage::NO_LEADER || has_new_lone_leader) && !self.has_expired(partition, rules)
    }
}

/// Whether a replica that is not eligible may still have committed records that the others lack, because it is suspended or
/// has returned without its disk. The last known ELR lists these replicas while one is eligible, and otherwise all others.
pub fn may_have_more(partition: &PartitionImage, replica: i32) -> bool {
    let has_eligible = !partition.isr.is_empty() || !partition.elr().is_empty();
    partition.last_known_elr().contains(&replica) == has_eligible
}

/// The replicas that a crashed one on `broker` waits for, while they are down.
pub fn awaited_by(partition: &PartitionImage, broker: i32) -> impl Iterator<Item = i32> {
    let is_awaited = |replica: i32| is_counted_on(partition, replica) || may_have_more(partition, replica);
    partition.replicas.iter().copied().filter(move |replica| *replica != broker && is_awaited(*replica))
}

/// The records that remove `broker` from the ELR of these partitions. It stays where it has no replica to wait for.
pub fn suspensions(image: &Image, broker: i32, partitions: &[(Uuid, i32)], defaults: ElectionDefaults) -> Vec<Record> {
    let defaults = least(image, defaults);
    let suspension = |&(id, partition): &(Uuid, i32)| {
        let (topic, index) = (image.topic_by_id(id)?, usize::try_from(partition).ok()?);
        topic
            .partitions
            .get(index)
            .filter(|it| it.elr().contains(&broker) && awaited_by(it, broker).next().is_some())?;
        let state = without(image, topic, index, broker, true, defaults)?;
        Some(Record::PartitionChanged { id, partition, state })
    };
    let distinct: BTreeSet<_> = partitions.iter().take(REPORTED_AT_ONCE).collect();
    distinct.into_iter().filter_map(suspension).collect()
}

/// The records that add suspended replicas, or their successors, to the ELR. Each comes with the partition epoch in which
/// [`Suspension::can_resume`] held, and is ignored in any other.
pub fn resumptions(image: &Image, reported: &[(Successor, i32)], defaults: ElectionDefaults) -> Vec<Record> {
    let defaults = least(image, defaults);
    let resumption = |&(successor, partition_epoch): &(Successor, i32)| {
        let (id, index) = successor.partition;
        let topic = image.topic_by_id(id)?;
        let mut partition = topic.partitions.get(usize::try_from(index).ok()?)?.clone();
        image.broker_of_epoch(successor.broker, successor.broker_epoch)?;
        let min_isr = rules(topic, &image.cluster_configs, defaults).min_insync_replicas;
        if partition.partition_epoch != partition_epoch
            || (partition.leader != PartitionImage::NO_LEADER
                && is_enough(partition.isr.len(), min_isr, partition.replicas.len()))
            || !partition.replicas.contains(&successor.broker)
            || is_counted_on(&partition, successor.broker)
        {
            return None;
        }
        if !has_other_eligible(&partition, successor.broker) {
            // From the brokers that have their disks, back to those that lack one or are suspended.
            let lacks_disk = |replica: &i32| !partition.last_known_elr().contains(replica);
            let listed = partition.replicas.iter().copied().filter(lacks_disk).collect();
            partition.rare.get_or_insert_default().last_known_elr = listed;
        }
        partition.rare.get_or_insert_default().elr.push(successor.broker);
        let goal = Goal::elect(Election::Online, min_isr);
        let mut state = settle(&partition, &goal, &|replica| image.is_active(replica)).unwrap_or(partition).state();
        state.partition_epoch = partition_epoch + 1;
        Some(Record::PartitionChanged { id, partition: index, state })
    };
    let distinct: BTreeMap<_, _> = reported.iter().take(REPORTED_AT_ONCE).map(|it| (it.0.partition, it)).collect();
    distinct.into_values().filter_map(resumption).collect()
}

#[cfg(test)]
mod tests;

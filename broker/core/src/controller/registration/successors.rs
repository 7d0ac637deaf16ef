//! The changes of the ELR that a broker of version 0.1.0 requests after a crash, during a rolling upgrade. Pure.
//!
//! The broker transfers its eligibility to a *successor*: a replica that has its whole log, and more. If the broker
//! cannot compare its log, it *suspends* its eligibility, and resumes it later. Meanwhile the last known ELR lists it
//! like a broker that lacks a disk.

use std::collections::{BTreeMap, BTreeSet};

use jackdaw_protocol::PartitionId;
use jackdaw_protocol::extensions::values::{Resumption, Successor};

use super::suspects::{REPORTED_AT_ONCE, awaited_by, has_other_eligible, is_counted_on, without};
use crate::metadata::election::{Election, Goal, is_enough, least, rules, settle};
use crate::metadata::eligibility::may_lead_at_once;
use crate::metadata::image::{Image, PartitionImage};
use crate::metadata::record::{ElectionDefaults, Record};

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
    // The successor must not have restarted since the comparison, because its log may have changed.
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
    // While a replica is eligible, the last known ELR lists only brokers that lack a disk or are suspended.
    state.last_known_elr.retain(|replica| *replica != broker);
    Some(Record::PartitionChanged { id, partition: index, state })
}

/// The records that remove `broker` from the ELR of these partitions. The broker stays eligible for a partition that
/// has no other replica to wait for.
pub fn suspensions(image: &Image, broker: i32, partitions: &[PartitionId], defaults: ElectionDefaults) -> Vec<Record> {
    let defaults = least(image, defaults);
    let suspension = |&(id, partition): &PartitionId| {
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

/// The records that add suspended replicas, or their successors, to the ELR. Each report has the partition epoch at
/// which its broker saw that nothing was committed since the suspension. The report is ignored if the partition epoch
/// has changed.
pub fn resumptions(image: &Image, reported: &[Resumption], defaults: ElectionDefaults) -> Vec<Record> {
    let defaults = least(image, defaults);
    let resumption = |&Resumption { successor, partition_epoch }| {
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
            // A replica becomes eligible again, which inverts the last known ELR: it listed the brokers that have their
            // disks, and now lists those that lack one or are suspended.
            let lacks_disk = |replica: &i32| !partition.last_known_elr().contains(replica);
            let listed = partition.replicas.iter().copied().filter(lacks_disk).collect();
            partition.rare.get_or_insert_default().last_known_elr = listed;
        }
        partition.rare.get_or_insert_default().elr.push(successor.broker);
        let goal = Goal::elect(Election::Online, min_isr);
        let mut state = settle(&partition, &goal, &|replica| may_lead_at_once(image, &partition, replica))
            .unwrap_or(partition)
            .state();
        state.partition_epoch = partition_epoch + 1;
        Some(Record::PartitionChanged { id, partition: index, state })
    };
    let distinct: BTreeMap<_, _> =
        reported.iter().take(REPORTED_AT_ONCE).map(|it| (it.successor.partition, it)).collect();
    distinct.into_values().filter_map(resumption).collect()
}

#[cfg(test)]
mod tests;

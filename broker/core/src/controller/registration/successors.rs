//! After a crash, an eligible replica transfers its eligibility to a *successor*: a replica that has its whole log, and more. Pure.
//!
//! The additional records are usually an uncommitted tail, but they are acknowledged ones if the crashed broker's disk went back in
//! time. No replica can tell which. The successor has every record of the eligible replica, so it is safe to elect in both cases,
//! and no absent replica has to be awaited. Internal to Jackdaw.

use std::collections::BTreeMap;

use uuid::Uuid;

use super::suspects::{REPORTED_AT_ONCE, is_counted_on};
use crate::metadata::election::{Election, Goal, least, rules, settle};
use crate::metadata::image::Image;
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
    // While a replica is eligible, this lists only brokers that lack a disk.
    state.last_known_elr.retain(|replica| *replica != broker);
    Some(Record::PartitionChanged { id, partition: index, state })
}

#[cfg(test)]
mod tests;

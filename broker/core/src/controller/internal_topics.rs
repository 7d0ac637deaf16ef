//! Adds replicas to the internal topics when the cluster has grown. Pure.
//!
//! A single broker creates these topics with one replica, and so does an import, whatever the configured replication factor is.

use std::collections::BTreeMap;

use uuid::Uuid;

use super::reassign::{Reassign, is_in_progress, reassign};
use crate::config::{Config, schemas};
use crate::metadata::image::{Image, PartitionImage, TopicImage};
use crate::metadata::names::{CONSUMER_OFFSETS, SHARE_GROUP_STATE, TRANSACTION_STATE};
use crate::metadata::placement::{self, Broker, State};
use crate::metadata::record::{ElectionDefaults, Record};

const MIN_ISR: &str = "min.insync.replicas";

/// What the configuration requires of an internal topic.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct Required {
    /// The topic's name.
    pub topic: &'static str,
    /// The name of the setting that gives `replicas`.
    pub setting: &'static str,
    /// The replication factor.
    pub replicas: usize,
    /// The topic's own `min.insync.replicas`, if it has one.
    pub min_isr: Option<i32>,
}

/// The requirements of all internal topics.
pub fn all_required(config: &Config) -> [Required; 3] {
    let [offsets, transactions] = required(config);
    let share_state = Required {
        topic: SHARE_GROUP_STATE,
        setting: "share.coordinator.state.topic.replication.factor",
        replicas: usize::try_from(config.share_coordinator.replication_factor).unwrap_or(1),
        min_isr: Some(config.share_coordinator.min_isr),
    };
    [offsets, transactions, share_state]
}

/// The requirements of the built-in Schema Registry's topic.
pub fn required_of_schemas(config: &Config) -> Required {
    let [offsets, _] = required(config);
    Required { topic: schemas::TOPIC, min_isr: (offsets.replicas > 2).then_some(2), ..offsets }
}

/// The requirements of `__consumer_offsets` and `__transaction_state`.
pub fn required(config: &Config) -> [Required; 2] {
    let replicas = |factor: i16| usize::try_from(factor).unwrap_or(1);
    [
        Required {
            topic: CONSUMER_OFFSETS,
            setting: "offsets.topic.replication.factor",
            replicas: replicas(config.offsets_topic_replication_factor),
            min_isr: None,
        },
        Required {
            topic: TRANSACTION_STATE,
            setting: "transaction.state.log.replication.factor",
            replicas: replicas(config.transactions.replication_factor),
            min_isr: Some(config.transactions.min_isr),
        },
    ]
}

/// Whether a partition of the topic has too few replicas.
pub fn lacks_replicas(image: &Image, required: &Required) -> bool {
    let is_short = |partition: &PartitionImage| partition.replicas.len() < required.replicas;
    image.topic(required.topic).is_some_and(|topic| topic.partitions.iter().any(is_short))
}

/// The partitions to which replicas were being added, with the replicas that they had before. One that has these again was
/// cancelled by an operator. The metadata does not keep that, so each controller observes it.
#[derive(Clone, Debug, Default)]
pub struct Growths(BTreeMap<(Uuid, i32), Vec<i32>>);

impl Growths {
    /// Notes which reassignments of the topic are in progress, and forgets those that have completed.
    pub fn observe(&mut self, image: &Image, topic: &str) {
        let Some(topic) = image.topic(topic) else { return };
        for (index, partition) in (0..).zip(&topic.partitions) {
            if !partition.adding().is_empty() {
                self.note(topic.id, index, &partition.replicas, partition.adding());
            } else if !self.is_cancelled(topic.id, index, partition) {
                self.0.remove(&(topic.id, index));
            }
        }
    }

    /// Notes the committed records of [`grow`], which may be cancelled before the next observation.
    pub fn started(&mut self, records: &[Record]) {
        for record in records {
            if let Record::PartitionChanged { id, partition, state } = record {
                self.note(*id, *partition, &state.replicas, &state.adding);
            }
        }
    }

    fn note(&mut self, topic: Uuid, index: i32, replicas: &[i32], adding: &[i32]) {
        self.0.insert((topic, index), replicas.iter().copied().filter(|replica| !adding.contains(replica)).collect());
    }

    fn is_cancelled(&self, topic: Uuid, index: i32, partition: &PartitionImage) -> bool {
        self.0.get(&(topic, index)).is_some_and(|before| **before == *partition.replicas)
    }
}

/// The records that start reassignments to the full replication factor. A partition is left alone while it is offline, is being
/// reassigned, or too few brokers can take a replica, and after an operator has cancelled its reassignment.
pub fn grow(image: &Image, required: &Required, defaults: ElectionDefaults, growths: &Growths) -> Vec<Record> {
    let Some(topic) = image.topic(required.topic) else { return Vec::new() };
    let brokers = placement::brokers(image);
    let is_open = |broker: &&Broker<'_>| broker.state == State::Active && !placement::is_cordoned(image, broker.id);
    let mut load: BTreeMap<i32, usize> = brokers.iter().filter(is_open).map(|broker| (broker.id, 0)).collect();
    for replica in topic.partitions.iter().flat_map(|partition| partition.replicas.iter()) {
        load.entry(*replica).and_modify(|count| *count += 1);
    }
    let mut records = Vec::new();
    for (index, partition) in (0..).zip(&topic.partitions) {
        let is_steady = partition.leader != PartitionImage::NO_LEADER && !is_in_progress(partition);
        if !is_steady
            || partition.replicas.len() >= required.replicas
            || growths.is_cancelled(topic.id, index, partition)
        {
            continue;
        }
        let Some(target) = extend(&partition.replicas, required.replicas, &brokers, &mut load) else { continue };
        let command =
            Reassign { topic: required.topic.to_owned(), partition: index, target: Some(target), other_factor: true };
        // It is rejected if a replica is on an unregistered broker, which the operator has to replace.
        records.extend(reassign(image, &brokers, &command, defaults).ok().flatten());
    }
    if !records.is_empty() {
        records.extend(raise_min_isr(topic, required));
    }
    records
}

/// `replicas` followed by brokers of `load`: first those in an unused rack, then those with the fewest replicas of the topic.
fn extend(replicas: &[i32], count: usize, brokers: &[Broker<'_>], load: &mut BTreeMap<i32, usize>) -> Option<Vec<i32>> {
    let rack = |id: i32| brokers.iter().find(|broker| broker.id == id).and_then(|broker| broker.rack);
    let mut target = replicas.to_vec();
    while target.len() < count {
        let in_rack = |id: i32| target.iter().filter(|other| rack(**other) == rack(id)).count();
        let free = load.iter().filter(|(id, _)| !target.contains(id));
        let (next, _) = free.min_by_key(|(id, held)| (in_rack(**id), **held))?;
        target.push(*next);
    }
    for added in &target[replicas.len()..] {
        load.entry(*added).and_modify(|held| *held += 1);
    }
    Some(target)
}

/// A single broker also lowers `min.insync.replicas` to 1, and an import may leave it unset.
fn raise_min_isr(topic: &TopicImage, required: &Required) -> Option<Record> {
    let is_lowered = topic.configs.get(MIN_ISR).is_none_or(|value| value == "1");
    let min_isr = required.min_isr.filter(|min_isr| is_lowered && *min_isr > 1)?;
    let mut configs = topic.configs.clone();
    configs.insert(MIN_ISR.to_owned(), min_isr.to_string());
    Some(Record::TopicConfigsChanged { id: topic.id, configs })
}

#[cfg(test)]
mod tests;

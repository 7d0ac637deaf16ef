//! How a topic is replicated if neither its creator nor the configuration gives a replication factor. Pure.
//!
//! It gets a replica on up to three brokers. With three, it also gets a default `min.insync.replicas` of 2, unless an operator
//! has set a minimum. [`default_min_isr`] describes how that is stored. The topic keeps that default until an operator sets a
//! cluster-wide minimum, or reassigns one of its partitions to fewer than three replicas.

use std::collections::BTreeSet;

use crate::config::Config;
use crate::config::default_min_isr::{self, MIN_ISR};
use crate::metadata::image::{Image, TopicImage};
use crate::metadata::record::Record;

/// The fewest replicas with which two can be in sync while a broker is down.
const FULL_FACTOR: usize = 3;

/// The replication of a topic that is created without a replication factor.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct DefaultReplication {
    pub factor: i16,
    /// Whether the topic gets the default minimum of two in-sync replicas.
    pub has_min_isr: bool,
}

/// `brokers` is the number of registered brokers that are not cordoned. Those that are down count, so that a topic which is
/// created during a restart has as many replicas as any other.
pub fn of_new_topics(image: &Image, config: &Config, brokers: usize) -> DefaultReplication {
    if config.is_default_replication_factor_set {
        return DefaultReplication { factor: config.default_replication_factor, has_min_isr: false };
    }
    DefaultReplication {
        factor: brokers.clamp(1, FULL_FACTOR) as i16,
        has_min_isr: brokers >= FULL_FACTOR && !is_minimum_set(image, config),
    }
}

/// Whether the minimum that a topic would inherit is one that an operator chose.
fn is_minimum_set(image: &Image, config: &Config) -> bool {
    // An earlier release registers only the effective value of its file, so its 1 may be the default.
    let of_brokers = image.brokers.values().filter_map(|broker| {
        let registration = &broker.registration;
        default_min_isr::value(&registration.settings).or(registration.min_insync_replicas.filter(|it| *it > 1))
    });
    let mut in_files = of_brokers.chain(config.static_min_insync_replicas);
    if !image.cluster_configs.contains_key(MIN_ISR) {
        return in_files.next().is_some();
    }
    // A higher value in the files has no effect while the cluster stores 1, so it must not leave the topic with that 1.
    default_min_isr::is_set_for_cluster(&image.cluster_configs) || in_files.any(|minimum| minimum == 1)
}

fn remove_default(topic: &TopicImage) -> Option<Record> {
    default_min_isr::removed(&topic.configs).map(|configs| Record::TopicConfigsChanged { id: topic.id, configs })
}

/// The records that let all topics with the default minimum inherit the cluster's.
pub fn remove_all_minimums(image: &Image) -> Vec<Record> {
    image.topics().filter_map(|topic| remove_default(topic)).collect()
}

/// The records that remove the default minimum from those of these topics that have, or are being reassigned to, too few
/// replicas for it. With two replicas, it would reject `acks=all` during every restart.
pub fn remove_minimums_of_shrunk(image: &Image, topics: &BTreeSet<&str>) -> Vec<Record> {
    let topics = topics.iter().filter_map(|name| image.topic(name));
    let shrunk = topics.filter(|topic| topic.partitions.iter().any(|it| it.replication_factor() < FULL_FACTOR));
    shrunk.filter_map(|topic| remove_default(topic)).collect()
}

#[cfg(test)]
mod tests;

//! Suspect replicas: those that may have lost acknowledged records. When their broker registers, they leave the ISR and the ELR. Pure.
//!
//! A broker reports the replicas whose logs it found missing or incomplete. After an unclean shutdown, the replicas of topics
//! with `write.caching=true` are suspect too, and so are all replicas on an older copy of the broker's disks. Internal to Jackdaw.

use std::collections::BTreeSet;

use uuid::Uuid;

use crate::metadata::brokers::is_cached;
use crate::metadata::election::{Election, Goal, least, rules, settle};
use crate::metadata::image::{Image, PartitionImage, TopicImage};
use crate::metadata::record::{ElectionDefaults, PartitionState, Record};

use super::Application;

/// The most replicas that one registration reports. A broker with more repeats its registration.
pub const REPORTED_AT_ONCE: usize = 10_000;
/// The generation from which brokers report their logs for a comparison.
const COMPARES_SINCE: u16 = 5;

/// Whether the broker's replica could be elected without a comparison of logs, and another replica exists.
pub fn is_counted_on(partition: &PartitionImage, broker: i32) -> bool {
    partition.replicas.len() > 1 && (partition.isr.contains(&broker) || partition.elr().contains(&broker))
}

/// The records that remove the suspect replicas of a registering broker from the ISR and the ELR. They precede the records of
/// its registration, and every release can apply them.
pub fn removals(
    image: &Image,
    application: &Application,
    reported: &[(Uuid, i32)],
    defaults: ElectionDefaults,
) -> Vec<Record> {
    let broker = application.broker;
    let Some(known) = image.brokers.get(&broker).map(|known| &known.registration) else { return Vec::new() };
    // With none of its former disks, the registration itself removes every replica. The operator may still have those disks,
    // so no election follows by itself.
    let is_former = |dir: &Uuid| known.dirs.contains(&dir.to_string());
    if !known.dirs.is_empty() && !application.dirs.iter().any(is_former) {
        return Vec::new();
    }
    let mut suspects: BTreeSet<(Uuid, i32)> = reported.iter().take(REPORTED_AT_ONCE).copied().collect();
    let is_restart = known.incarnation != application.incarnation;
    if is_restart && (0..known.epoch).contains(&application.previous_epoch) {
        // The mark of a clean shutdown is from an earlier broker epoch, as in a snapshot of the volume.
        for topic in image.topics() {
            let counted = (0..).zip(&topic.partitions).filter(|(_, partition)| is_counted_on(partition, broker));
            suspects.extend(counted.map(|(index, _)| (topic.id, index)));
        }
    } else if is_restart && known.epoch != application.previous_epoch {
        let by_its_file = known.write_caching || application.extras.write_caching;
        let reads = |replica: &i32| match *replica == broker {
            true => Some(application.extras.reads),
            false => image.brokers.get(replica).map(|other| other.registration.reads),
        };
        // The registration removes the replicas that are not the last eligible one. That one stays while a replica runs an
        // earlier release, because no comparison of logs could follow.
        let is_suspect = |partition: &PartitionImage| {
            partition.isr.iter().chain(partition.elr()).eq([&broker])
                && partition.replicas.iter().filter_map(reads).all(|reads| reads >= COMPARES_SINCE)
        };
        for topic in image.topics().filter(|topic| is_cached(image, topic, broker, by_its_file)) {
            let last = (0..).zip(&topic.partitions).filter(|(_, partition)| is_suspect(partition));
            suspects.extend(last.map(|(index, _)| (topic.id, index)));
        }
    }
    let defaults = least(image, defaults).with_min_isr(application.extras.min_insync_replicas);
    let removal = |(id, partition): (Uuid, i32)| {
        let state = without(image, image.topic_by_id(id)?, usize::try_from(partition).ok()?, broker, defaults)?;
        Some(Record::PartitionChanged { id, partition, state })
    };
    suspects.into_iter().filter_map(removal).collect()
}

fn without(
    image: &Image,
    topic: &TopicImage,
    index: usize,
    broker: i32,
    defaults: ElectionDefaults,
) -> Option<PartitionState> {
    let partition = topic.partitions.get(index).filter(|partition| is_counted_on(partition, broker))?;
    let min_isr = rules(topic, &image.cluster_configs, defaults).min_insync_replicas;
    let lost = [broker];
    let goal = Goal { lost: &lost, ..Goal::elect(Election::Online, min_isr) };
    let mut state = settle(partition, &goal, &|replica| image.is_active(replica))?.state();
    if state.isr.is_empty() && state.elr.is_empty() {
        // Any replica may have the best log. With all of them listed, the controller elects it once all have reported.
        state.last_known_elr = state.replicas.clone();
        state.recovering = false;
    }
    Some(state)
}

#[cfg(test)]
mod tests;

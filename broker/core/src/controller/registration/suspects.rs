//! Suspect replicas: those that may have lost acknowledged records. When their broker registers, they leave the ISR and
//! the ELR. Pure.
//!
//! A broker reports the replicas whose logs it found missing or incomplete. After an unclean shutdown, the replicas of
//! topics with `write.caching=true` are suspect too, and so are all replicas on an older copy of the broker's disks.
//!
//! If a broker returns without a disk, that disk may only be unmounted, so no election compares logs without it. The
//! last known ELR records such brokers. While a replica is eligible, it lists the brokers that returned without a disk,
//! and no suspect replica. Once no replica is eligible, it lists all other brokers, and the best log is elected
//! automatically only if that list has every replica.

use std::collections::BTreeSet;

use uuid::Uuid;

use crate::metadata::brokers::is_cached;
use crate::metadata::election::{Election, Goal, is_enough, least, rules, settle};
use crate::metadata::eligibility::{may_lead_at_once, unconfirmed_min_isr};
use crate::metadata::image::{Image, PartitionImage, TopicImage};
use crate::metadata::record::{ElectionDefaults, PartitionState, Record};

use super::RegistrationRequest;

/// The most replicas that one registration reports, and that one command changes. A broker with more repeats its
/// registration.
pub const REPORTED_AT_ONCE: usize = 10_000;

/// Whether the broker's replica could be elected without a comparison of logs, and another replica exists.
pub fn is_counted_on(partition: &PartitionImage, broker: i32) -> bool {
    partition.replicas.len() > 1 && (partition.isr.contains(&broker) || partition.elr().contains(&broker))
}

/// Whether a replica that is not eligible may still have committed records that the others lack, because it is
/// suspended or has returned without its disk. The last known ELR lists these replicas while one is eligible, and
/// otherwise all others.
pub fn may_have_more(partition: &PartitionImage, replica: i32) -> bool {
    let has_eligible = !partition.isr.is_empty() || !partition.elr().is_empty();
    partition.last_known_elr().contains(&replica) == has_eligible
}

/// The other replicas that may have committed records. After a crash, the replica on `broker` waits for them while they
/// are down.
pub(crate) fn awaited_by(partition: &PartitionImage, broker: i32) -> impl Iterator<Item = i32> {
    let is_awaited = |replica: i32| is_counted_on(partition, replica) || may_have_more(partition, replica);
    partition.replicas.iter().copied().filter(move |replica| *replica != broker && is_awaited(*replica))
}

/// The records that remove the suspect replicas of a registering broker from the ISR and the ELR, and note its missing
/// disks. They precede the records of its registration, and every release can apply them. If there are
/// [`REPORTED_AT_ONCE`], the caller commits them alone, and calls this again.
pub fn removals(
    image: &Image,
    request: &RegistrationRequest,
    reported: &[(Uuid, i32)],
    defaults: ElectionDefaults,
) -> Vec<Record> {
    let broker = request.broker;
    let Some(known) = image.brokers.get(&broker).map(|known| &known.registration) else { return Vec::new() };
    let defaults = least(image, defaults).with_min_isr(request.extras.min_insync_replicas);
    // If the broker has none of its former disks, the registration record itself removes all its replicas from the ISR
    // and the ELR. The operator may still have those disks, so they are recorded as missing, which prevents an
    // automatic election.
    let is_former = |dir: &Uuid| known.dirs.contains(&dir.to_string());
    let kept_disks = request.dirs.iter().filter(|dir| is_former(dir)).count();
    let lacks_disk = kept_disks < known.dirs.len();
    if lacks_disk && kept_disks == 0 {
        return missing_disk_records(image, broker, defaults, |_, _| true);
    }
    let mut suspects: BTreeSet<(Uuid, i32)> = reported.iter().take(REPORTED_AT_ONCE).copied().collect();
    let is_restart = known.incarnation != request.incarnation;
    if is_restart && (0..known.epoch).contains(&request.previous_epoch) {
        // The clean shutdown marker is from an earlier broker epoch, so the disk is an old copy, such as a restored
        // volume snapshot.
        for topic in image.topics() {
            let counted = (0..).zip(&topic.partitions).filter(|(_, partition)| is_counted_on(partition, broker));
            suspects.extend(counted.map(|(index, _)| (topic.id, index)));
        }
    } else if is_restart && known.epoch != request.previous_epoch {
        let is_static_caching = known.write_caching || request.extras.write_caching;
        // The registration record removes every replica except the last eligible one.
        let is_suspect = |partition: &PartitionImage| partition.isr.iter().chain(partition.elr()).eq([&broker]);
        // The registration record would move a member of the ELR to the last known ELR, as if it lacked a disk, so it
        // is removed here first.
        let would_be_listed =
            |partition: &PartitionImage| partition.elr().contains(&broker) && has_other_eligible(partition, broker);
        for topic in image.topics().filter(|topic| is_cached(image, topic, broker, is_static_caching)) {
            let selected = (0..).zip(&topic.partitions).filter(|(_, it)| is_suspect(it) || would_be_listed(it));
            suspects.extend(selected.map(|(index, _)| (topic.id, index)));
        }
    }
    let removal = |(id, partition): (Uuid, i32)| {
        let state =
            without(image, image.topic_by_id(id)?, usize::try_from(partition).ok()?, broker, lacks_disk, defaults)?;
        Some(Record::PartitionChanged { id, partition, state })
    };
    let mut records: Vec<Record> = suspects.iter().copied().filter_map(removal).take(REPORTED_AT_ONCE).collect();
    if lacks_disk {
        // Partitions without another eligible replica need no record: the broker does not recreate their missing logs,
        // so they wait for the disk.
        records.extend(missing_disk_records(image, broker, defaults, |id, partition| {
            has_other_eligible(partition, broker) && !(suspects.contains(&id) && is_counted_on(partition, broker))
        }));
    }
    records.truncate(REPORTED_AT_ONCE);
    records
}

pub(super) fn has_other_eligible(partition: &PartitionImage, broker: i32) -> bool {
    partition.isr.iter().chain(partition.elr()).any(|replica| *replica != broker)
}

/// The records that note the broker's missing disk in the last known ELR of the selected partitions, unless its
/// registration record does that.
fn missing_disk_records(
    image: &Image,
    broker: i32,
    defaults: ElectionDefaults,
    is_selected: impl Fn((Uuid, i32), &PartitionImage) -> bool,
) -> Vec<Record> {
    let mut records = Vec::new();
    for topic in image.topics() {
        let min_isr = rules(topic, &image.cluster_configs, defaults).min_insync_replicas;
        for (index, partition) in (0..).zip(&topic.partitions) {
            if records.len() < REPORTED_AT_ONCE
                && partition.replicas.contains(&broker)
                && is_selected((topic.id, index), partition)
                && let Some(last_known_elr) = with_missing_disk(partition, broker, min_isr)
            {
                let partition_epoch = partition.partition_epoch + 1;
                let state = PartitionState { last_known_elr, partition_epoch, ..partition.state() };
                records.push(Record::PartitionChanged { id: topic.id, partition: index, state });
            }
        }
    }
    records
}

/// The last known ELR after the broker has returned without a disk; `None` if no record is needed.
fn with_missing_disk(partition: &PartitionImage, broker: i32, min_isr: i32) -> Option<Vec<i32>> {
    let listed = partition.last_known_elr();
    if has_other_eligible(partition, broker) {
        let others = partition.isr.iter().filter(|replica| **replica != broker).count();
        let is_noted = listed.contains(&broker) || partition.elr().contains(&broker);
        // With a `min.insync.replicas` of 1, a broker outside the ISR may lack committed records anyway, so its disk is
        // not awaited.
        let is_needed =
            (min_isr > 1 || partition.isr.contains(&broker)) && !is_enough(others, min_isr, partition.replicas.len());
        (!is_noted && is_needed).then(|| [listed, &[broker]].concat())
    } else {
        // While the partition recovers from an unclean election, the broker reports its log as recreated instead.
        let others = listed.iter().copied().filter(|replica| *replica != broker);
        (listed.contains(&broker) && !partition.is_recovering()).then(|| others.collect())
    }
}

/// The partition's state after `broker` has left its ISR and ELR; `None` if the broker is in neither, or has the only
/// replica.
fn without(
    image: &Image,
    topic: &TopicImage,
    index: usize,
    broker: i32,
    lacks_disk: bool,
    defaults: ElectionDefaults,
) -> Option<PartitionState> {
    let partition = topic.partitions.get(index).filter(|partition| is_counted_on(partition, broker))?;
    let min_isr = rules(topic, &image.cluster_configs, defaults).min_insync_replicas;
    let lost = [broker];
    let goal = Goal { lost: &lost, ..Goal::elect(Election::Online, unconfirmed_min_isr(image, partition, min_isr)) };
    let mut state = settle(partition, &goal, &|replica| may_lead_at_once(image, partition, replica))?.state();
    if state.isr.is_empty() && state.elr.is_empty() {
        // Any replica may have the best log. If the last known ELR lists all of them, the controller elects that log
        // once all have reported.
        state.last_known_elr = state.replicas.clone();
        let is_without_disk = |id: &i32| partition.last_known_elr().contains(id) || (lacks_disk && *id == broker);
        state.last_known_elr.retain(|replica| !is_without_disk(replica));
        state.recovering = false;
    } else {
        state.last_known_elr.retain(|replica| *replica != broker);
        state.last_known_elr.extend(lacks_disk.then_some(broker));
    }
    Some(state)
}

#[cfg(test)]
mod tests;

//! Returns suspended replicas to the ELR. Pure.
//!
//! After a crash, a broker of version 0.1.0 could *suspend* a replica: it left the ELR to wait for another replica, and the last
//! known ELR lists it like a replica whose disk is missing. The broker has stored the suspension, and requests its end after the
//! upgrade (`broker/src/control_plane/suspensions.rs`).

use std::collections::BTreeMap;

use jackdaw_protocol::extensions::values::Resumption;

use super::suspects::{REPORTED_AT_ONCE, has_other_eligible, is_counted_on};
use crate::metadata::election::{Election, Goal, is_enough, least, rules, settle};
use crate::metadata::eligibility::may_lead_at_once;
use crate::metadata::image::{Image, PartitionImage};
use crate::metadata::record::{ElectionDefaults, Record};

/// The records that add suspended replicas to the ELR. Each report has the partition epoch in which its broker saw that
/// nothing was committed since the suspension. The report is ignored if the partition epoch or the broker epoch has changed.
pub fn resumptions(image: &Image, reported: &[Resumption], defaults: ElectionDefaults) -> Vec<Record> {
    let defaults = least(image, defaults);
    let resumption = |&Resumption { partition: (id, index), broker, broker_epoch, partition_epoch }| {
        let topic = image.topic_by_id(id)?;
        let mut partition = topic.partitions.get(usize::try_from(index).ok()?)?.clone();
        image.broker_of_epoch(broker, broker_epoch)?;
        let min_isr = rules(topic, &image.cluster_configs, defaults).min_insync_replicas;
        if partition.partition_epoch != partition_epoch
            || (partition.leader != PartitionImage::NO_LEADER
                && is_enough(partition.isr.len(), min_isr, partition.replicas.len()))
            || !partition.replicas.contains(&broker)
            || is_counted_on(&partition, broker)
        {
            return None;
        }
        if !has_other_eligible(&partition, broker) {
            // A replica becomes eligible again, which inverts the last known ELR: it listed the brokers that have their
            // disks, and now lists those that lack one or are suspended.
            let lacks_disk = |replica: &i32| !partition.last_known_elr().contains(replica);
            let listed = partition.replicas.iter().copied().filter(lacks_disk).collect();
            partition.rare.get_or_insert_default().last_known_elr = listed;
        }
        partition.rare.get_or_insert_default().elr.push(broker);
        let goal = Goal::elect(Election::Online, min_isr);
        let mut state = settle(&partition, &goal, &|replica| may_lead_at_once(image, &partition, replica))
            .unwrap_or(partition)
            .state();
        state.partition_epoch = partition_epoch + 1;
        Some(Record::PartitionChanged { id, partition: index, state })
    };
    let distinct: BTreeMap<_, _> = reported.iter().take(REPORTED_AT_ONCE).map(|it| (it.partition, it)).collect();
    distinct.into_values().filter_map(resumption).collect()
}

#[cfg(test)]
mod tests;

//! The metadata changes of `jackdaw cluster recover`, which continues from a copy of the metadata that may be out of date. Pure.

use crate::metadata::image::{Image, PartitionImage};
use crate::metadata::record::{ElectionDefaults, PartitionState, Record};

/// Added to every leader epoch. The logs may hold epochs from elections that the surviving metadata does not know, and two
/// histories in one epoch would diverge unnoticed.
pub(super) const LEADER_EPOCH_MARGIN: i32 = 100_000;
/// Producer ids that are skipped, because the lost quorum may have allocated them.
pub(super) const PRODUCER_ID_MARGIN: i64 = 1_000_000_000;

/// The records that take every partition offline, in a new leader epoch.
///
/// The ISR may be out of date, so no replica stays eligible, and the logs decide (`log_election`). The exception is a
/// partition with one replica, which leads when it returns.
pub fn partition_records(image: &Image) -> Vec<Record> {
    let mut records = Vec::with_capacity(image.partition_count());
    for topic in image.topics() {
        for (partition, before) in (0..).zip(&topic.partitions) {
            let mut state = PartitionState {
                leader: PartitionImage::NO_LEADER,
                leader_epoch: before.leader_epoch.saturating_add(LEADER_EPOCH_MARGIN),
                partition_epoch: before.partition_epoch.saturating_add(1),
                isr: Vec::new(),
                elr: eligible(before),
                ..before.state()
            };
            if state.replicas.len() > 1 && !state.elr.is_empty() {
                (state.last_known_elr, state.recovering) = (std::mem::take(&mut state.elr), true);
            }
            records.push(Record::PartitionChanged { id: topic.id, partition, state });
        }
    }
    records
}

/// The records that follow [`partition_records`]: all brokers are fenced, and no producer id is allocated twice.
pub fn cluster_records(image: &Image, node: i32) -> Vec<Record> {
    // No partition has a leader or an ISR now, so these decide nothing.
    let defaults = ElectionDefaults { min_insync_replicas: 1, unclean: false };
    let unfenced = image.brokers.iter().filter(|(_, known)| !known.fenced);
    let fenced =
        unfenced.map(|(id, known)| Record::BrokerFenced { broker: *id, epoch: known.registration.epoch, defaults });
    let next = image.next_producer_id.saturating_add(PRODUCER_ID_MARGIN);
    fenced.chain([Record::ProducerIdsAllocated { broker: node, next }]).collect()
}

/// The replicas that had every acknowledged record of the partition, as far as this metadata knows.
pub fn eligible(partition: &PartitionImage) -> Vec<i32> {
    partition.isr.iter().chain(partition.elr()).copied().collect()
}

#[cfg(test)]
mod tests;

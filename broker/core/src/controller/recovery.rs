//! The metadata changes of `jackdaw cluster recover`, which continues from a copy of the metadata that may be out of date. Pure.

use crate::metadata::image::{Image, PartitionImage};
use crate::metadata::record::{ElectionDefaults, PartitionState, Record};

/// Added to every leader epoch. The logs may hold epochs from elections that the surviving metadata does not know, and two
/// histories in one epoch would diverge unnoticed.
pub(super) const LEADER_EPOCH_MARGIN: i32 = 100_000;
/// Producer ids that are skipped, because the lost quorum may have allocated them.
pub(super) const PRODUCER_ID_MARGIN: i64 = 1_000_000_000;
/// The start of 2025, from which [`skip_by_clock`] counts.
const CLOCK_START_MS: i64 = 1_735_689_600_000;
/// An epoch that is ahead of the clock already advances by one for this many seconds, so that many recoveries fit into 31 bits.
const SECONDS_PER_EPOCH_AHEAD: i64 = 16;
/// Each topic adds up to this much, so that a mirror and its source that are recovered together do not share epochs.
const EPOCH_SPREAD: u128 = 1 << 14;
/// The clock raises no epoch above this, which leaves enough for elections and for mirrors of the topic.
const CLOCK_EPOCH_MAX: i64 = i32::MAX as i64 - (1 << 28);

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

/// Whether the cluster comes from a recovery or a restore, as its skipped producer ids show.
pub fn is_recovered(image: &Image) -> bool {
    image.next_producer_id >= PRODUCER_ID_MARGIN
}

/// Advances the leader epochs and producer ids in the records of a recovery or a restore by the wall clock. A fixed margin
/// would give a second recovery from the same copy those of the first, which the logs and the producers already have.
pub fn skip_by_clock(records: &mut [Record], now_ms: i64) {
    let elapsed_ms = now_ms.saturating_sub(CLOCK_START_MS).max(0);
    let seconds = elapsed_ms / 1_000;
    for record in records {
        match record {
            Record::PartitionChanged { id, state, .. } => {
                let by_clock = seconds + (id.as_u128() % EPOCH_SPREAD) as i64;
                let ahead = i64::from(state.leader_epoch) + seconds / SECONDS_PER_EPOCH_AHEAD;
                state.leader_epoch = state.leader_epoch.max(by_clock.max(ahead).min(CLOCK_EPOCH_MAX) as i32);
            }
            Record::ProducerIdsAllocated { next, .. } => *next = next.saturating_add(elapsed_ms),
            _ => {}
        }
    }
}

/// The replicas that had every acknowledged record of the partition, as far as this metadata knows.
pub fn eligible(partition: &PartitionImage) -> Vec<i32> {
    partition.isr.iter().chain(partition.elr()).copied().collect()
}

#[cfg(test)]
mod tests;

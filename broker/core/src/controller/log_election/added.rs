//! Partitions that are added to a topic after `jackdaw cluster recover` start with an election by log.
//!
//! The lost metadata may have had them already, and then brokers keep their logs as strays. Without an eligible replica, and in a
//! leader epoch after those of the lost quorum, each broker takes its stray back instead of creating an empty log.

use super::REPORTS_SINCE;
use crate::controller::recovery::LEADER_EPOCH_MARGIN;
use crate::metadata::image::{Image, PartitionImage};
use crate::metadata::mirrors::MirrorState;
use crate::metadata::record::{PartitionState, Record};

/// The records that follow `record` in its command; none unless it adds partitions to a recovered topic.
pub(super) fn initial_states(image: &Image, record: &Record) -> Vec<Record> {
    let Record::PartitionsAdded { id, assignments } = record else { return Vec::new() };
    let Some(topic) = image.topic_by_id(*id) else { return Vec::new() };
    let leader_epoch = topic.partitions.iter().map(|it| it.leader_epoch).max().unwrap_or(0);
    // A mirror has the epochs of its source, and copies the records again.
    let is_mirror = image.mirrors.topic(*id).is_some_and(|it| it.state != MirrorState::Stopped);
    let all_report = image.brokers.values().all(|it| it.registration.reads >= REPORTS_SINCE);
    if leader_epoch < LEADER_EPOCH_MARGIN || is_mirror || !all_report {
        return Vec::new();
    }
    let changed = |(partition, replicas): (i32, &Vec<i32>)| {
        let mut state = PartitionState { leader_epoch, ..PartitionImage::new(replicas.as_slice().into()).state() };
        if replicas.len() > 1 {
            (state.leader, state.last_known_elr) = (PartitionImage::NO_LEADER, std::mem::take(&mut state.isr));
        }
        Record::PartitionChanged { id: *id, partition, state }
    };
    (topic.partitions.len() as i32..).zip(assignments).map(changed).collect()
}

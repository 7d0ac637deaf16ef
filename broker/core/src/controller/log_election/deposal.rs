//! An operator's election first deposes a leader whose log is offline: the new leader epoch stops the followers, so that their
//! logs can be compared. That leader stays eligible until another one is elected, so an election that fails costs nothing.

use super::{OverrideError, ReplicaState, locate};
use crate::controller::disks::Offline;
use crate::controller::leaders::{ElectError, Wanted, elect};
use crate::controller::recovery::eligible;
use crate::metadata::election::{Election, Goal, least, rules, settle};
use crate::metadata::image::{Image, PartitionImage};
use crate::metadata::record::{ElectionDefaults, PartitionState, Record};

/// The record that leaves a partition without its offline leader, or hands it to an eligible replica.
///
/// # Errors
/// The leader's log is not offline, or no replica could succeed it, or the `named` one could not.
pub fn depose(
    image: &Image,
    offline: &Offline,
    (topic, index): (&str, i32),
    named: Option<i32>,
    defaults: ElectionDefaults,
) -> Result<Record, OverrideError> {
    let mut record = elect(image, offline, topic, index, Wanted::Unclean, defaults)?;
    let Record::PartitionChanged { id, state, .. } = &mut record else { return Ok(record) };
    let (_, before) = locate(image, (*id, index)).ok_or(ElectError::NotNeeded)?;
    match named {
        Some(named) if !before.replicas.contains(&named) => return Err(OverrideError::NotAReplica(named)),
        Some(named) if !image.is_active(named) => return Err(OverrideError::CannotLead(named, ReplicaState::Absent)),
        Some(named) if offline.contains(image, named, *id, index) => {
            return Err(OverrideError::CannotLead(named, ReplicaState::Offline));
        }
        _ => {}
    }
    let elr = eligible(before);
    if !elr.contains(&state.leader) {
        let (leader, leader_epoch, partition_epoch) =
            (PartitionImage::NO_LEADER, state.leader_epoch, state.partition_epoch);
        *state = PartitionState { leader, leader_epoch, partition_epoch, isr: Vec::new(), elr, ..before.state() };
    }
    Ok(record)
}

/// The record that returns a partition to its deposed leader after a failed election, if that broker is active.
pub fn reinstate(image: &Image, (topic, partition): (&str, i32), defaults: ElectionDefaults) -> Option<Record> {
    let (topic, before) = locate(image, (image.topic(topic)?.id, partition))?;
    let min_isr = rules(topic, &image.cluster_configs, least(image, defaults)).min_insync_replicas;
    let after = settle(before, &Goal::elect(Election::Online, min_isr), &|replica| image.is_active(replica))?;
    Some(Record::PartitionChanged { id: topic.id, partition, state: after.state() })
}

//! What `jackdaw.election.version=1` adds to Kafka's rules for the ELR. Every node computes the same from them.
//!
//! - A replica whose broker is fenced or restarts joins the ELR, however large the ISR still is. The leader commits nothing
//!   without it until an AlterPartition request has *confirmed* the smaller ISR, which clears the ELR. A leader that has crashed
//!   confirms nothing, so after a power failure every replica of the last ISR is eligible.
//! - A new partition with only one running replica has the others in its ELR.
//! - When the ISR is empty and there is a choice, the active controller elects from the ELR (`controller/log_election/eligible.rs`).
//!
//! `tests/model/elections.pml` checks these rules exhaustively.

use std::time::Duration;

use super::features::ELECTION_VERSION;
use super::image::{Image, PartitionImage};
use super::placement::broker_setting;
use super::record::{PartitionState, Record};

/// The size of the ISR from which a change that no leader has requested clears the ELR.
pub(crate) fn unconfirmed_min_isr(image: &Image, partition: &PartitionImage, min_insync_replicas: i32) -> i32 {
    if ELECTION_VERSION.is_enabled(image) { partition.replicas.len() as i32 } else { min_insync_replicas }
}

/// Whether `replica` can be elected before the logs are reported.
pub(crate) fn may_lead_at_once(image: &Image, partition: &PartitionImage, replica: i32) -> bool {
    let needs_logs = || {
        let waits = |eligible: &i32| partition.replicas.len() > 1 && !crash_wait(image, *eligible).is_zero();
        partition.elr().len() > 1 || partition.elr().iter().any(waits)
    };
    image.is_active(replica)
        && (partition.isr.contains(&replica) || !needs_logs() || !ELECTION_VERSION.is_enabled(image))
}

/// The records that follow one which creates partitions. Without them, a partition would wait for its only running replica, although
/// that cannot have committed anything.
pub fn initial_elrs(image: &Image, record: &Record) -> Vec<Record> {
    let (Record::TopicCreated { id, assignments, .. } | Record::PartitionsAdded { id, assignments }) = record else {
        return Vec::new();
    };
    let first = image.topic_by_id(*id).map_or(0, |topic| topic.partitions.len() as i32);
    let with_elr = |(partition, replicas): (i32, &Vec<i32>)| {
        let (isr, elr): (Vec<i32>, Vec<i32>) = replicas.iter().partition(|replica| image.is_active(**replica));
        (isr.len() == 1 && !elr.is_empty() && ELECTION_VERSION.is_enabled(image)).then(|| {
            let state =
                PartitionState { leader: isr[0], isr, elr, ..PartitionImage::new(replicas.as_slice().into()).state() };
            Record::PartitionChanged { id: *id, partition, state }
        })
    };
    (first..).zip(assignments).filter_map(with_elr).collect()
}

/// A broker's `crash.leader.election.wait.ms`.
pub fn crash_wait(image: &Image, broker: i32) -> Duration {
    let ms = broker_setting(image, broker, "crash.leader.election.wait.ms").and_then(|ms| ms.trim().parse().ok());
    ms.map_or(Duration::ZERO, Duration::from_millis)
}

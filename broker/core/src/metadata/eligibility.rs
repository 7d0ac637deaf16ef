//! What `jackdaw.election.version=1` adds to Kafka's rules for the ELR. Every node computes the same from them. Internal to Jackdaw.
//!
//! - A replica whose broker is fenced or restarts joins the ELR, however large the ISR still is. The leader commits nothing
//!   without it until an AlterPartition request has *confirmed* the smaller ISR, which clears the ELR. A leader that has crashed
//!   confirms nothing, so after a power failure every replica of the last ISR is eligible.
//! - When the ISR is empty and there is a choice, the active controller elects from the ELR (`controller/log_election/eligible.rs`).
//!
//! `tests/model/elections.pml` checks these rules exhaustively.

use std::time::Duration;

use super::features::ELECTION_VERSION;
use super::image::{Image, PartitionImage};
use super::placement::broker_setting;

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

/// A broker's `crash.leader.election.wait.ms`.
pub fn crash_wait(image: &Image, broker: i32) -> Duration {
    let ms = broker_setting(image, broker, "crash.leader.election.wait.ms").and_then(|ms| ms.trim().parse().ok());
    ms.map_or(Duration::ZERO, Duration::from_millis)
}

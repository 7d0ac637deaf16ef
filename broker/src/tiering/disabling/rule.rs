//! Decides whether the replicas of a partition allow its tiering to be disabled. Pure.
//!
//! Every replica must have each record that is within the local limits and on the disk of another. The limits are applied to
//! records here, so local start offsets that differ only by segment boundaries or the timing of local retention pass.

use jackdaw_broker_core::metadata::image::PartitionImage;
use jackdaw_protocol::extensions::values::LocalLog;

/// What prevents the change in one partition.
#[derive(Clone, Copy, Debug, PartialEq, Eq, thiserror::Error)]
pub(super) enum Obstacle {
    /// Such a replica may have records that the others lack, or may be about to skip some.
    #[error(
        "broker {0} is not in the ISR. Retry when it has caught up, or remove its replica with `jackdaw topic reassign`."
    )]
    NotInIsr(i32),
    #[error(
        "broker {0} did not report its local log. Retry when it is running and all nodes are upgraded, and send the request \
         to a broker, not to a controller."
    )]
    Unknown(i32),
    #[error(
        "the local log of broker {short} starts at offset {start}, and broker {long} has earlier records that are within the \
         local limits. To keep them, remove the replica on broker {short} with `jackdaw topic reassign`, and add it again after \
         the change. To give them up, lower local.retention.ms or local.retention.bytes first, or run `jackdaw topic trim` on \
         that partition with `--offset {start}`."
    )]
    Short { short: i32, start: i64, long: i32 },
    #[error("the replicas changed while their logs were compared. Retry.")]
    Changed,
}

/// `log_of` returns what a broker has reported.
pub(super) fn check(partition: &PartitionImage, log_of: impl Fn(i32) -> Option<LocalLog>) -> Result<(), Obstacle> {
    let mut logs = Vec::with_capacity(partition.replicas.len());
    for &id in partition.replicas.iter() {
        if !partition.isr.contains(&id) {
            return Err(Obstacle::NotInIsr(id));
        }
        logs.push((id, log_of(id).ok_or(Obstacle::Unknown(id))?));
    }
    let shortest = logs.iter().filter(|(_, log)| !log.is_full).map(|(id, log)| (log.start, *id)).max();
    let longest = logs.iter().map(|(id, log)| (log.first_recent, *id)).min();
    match shortest.zip(longest) {
        Some(((start, short), (first, long))) if first < start => Err(Obstacle::Short { short, start, long }),
        _ => Ok(()),
    }
}

#[cfg(test)]
mod tests;

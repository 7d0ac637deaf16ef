//! Decides what a follower does with its leader's fetch response. No I/O.
//!
//! A log is truncated by leader epochs only, never by the high watermark: a follower's high watermark lags behind the leader's,
//! so records above it may be acknowledged (KIP-101). The follower adopts the leader's high watermark only from a response that
//! reports no divergence (KAFKA-14704).

use jackdaw_storage::Log;
use jackdaw_storage::discard::Reason;

/// The offsets and leader epochs of a follower's log.
pub trait EndOfLog {
    /// Log start offset.
    fn start(&self) -> i64;
    /// Log end offset.
    fn end(&self) -> i64;
    /// The largest leader epoch that is not above `epoch`, and its end offset. `None` if `epoch` is newer than all epochs in the
    /// log.
    fn epoch_end(&self, epoch: i32) -> Option<(i32, i64)>;
}

/// A leader's fetch response for one partition, without the records.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Answer {
    /// The partition's error, if the response has one.
    pub error: Option<Refusal>,
    /// Set if the logs diverge: the leader's largest epoch that is not above the follower's last epoch, and its end offset.
    pub diverging: Option<(i32, i64)>,
    /// The leader's high watermark.
    pub high_watermark: i64,
    /// The leader's log start offset; -1 if the response has none.
    pub log_start: i64,
}

/// The errors of a fetch response, grouped by how the follower reacts.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Refusal {
    /// The fetch offset is outside the leader's log.
    OutOfRange,
    /// The leader has the requested offset only in tiered storage.
    MovedToTieredStorage,
    /// The leader has a newer leader epoch, which the follower will learn from the metadata.
    FencedEpoch,
    /// Any other error code: for example, the broker does not lead in this epoch yet, does not know the partition, or has a
    /// failed disk. The error is transient, or a metadata change will follow.
    NotYet(i16),
}

/// What a follower does after a fetch response.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum NextStep {
    /// Append the records, sync them, then adopt the leader's high watermark and log start offset.
    Append,
    /// Truncate the log to this offset, then fetch again.
    Truncate(i64),
    /// The leader has deleted the records that the follower has or needs next: discard the whole log, and continue at this
    /// offset, the leader's log start offset.
    RestartAt(i64),
    /// Discard the whole log, and continue at the end of the tiered records.
    RestartAtTieredEnd,
    /// Retry the fetch after a backoff.
    BackOff,
    /// Stop fetching until the metadata has a new leader epoch.
    AwaitMetadata,
}

/// Decides the follower's next step for a fetch response. The records of `log` below `same` are known to match those that the
/// leader has, or had.
#[must_use]
pub fn judge(answer: &Answer, log: &impl EndOfLog, same: i64) -> NextStep {
    let end = match (answer.error, answer.diverging) {
        (Some(Refusal::OutOfRange), _) if answer.log_start > log.end() => return NextStep::RestartAt(answer.log_start),
        (Some(Refusal::MovedToTieredStorage), _) => return NextStep::RestartAtTieredEnd,
        (Some(Refusal::FencedEpoch), _) => return NextStep::AwaitMetadata,
        (Some(Refusal::OutOfRange | Refusal::NotYet(_)), _) => return NextStep::BackOff,
        (None, Some(diverging)) => truncation_point(diverging, log),
        (None, None) => log.end(),
    };
    if end <= answer.log_start && log.start().max(same) < answer.log_start {
        // The leader has deleted all records that the follower would keep, together with their leader epochs, so the follower
        // cannot verify that its records match the leader's.
        return NextStep::RestartAt(answer.log_start);
    }
    if answer.diverging.is_some() { NextStep::Truncate(end) } else { NextStep::Append }
}

/// The offset to truncate to, given the leader's diverging `epoch` and its end offset. If the follower's log does not have that
/// epoch, all later epochs are removed, and the next response narrows the divergence down (KIP-279).
#[must_use]
pub(crate) fn truncation_point((epoch, leader_end): (i32, i64), log: &impl EndOfLog) -> i64 {
    match log.epoch_end(epoch) {
        Some((known, end)) if known == epoch => end.min(leader_end),
        Some((_, end)) => end,
        None => leader_end,
    }
    .min(log.end())
}

/// The reason to record for discarding the diverged tail from `offset`. `last_uncertain` is the leader epoch before the last
/// election that may have lost records. A tail that begins in that epoch or earlier is `Displaced`, unless it begins below the
/// high watermark. Any other tail is `Diverged`, and counts as an incident.
pub(crate) fn divergence_reason(log: &Log, offset: i64, last_uncertain: Option<i32>) -> Reason {
    let is_displaced =
        offset >= log.high_watermark() && last_uncertain.is_some() && log.epoch_at(offset) <= last_uncertain;
    if is_displaced { Reason::Displaced } else { Reason::Diverged }
}

/// The high watermark of a follower whose log now ends at `end`.
#[must_use]
pub fn high_watermark(leaders: i64, end: i64) -> i64 {
    leaders.min(end)
}

#[cfg(test)]
mod tests;

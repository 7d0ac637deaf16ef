//! Pure: what a follower makes of its leader's answer.
//!
//! A log is cut by leader epochs only, never by the high watermark: the high watermark that a follower knows lags
//! behind, and what lies above it may be acknowledged (KIP-101). The leader's high watermark is taken over only from an
//! answer that found no divergence (KAFKA-14704).

use jackdaw_storage::Log;
use jackdaw_storage::discard::Reason;

#[doc(hidden)]
pub use crate::compat::partition_follower::*;

/// What a follower's log says of itself.
pub trait EndOfLog {
    /// Log start offset.
    fn start(&self) -> i64;
    /// Log end offset.
    fn end(&self) -> i64;
    /// The largest leader epoch not above `epoch`, and the offset where it ends; none for one newer than all known.
    fn epoch_end(&self, epoch: i32) -> Option<(i32, i64)>;
}

/// What a leader has answered for one partition, but for the records.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Answer {
    /// The error, if it is one.
    pub error: Option<Refusal>,
    /// Where the leader's log parts from ours: the largest epoch it has that is not above ours, and where that ended.
    pub diverging: Option<(i32, i64)>,
    /// The leader's high watermark.
    pub high_watermark: i64,
    /// The leader's log start; -1 if it did not tell.
    pub log_start: i64,
}

/// Errors that tell a follower different things.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Refusal {
    /// The offset asked for is not one of the leader's log.
    OutOfRange,
    /// The leader has the requested offset only in tiered storage.
    MovedToTieredStorage,
    /// The leader is in a newer epoch: the metadata will tell.
    FencedEpoch,
    /// The leader has not heard yet that it leads in this epoch, or does not lead, or the partition is unknown there, or
    /// its disk failed: it may pass, or the metadata will tell.
    NotYet(i16),
}

/// What to do next.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum NextStep {
    /// Append the records, sync, then take over the high watermark and the log start.
    Append,
    /// Drop everything at and above this offset, then ask again.
    Truncate(i64),
    /// The leader has deleted the records that are here or come next: drop everything, and go on at this offset, its log
    /// start.
    RestartAt(i64),
    /// Drop everything, and continue at the end of the tiered records.
    RestartAtTieredEnd,
    /// Ask again after a while.
    BackOff,
    /// Ask no more in this epoch.
    AwaitMetadata,
}

/// What the leader's answer means for this log, of which all below `same` is known to be what the leader has, or had.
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
        // All that would be left was deleted there, and with it the epochs that would tell whether it is the same here.
        return NextStep::RestartAt(answer.log_start);
    }
    if answer.diverging.is_some() { NextStep::Truncate(end) } else { NextStep::Append }
}

/// Where to cut, being told the leader's `epoch` and its end there. If this log does not know that epoch, all that is of
/// later ones goes, and the next answer tells more (KIP-279).
#[must_use]
pub fn truncation_point((epoch, leader_end): (i32, i64), log: &impl EndOfLog) -> i64 {
    match log.epoch_end(epoch) {
        Some((known, end)) if known == epoch => end.min(leader_end),
        Some((_, end)) => end,
        None => leader_end,
    }
    .min(log.end())
}

/// Why the diverged tail from `offset` is discarded. It is displaced if it was written before an uncertain election, which followed
/// the leader epoch `last_uncertain`. Below the high watermark, it is an incident in any case.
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

//! Compares a replica's log with the partition's head in tiered storage. Pure.
//!
//! Tiered records are committed for good. After a clean election the log has them; after an unclean one or a restore it may
//! not, and then the tiered history wins. Two logs with the same leader epoch at an offset are equal up to there (KIP-101),
//! so one epoch decides.

use jackdaw_broker_core::metadata::tiered::Head;

/// What a replica must do before it leads.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum HeadCheck {
    /// Nothing: its log continues the tiered records.
    Matches,
    /// Nothing is tiered, and its log ends below this committed log start offset: restart there.
    RestartAt(i64),
    /// Drop the log, and continue with the epochs and producers at the tiered end.
    RestartAtTieredEnd,
}

/// Checks a log that ends at `log_end`. `epoch_at` returns the leader epoch of an offset, if the log knows it.
pub fn check_head(head: &Head, log_end: i64, epoch_at: impl FnOnce(i64) -> Option<i32>) -> HeadCheck {
    if head.is_empty() {
        return if log_end < head.log_start { HeadCheck::RestartAt(head.log_start) } else { HeadCheck::Matches };
    }
    // An unknown epoch is no proof of another history, and the log may have acknowledged records that are not tiered.
    let differs = || head.last_epoch >= 0 && epoch_at(head.end - 1).is_some_and(|epoch| epoch != head.last_epoch);
    if log_end < head.end || differs() { HeadCheck::RestartAtTieredEnd } else { HeadCheck::Matches }
}

/// Whether tiering was disabled and enabled again while this replica was away, and the new objects end below its local start
/// offset. Disabling has raised the log start offset. A head that is merely older, after a recovery of the quorum, has not.
pub fn missed_disabling(head: &Head, log_start: i64, local_start: i64) -> bool {
    !head.is_empty() && log_start < head.log_start && head.end < local_start
}

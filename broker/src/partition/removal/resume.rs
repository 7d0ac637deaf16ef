//! Lets a follower continue to copy a compacted log after a change of leader. The new leader does not know where the follower's
//! records came from, and so requires the follower to start over with an empty log.
//!
//! - **Tombstones.** Below its cleaned offset, a log has no record that supersedes an earlier one that it still holds. So the
//!   follower needs no tombstone below the lowest cleaned offset of the logs that it has copied from. It may continue if the
//!   leader has removed no tombstone above that offset.
//! - **Markers.** A transaction that is open in the follower's log may have lost its marker in the leader's log, unless the follower
//!   fetched the transaction while this leader was keeping markers for it. The follower truncates any other open transaction.
//!
//! The follower keeps this state in memory only. After a restart, it can continue only under the same leader in the same leader
//! epoch.

pub(crate) use jackdaw_protocol::extensions::values::CopySource as Source;
use jackdaw_storage::Log;

/// How many of its latest leader epochs a leader reports.
pub(crate) const EPOCHS: usize = 16;

/// What a follower knows of a log that it has copied from its start.
#[derive(Debug)]
pub(crate) struct CopyState {
    /// The log end offset that this state is valid for. An append from any other source changes the log end offset, and
    /// invalidates it.
    end_offset: i64,
    /// No record that the leader's log has below this offset supersedes a record in the follower's log.
    clean_below: i64,
    /// The leader epochs, with their end offsets, of the leader that the follower last copied from.
    epochs: Vec<(i32, i64)>,
}

/// What a follower does when its leader requires it to start over.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) enum Resume {
    Continue,
    /// The follower truncates its log to this offset, where an open transaction begins, and continues from there.
    Truncate(i64),
    StartOver,
}

impl CopyState {
    /// The state after an append of records from `source` to a log with the offsets `before`.
    pub(super) fn extend(
        copied: Option<&CopyState>,
        before: std::ops::Range<i64>,
        source: Source,
        end_offset: i64,
    ) -> Option<CopyState> {
        let clean_below = if before.is_empty() { i64::MAX } else { copied?.clean_below(before.end, &source)? };
        Some(CopyState { end_offset, clean_below: clean_below.min(source.cleaned_offset), epochs: source.epochs })
    }

    /// Must be called after a truncation. The state stays valid, because it also holds for any prefix of the copy.
    pub(super) fn shorten(&mut self, end_offset: i64) {
        self.end_offset = self.end_offset.min(end_offset);
    }

    /// The part of `clean_below` that is also valid for the log of `source`, whose records may differ after an unclean election.
    /// `None` if the logs share no known leader epoch, or if this state is not for `end_offset`.
    fn clean_below(&self, end_offset: i64, source: &Source) -> Option<i64> {
        let end_of = |epoch| Some(self.epochs.iter().find(|known| known.0 == epoch)?.1);
        let shared_end = source.epochs.iter().find_map(|&(epoch, end)| Some(end_of(epoch)?.min(end)))?;
        (end_offset == self.end_offset).then_some(self.clean_below.min(shared_end))
    }

    /// Decides whether a follower's log with these `offsets` can be kept. Its oldest open transaction begins at `first_open`.
    pub(super) fn resume(
        &self,
        offsets: std::ops::Range<i64>,
        first_open: Option<i64>,
        source: &Source,
        removal_offset: i64,
    ) -> Resume {
        if self.clean_below(offsets.end, source).is_none_or(|clean_below| removal_offset > clean_below) {
            return Resume::StartOver;
        }
        match (first_open, source.kept_from) {
            (None, _) => Resume::Continue,
            (Some(open), Some(kept_from)) if open >= kept_from => Resume::Continue,
            (Some(open), Some(_)) if open > offsets.start => Resume::Truncate(open),
            _ => Resume::StartOver,
        }
    }
}

/// The latest epochs of a log with their end offsets.
pub(super) fn latest_epochs(log: &Log) -> Vec<(i32, i64)> {
    let latest = log.latest_epoch().and_then(|epoch| log.epoch_end_offset(epoch));
    let earlier =
        |&(epoch, end): &(i32, i64)| (end > log.log_start_offset()).then(|| log.epoch_end_offset(epoch - 1))?;
    std::iter::successors(latest, earlier).take(EPOCHS).collect()
}

#[cfg(test)]
mod tests;

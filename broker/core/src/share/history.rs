//! Which records the offsets in a share partition's state refer to.
//!
//! A log that loses records reuses their offsets in a later leader epoch. So the state is stored with the log's leader
//! epochs, and the next leader finds the offset at which its log diverges from them, as a follower does (KIP-279).

use jackdaw_protocol::extensions::fields::{EPOCH_HISTORY, Extended, Packed, Tags};
use jackdaw_protocol::extensions::values::{EpochEnd, LeaderEpochs};

/// The most earlier epochs that a history has.
const MAX_EARLIER: usize = 16;
/// The most that a history adds to a record: the tag and the length, the leader epoch, and the entries.
pub(super) const MAX_BYTES: usize = 5 + LeaderEpochs::MIN_BYTES + MAX_EARLIER * EpochEnd::MIN_BYTES;

/// The leader epochs of a log at the time when a share partition's state was last loaded or reset.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct EpochHistory {
    /// The partition's leader epoch. The state covers no record of a later one.
    pub leader_epoch: i32,
    /// The epochs before it with their end offsets, latest first. Empty if they are unknown.
    earlier: Vec<(i32, i64)>,
}

impl EpochHistory {
    /// A history of which only the last epoch is known.
    pub fn ending_in(leader_epoch: i32) -> EpochHistory {
        EpochHistory { leader_epoch, earlier: Vec::new() }
    }

    /// The history of a leader's log. `epoch_end` responds as to OffsetForLeaderEpoch.
    pub fn of_log(leader_epoch: i32, log_start: i64, epoch_end: &dyn Fn(i32) -> Option<(i32, i64)>) -> EpochHistory {
        let previous = |&(epoch, end): &(i32, i64)| if end > log_start { epoch_end(epoch - 1) } else { None };
        let earlier = std::iter::successors(epoch_end(leader_epoch - 1), previous).take(MAX_EARLIER).collect();
        EpochHistory { leader_epoch, earlier }
    }

    /// This history for a mirror's log, where the latest epoch is the source's and gets more records.
    pub fn of_mirror(mut self) -> EpochHistory {
        if let Some((_, end)) = self.earlier.first_mut() {
            *end = i64::MAX;
        }
        self
    }

    /// The lowest epoch in the history.
    pub fn oldest_epoch(&self) -> i32 {
        self.earlier.last().map_or(self.leader_epoch, |(epoch, _)| *epoch)
    }

    /// Adds the epoch before the oldest one. Returns whether the history needs the one before that too.
    pub fn add_earlier(&mut self, epoch: i32, end_offset: i64) -> bool {
        self.earlier.push((epoch, end_offset));
        epoch > 0 && end_offset > 0 && self.earlier.len() < MAX_EARLIER
    }

    /// The offset below which a later leader's log has the records of this history. `None` if the leader is not a later one.
    /// `unclean_epoch` is the leader epoch that the partition's last unclean election began.
    pub fn common_end(&self, unclean_epoch: Option<i32>, epoch_end: &dyn Fn(i32) -> Option<(i32, i64)>) -> Option<i64> {
        let (found, end) = epoch_end(self.leader_epoch)?;
        // Only an unclean election can bring back records that the leader of this history never had.
        let is_same_lineage = unclean_epoch.is_none_or(|epoch| epoch <= self.leader_epoch);
        if found == self.leader_epoch || (self.earlier.is_empty() && is_same_lineage) {
            return Some(end);
        }
        let common = self.earlier.iter().find_map(|&(epoch, stored_end)| {
            epoch_end(epoch).filter(|(found, _)| *found == epoch).map(|(_, end)| end.min(stored_end))
        });
        Some(common.unwrap_or(0))
    }

    /// The tagged fields that carry `history`.
    pub fn to_tags(history: Option<&EpochHistory>) -> Tags {
        let Some(EpochHistory { leader_epoch, earlier }) = history.cloned() else { return Tags::new() };
        Tags::new().with_field(EPOCH_HISTORY, LeaderEpochs { leader_epoch, earlier })
    }

    /// The history in `tags`, if they have one.
    pub fn from_tags(tags: &Tags) -> Option<EpochHistory> {
        let LeaderEpochs { leader_epoch, earlier } = tags.field(EPOCH_HISTORY)?;
        Some(EpochHistory { leader_epoch, earlier: earlier.iter().take(MAX_EARLIER).copied().collect() })
    }
}

#[cfg(test)]
mod tests;

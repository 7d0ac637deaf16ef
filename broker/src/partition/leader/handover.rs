//! Decides whether a leader can be replaced without losing a record that it has acknowledged. No I/O.

use std::time::Duration;

use super::{Follower, Leader};

/// The time after which a handover expires unless it is prolonged, and acks=1 stops waiting for the ISR. It is long enough to
/// commit the leader change on a busy disk.
const EXPIRY: Duration = Duration::from_secs(15);

#[derive(Clone, Copy, Debug)]
pub(super) struct Handover {
    /// The offset that followers must reach. No later record was acknowledged without the ISR.
    offset: i64,
    began_at: Duration,
    expires_at: Duration,
}

/// The progress of a handover: whether the followers that could be elected have all acknowledged records.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) enum HandoverState {
    /// Every electable follower has all acknowledged records.
    Complete,
    /// A follower lacks acknowledged records, but is still sending requests.
    CatchingUp,
    /// The followers that lack records have stopped sending requests, or have not caught up within `replica.lag.time.max.ms`.
    Failed,
}

impl Leader {
    /// Begins a handover at `offset`, or prolongs the current handover, which keeps its offset. `end` is the log end offset.
    pub(in crate::partition) fn hand_over(
        &mut self,
        (offset, end): (i64, i64),
        now: Duration,
        silence_max: Duration,
        lag_max: Duration,
    ) -> HandoverState {
        let current = self.handover.filter(|it| now < it.expires_at);
        // The offset is at least the start of this epoch, because an earlier leader may have acknowledged the records before it.
        // It is at most `end`, because the leader's log of a mirror topic can be truncated.
        let offset = current.map_or(offset.max(self.epoch_start), |it| it.offset).min(end);
        let began_at = current.map_or(now, |it| it.began_at);
        self.handover = Some(Handover { offset, began_at, expires_at: now + EXPIRY });

        let lacks_records = |it: &&Follower| self.counts(it.id) && it.end < Some(offset);
        let silent_since = |it: &Follower| it.silent_since().max(began_at);
        match self.followers.iter().filter(lacks_records).map(silent_since).max() {
            None => HandoverState::Complete,
            Some(at) if now < at + silence_max && now < began_at + lag_max => HandoverState::CatchingUp,
            Some(_) => HandoverState::Failed,
        }
    }

    pub(in crate::partition) fn has_successor(&self) -> bool {
        self.followers.iter().any(|follower| self.counts(follower.id))
    }

    pub(in crate::partition) fn is_handing_over(&self, now: Duration) -> bool {
        self.handover.is_some_and(|it| now < it.expires_at)
    }
}

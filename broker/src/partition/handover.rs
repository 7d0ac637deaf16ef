//! The leader's side of a handover, which is a planned change of leader. During a handover, a write with acks=1 waits for the ISR, like
//! one with acks=all. So the followers need only reach the offset at which the handover began. No write is rejected before the leader has
//! changed, because the producer's metadata would still name this broker, and the producer would use up its retries here.

use std::sync::atomic::Ordering;

use super::Partition;
use super::leader::HandoverState;

impl Partition {
    /// Begins or prolongs a handover, which lasts until it expires or the leader changes. It is complete at once if this broker
    /// does not lead, if no replica could take over, or if the topic is diskless, where acks=1 always waits for the ISR.
    pub(crate) fn hand_over(&self) -> HandoverState {
        let role = self.role.load();
        let Some(leading) = role.leading().filter(|_| !self.is_diskless()) else { return HandoverState::Complete };
        let (view, mut state) = (&leading.view, leading.state.lock());
        if !state.has_successor() {
            return HandoverState::Complete;
        }
        // Store the epoch first, so that each acks=1 record is either below the handover offset or waits for the ISR.
        self.handover_epoch.store(role.epoch, Ordering::SeqCst);
        let (acks_1_end, end) = (self.acks_1_end.load(Ordering::SeqCst), self.log().log_end_offset());
        // Records that wait for the ISR are not acknowledged yet and cannot be lost, so the handover does not wait for them. That
        // matters if the leader's disk hangs.
        let offset = if self.commits_after_sync.load(Ordering::Relaxed) { acks_1_end } else { end };
        state.note_requests(|follower| view.last_request(follower));
        state.hand_over((offset, end), view.now(), view.handover_silence(), view.lag_max())
    }

    /// Whether the records below `end`, which were just appended in `epoch` with acks=1, may be acknowledged without the ISR.
    #[inline]
    pub(crate) fn acknowledges_alone(&self, end: i64, epoch: i32) -> bool {
        if self.may_miss_handover(epoch) {
            return false;
        }
        self.acks_1_end.fetch_max(end, Ordering::SeqCst);
        // Check again, because a handover may have begun meanwhile.
        !self.may_miss_handover(epoch)
    }

    /// Must follow a truncation. Returns how many of the removed records this process may have acknowledged with acks=1.
    pub(crate) fn take_discarded_acks(&self) -> u64 {
        let end = self.log().log_end_offset();
        u64::try_from(self.acks_1_end.fetch_min(end, Ordering::SeqCst) - end).unwrap_or(0)
    }

    #[inline]
    fn may_miss_handover(&self, epoch: i32) -> bool {
        self.handover_epoch.load(Ordering::SeqCst) == epoch && !self.has_handover_expired(epoch)
    }

    #[cold]
    fn has_handover_expired(&self, epoch: i32) -> bool {
        let role = self.role.load();
        let leading = role.leading().filter(|_| role.epoch == epoch);
        leading.is_some_and(|leading| !leading.state.lock().is_handing_over(leading.view.now()))
    }
}

//! The leader's side of a planned change of leader: a write with acks=1 waits for the ISR, like one with acks=all. So the followers
//! need only reach the log end offset at which the handover began. No write is rejected before the leader has changed, because
//! a producer would use up its retries on a leader that all metadata still names.

use std::sync::atomic::Ordering;
use std::time::Duration;

use super::Partition;

impl Partition {
    /// Begins a handover that lasts until the leader changes, or for `expiry`. Returns the offset that the ISR must reach; none if
    /// no replica could take over, or if acks=1 always waits for the ISR.
    pub(crate) fn begin_handover(&self, expiry: Duration) -> Option<i64> {
        let role = self.role.load();
        let leading = role.leading().filter(|_| !self.is_diskless())?;
        if !leading.state.lock().begin_handover(leading.view.now() + expiry) {
            return None;
        }
        // First, so that an append beyond the returned offset sees it.
        self.handover_epoch.store(role.epoch, Ordering::SeqCst);
        Some(self.log().log_end_offset())
    }

    /// Whether every replica that could be elected has the log below `offset`, or another broker leads.
    pub(crate) fn has_isr_reached(&self, offset: i64) -> bool {
        self.with_leader(|leader| leader.has_isr_reached(offset)).unwrap_or(true)
    }

    /// Whether a record that was just appended in `epoch` may be beyond the offset of a handover.
    #[inline]
    pub(crate) fn may_miss_handover(&self, epoch: i32) -> bool {
        self.handover_epoch.load(Ordering::SeqCst) == epoch && !self.has_handover_expired(epoch)
    }

    #[cold]
    fn has_handover_expired(&self, epoch: i32) -> bool {
        let role = self.role.load();
        let leading = role.leading().filter(|_| role.epoch == epoch);
        leading.is_some_and(|leading| !leading.state.lock().is_handing_over(leading.view.now()))
    }
}

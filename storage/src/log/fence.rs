//! The log operations for a leader change. None waits indefinitely for the append lock, which a hung write may hold.

use std::sync::atomic::Ordering;
use std::time::Duration;

use super::{Log, PausedLog};

impl PausedLog<'_> {
    /// See [`Log::forget_empty_epochs`].
    pub fn forget_empty_epochs(&mut self) {
        let end = self.0.end.offset;
        self.0.epochs_dirty |= self.0.epochs.truncate_end(end);
    }

    /// See [`Log::epoch_at`].
    pub fn epoch_at(&self, offset: i64) -> Option<i32> {
        self.0.epochs.at(offset)
    }

    /// See [`Log::has_open_transaction_before`].
    pub fn has_open_transaction_before(&self, offset: i64) -> bool {
        let producers = &self.0.producers;
        producers.first_unstable_offset().is_some_and(|first| first < offset)
            && producers.states().iter().any(|producer| producer.txn_start_offset.is_some_and(|first| first < offset))
    }
}

impl Log {
    /// Takes the append lock; `None` if that takes longer than `timeout`. [`Duration::MAX`] means no limit.
    pub fn pause(&self, timeout: Duration) -> Option<PausedLog<'_>> {
        self.writer.try_lock().or_else(|| self.writer.try_lock_for(timeout)).map(PausedLog)
    }

    /// Fences the log: later appends, as leader or as follower, are rejected if their leader epoch is below `epoch`. The fence is
    /// never lowered, and is not stored on the disk. An append in flight may still complete in an older epoch. It holds the append
    /// lock, so it precedes every append in `epoch`.
    pub fn raise_fence(&self, epoch: i32) {
        self.fence.fetch_max(epoch, Ordering::AcqRel);
    }

    /// Whether new appends in this leader epoch are rejected.
    #[inline]
    pub fn is_fenced(&self, epoch: i32) -> bool {
        epoch < self.fence.load(Ordering::Acquire)
    }

    /// [`Log::set_high_watermark`] without a lock; [`Log::advance_stable_offset`] must follow. Returns
    /// whether the high watermark rose.
    pub fn raise_high_watermark(&self, offset: i64) -> bool {
        let is_raised = self.offsets.raise_high_watermark(offset);
        if is_raised {
            self.checkpoint_is_due();
            self.queue_for_retention();
        }
        is_raised
    }

    /// Whether the last stable offset waits for a transaction marker to fall below the high watermark.
    #[inline]
    pub fn has_unreplicated_marker(&self) -> bool {
        self.has_unreplicated.load(Ordering::Acquire)
    }

    /// Moves the last stable offset past the transactions whose markers are below the high watermark.
    /// Returns false if the append lock is not free within `timeout`.
    pub fn advance_stable_offset(&self, timeout: Duration) -> bool {
        let Some(PausedLog(mut writer)) = self.pause(timeout) else { return false };
        writer.producers.on_high_watermark(self.high_watermark());
        self.publish_stability(&writer.producers);
        true
    }
}

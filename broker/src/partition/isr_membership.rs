//! What a replica knows of the ISR from the metadata, as the leader or as a follower. No I/O.

use std::sync::atomic::{AtomicBool, Ordering};
use std::time::Duration;

use jackdaw_broker_core::metadata::image::PartitionImage;
use parking_lot::Mutex;

#[derive(Default)]
pub(super) struct IsrMembership {
    /// This broker's replica is outside the ISR.
    is_outside: AtomicBool,
    /// The replicas that have left the ISR while this log was open, and have not returned, with the time at which each left.
    removed: Mutex<Box<[(i32, Duration)]>>,
}

impl IsrMembership {
    /// Records whether this broker is outside the ISR, and returns whether that has changed.
    pub(super) fn set_outside(&self, is_outside: bool) -> bool {
        self.is_outside.swap(is_outside, Ordering::AcqRel) != is_outside
    }

    pub(super) fn is_outside(&self) -> bool {
        self.is_outside.load(Ordering::Acquire)
    }

    pub(super) fn note_removals(&self, now: Duration, before: &PartitionImage, after: &PartitionImage) {
        let mut removed = self.removed.lock();
        let in_isr_at = before.isr.iter().map(|id| (*id, now));
        let is_outside = |(id, _): &(i32, Duration)| after.replicas.contains(id) && !after.isr.contains(id);
        *removed = removed.iter().copied().chain(in_isr_at).filter(is_outside).collect();
    }

    /// When `replica` has left the ISR, unless it has returned.
    pub(super) fn removed_at(&self, replica: i32) -> Option<Duration> {
        self.removed.lock().iter().find(|(id, _)| *id == replica).map(|(_, at)| *at)
    }
}

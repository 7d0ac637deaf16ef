//! What a replica knows of the ISR from the metadata, as the leader or as a follower. No I/O.

use std::sync::atomic::{AtomicBool, Ordering};
use std::time::Duration;

use jackdaw_broker_core::metadata::image::PartitionImage;
use parking_lot::Mutex;

use super::{Partition, View};

#[derive(Default)]
pub(super) struct IsrMembership {
    /// This broker's replica is outside the ISR.
    is_outside: AtomicBool,
    /// The replicas that have left the ISR while this log was open, and have not returned, with the time at which each left.
    removed: Mutex<Box<[(i32, Duration)]>>,
}

impl Partition {
    /// Records whether the ISR in `image` has this broker.
    pub(super) fn update_isr_membership(&self, view: &View, image: &PartitionImage) {
        let is_outside = !image.isr.contains(&view.node());
        if self.isr_membership.is_outside.swap(is_outside, Ordering::AcqRel) != is_outside {
            self.fetchers.wake_all();
        }
    }

    /// Whether this replica is a follower outside the ISR, which may get no further record.
    pub(super) fn is_follower_outside_isr(&self) -> bool {
        self.isr_membership.is_outside.load(Ordering::Acquire) && !self.is_leader()
    }

    /// Records which replicas a change of the metadata removes from the ISR.
    pub(crate) fn note_isr_removals(&self, view: &View, before: &PartitionImage, after: &PartitionImage) {
        let mut removed = self.isr_membership.removed.lock();
        let in_isr_at = before.isr.iter().map(|id| (*id, view.now()));
        let is_outside = |(id, _): &(i32, Duration)| after.replicas.contains(id) && !after.isr.contains(id);
        *removed = removed.iter().copied().chain(in_isr_at).filter(is_outside).collect();
    }

    /// Whether `replica` has left the ISR within `replica.lag.time.max.ms`. Kafka would still have a stalled follower in the ISR,
    /// so its throttles would not apply yet.
    pub(crate) fn has_just_left_isr(&self, view: &View, replica: i32) -> bool {
        let removed = self.isr_membership.removed.lock();
        removed.iter().any(|(id, at)| *id == replica && view.now().saturating_sub(*at) < view.lag_max())
    }
}

//! Counts the changes of the partitions that this broker leads, for the metrics.

use std::sync::atomic::{AtomicU64, Ordering};

use jackdaw_broker_core::metadata::image::{Image, PartitionImage};

/// Why a replica has left an ISR. The partition's leader counts the first five, and the active controller the others.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub(crate) enum Removal {
    Reassignment,
    Shutdown,
    Fenced,
    Silent,
    Behind,
    Slow,
    Unreachable,
    Disk,
}

/// The label of each [`Removal`], in that order.
const REASONS: [&str; 8] = ["reassignment", "shutdown", "fenced", "silent", "behind", "slow", "unreachable", "disk"];

/// Each change is counted by the partition's leader after the change, so the sum over all brokers is the cluster's.
#[derive(Default)]
pub(crate) struct Changes {
    pub(crate) isr_shrinks: AtomicU64,
    pub(crate) isr_expands: AtomicU64,
    pub(crate) unclean_elections: AtomicU64,
    removals: [AtomicU64; REASONS.len()],
}

impl Changes {
    pub(super) fn count(&self, image: &Image, before: &PartitionImage, after: &PartitionImage) {
        let lacks_one = |isr: &[i32], of: &[i32]| of.iter().any(|id| !isr.contains(id));
        let add = |counter: &AtomicU64, happened: bool| counter.fetch_add(u64::from(happened), Ordering::Relaxed);
        add(&self.isr_shrinks, lacks_one(&after.isr, &before.isr));
        add(&self.isr_expands, lacks_one(&before.isr, &after.isr));
        add(&self.unclean_elections, after.is_recovering() && after.leader != before.leader);
        for id in before.isr.iter().filter(|id| !after.isr.contains(id)) {
            match image.brokers.get(id) {
                _ if !after.replicas.contains(id) => self.count_removals(Removal::Reassignment, 1),
                Some(broker) if broker.in_controlled_shutdown => self.count_removals(Removal::Shutdown, 1),
                Some(broker) if !broker.fenced => {}
                _ => self.count_removals(Removal::Fenced, 1),
            }
        }
    }

    pub(crate) fn count_removals(&self, reason: Removal, count: usize) {
        self.removals[reason as usize].fetch_add(count as u64, Ordering::Relaxed);
    }

    /// The label and the count of each reason.
    pub(crate) fn removals(&self) -> impl Iterator<Item = (&'static str, u64)> {
        REASONS.into_iter().zip(self.removals.iter().map(|it| it.load(Ordering::Relaxed)))
    }
}

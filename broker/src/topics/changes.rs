//! Counts the changes of the partitions that this broker leads, for the metrics.

use std::sync::atomic::{AtomicU64, Ordering};

use jackdaw_broker_core::metadata::image::PartitionImage;

/// Each change is counted by the partition's leader after the change, so the sum over all brokers is the cluster's.
#[derive(Default)]
pub(crate) struct Changes {
    pub(crate) isr_shrinks: AtomicU64,
    pub(crate) isr_expands: AtomicU64,
    pub(crate) unclean_elections: AtomicU64,
}

impl Changes {
    pub(super) fn count(&self, before: &PartitionImage, after: &PartitionImage) {
        let lacks_one = |isr: &[i32], of: &[i32]| of.iter().any(|id| !isr.contains(id));
        let add = |counter: &AtomicU64, happened: bool| counter.fetch_add(u64::from(happened), Ordering::Relaxed);
        add(&self.isr_shrinks, lacks_one(&after.isr, &before.isr));
        add(&self.isr_expands, lacks_one(&before.isr, &after.isr));
        add(&self.unclean_elections, after.is_recovering() && after.leader != before.leader);
    }
}

//! The state of the uploads that are pending on this broker, for DescribeTiering and the metrics.

use std::collections::HashMap;

use parking_lot::Mutex;
use uuid::Uuid;

/// The led partitions that have a rolled, stable segment which is not committed as tiered.
#[derive(Default)]
pub(crate) struct Progress(Mutex<HashMap<(Uuid, i32), PartitionProgress>>);

/// The pending uploads of one partition.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub(crate) struct PartitionProgress {
    /// The local bytes that are not tiered, those of the active segment too.
    pub(crate) lag_bytes: u64,
    /// Since when the oldest pending segment has waited, in milliseconds since the epoch.
    pub(crate) pending_since_ms: i64,
    /// Why the last attempt failed; none after a success.
    pub(crate) error: Option<String>,
}

impl Progress {
    /// None if nothing of the partition is pending.
    pub(crate) fn partition(&self, topic: Uuid, index: i32) -> Option<PartitionProgress> {
        self.0.lock().get(&(topic, index)).cloned()
    }

    /// Records the lag of a partition. Returns whether it had no pending uploads before.
    pub(crate) fn add(&self, topic: Uuid, index: i32, lag_bytes: u64, now_ms: i64) -> bool {
        let mut all = self.0.lock();
        let is_new = !all.contains_key(&(topic, index));
        let new = || PartitionProgress { pending_since_ms: now_ms, ..PartitionProgress::default() };
        all.entry((topic, index)).or_insert_with(new).lag_bytes = lag_bytes;
        is_new
    }

    pub(crate) fn update<T>(
        &self,
        topic: Uuid,
        index: i32,
        change: impl FnOnce(&mut PartitionProgress) -> T,
    ) -> Option<T> {
        self.0.lock().get_mut(&(topic, index)).map(change)
    }

    pub(crate) fn remove(&self, topic: Uuid, index: i32) {
        self.0.lock().remove(&(topic, index));
    }
}

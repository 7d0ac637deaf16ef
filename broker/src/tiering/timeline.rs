//! When the records of the led partitions were appended, by the broker's clock, and how many of them a restore would find.

use std::collections::HashMap;

use jackdaw_broker_core::metadata::tiered::Tiered;
use parking_lot::Mutex;
use uuid::Uuid;

use crate::partition::Partition;

const MAX_SAMPLES: usize = 24;

/// Samples of one log's end offset, each with a time at which the log was no longer. Pure.
#[derive(Debug, Default)]
pub(super) struct Timeline {
    pub(super) leader_epoch: i32,
    /// For group offsets and schemas, which have no head: the end offset of this leader's last copy.
    pub(super) copied_end: Option<i64>,
    /// For group offsets: the time of that copy.
    pub(super) copied_ms: i64,
    samples: Vec<(i64, i64)>,
}

impl Timeline {
    /// Adds a sample. The older the samples are, the fewer are kept, and the first always is.
    pub(super) fn add(&mut self, end: i64, now_ms: i64) {
        self.samples.retain(|sample| sample.0 < end);
        self.samples.push((end, now_ms));
        if self.samples.len() > MAX_SAMPLES {
            let time = |at: usize| self.samples[at].1;
            let relative_gap = |at: &usize| (time(at + 1) - time(at - 1)) * 1000 / (now_ms - time(at - 1)).max(1);
            let densest = (1..MAX_SAMPLES).min_by_key(relative_gap).unwrap_or(1);
            self.samples.remove(densest);
        }
    }

    /// Drops the samples that [`Timeline::before`] does not need for `offset` or later ones.
    pub(super) fn forget_before(&mut self, offset: i64) {
        self.samples.drain(..self.samples.partition_point(|sample| sample.0 <= offset).saturating_sub(1));
    }

    /// The latest known time before which no record at or above `offset` was appended.
    pub(super) fn before(&self, offset: i64) -> Option<i64> {
        self.samples.iter().rfind(|sample| sample.0 <= offset).map(|sample| sample.1)
    }
}

/// The timelines of the led partitions that the bucket covers.
#[derive(Default)]
pub(crate) struct Timelines {
    partitions: Mutex<HashMap<(Uuid, i32), Timeline>>,
    /// Heads that the newest checkpoint has reached.
    pub(super) checkpointed: Mutex<Option<Tiered>>,
    /// The restore point that it has reached, once this broker has read that; 0 if it has none.
    pub(super) restore_point_ms: Mutex<Option<i64>>,
}

impl Timelines {
    /// The timeline of the current leadership. Another leader may have truncated the log since an earlier one.
    pub(super) fn with<T>(&self, partition: &Partition, change: impl FnOnce(&mut Timeline) -> T) -> T {
        let (mut all, leader_epoch) = (self.partitions.lock(), partition.leader_epoch());
        let timeline = all.entry((partition.topic_id(), partition.index())).or_default();
        if timeline.leader_epoch != leader_epoch {
            *timeline = Timeline { leader_epoch, ..Timeline::default() };
        }
        change(timeline)
    }

    /// Records that the leader of `leader_epoch` has copied the state of a partition up to `end`.
    pub(crate) fn set_copied(&self, partition: &Partition, leader_epoch: i32, end: i64) {
        self.with(partition, |timeline| timeline.copied_end = (timeline.leader_epoch == leader_epoch).then_some(end));
    }

    pub(super) fn len(&self) -> usize {
        self.partitions.lock().len()
    }

    pub(super) fn retain(&self, is_led: impl Fn(Uuid, i32) -> bool) {
        self.partitions.lock().retain(|(topic, index), _| is_led(*topic, *index));
    }
}

#[cfg(test)]
mod tests;

//! Combines the reports of the leaders into the cluster's restore point. Pure.
//!
//! What a report has proven stays true. So a partition that its current leader has not reported keeps its time, and the restore
//! point waits for it.

use std::collections::HashMap;

use jackdaw_broker_core::metadata::image::{Image, PartitionImage};
use jackdaw_broker_core::metadata::{backups, tiered};
use jackdaw_tiered::restore_point::Report;
use uuid::Uuid;

#[derive(Default)]
pub(super) struct Tracker {
    /// The restore points of the partitions that existed in the last round.
    topics: HashMap<Uuid, Vec<i64>>,
    /// The time of that round, before which no other partition had records.
    round_ms: i64,
}

impl Tracker {
    /// The restore point of `image`, or 0 if it is unknown. The reports were read before `now_ms`, and `image` after it.
    pub(super) fn advance(&mut self, image: &Image, reports: &[Report], now_ms: i64) -> i64 {
        if now_ms < self.round_ms {
            *self = Tracker::default();
        }
        let current = reports.iter().filter(|report| report.version <= image.version).flat_map(|it| &it.topics);
        let reported: HashMap<_, _> =
            current.flat_map(|topic| topic.partitions.iter().map(|led| ((topic.id, *led), topic.time_ms))).collect();
        let mut before = std::mem::replace(self, Tracker { topics: HashMap::new(), round_ms: now_ms });
        let mut point_ms = now_ms;
        for topic in image.topics() {
            let is_in_bucket = tiered::is_enabled(&topic.configs) || backups::exist(&image.tiered, topic.id);
            let mut times = before.topics.remove(&topic.id).unwrap_or_default();
            times.resize(topic.partitions.len(), before.round_ms);
            for ((index, partition), time_ms) in (0..).zip(&topic.partitions).zip(&mut times) {
                if let Some(reported_ms) = reported.get(&(topic.id, (index, partition.leader_epoch))) {
                    *time_ms = now_ms.min(*reported_ms).max(*time_ms);
                }
                if is_in_bucket || partition.leader != PartitionImage::NO_LEADER {
                    point_ms = point_ms.min(*time_ms);
                }
            }
            self.topics.insert(topic.id, times);
        }
        point_ms
    }
}

#[cfg(test)]
mod tests;

//! Limits the recovery traffic that this broker receives. The leaders limit what they send (`partition/read.rs`).

use std::time::Duration;

use crate::broker::Broker;
use crate::partition::Partition;
use crate::partition::throttle::{Allowance, recovery_rate};

/// The state for rate-limiting the catch-up of one replica.
#[derive(Default)]
pub(super) struct Recovery {
    /// The log end offset after the last response, if that left the replica below the leader's high watermark.
    end: Option<i64>,
    /// The last two responses both left the replica below the high watermark. So the leader has seen a fetch with a backlog, and
    /// no longer holds the high watermark back for this replica.
    is_known_to_lag: bool,
    /// The traffic that is exempt from the rate limit. It is counted in offsets, because a follower does not know how many bytes
    /// it lacks.
    allowance: Allowance,
}

impl Recovery {
    /// Whether the replica must delay its next fetch because of the recovery rate limit.
    pub(super) fn must_wait(&self, broker: &Broker, partition: &Partition, now: Duration) -> bool {
        self.is_known_to_lag
            && !broker.topics.view().recovery_received.is_open(recovery_rate(&broker.config()), now)
            && is_limited(broker, partition)
    }

    /// Accounts for a response of `bytes` that has left the replica `lag` offsets below the high watermark. Returns the bytes
    /// that count against the recovery rate.
    pub(super) fn count(
        &mut self,
        broker: &Broker,
        partition: &Partition,
        (bytes, lag): (usize, i64),
        now: Duration,
    ) -> usize {
        if lag == 0 || !is_limited(broker, partition) {
            *self = Recovery::default();
            return 0;
        }
        self.is_known_to_lag = self.end.is_some();
        let end = partition.log().log_end_offset();
        let offsets = self.end.replace(end).map_or(1, |before| end.abs_diff(before));
        let excess = self.allowance.excess(offsets, end.saturating_add(lag).unsigned_abs(), now);
        let counted = bytes as f64 * excess as f64 / offsets.max(1) as f64;
        broker.topics.view().recovery_received.spend(counted as usize);
        counted as usize
    }
}

/// Whether the recovery rate applies to this replica: it is outside the ISR, and the partition accepts writes without it.
fn is_limited(broker: &Broker, partition: &Partition) -> bool {
    let (image, min_isr) = (broker.topics.image(), partition.with_config(|config| config.min_insync_replicas));
    let state = image.topic_by_id(partition.topic_id()).and_then(|it| it.partitions.get(partition.index() as usize));
    state.is_some_and(|it| !it.isr.contains(&broker.node_id()) && it.isr.len() as i32 >= min_isr)
}

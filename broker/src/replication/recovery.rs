//! Limits the recovery traffic that this broker receives, and exempts new records from that limit and from the follower throttle.
//! The leaders limit what they send (`partition/read.rs`).

use std::time::Duration;

use crate::broker::Broker;
use crate::partition::Partition;
use crate::partition::throttle::{Allowance, recovery_rate};

/// The traffic of one replica that is exempt from a rate limit. It is counted in offsets, because a follower does not know how many
/// bytes it lacks.
#[derive(Default)]
pub(super) struct NewRecords {
    /// The log end offset after the last response that was counted.
    end: Option<i64>,
    allowance: Allowance,
}

impl NewRecords {
    /// How many of the `bytes` of a response count against the limit. The response has left the replica `lag` offsets below the
    /// high watermark.
    pub(super) fn excess(&mut self, partition: &Partition, (bytes, lag): (usize, i64), now: Duration) -> usize {
        let end = partition.log().log_end_offset();
        let offsets = self.end.replace(end).map_or(1, |before| end.abs_diff(before));
        let excess = self.allowance.excess(offsets, end.saturating_add(lag).unsigned_abs(), now);
        (bytes as f64 * excess as f64 / offsets.max(1) as f64) as usize
    }

    /// See [`Allowance::covers_last_response`].
    pub(super) fn covers_last_response(&self) -> bool {
        self.allowance.covers_last_response()
    }
}

/// The state for rate-limiting the catch-up of one replica.
#[derive(Default)]
pub(super) struct Recovery {
    /// The last two responses both left the replica below the high watermark. So the leader has seen a fetch with a backlog, and
    /// no longer holds the high watermark back for this replica.
    is_known_to_lag: bool,
    new_records: NewRecords,
}

impl Recovery {
    /// Whether the replica must delay its next fetch because of the recovery rate limit.
    pub(super) fn must_wait(&self, broker: &Broker, partition: &Partition, now: Duration) -> bool {
        self.is_known_to_lag
            && !broker.topics.view().recovery_received.is_open(recovery_rate(&broker.config()), now)
            && is_limited(broker, partition)
    }

    /// Accounts for a response of `bytes` that has left the replica `lag` offsets below the high watermark.
    pub(super) fn count(&mut self, broker: &Broker, partition: &Partition, (bytes, lag): (usize, i64), now: Duration) {
        if lag == 0 || !is_limited(broker, partition) {
            *self = Recovery::default();
            return;
        }
        self.is_known_to_lag = self.new_records.end.is_some();
        let counted = self.new_records.excess(partition, (bytes, lag), now);
        broker.topics.view().recovery_received.spend(counted);
    }
}

/// Whether the recovery rate applies to this replica: it is outside the ISR, and the partition accepts writes without it.
fn is_limited(broker: &Broker, partition: &Partition) -> bool {
    let (image, min_isr) = (broker.topics.image(), partition.with_config(|config| config.min_insync_replicas));
    let state = image.topic_by_id(partition.topic_id()).and_then(|it| it.partitions.get(partition.index() as usize));
    state.is_some_and(|it| !it.isr.contains(&broker.node_id()) && it.isr.len() as i32 >= min_isr)
}

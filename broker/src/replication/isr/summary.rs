//! Logs ISR changes once a second with one line for each follower, because a follower's restart changes the ISR of all its
//! partitions.

use std::collections::BTreeMap;
use std::time::Duration;

use crate::partition::Partition;
use crate::topics::Removal;

const INTERVAL: Duration = Duration::from_secs(1);

#[derive(Default)]
pub(super) struct Summary {
    /// The number of partitions and the name of the first, keyed by the follower and its removal reason (`None` if it joined the
    /// ISR).
    changes: BTreeMap<(i32, Option<Removal>), (usize, String)>,
    next_at: Duration,
}

impl Summary {
    pub(super) fn add(&mut self, follower: i32, removal: Option<Removal>, partition: &Partition) {
        let first = || (0, format!("{}-{}", partition.topic(), partition.index()));
        self.changes.entry((follower, removal)).or_insert_with(first).0 += 1;
    }

    /// Logs the collected changes if they are due. Otherwise returns the time until they are due, if there are any.
    pub(super) fn log_if_due(&mut self, now: Duration) -> Option<Duration> {
        if self.changes.is_empty() || now < self.next_at {
            return (!self.changes.is_empty()).then(|| self.next_at - now);
        }
        self.next_at = now + INTERVAL;
        for ((follower, removal), (partitions, first)) in std::mem::take(&mut self.changes) {
            match removal {
                None => tracing::info!(follower, partitions, first, "expanding the ISR: a follower has caught up"),
                Some(Removal::Silent) => tracing::warn!(
                    follower,
                    partitions,
                    first,
                    "shrinking the ISR: a follower sends no requests (replica.stall.time.max.ms), and blocks acks=all"
                ),
                Some(_) => tracing::warn!(
                    follower,
                    partitions,
                    first,
                    "shrinking the ISR: a follower is behind (replica.lag.time.max.ms)"
                ),
            }
        }
        None
    }
}

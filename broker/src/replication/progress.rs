//! Logs the progress of replicas that are catching up.

use std::collections::HashMap;
use std::sync::Arc;
use std::time::Duration;

use super::round::Key;
use crate::partition::Partition;

/// The interval between progress messages, and how long a replica must be behind before it is logged.
const EVERY: Duration = Duration::from_secs(10);

struct LaggingReplica {
    name: String,
    since: Duration,
    from: i64,
    end: i64,
    target: i64,
}

impl LaggingReplica {
    fn percent(&self) -> i64 {
        let (done, all) = (self.end - self.from, self.target - self.from);
        done.saturating_mul(100).checked_div(all).unwrap_or(100).clamp(0, 100)
    }
}

/// The catch-up progress of one fetcher's replicas.
pub(super) struct Progress {
    leader: i32,
    behind: HashMap<Key, LaggingReplica>,
    logged_at: Duration,
}

impl Progress {
    pub(super) fn new(leader: i32) -> Progress {
        Progress { leader, behind: HashMap::new(), logged_at: Duration::ZERO }
    }

    /// Records that a replica is `lag` offsets behind, and logs the end of a long catch-up.
    pub(super) fn note(&mut self, partition: &Arc<Partition>, lag: i64, now: Duration) {
        let key = (partition.topic_id(), partition.index());
        if lag > 0 {
            let end = partition.log().log_end_offset();
            let name = || format!("{}-{}", partition.topic(), partition.index());
            let behind = self.behind.entry(key).or_insert_with(|| LaggingReplica {
                name: name(),
                since: now,
                from: end,
                end,
                target: end,
            });
            (behind.end, behind.target) = (end, end + lag);
        } else if let Some(behind) = self.behind.remove(&key)
            && now.saturating_sub(behind.since) >= EVERY
        {
            let (replica, records) = (behind.name, partition.log().log_end_offset() - behind.from);
            let seconds = (now - behind.since).as_secs();
            tracing::info!(
                replica,
                leader = self.leader,
                records,
                seconds,
                "the replica has caught up with the leader"
            );
        }
    }

    /// Forgets a replica that this fetcher no longer follows.
    pub(super) fn forget(&mut self, key: &Key) {
        self.behind.remove(key);
    }

    #[cfg(test)]
    pub(super) fn is_behind(&self, key: &Key) -> bool {
        self.behind.contains_key(key)
    }

    /// Periodically logs a summary of the replicas that have been behind for a long time.
    pub(super) fn tell(&mut self, now: Duration) {
        if self.behind.is_empty() || now.saturating_sub(self.logged_at) < EVERY {
            return;
        }
        let long = || self.behind.values().filter(|behind| now.saturating_sub(behind.since) >= EVERY);
        let Some(last) = long().min_by_key(|behind| behind.percent()) else { return };
        self.logged_at = now;
        let missing: i64 = long().map(|behind| behind.target - behind.end).sum();
        tracing::info!(
            leader = self.leader,
            replicas = long().count(),
            records_missing = missing,
            slowest = last.name,
            percent = last.percent(),
            "replicas are catching up"
        );
    }
}

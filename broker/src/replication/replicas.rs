//! A fetcher's state for each of its partitions, and the list of those that it must check before its next request.
//!
//! A partition is *stale*, and must be checked, after a response has named it, after it has reported a change, and when its backoff or
//! its append or truncation job has ended. All others keep their entry in the fetch session, and cause no work for a request.

use std::collections::BTreeSet;
use std::sync::Arc;
use std::time::Duration;

use foldhash::{HashMap, HashSet};
use jackdaw_protocol::backoff::Backoff;

use super::recovery::{NewRecords, Recovery};
use super::round::{Followed, Key};

/// The first pause after an error; it doubles up to `replica.fetch.backoff.ms`.
pub(super) const FIRST_PAUSE: Duration = Duration::from_millis(20);
/// The maximum backoff, however high `replica.fetch.backoff.ms` is.
const MAX_PAUSE: Duration = FIRST_PAUSE.saturating_mul(1024);

/// The backoff of one partition, or of a connection.
#[derive(Clone, Copy, Default)]
pub(super) struct Pause {
    pub(super) failures: u32,
    pub(super) until: Duration,
}

impl Pause {
    pub(super) fn after_error(self, now: Duration, longest: Duration, jitter: u32) -> Pause {
        let pause = Backoff::new(FIRST_PAUSE, longest.clamp(FIRST_PAUSE, MAX_PAUSE)).pause(self.failures, jitter);
        Pause { failures: self.failures.saturating_add(1), until: now + pause }
    }
}

/// One partition of a fetcher.
pub(super) struct Replica {
    pub(super) followed: Arc<Followed>,
    /// The replica had no lag at its last response, so no throttle applies.
    pub(super) caught_up: bool,
    /// A fetch round has timed out waiting for this replica's sync. Later rounds do not wait for that sync either.
    pub(super) has_slow_sync: bool,
    /// The leader has accepted a fetch since the partition was assigned.
    pub(super) is_accepted: bool,
    /// The last response had records, and left the replica below the leader's high watermark.
    pub(super) is_catching_up: bool,
    pub(super) recovery: Recovery,
    /// The traffic that is exempt from the follower throttle.
    pub(super) unthrottled: NewRecords,
    pub(super) pause: Pause,
}

/// All partitions of a fetcher.
#[derive(Default)]
pub(super) struct Replicas {
    all: HashMap<Key, Replica>,
    stale: HashSet<Key>,
    /// When the backoff of each partition ends. An obsolete entry only causes a needless check.
    pause_ends: BTreeSet<(Duration, Key)>,
    /// The partitions that a job is truncating or appending to. Separate from `all`, because a partition may be reassigned during
    /// its job.
    pub(super) busy: HashSet<Key>,
    /// Counts the lookups, so that tests can check that idle partitions cause none.
    #[cfg(test)]
    pub(super) visits: usize,
}

impl Replicas {
    pub(super) fn is_empty(&self) -> bool {
        self.all.is_empty()
    }

    pub(super) fn get(&mut self, key: &Key) -> Option<&mut Replica> {
        #[cfg(test)]
        {
            self.visits += 1;
        }
        self.all.get_mut(key)
    }

    /// Applies a change of the assignment. A partition's backoff is reset when its leader epoch changes.
    pub(super) fn assign(&mut self, key: Key, followed: Option<Followed>) {
        let before = self.all.remove(&key);
        if let Some(followed) = followed {
            let caught_up = before.as_ref().is_some_and(|before| before.caught_up);
            let pause = before.filter(|before| before.followed.epoch == followed.epoch).map(|before| before.pause);
            let (followed, pause) = (Arc::new(followed), pause.unwrap_or_default());
            self.all.insert(
                key,
                Replica {
                    followed,
                    caught_up,
                    has_slow_sync: false,
                    is_accepted: false,
                    is_catching_up: false,
                    recovery: Recovery::default(),
                    unthrottled: NewRecords::default(),
                    pause,
                },
            );
        }
        self.stale.insert(key);
    }

    pub(super) fn mark_stale(&mut self, key: Key) {
        self.stale.insert(key);
    }

    pub(super) fn mark_all_stale(&mut self) {
        self.stale.extend(self.all.keys());
    }

    /// Takes the partitions to check, including those whose pause has ended.
    pub(super) fn take_stale(&mut self, now: Duration) -> HashSet<Key> {
        while self.next_pause_end().is_some_and(|end| end <= now) {
            self.stale.extend(self.pause_ends.pop_first().map(|(_, key)| key));
        }
        std::mem::take(&mut self.stale)
    }

    pub(super) fn next_pause_end(&self) -> Option<Duration> {
        self.pause_ends.first().map(|(end, _)| *end)
    }

    /// Pauses a partition after an error, with exponential backoff.
    pub(super) fn back_off(&mut self, key: Key, now: Duration, longest: Duration, jitter: u32) {
        if let Some(replica) = self.all.get_mut(&key) {
            replica.pause = replica.pause.after_error(now, longest, jitter);
            self.pause_ends.insert((replica.pause.until, key));
        }
    }
}

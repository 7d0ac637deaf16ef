//! The request times of a follower's fetch session. They apply to all of its partitions, so a request need not visit idle ones.

use std::sync::atomic::{AtomicU64, Ordering};
use std::time::Duration;

/// A monotonic time that only advances; zero until it is set.
#[derive(Debug, Default)]
pub(in crate::partition) struct Stamp(AtomicU64);

impl Stamp {
    pub(in crate::partition) fn get(&self) -> Duration {
        Duration::from_nanos(self.0.load(Ordering::Acquire))
    }

    pub(in crate::partition) fn set(&self, at: Duration) {
        self.0.fetch_max(u64::try_from(at.as_nanos()).unwrap_or(u64::MAX), Ordering::AcqRel);
    }
}

/// The times of one fetch session. The leader state of each partition in the session refers to them.
#[derive(Debug, Default)]
pub(crate) struct SessionActivity {
    /// When the last request arrived.
    pub(super) fetched_at: Stamp,
    /// The latest time at which the follower is known to have regarded this broker as the leader.
    pub(super) followed_at: Stamp,
}

impl SessionActivity {
    /// Records a request that arrived at `now`. Must be called after the request's changed and removed partitions were recorded,
    /// because the request counts as an unchanged fetch of every partition that is still linked to the session.
    ///
    /// An incremental request was sent after the previous response, so it proves that the follower still regarded this broker as
    /// the leader when the previous request arrived. Its own arrival time proves nothing: if this process was paused, the request
    /// may have waited in the socket for a long time.
    pub(crate) fn fetched(&self, now: Duration, is_incremental: bool) {
        if is_incremental {
            self.followed_at.set(self.fetched_at.get());
        }
        self.fetched_at.set(now);
    }
}

//! Decides when a voter suspects that the leader has failed.
//!
//! An election makes an overloaded cluster busier, so two rules keep slow nodes from causing one after another:
//!
//! - The time by which this voter itself runs late does not count, because heartbeats may be waiting in its sockets.
//! - A wrong suspicion doubles the timeout for a while. A follower detects one when the same leader resumes its
//!   heartbeats. A leader detects one when it is still running after its lease has expired, and then uses the longer
//!   timeout as the follower of its successor.
//!
//! Neither rule extends a leader's lease. Neither applies to a leader that is *lost*, because it has resigned or its
//! process has exited: that [expires](Silence::expire) the timeout at once.

use std::time::Duration;

use openraft::Vote;
use parking_lot::Mutex;
use tokio::sync::Notify;
use tokio::time::Instant;

use crate::network::now;

/// How long the timeout stays raised after the last wrong suspicion.
const BACKOFF: Duration = Duration::from_secs(60);
/// The backoff raises the timeout to at most this multiple of the election timeout.
const MAX_FACTOR: u32 = 4;

/// Tracks the time since the leader's last heartbeat, and the timeout after which this voter suspects the leader.
pub(crate) struct Silence {
    timeout: Duration,
    times: Mutex<Times>,
    /// Interrupts [`Silence::sleep`] when the leader is lost.
    expired: Notify,
}

/// Why [`Silence::sleep`] has returned.
#[derive(PartialEq, Eq)]
pub(crate) enum Wakeup {
    Elapsed,
    LeaderLost,
}

/// A leader that has resigned or exited.
#[derive(Clone, Copy)]
struct LostLeader {
    vote: Vote<u64>,
    /// Until this time, its requests do not count as heartbeats, because they may have been in flight.
    ignored_until: Instant,
}

struct Times {
    /// The leader's vote and the time of its last heartbeat, plus this voter's delays since then.
    heartbeat: Option<(Vote<u64>, Instant)>,
    /// The leader that was lost, until the next heartbeat counts.
    lost: Option<LostLeader>,
    /// This voter starts no election before this time, so that one in flight can complete.
    wait_until: Instant,
    /// When the current [`Silence::sleep`] should end.
    wake_at: Option<Instant>,
    /// The factor by which the timeout is raised, and when that factor expires.
    backoff: Option<(u32, Instant)>,
}

impl Times {
    fn delay(&self, now: Instant) -> Duration {
        self.wake_at.map_or(Duration::ZERO, |at| now.saturating_duration_since(at))
    }

    fn since_heartbeat(&self, now: Instant) -> Option<Duration> {
        self.heartbeat.map(|(_, at)| now.saturating_duration_since(at + self.delay(now)))
    }

    fn factor(&self, now: Instant) -> u32 {
        self.backoff.filter(|(_, until)| now < *until).map_or(1, |(factor, _)| factor)
    }

    fn back_off(&mut self, now: Instant) {
        self.backoff = Some((MAX_FACTOR.min(2 * self.factor(now)), now + BACKOFF));
    }
}

impl Silence {
    /// Creates the tracker of a voter that has received no heartbeat yet. `timeout` is the election timeout.
    pub(crate) fn new(timeout: Duration) -> Silence {
        // An existing leader sends a heartbeat within a fifth of the timeout, so the first election waits that long.
        let times =
            Times { heartbeat: None, lost: None, wait_until: now() + timeout / 5, wake_at: None, backoff: None };
        Silence { timeout, times: Mutex::new(times), expired: Notify::new() }
    }

    /// Records a heartbeat or another request from the leader that has this vote.
    pub(crate) fn end(&self, vote: Vote<u64>) {
        let (mut times, now) = (self.times.lock(), now());
        if times.lost.is_some_and(|lost| lost.vote == vote && now < lost.ignored_until) {
            return;
        }
        if times.heartbeat.is_some_and(|(last, _)| last == vote) && times.since_heartbeat(now) >= Some(self.timeout) {
            times.back_off(now);
        }
        times.heartbeat = Some((vote, now));
        times.lost = None;
    }

    /// Expires the timeout at once, if the last heartbeat came from `leader`. If that leader is healthy after all, its
    /// heartbeats count again after one election timeout.
    pub(crate) fn expire(&self, leader: u64) {
        let mut times = self.times.lock();
        let Some((vote, _)) = times.heartbeat.take_if(|(vote, _)| vote.leader_id.node_id == leader) else { return };
        times.lost = Some(LostLeader { vote, ignored_until: now() + self.timeout });
        times.wait_until = now();
        self.expired.notify_one();
    }

    /// Whether the leader that has this vote is lost.
    pub(crate) fn has_lost(&self, vote: Vote<u64>) -> bool {
        self.times.lock().lost.is_some_and(|lost| lost.vote == vote)
    }

    /// Doubles the timeout, after a leader was wrongly suspected.
    pub(crate) fn back_off(&self) {
        self.times.lock().back_off(now());
    }

    /// Resets the timeout to the configured election timeout.
    pub(crate) fn end_backoff(&self) {
        self.times.lock().backoff = None;
    }

    /// Delays this voter's next election by at least `time`, so that the current candidate can win.
    pub(crate) fn wait(&self, time: Duration) {
        let mut times = self.times.lock();
        times.wait_until = times.wait_until.max(now() + time);
    }

    /// Sleeps for `time` or until the leader is lost, and measures how late this voter wakes up. Only one task may call
    /// it.
    pub(crate) async fn sleep(&self, time: Duration) -> Wakeup {
        self.times.lock().wake_at = Some(now() + time);
        let expired = tokio::time::timeout(time, self.expired.notified()).await;
        let (mut times, now) = (self.times.lock(), now());
        times.heartbeat = times.heartbeat.map(|(vote, at)| (vote, now.min(at + times.delay(now))));
        times.wake_at = None;
        if expired.is_ok() { Wakeup::LeaderLost } else { Wakeup::Elapsed }
    }

    /// Whether this voter has a leader that it does not suspect.
    pub(crate) fn is_led(&self) -> bool {
        !self.until_suspicion().is_zero()
    }

    /// How long until this voter may start an election.
    pub(crate) fn left(&self) -> Duration {
        let wait_until = self.times.lock().wait_until;
        self.until_suspicion().max(wait_until.saturating_duration_since(now()))
    }

    fn until_suspicion(&self) -> Duration {
        let (times, now) = (self.times.lock(), now());
        times
            .since_heartbeat(now)
            .map_or(Duration::ZERO, |time| (self.timeout * times.factor(now)).saturating_sub(time))
    }
}

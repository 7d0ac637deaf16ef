//! Whether a log directory is degraded, or hangs.
//!
//! A sample is slow if it is far above what every other broker has had in the last minute, so a delay that equal nodes have in turn
//! blames none. Nor does a burst that its followers cannot keep up with either. The delays of slow samples add up, and
//! healthy time is subtracted. A sum of `replica.stall.time.max.ms` degrades the directory, and restarts the time for which it must be
//! healthy. So a shorter delay must last longer.

use std::collections::VecDeque;
use std::time::Duration;

use super::TICK;
use super::node::{Peers, Settings};
use super::timer::Timer;

/// A sample is slow above this many times the delay of the others, plus the tolerance.
const FACTOR: u32 = 3;
pub const TOLERANCE: Duration = Duration::from_millis(50);
/// The samples of a second, and of a minute.
const SECOND: usize = 5;
const MINUTE: usize = 60 * SECOND;
/// An operation of unlimited size, such as the sync that ends a recovery, may take this many timeouts.
const BULK_FACTOR: u32 = 10;

/// What a log directory has done since the last sample.
#[derive(Clone, Copy, Debug)]
pub struct Sample {
    /// The fastest sync of a commit, the time for one MiB of a commit's writeback, or the age of a sync, writeback or append that is
    /// blocked; `None` if the directory was idle.
    pub disk: Option<Duration>,
    /// The load explains that delay: producers outrun all followers of a partition too.
    pub is_overloaded: bool,
    /// How late the process has woken up.
    pub scheduling: Duration,
    /// Whether all operations on one file have ended that began before this was last true.
    pub have_operations_ended: bool,
    /// The same for bulk operations.
    pub have_bulk_operations_ended: bool,
}

/// A slow sample.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub struct Evidence {
    pub delay: Duration,
    pub peers_delay: Duration,
    pub is_starved: bool,
}

#[derive(Clone, Debug, Default)]
pub struct Directory {
    sampled_at: Option<Duration>,
    /// Of the last minute, the oldest first.
    delays: VecDeque<Duration>,
    slow_time: Duration,
    evidence: Evidence,
    /// While it is degraded: when `slow_time` was last at its limit.
    degraded_at: Option<Duration>,
    /// For operations on one file, and for bulk operations.
    hang_timers: [Timer; 2],
    /// The samples in which all operations must end before it no longer hangs.
    samples_until_online: u8,
}

impl Directory {
    /// `can_leave` returns whether a replica of the directory is in an ISR that does not need it.
    pub(super) fn add(
        &mut self,
        now: Duration,
        sample: Sample,
        (settings, peers): (&Settings, Peers),
        can_leave: impl FnOnce() -> bool,
    ) {
        // One pause of the process, however long, is over when it is noticed.
        let elapsed = now.saturating_sub(self.sampled_at.replace(now).unwrap_or(now)).min(2 * TICK);
        let delay = sample.scheduling.max(sample.disk.unwrap_or_default());
        if self.delays.len() == MINUTE {
            self.delays.pop_front();
        }
        self.delays.push_back(delay);
        self.check_for_hang(now, sample, settings.hang_timeout);
        let Some(stall_max) = settings.stall_max else {
            (self.slow_time, self.degraded_at) = (Duration::ZERO, None);
            return;
        };
        let Some((peers_delay, received_at)) = peers.delay else { return };
        let limit = peers_delay * FACTOR + TOLERANCE;
        if delay > limit && (!sample.is_overloaded || sample.scheduling > limit) {
            self.slow_time = (self.slow_time + delay.min(elapsed)).min(stall_max);
            self.evidence = Evidence { delay, peers_delay, is_starved: sample.scheduling > limit };
        } else {
            // An idle disk proves little.
            self.slow_time = self.slow_time.saturating_sub(if sample.disk.is_some() { elapsed } else { elapsed / 4 });
        }
        // A stall of all disks also stops the heartbeats, so only a recent delay of the others allows a verdict.
        let is_known = now <= received_at.saturating_add(stall_max);
        if self.slow_time >= stall_max && (self.degraded_at.is_some() || (is_known && can_leave())) {
            self.degraded_at = Some(now);
        } else if self.rejoins_in(now, peers.backoff(settings)).is_zero() {
            self.degraded_at = None;
        }
    }

    fn check_for_hang(&mut self, now: Duration, sample: Sample, timeout: Duration) {
        let [single, bulk] = &mut self.hang_timers;
        let have_ended = [sample.have_operations_ended, sample.have_bulk_operations_ended];
        if single.check(now, have_ended[0], timeout)
            | bulk.check(now, have_ended[1], timeout.saturating_mul(BULK_FACTOR))
        {
            // The first one does not cover the operations that began during the hang.
            self.samples_until_online = 2;
        } else if have_ended == [true; 2] {
            self.samples_until_online = self.samples_until_online.saturating_sub(1);
        }
    }

    /// What the other brokers are compared with: the longest delay that has lasted a second in the last minute, or that is under a
    /// second old.
    pub(super) fn recent_delay(&self) -> Duration {
        let second_from = |at: usize| self.delays.range(at..).take(SECOND).copied();
        let last_second = self.delays.len().saturating_sub(SECOND);
        let sustained = (0..last_second).filter_map(|at| second_from(at).min());
        sustained.chain(second_from(last_second)).max().unwrap_or_default()
    }

    /// The sum of its recent slow samples.
    pub fn slow_time(&self) -> Duration {
        self.slow_time
    }

    /// The last slow sample, if the directory is degraded.
    pub fn degraded(&self) -> Option<Evidence> {
        self.degraded_at.map(|_| self.evidence)
    }

    pub fn is_hung(&self) -> bool {
        self.samples_until_online > 0
    }

    /// For how much longer a degraded directory must be healthy.
    pub fn rejoins_in(&self, now: Duration, backoff: Duration) -> Duration {
        self.degraded_at.map_or(Duration::ZERO, |at| at.saturating_add(backoff).saturating_sub(now))
    }
}

#[cfg(test)]
mod tests;

//! Decides whether a log directory is degraded, from samples of its delay.
//!
//! A sample is slow if it is far above the delay of every other broker, so equally slow or overloaded nodes have none. Slow time
//! adds up, and healthy time is subtracted. At `replica.stall.time.max.ms` the directory is degraded, until it has been healthy for
//! a period that doubles with each relapse.

use std::time::Duration;

/// The average time between two samples.
pub const SAMPLE_INTERVAL: Duration = Duration::from_millis(200);
/// A sample is slow above this many times the delay of the others, plus the tolerance.
const FACTOR: u32 = 3;
pub const TOLERANCE: Duration = Duration::from_millis(50);
/// A stall of all disks also stops the heartbeats, so only a recent delay of the others allows a verdict.
const PEERS_MAX_AGE: Duration = Duration::from_secs(1);
/// The last sync of an idle directory stands for its delay for this long.
const DELAY_MAX_AGE: Duration = Duration::from_secs(10);
/// The longest healthy period, in first ones. After twice that without a relapse, the next one is a first one.
const MAX_PERIODS: u32 = 30;

/// What a log directory has added to commits since the last sample.
#[derive(Clone, Copy, Debug, Default)]
pub struct Sample {
    /// The fastest sync, or the age of a sync or append that is blocked; `None` if the directory was idle.
    pub disk: Option<Duration>,
    /// How late the process has woken up.
    pub scheduling: Duration,
}

/// The delay of the slowest other broker.
#[derive(Clone, Copy, Debug)]
pub struct Peers {
    pub delay: Duration,
    pub received_at: Duration,
}

/// A slow sample.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub struct Evidence {
    pub delay: Duration,
    pub peers_delay: Duration,
    pub is_starved: bool,
}

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
enum State {
    /// A relapse before `forgiven_at` doubles the period.
    Healthy {
        forgiven_at: Duration,
    },
    Degraded {
        healthy_since: Duration,
    },
}

/// The history of one log directory.
#[derive(Clone, Debug)]
pub struct Detector {
    stall_max: Duration,
    first_period: Duration,
    /// For how long it must be healthy this time.
    period: Duration,
    state: State,
    slow_time: Duration,
    evidence: Evidence,
    sampled_at: Option<Duration>,
    /// The last delay of the disk, and its time.
    disk: (Duration, Duration),
    delay: Duration,
}

impl Detector {
    /// `stall_max` is `replica.stall.time.max.ms`, and `lag_max` is `replica.lag.time.max.ms`.
    pub fn new(stall_max: Duration, lag_max: Duration) -> Detector {
        Detector {
            stall_max,
            first_period: lag_max / 3,
            period: Duration::ZERO,
            state: State::Healthy { forgiven_at: Duration::ZERO },
            slow_time: Duration::ZERO,
            evidence: Evidence::default(),
            sampled_at: None,
            disk: Default::default(),
            delay: Duration::ZERO,
        }
    }

    pub fn add(&mut self, now: Duration, sample: Sample, peers: Option<Peers>) {
        // One pause of the process, however long, is over when it is noticed.
        let elapsed = now.saturating_sub(self.sampled_at.replace(now).unwrap_or(now)).min(2 * SAMPLE_INTERVAL);
        self.disk = sample.disk.map_or(self.disk, |delay| (delay, now));
        self.delay =
            sample.scheduling.max(if now < self.disk.1 + DELAY_MAX_AGE { self.disk.0 } else { Duration::ZERO });
        let Some(peers) = peers else { return };
        let (delay, limit) = (sample.scheduling.max(sample.disk.unwrap_or_default()), peers.delay * FACTOR + TOLERANCE);
        if delay > limit {
            self.slow_time = (self.slow_time + elapsed).min(self.stall_max);
            self.evidence = Evidence { delay, peers_delay: peers.delay, is_starved: sample.scheduling > limit };
        } else {
            // An idle disk proves little.
            self.slow_time = self.slow_time.saturating_sub(if sample.disk.is_some() { elapsed } else { elapsed / 4 });
        }
        self.state = match self.state {
            State::Healthy { forgiven_at }
                if self.slow_time == self.stall_max && now <= peers.received_at + PEERS_MAX_AGE =>
            {
                let doubled = self.period.saturating_mul(2).min(self.longest_period());
                self.period = if now < forgiven_at { doubled } else { self.first_period };
                State::Degraded { healthy_since: now }
            }
            State::Degraded { .. } if self.is_slow() && delay > limit => State::Degraded { healthy_since: now },
            State::Degraded { .. } if self.rejoins_in(now).is_zero() => {
                State::Healthy { forgiven_at: now.saturating_add(self.longest_period().saturating_mul(2)) }
            }
            state => state,
        };
    }

    fn longest_period(&self) -> Duration {
        self.first_period.saturating_mul(MAX_PERIODS)
    }

    /// What the other brokers are compared with.
    pub fn delay(&self) -> Duration {
        self.delay
    }

    /// Whether more than a few recent samples were slow.
    pub fn is_slow(&self) -> bool {
        self.slow_time >= self.stall_max / 2
    }

    /// The last slow sample, if the directory is degraded.
    pub fn degraded(&self) -> Option<Evidence> {
        matches!(self.state, State::Degraded { .. }).then_some(self.evidence)
    }

    /// For how much longer a degraded directory must be healthy.
    pub fn rejoins_in(&self, now: Duration) -> Duration {
        match self.state {
            State::Degraded { healthy_since } => healthy_since.saturating_add(self.period).saturating_sub(now),
            State::Healthy { .. } => Duration::ZERO,
        }
    }
}

/// Whether the other brokers need a new delay before the next heartbeat. They then know it within less than [`FACTOR`].
pub fn is_news(reported: Duration, delay: Duration) -> bool {
    reported.max(delay) > TOLERANCE.max(2 * reported.min(delay))
}

#[cfg(test)]
mod tests;

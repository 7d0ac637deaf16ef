//! The one backoff of each broker, which the controller keeps. Every verdict against the broker doubles it.
//!
//! Removing a broker that is only busy makes it and the others busier. So the backoff lengthens the deadline of its next probe, the
//! time until its degraded directories rejoin, and the time between its resignations. A restart resets it, and
//! so does a new active controller.

use std::collections::{BTreeMap, BTreeSet};
use std::time::Duration;

/// After this time without a verdict, the next one is a first one.
const EXPIRY: Duration = Duration::from_secs(600);
/// The longest [`period`], in first ones.
const MAX_PERIODS: u32 = 30;

/// A broker's id and its broker epoch.
pub type BrokerAndEpoch = (i32, i64);

/// The backoff after this many verdicts. `lag_max` is `replica.lag.time.max.ms`.
pub(crate) fn period(lag_max: Duration, verdicts: u32) -> Duration {
    (lag_max / 3).saturating_mul(2_u32.saturating_pow(verdicts.saturating_sub(1)).min(MAX_PERIODS))
}

#[derive(Clone, Copy, Default)]
struct History {
    epoch: i64,
    verdicts: u32,
    expires_at: Duration,
    is_degraded: bool,
    /// It was replaced as a leader, because its followers could not reach it.
    was_unreachable: bool,
    resigned_at: Option<Duration>,
}

#[derive(Default)]
pub struct Backoffs(BTreeMap<i32, History>);

impl Backoffs {
    fn history(&self, now: Duration, (broker, epoch): BrokerAndEpoch) -> History {
        let current = self.0.get(&broker).filter(|it| it.epoch == epoch && now < it.expires_at);
        current.copied().unwrap_or(History { epoch, ..History::default() })
    }

    fn add(&mut self, now: Duration, broker: BrokerAndEpoch, change: impl FnOnce(&mut History)) {
        let mut history = self.history(now, broker);
        (history.verdicts, history.expires_at) = (history.verdicts.saturating_add(1), now + EXPIRY);
        change(&mut history);
        self.0.insert(broker.0, history);
    }

    /// The number of recent verdicts against a broker.
    pub fn verdicts(&self, now: Duration, broker: BrokerAndEpoch) -> u32 {
        self.history(now, broker).verdicts
    }

    /// The broker was fenced before its session timed out.
    pub(crate) fn note_fenced(&mut self, now: Duration, broker: BrokerAndEpoch) {
        self.add(now, broker, |_| {});
    }

    pub fn note_unreachable(&mut self, now: Duration, broker: BrokerAndEpoch) {
        self.add(now, broker, |it| it.was_unreachable = true);
    }

    /// A heartbeat has reported whether the broker has a degraded directory. Returns whether that is a new verdict.
    pub fn note_heartbeat(&mut self, now: Duration, broker: BrokerAndEpoch, is_degraded: bool) -> bool {
        let history = self.history(now, broker);
        if is_degraded && !history.is_degraded {
            self.add(now, broker, |it| it.is_degraded = true);
        } else if history.is_degraded {
            self.0.insert(broker.0, History { is_degraded, expires_at: now + EXPIRY, ..history });
        }
        is_degraded && !history.is_degraded
    }

    /// Whether the backoff of this controller's own broker has passed since its last resignation.
    pub fn may_resign(&self, now: Duration, broker: BrokerAndEpoch, lag_max: Duration) -> bool {
        let history = self.history(now, broker);
        history.resigned_at.is_none_or(|at| now >= at.saturating_add(period(lag_max, history.verdicts)))
    }

    pub fn note_resignation(&mut self, now: Duration, broker: BrokerAndEpoch) {
        self.add(now, broker, |it| it.resigned_at = Some(now));
    }

    /// The brokers that were recently replaced as unreachable leaders.
    pub fn unreachable(&self, now: Duration) -> BTreeSet<BrokerAndEpoch> {
        let recent = self.0.iter().filter(|(_, it)| it.was_unreachable && now < it.expires_at);
        recent.map(|(broker, it)| (*broker, it.epoch)).collect()
    }
}

#[cfg(test)]
mod tests;

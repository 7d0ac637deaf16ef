//! Rate limits for replicas that are catching up: the recovery rate, and Kafka's replication throttles. No I/O.

use std::time::Duration;

use jackdaw_broker_core::config::Config;
use parking_lot::Mutex;

/// If a follower has had no response for this long, the records produced meanwhile count as backlog.
const ALLOWANCE_TIMEOUT: Duration = Duration::from_secs(300);

/// The limit of this broker's recovery traffic in each direction, in bytes a second.
pub(crate) fn recovery_rate(config: &Config) -> f64 {
    config.replica_recovery_override_bytes_per_second.unwrap_or(config.replica_recovery_max_bytes_per_second) as f64
}

/// Lets a replica that is catching up receive newly produced records on top of the recovery rate, so that it catches up however
/// fast producers write.
#[derive(Clone, Debug, Default)]
pub(crate) struct Allowance {
    /// The value of `produced` up to which traffic has been exempted from the recovery rate, and when that was last updated.
    /// Boxed, because few replicas have it.
    granted: Option<Box<(u64, Duration)>>,
}

impl Allowance {
    /// How much of `sent` counts against the recovery rate: the part that exceeds what was newly produced. `produced` is the
    /// leader's running total. Both are bytes, or both offsets.
    pub(crate) fn excess(&mut self, sent: u64, produced: u64, now: Duration) -> u64 {
        let recent = self.granted.as_deref().filter(|(_, at)| now.saturating_sub(*at) < ALLOWANCE_TIMEOUT);
        let granted = recent.map_or(produced, |(granted, _)| produced.min(*granted));
        let free = sent.min(produced - granted);
        **self.granted.get_or_insert_default() = (granted + free, now);
        sent - free
    }
}

#[derive(Debug, Default)]
struct Bucket {
    /// The bytes that may still be transferred; negative after a large response.
    left: f64,
    at: Duration,
}

/// A token bucket that limits replication traffic to a rate. A broker has one for each direction.
#[derive(Debug, Default)]
pub(crate) struct Throttle(Mutex<Bucket>);

impl Throttle {
    /// Whether more bytes may be transferred at `rate`, in bytes a second.
    pub(crate) fn is_open(&self, rate: f64, now: Duration) -> bool {
        let mut bucket = self.0.lock();
        bucket.fill(rate, now);
        bucket.left > 0.0
    }

    /// Records that `bytes` were transferred.
    pub(crate) fn spend(&self, bytes: usize) {
        self.0.lock().left -= bytes as f64;
    }
}

impl Bucket {
    fn fill(&mut self, rate: f64, now: Duration) {
        let since = now.saturating_sub(self.at).as_secs_f64();
        self.at = now;
        // The bucket holds at most one second's worth of bytes.
        self.left = (self.left + rate * since).min(rate);
    }
}

#[cfg(test)]
mod tests;

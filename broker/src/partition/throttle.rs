//! Rate limits for replicas that are catching up: the recovery rate, and Kafka's replication throttles. No I/O.
//!
//! A throttle limits all traffic of a replica that a reassignment adds, as in Kafka. For an existing replica it limits only the
//! backlog, and only from `replica.lag.time.max.ms` after the replica has left the ISR. So a forgotten throttle keeps no follower
//! out of the ISR for good.

use std::time::Duration;

use jackdaw_broker_core::config::Config;
use jackdaw_broker_core::metadata::image::Image;
use parking_lot::Mutex;
use uuid::Uuid;

/// If a follower has had no response for this long, the records produced meanwhile count as backlog.
const ALLOWANCE_TIMEOUT: Duration = Duration::from_secs(300);

/// The limit of this broker's recovery traffic in each direction, in bytes a second.
pub(crate) fn recovery_rate(config: &Config) -> f64 {
    config.replica_recovery_override_bytes_per_second.unwrap_or(config.replica_recovery_max_bytes_per_second) as f64
}

/// Whether a reassignment is adding `replica` to the partition.
pub(crate) fn is_adding(image: &Image, topic: Uuid, partition: i32, replica: i32) -> bool {
    let state = image.topic_by_id(topic).and_then(|it| it.partitions.get(usize::try_from(partition).ok()?));
    state.is_some_and(|it| it.adding().contains(&replica))
}

/// Lets a replica that is catching up receive newly produced records on top of a rate limit, so that it catches up however fast
/// producers write.
#[derive(Clone, Debug, Default)]
pub(crate) struct Allowance {
    /// Boxed, because few replicas have it.
    granted: Option<Box<Granted>>,
}

#[derive(Clone, Debug, Default)]
struct Granted {
    /// The value of `produced` up to which traffic has been exempted from the rate limit.
    up_to: u64,
    at: Duration,
    covers_last_response: bool,
}

impl Allowance {
    /// How much of `sent` counts against the rate limit: the part that exceeds what was newly produced. `produced` is the
    /// leader's running total. Both are bytes, or both offsets.
    pub(crate) fn excess(&mut self, sent: u64, produced: u64, now: Duration) -> u64 {
        let recent = self.granted.as_deref().filter(|it| now.saturating_sub(it.at) < ALLOWANCE_TIMEOUT);
        let granted = recent.map_or(produced, |it| produced.min(it.up_to));
        let free = sent.min(produced - granted);
        let covers_last_response = if sent == 0 { self.covers_last_response() } else { free == sent };
        **self.granted.get_or_insert_default() = Granted { up_to: granted + free, at: now, covers_last_response };
        sent - free
    }

    /// Whether all of the last response with records was exempt. The next one then need not wait for the throttle, which other
    /// replicas may keep closed.
    pub(crate) fn covers_last_response(&self) -> bool {
        self.granted.as_ref().is_some_and(|it| it.covers_last_response)
    }
}

/// A follower's allowance for each rate limit of its leader.
#[derive(Clone, Debug, Default)]
pub(super) struct Allowances {
    pub(super) recovery: Allowance,
    pub(super) throttle: Allowance,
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

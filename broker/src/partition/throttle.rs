//! Pure: bounds for replication that is only catching up (`leader.replication.throttled.rate` and its counterpart).

use std::time::Duration;

use parking_lot::Mutex;

#[derive(Debug, Default)]
struct Bucket {
    /// Bytes that may pass; below zero after a large answer.
    left: f64,
    at: Duration,
}

/// What has passed, against a rate. One for each direction of a broker.
#[derive(Debug, Default)]
pub struct Throttle(Mutex<Bucket>);

impl Throttle {
    /// Whether something may pass at this rate, in bytes a second.
    pub fn is_open(&self, rate: f64, now: Duration) -> bool {
        let mut bucket = self.0.lock();
        bucket.fill(rate, now);
        bucket.left > 0.0
    }

    /// So much has passed.
    pub fn spend(&self, bytes: usize) {
        self.0.lock().left -= bytes as f64;
    }
}

impl Bucket {
    fn fill(&mut self, rate: f64, now: Duration) {
        let since = now.saturating_sub(self.at).as_secs_f64();
        self.at = now;
        // A second's worth may be saved up.
        self.left = (self.left + rate * since).min(rate);
    }
}

#[cfg(test)]
mod tests;

//! Exponential backoff with jitter: the retry policy of Jackdaw's nodes and tools.
//!
//! The caller sleeps and supplies the random numbers, so a simulation with a seeded generator is deterministic.

use std::time::Duration;

/// A pause differs from its nominal value by at most a fifth, as in Apache Kafka.
const JITTER_DIVISOR: u32 = 5;

/// The pauses between the attempts of one operation.
///
/// The nominal pause doubles from `initial` up to `max`. Each pause is within 20 % of it, and never above `max`. Pauses at
/// the maximum still vary, so that clients that failed together do not retry together.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Backoff {
    initial: Duration,
    max: Duration,
    failures: u32,
}

impl Backoff {
    /// A backoff before its first failure. If `initial` is above `max`, then `max` applies from the start.
    pub const fn new(initial: Duration, max: Duration) -> Backoff {
        Backoff { initial, max, failures: 0 }
    }

    /// Counts a failure, and returns the pause before the next attempt.
    ///
    /// `random` is a uniform random number, such as `rand::random()`: 0 gives the shortest pause, and `u32::MAX` the longest.
    #[must_use]
    pub fn next_pause(&mut self, random: u32) -> Duration {
        let pause = self.pause(self.failures, random);
        self.failures = self.failures.saturating_add(1);
        pause
    }

    /// Like [`Backoff::next_pause`], for a caller that counts failures itself. `earlier_failures` is 0 for the first pause.
    #[must_use]
    pub fn pause(&self, earlier_failures: u32, random: u32) -> Duration {
        let nominal = self.initial.saturating_mul(2u32.saturating_pow(earlier_failures)).min(self.max);
        let jitter = nominal / JITTER_DIVISOR;
        let (shortest, longest) = (nominal - jitter, nominal.saturating_add(jitter).min(self.max));
        let extra = (longest - shortest).mul_f64(f64::from(random) / f64::from(u32::MAX));
        shortest.saturating_add(extra).min(longest)
    }

    /// The failures since the creation or the last reset.
    pub const fn failures(&self) -> u32 {
        self.failures
    }

    /// Returns to the initial pause, after a success.
    pub const fn reset(&mut self) {
        self.failures = 0;
    }
}

#[cfg(test)]
mod tests;

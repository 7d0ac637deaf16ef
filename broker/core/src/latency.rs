//! A histogram of durations that threads add to without a lock.

use std::sync::atomic::{AtomicU64, Ordering};
use std::time::Duration;

/// The inclusive upper bounds of the buckets, in microseconds. One more bucket has all longer durations.
pub const BOUNDS_MICROS: [u64; 17] = [
    100, 250, 500, 1_000, 2_500, 5_000, 10_000, 25_000, 50_000, 100_000, 250_000, 500_000, 1_000_000, 2_500_000,
    5_000_000, 10_000_000, 30_000_000,
];

const BUCKETS: usize = BOUNDS_MICROS.len() + 1;

/// Counts durations in the buckets of [`BOUNDS_MICROS`].
#[derive(Debug, Default)]
pub struct Histogram {
    sum_micros: AtomicU64,
    counts: [AtomicU64; BUCKETS],
}

impl Histogram {
    /// Adds one duration.
    #[inline]
    pub fn record(&self, duration: Duration) {
        let micros = duration.as_micros() as u64;
        // Most durations are in the first buckets, where a scan beats a binary search.
        let bucket = BOUNDS_MICROS.iter().position(|bound| micros <= *bound).unwrap_or(BUCKETS - 1);
        self.counts[bucket].fetch_add(1, Ordering::Relaxed);
        self.sum_micros.fetch_add(micros, Ordering::Relaxed);
    }

    /// The durations so far.
    pub fn read(&self) -> Latencies {
        let mut latencies = Latencies::default();
        self.add_to(&mut latencies);
        latencies
    }

    /// Adds the durations so far to `total`.
    pub fn add_to(&self, total: &mut Latencies) {
        total.sum_micros += self.sum_micros.load(Ordering::Relaxed);
        for (total, count) in total.counts.iter_mut().zip(&self.counts) {
            *total += count.load(Ordering::Relaxed);
        }
    }
}

/// The contents of one or more histograms.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub struct Latencies {
    /// The sum of all durations, in microseconds.
    pub sum_micros: u64,
    /// The number of durations in each bucket; not cumulative.
    pub counts: [u64; BUCKETS],
}

impl Latencies {
    /// The number of durations.
    pub fn count(&self) -> u64 {
        self.counts.iter().sum()
    }
}

#[cfg(test)]
mod tests;

//! Throughput and latency of a phase over time, in bounded memory.

use std::time::Duration;

use hdrhistogram::Histogram;

/// When a run outlasts this many intervals, neighbours are merged and the interval doubles. Each takes about 30 KiB.
const MAX_INTERVALS: usize = 200;
const FIRST_INTERVAL: Duration = Duration::from_millis(1);
/// A chart gets wider intervals until they average this many samples, or only `MIN_POINTS` are left.
const MIN_SAMPLES: u64 = 20;
const MIN_POINTS: usize = 20;

/// The percentiles of each point, with their quantiles.
pub(crate) const PERCENTILES: [(&str, f64); 4] = [("p50", 0.5), ("p90", 0.9), ("p99", 0.99), ("max", 1.0)];

/// One completed operation.
#[derive(Debug, Clone, Copy, Default)]
pub(crate) struct Sample {
    /// `None` for a request without a response.
    pub(crate) latency: Option<Duration>,
    /// In the unit of the phase.
    pub(crate) count: u64,
    pub(crate) bytes: u64,
}

/// One interval of a chart.
#[derive(Debug, Clone, PartialEq)]
pub(crate) struct Point {
    /// Seconds from the start of the phase.
    pub(crate) from: f64,
    pub(crate) to: f64,
    pub(crate) per_second: f64,
    pub(crate) bytes_per_second: f64,
    /// Nanoseconds for each of [`PERCENTILES`]; `None` if no response arrived in this interval.
    pub(crate) latency: Option<[u64; PERCENTILES.len()]>,
}

#[derive(Clone)]
struct Interval {
    samples: u64,
    count: u64,
    bytes: u64,
    latency: Histogram<u64>,
}

impl Interval {
    fn new() -> Interval {
        // The summary's range, with two significant digits: a chart shows no more.
        let latency = Histogram::new_with_bounds(16, 600_000_000_000, 2).expect("the bounds are valid constants");
        Interval { samples: 0, count: 0, bytes: 0, latency }
    }

    fn merge(&mut self, other: &Interval) {
        self.samples += other.samples;
        self.count += other.count;
        self.bytes += other.bytes;
        // All intervals have the same bounds.
        let _ = self.latency.add(&other.latency);
    }
}

/// The samples of one phase, summed by intervals of equal length.
#[derive(Clone)]
pub(crate) struct Timeline {
    interval: Duration,
    intervals: Vec<Interval>,
    /// The time of the latest sample.
    end: Duration,
}

impl Timeline {
    pub(crate) fn new() -> Timeline {
        Timeline { interval: FIRST_INTERVAL, intervals: Vec::new(), end: Duration::ZERO }
    }

    /// Adds a sample that completed `at` after the start of the phase. Samples may arrive in any order.
    pub(crate) fn add(&mut self, at: Duration, sample: Sample) {
        while at >= self.interval * MAX_INTERVALS as u32 {
            self.double_interval();
        }
        let index = (at.as_nanos() / self.interval.as_nanos()) as usize;
        if self.intervals.len() <= index {
            self.intervals.resize_with(index + 1, Interval::new);
        }
        let interval = &mut self.intervals[index];
        interval.samples += 1;
        interval.count += sample.count;
        interval.bytes += sample.bytes;
        if let Some(latency) = sample.latency {
            interval.latency.saturating_record(u64::try_from(latency.as_nanos()).unwrap_or(u64::MAX));
        }
        self.end = self.end.max(at);
    }

    fn double_interval(&mut self) {
        let mut old = std::mem::take(&mut self.intervals).into_iter();
        while let Some(mut first) = old.next() {
            if let Some(second) = old.next() {
                first.merge(&second);
            }
            self.intervals.push(first);
        }
        self.interval *= 2;
    }

    /// The latencies of the whole phase, in nanoseconds.
    pub(crate) fn latency(&self) -> Histogram<u64> {
        let mut all = Interval::new();
        self.intervals.iter().for_each(|interval| all.merge(interval));
        all.latency
    }

    /// The points of a chart. The last interval is incomplete, so it joins its predecessor instead of showing a drop.
    pub(crate) fn into_points(mut self) -> Vec<Point> {
        let samples: u64 = self.intervals.iter().map(|interval| interval.samples).sum();
        while self.intervals.len() >= 2 * MIN_POINTS && samples < MIN_SAMPLES * self.intervals.len() as u64 {
            self.double_interval();
        }
        if let [.., previous, last] = self.intervals.as_mut_slice() {
            previous.merge(last);
            self.intervals.pop();
        }
        let length = self.interval.as_secs_f64();
        let point = |(index, interval): (usize, &Interval)| {
            let from = index as f64 * length;
            let is_last = index + 1 == self.intervals.len();
            let to = if is_last && !self.end.is_zero() { self.end.as_secs_f64() } else { from + length };
            let percentiles = || PERCENTILES.map(|(_, quantile)| interval.latency.value_at_quantile(quantile));
            Point {
                from,
                to,
                per_second: interval.count as f64 / (to - from),
                bytes_per_second: interval.bytes as f64 / (to - from),
                latency: (!interval.latency.is_empty()).then(percentiles),
            }
        };
        self.intervals.iter().enumerate().map(point).collect()
    }
}

#[cfg(test)]
mod tests;

//! The progress and summary lines of `kafka-producer-perf-test`.

use std::time::{Duration, Instant};

use hdrhistogram::Histogram;

const MEBIBYTE: f64 = 1024.0 * 1024.0;
/// Longer latencies count as this in the percentiles.
const MAX_LATENCY_MS: u64 = 24 * 60 * 60 * 1000;

/// The acknowledged records of a run.
pub(super) struct Statistics {
    total: Period,
    window: Period,
    /// Starts with the first record after the warmup.
    steady: Option<Period>,
    interval: Duration,
    warmup: u64,
    has_reported_steady: bool,
}

impl Statistics {
    pub(super) fn new(now: Instant, interval: Duration, warmup: u64) -> Statistics {
        let (total, window) = (Period::new(now), Period::new(now));
        Statistics { total, window, steady: None, interval, warmup, has_reported_steady: false }
    }

    /// Counts an acknowledged record. Records are numbered from 1.
    pub(super) fn record(&mut self, number: u64, bytes: usize, sent: Instant, now: Instant) {
        let latency = now.duration_since(sent).as_millis() as u64;
        self.total.record(bytes, latency);
        self.window.record(bytes, latency);
        if self.warmup > 0 && number > self.warmup {
            self.steady.get_or_insert_with(|| Period::new(sent)).record(bytes, latency);
        }
    }

    /// The lines to print if the reporting interval has passed.
    pub(super) fn progress(&mut self, now: Instant) -> Vec<String> {
        let mut lines = Vec::new();
        if now.duration_since(self.window.start) < self.interval {
            return lines;
        }
        if self.steady.is_some() && !std::mem::replace(&mut self.has_reported_steady, true) {
            lines.push("In steady state.".to_owned());
        }
        let window = std::mem::replace(&mut self.window, Period::new(now));
        let (count, max) = (window.latencies.len(), window.max_latency as f64);
        let (records, mebibytes, mean) = window.averages(now);
        lines.push(format!(
            "{count} records sent, {records:.1} records/sec ({mebibytes:.2} MB/sec), {mean:.1} ms avg latency, {max:.1} ms \
             max latency."
        ));
        lines
    }

    /// The summary of all records, and of those after the warmup.
    pub(super) fn summaries(&self, now: Instant) -> Vec<String> {
        let steady = self.steady.iter().map(|steady| steady.summary(" steady state", now));
        std::iter::once(self.total.summary("", now)).chain(steady).collect()
    }
}

struct Period {
    start: Instant,
    bytes: u64,
    /// In milliseconds, like the sum and the maximum, which are exact.
    latencies: Histogram<u64>,
    latency_sum: u64,
    max_latency: u64,
}

impl Period {
    fn new(start: Instant) -> Period {
        let latencies = Histogram::new_with_max(MAX_LATENCY_MS, 3).expect("the bounds are valid");
        Period { start, bytes: 0, latencies, latency_sum: 0, max_latency: 0 }
    }

    fn record(&mut self, bytes: usize, latency: u64) {
        self.bytes += bytes as u64;
        self.latencies.saturating_record(latency);
        self.latency_sum += latency;
        self.max_latency = self.max_latency.max(latency);
    }

    /// Records per second, MiB per second, and the mean latency.
    fn averages(&self, now: Instant) -> (f64, f64, f64) {
        let seconds = now.duration_since(self.start).as_secs_f64().max(0.001);
        let count = self.latencies.len() as f64;
        (count / seconds, self.bytes as f64 / MEBIBYTE / seconds, self.latency_sum as f64 / count.max(1.0))
    }

    fn summary(&self, kind: &str, now: Instant) -> String {
        let (count, max) = (self.latencies.len(), self.max_latency as f64);
        let (records, mebibytes, mean) = self.averages(now);
        let [p50, p95, p99, p999] =
            [0.5, 0.95, 0.99, 0.999].map(|quantile| self.latencies.value_at_quantile(quantile).min(self.max_latency));
        format!(
            "{count}{kind} records sent, {records:.6} records/sec ({mebibytes:.2} MB/sec), {mean:.2} ms avg latency, \
             {max:.2} ms max latency, {p50} ms 50th, {p95} ms 95th, {p99} ms 99th, {p999} ms 99.9th."
        )
    }
}

#[cfg(test)]
mod tests;

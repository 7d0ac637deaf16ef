//! How much of their time the request workers are idle. They do the work of both Kafka's network threads and its request
//! handlers, so both of Kafka's gauges have this value.

use std::time::Duration;

use parking_lot::Mutex;
use tokio::runtime::{Handle, RuntimeMetrics};

use super::scrape::Scrape;

/// The shortest interval that is measured. A scrape that comes sooner gets the previous value.
const MIN_INTERVAL: Duration = Duration::from_secs(1);

/// Measures the runtime of the request workers between scrapes.
pub(crate) struct WorkerLoad {
    runtime: RuntimeMetrics,
    last: Mutex<Sample>,
}

#[derive(Default)]
struct Sample {
    /// By the monotonic clock; zero before the first scrape.
    at: Duration,
    /// Of all workers, since startup.
    busy: Duration,
    idle_ratio: f64,
}

impl WorkerLoad {
    pub(crate) fn of(runtime: &Handle) -> WorkerLoad {
        WorkerLoad { runtime: runtime.metrics(), last: Mutex::default() }
    }

    pub(crate) fn collect(&self, now: Duration, scrape: &mut Scrape) {
        let idle = self.idle_ratio(now);
        let help = "Share of the time since the previous scrape that the request workers were idle, from 0 to 1";
        scrape.gauge("kafka_network_socketserver_networkprocessoravgidle_percent", help, idle);
        scrape.gauge("kafka_server_kafkarequesthandlerpool_requesthandleravgidle_percent", help, idle);
    }

    fn idle_ratio(&self, now: Duration) -> f64 {
        let mut last = self.last.lock();
        let interval = now.saturating_sub(last.at);
        if last.at.is_zero() || interval >= MIN_INTERVAL {
            let workers = self.runtime.num_workers();
            let busy: Duration = (0..workers).map(|worker| self.runtime.worker_total_busy_duration(worker)).sum();
            let busy_ratio = busy.saturating_sub(last.busy).div_duration_f64(interval) / workers as f64;
            // A worker reports its time when it parks or between tasks, so some may belong to the previous interval.
            *last = Sample { at: now, busy, idle_ratio: (1.0 - busy_ratio).clamp(0.0, 1.0) };
        }
        last.idle_ratio
    }
}

//! Where the Produce requests that wait for a commit spend their time. The phases follow each other, so they add up to the request's
//! duration. Only a sample of the requests is timed, because each phase costs a reading of the clock, and a lock for each partition.

use std::cell::Cell;
use std::time::Duration;

use jackdaw_broker_core::latency::Histogram;

use super::scrape::{Labels, Scrape};

/// A prime, so that it does not keep selecting the same one of a producer's requests in flight.
const SAMPLED_ONE_IN: u32 = 7;

/// `local` and `response_queue` are Kafka's LocalTimeMs and ResponseQueueTimeMs. The others add up to its RemoteTimeMs.
const NAMES: [&str; 5] = ["local", "first_fetch", "leader_sync", "slowest_follower", "response_queue"];

#[derive(Default)]
pub(crate) struct CommitPhases([Histogram; NAMES.len()]);

impl CommitPhases {
    /// Whether the calling thread's next commit is timed.
    #[inline]
    pub(crate) fn is_next_sampled() -> bool {
        thread_local! {
            static SKIPPED: Cell<u32> = const { Cell::new(0) };
        }
        SKIPPED.replace((SKIPPED.get() + 1) % SAMPLED_ONE_IN) == 0
    }

    /// Records a commit by the ends of its phases, each counted from the reading of its request.
    pub(crate) fn record(&self, ends: [Duration; NAMES.len()]) {
        let mut began = Duration::ZERO;
        for (histogram, end) in self.0.iter().zip(ends) {
            histogram.record(end.saturating_sub(began));
            began = began.max(end);
        }
    }

    pub(crate) fn collect(&self, scrape: &mut Scrape) {
        let help = "Time of a sample of the Produce requests that wait for a commit, in each of their phases";
        let mut series = scrape.histograms("jackdaw_produce_phase_seconds", help);
        for (name, histogram) in NAMES.iter().zip(&self.0) {
            series.add_latencies(&Labels::new(&[("phase", name)]), &histogram.read());
        }
    }
}

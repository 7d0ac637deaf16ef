//! The quorum's averages, which Kafka reports as gauges. They are derived from counters at scrape time, so an idle node needs no
//! timer for them.

use std::time::Duration;

use parking_lot::Mutex;

use crate::broker::Broker;

/// An average covers at least this time, once the node has run that long.
const WINDOW: Duration = Duration::from_secs(30);

/// Averages over the last window; `None` where nothing was measured.
#[derive(Clone, Copy, Debug, Default, PartialEq)]
pub(super) struct Rates {
    /// Entries added to this node's metadata log, per second.
    pub(super) metadata_entries: Option<f64>,
    /// The time that the quorum took to commit a change of this node, in milliseconds.
    pub(super) commit_ms: Option<f64>,
}

/// The counters at one moment.
#[derive(Clone, Copy, Default)]
pub(super) struct Totals {
    pub(super) at: Duration,
    pub(super) metadata_end: u64,
    pub(super) commits: u64,
    pub(super) commit_micros: u64,
}

impl Totals {
    pub(super) fn read(broker: &Broker) -> Totals {
        let quorum = broker.topics.quorum();
        let commits = quorum.stats().commits.read();
        Totals {
            at: broker.clock.monotonic(),
            metadata_end: quorum.log_end_offset(),
            commits: commits.count(),
            commit_micros: commits.sum_micros,
        }
    }

    fn since(&self, before: &Totals) -> Rates {
        let seconds = Some(self.at.saturating_sub(before.at).as_secs_f64()).filter(|seconds| *seconds > 0.0);
        let entries = self.metadata_end.saturating_sub(before.metadata_end) as f64;
        let commits = Some(self.commits.saturating_sub(before.commits)).filter(|commits| *commits > 0);
        let commit_ms = self.commit_micros.saturating_sub(before.commit_micros) as f64 / 1000.0;
        Rates {
            metadata_entries: seconds.map(|seconds| entries / seconds),
            commit_ms: commits.map(|commits| commit_ms / commits as f64),
        }
    }
}

/// The counters at two earlier scrapes, the older one first.
pub(super) struct Window(Mutex<[Totals; 2]>);

impl Window {
    pub(super) fn new(first: Totals) -> Window {
        Window(Mutex::new([first; 2]))
    }

    /// The averages up to `now`.
    pub(super) fn advance(&self, now: Totals) -> Rates {
        let mut earlier = self.0.lock();
        if now.at.saturating_sub(earlier[1].at) >= WINDOW {
            *earlier = [earlier[1], now];
        }
        now.since(&earlier[0])
    }
}

//! Starts the background readings for a scrape, and waits a short time for them.

use std::sync::Arc;
use std::time::Duration;

use futures_util::future::join_all;
use tokio::runtime::Handle;
use tokio::time::timeout;

use super::Readings;
use super::disks::{DirReading, DirState};
use super::lag::{Lag, LagReader};
use super::probe::Probe;
use super::rates::{Totals, Window};
use crate::broker::Broker;
use crate::spawn;

/// How long a scrape waits for its readings. After that it reports the previous ones.
const WAIT: Duration = Duration::from_millis(500);
/// With more committed offsets than this, a scrape reports the previous scrape's lag instead of waiting for its own.
const OFFSETS_WORTH_WAITING: usize = 1_000;
/// Older lag is not reported. This covers scrape intervals of up to two minutes.
const LAG_MAX_AGE: Duration = Duration::from_secs(150);

/// The state that the scrapes of one broker share.
pub(crate) struct Sampler {
    pub(crate) broker: Arc<Broker>,
    dirs: Vec<Probe<DirReading>>,
    lag: Probe<Lag>,
    lag_reader: LagReader,
    window: Window,
}

impl Sampler {
    /// `workers` is the runtime of the request workers.
    pub(crate) fn new(broker: Arc<Broker>, workers: Handle) -> Sampler {
        Sampler {
            dirs: broker.dir_handles().iter().map(|_| Probe::default()).collect(),
            lag: Probe::default(),
            lag_reader: LagReader::new(broker.clone(), workers),
            window: Window::new(Totals::read(&broker)),
            broker,
        }
    }

    /// The readings for one scrape. Takes at most [`WAIT`].
    pub(crate) async fn read(&self) -> Readings {
        let dirs = self.dirs.iter().zip(self.broker.dir_handles()).map(|(probe, handle)| async move {
            let handle = handle.clone();
            probe.refresh(async move { spawn::blocking(move || DirReading::read(&handle)).await.ok() });
            let is_responsive = timeout(WAIT, probe.finished()).await.is_ok();
            DirState { reading: probe.latest(), is_responsive }
        });
        let (dirs, lag) = tokio::join!(join_all(dirs), self.read_lag());
        Readings { dirs, lag, rates: self.window.advance(Totals::read(&self.broker)) }
    }

    async fn read_lag(&self) -> Option<Arc<Lag>> {
        self.lag.refresh(self.lag_reader.clone().read(self.lag.latest()));
        if self.recent_lag().is_none_or(|lag| lag.partition_count() <= OFFSETS_WORTH_WAITING) {
            // A reading that is late serves the next scrape.
            let _ = timeout(WAIT, self.lag.finished()).await;
        }
        self.recent_lag()
    }

    fn recent_lag(&self) -> Option<Arc<Lag>> {
        let now = self.broker.clock.monotonic();
        self.lag.latest().filter(|lag| now.saturating_sub(lag.read_at) <= LAG_MAX_AGE)
    }
}

//! What the metrics listener knows of its node, from before the broker exists until after it has stopped.

use std::sync::Arc;
use std::sync::atomic::{AtomicBool, Ordering};

use arc_swap::ArcSwapOption;
use jackdaw_broker_core::clock::Clock;
use parking_lot::Mutex;
use tokio::runtime::Handle;

use super::health::{self, IsrCheck, Phase};
use super::metrics::sampler::Sampler;
use super::metrics::{process, render};
use crate::broker::Broker;
use crate::metrics::scrape::{Format, Scrape};
use crate::spawn;

pub(crate) struct Monitor {
    /// The wall clock at startup.
    started_ms: i64,
    /// The runtime of the request workers.
    workers: Handle,
    phase: Mutex<Phase>,
    progress: fn(&str),
    /// Whether the node is unready although it serves.
    is_held: AtomicBool,
    /// Set once the logs are open. Before that, counts of partitions would be zero instead of unknown.
    sampler: ArcSwapOption<Sampler>,
    /// Held while a response is rendered, so that scrapes use one core at most.
    rendering: Arc<tokio::sync::Mutex<()>>,
    isr: IsrCheck,
}

impl Monitor {
    /// Must be called on the runtime of the request workers.
    pub(crate) fn new(clock: &Clock) -> Monitor {
        Monitor {
            started_ms: clock.now_ms() - clock.monotonic().as_millis() as i64,
            workers: Handle::current(),
            phase: Mutex::new(Phase::Starting("looking for the controllers")),
            progress: |_| {},
            is_held: AtomicBool::new(false),
            sampler: ArcSwapOption::empty(),
            rendering: Arc::default(),
            isr: IsrCheck::default(),
        }
    }

    /// Calls `progress` with the current step of the startup, and with each later one.
    pub(crate) fn reporting_to(mut self, progress: fn(&str)) -> Monitor {
        self.progress = progress;
        self.enter(self.phase());
        self
    }

    pub(crate) fn enter(&self, phase: Phase) {
        *self.phase.lock() = phase;
        if let Phase::Starting(step) = phase {
            (self.progress)(step);
        }
    }

    fn phase(&self) -> Phase {
        *self.phase.lock()
    }

    pub(crate) fn hold_readiness(&self, is_held: bool) {
        self.is_held.store(is_held, Ordering::SeqCst);
    }

    fn phase_for_readiness(&self) -> Phase {
        match self.phase() {
            Phase::Serving if self.is_held.load(Ordering::SeqCst) => {
                Phase::Starting("applying the declared topics and users")
            }
            phase => phase,
        }
    }

    /// Adds the broker's metrics to those of the process.
    pub(crate) fn attach(&self, broker: Arc<Broker>) {
        self.sampler.store(Some(Arc::new(Sampler::new(broker, self.workers.clone()))));
    }

    /// Releases the broker.
    pub(crate) fn detach(&self) {
        self.sampler.store(None);
    }

    pub(super) async fn liveness(&self) -> Result<String, String> {
        let sampler = self.sampler.load_full();
        health::liveness(self.phase(), sampler.as_ref().map(|sampler| &*sampler.broker), &self.workers).await
    }

    pub(super) fn readiness(&self) -> Result<String, String> {
        health::readiness(self.phase_for_readiness(), self.sampler.load_full().as_ref().map(|sampler| &*sampler.broker))
    }

    pub(super) fn readiness_in_isr(&self) -> Result<String, String> {
        let sampler = self.sampler.load_full();
        let broker = sampler.as_ref().map(|sampler| &*sampler.broker);
        let reason = health::readiness(self.phase_for_readiness(), broker)?;
        broker.map_or(Ok(()), |broker| self.isr.run(broker)).map(|()| reason)
    }

    /// The body of `/metrics`. It is rendered on a blocking thread, so that the health checks respond meanwhile.
    pub(super) async fn scrape(&self, format: Format) -> Result<String, String> {
        let sampled = match self.sampler.load_full() {
            Some(sampler) => Some((sampler.read().await, sampler.broker.clone())),
            None => None,
        };
        let (is_ready, started_ms) = (self.readiness().is_ok(), self.started_ms);
        let rendering = self.rendering.clone().lock_owned().await;
        let rendered = spawn::blocking(move || {
            let _rendering = rendering;
            let mut scrape = Scrape::new(format);
            scrape.gauge("jackdaw_ready", "Whether /readyz succeeds", is_ready);
            process::collect(&mut scrape, started_ms);
            match sampled {
                Some((readings, broker)) => render(&broker, &readings, scrape),
                None => scrape.finish(),
            }
        });
        rendered.await.map_err(|error| error.to_string())?.map_err(|error| error.to_string())
    }
}

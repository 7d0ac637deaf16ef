//! What the broker knows about its clients: their traffic, their misuse, and the metrics that they push.
//!
//! - `activity`: the identity and the traffic of one connection.
//! - `patterns`: detects misuse in the requests of one connection. `monitor` keeps it with the connection's task.
//! - `hot_keys`: detects a hot key in sampled batches.
//! - `findings`: the detected misuse of all clients, and the detectors that span connections.
//! - `disk_waits`: how long each client has recently waited for the disk.
//! - `racks`: the bytes that clients and followers move between racks.
//! - `telemetry`: client metrics (KIP-714).
//!
//! `docs/client-monitoring.md` describes what users see of this.
//!
//! # Invariants
//!
//! - **A request updates only its own connection.** Traffic counters are in the connection's `Activity`. The misuse
//!   detectors (`clients/patterns.rs`, pure) are local to the connection's task (`clients/monitor.rs`), and read the
//!   clock only at the ends of a window.
//! - **The shared findings** (`clients/findings.rs`, pure and bounded) are locked when a detector fires, when a new
//!   member joins a group, and when a connection closes after one message.
//! - **The disk waits** are locked only for a request that is held back, or that waits for records from the disk.
//! - **Two blocking threads** read the keys of sampled batches (`tasks/hot_keys.rs`), handle telemetry requests, and
//!   build the responses to DescribeClients and DescribeNode.

pub(crate) mod activity;
pub(crate) mod disk_waits;
pub(crate) mod findings;
pub(crate) mod hot_keys;
pub(crate) mod monitor;
pub(crate) mod observation;
pub(crate) mod patterns;
pub(crate) mod racks;
pub(crate) mod telemetry;

use std::sync::Arc;

use jackdaw_broker_core::clock::Clock;
use jackdaw_broker_core::config::Config;
use jackdaw_protocol::misuse::Misuse;
use parking_lot::Mutex;
use tokio::sync::{Semaphore, mpsc};

use crate::metrics::scrape::{Labels, Scrape};
use crate::partition::Partition;
use crate::spawn;
use activity::Identity;
use disk_waits::{Access, DiskWaits};
use findings::{Finding, Findings};
use observation::Observation;
use telemetry::Telemetry;

/// The most samples that wait for the hot key detector. Further ones are dropped.
const QUEUED_SAMPLES: usize = 16;
/// The most blocking threads that work for telemetry, DescribeClients and DescribeNode.
const THREADS: usize = 2;

/// A copy of a produced batch, for the hot key detector.
pub(crate) struct Sample {
    pub(crate) connection: u64,
    pub(crate) client: Arc<Identity>,
    pub(crate) partition: Arc<Partition>,
    pub(crate) batch: Vec<u8>,
    /// The records that the connection has produced since its previous sample.
    pub(crate) records: u64,
}

/// A request's wait for the disk, which lasts until this is dropped.
pub(crate) struct DiskWaitGuard {
    clients: Arc<Clients>,
    // Boxed, because the future of each waiting fetch has space for a guard.
    key: Box<disk_waits::Key>,
}

impl Drop for DiskWaitGuard {
    fn drop(&mut self) {
        self.clients.disk_waits.lock().end(&self.key, self.clients.now_ms());
    }
}

/// The state that all client connections share.
pub(crate) struct Clients {
    pub(crate) telemetry: Telemetry,
    /// `broker.rack`, which requests check without loading the configuration.
    pub(crate) rack: Option<Box<str>>,
    clock: Arc<Clock>,
    findings: Mutex<Findings>,
    disk_waits: Mutex<DiskWaits>,
    sampler: mpsc::Sender<Sample>,
    samples: tokio::sync::Mutex<mpsc::Receiver<Sample>>,
    threads: Arc<Semaphore>,
}

impl Clients {
    pub(crate) fn new(config: &Config, clock: Arc<Clock>) -> Clients {
        let (sampler, samples) = mpsc::channel(QUEUED_SAMPLES);
        Clients {
            telemetry: Telemetry::new(config),
            rack: config.broker_rack.as_deref().map(Box::from),
            clock,
            findings: Mutex::default(),
            disk_waits: Mutex::default(),
            sampler,
            samples: samples.into(),
            threads: Arc::new(Semaphore::new(THREADS)),
        }
    }

    /// The monotonic time that all parts of this module use.
    pub(crate) fn now_ms(&self) -> u64 {
        self.clock.monotonic().as_millis() as u64
    }

    /// Runs `work` on one of a few blocking threads. `None` if it panics, which the panic hook reports.
    pub(crate) async fn offload<T: Send + 'static>(&self, work: impl FnOnce() -> T + Send + 'static) -> Option<T> {
        let permit = self.threads.clone().acquire_owned().await.ok()?;
        let run = move || {
            // Held until the work ends, even if the connection closes first.
            let _permit = permit;
            work()
        };
        spawn::blocking(run).await.ok()
    }

    /// Waits for the next sampled batch.
    pub(crate) async fn next_sample(&self) -> Option<Sample> {
        self.samples.lock().await.recv().await
    }

    /// Records a misuse, and logs it unless it is already known.
    pub(crate) fn report(&self, client: &Identity, observation: Observation) {
        let now_ms = self.now_ms();
        let Some(Finding { client, observation, .. }) = self.findings.lock().record(client, observation, now_ms) else {
            return;
        };
        macro_rules! log {
            ($level:ident) => {
                tracing::$level!(
                    kind = observation.kind.name(),
                    client_id = &*client.client_id,
                    principal = &*client.principal,
                    host = %client.address.ip(),
                    topic = observation.topic.as_deref(),
                    group = observation.group.as_deref(),
                    "client misuse: {}; run jackdaw doctor for the fix",
                    observation.evidence
                )
            };
        }
        // A client with default settings reaches that limit.
        if observation.kind == Misuse::InFlightLimit { log!(info) } else { log!(warn) }
    }

    /// The findings that have not expired.
    pub(crate) fn findings(&self) -> Vec<Finding> {
        let now_ms = self.now_ms();
        self.findings.lock().current(now_ms).cloned().collect()
    }

    /// Records that a request of `client` begins to wait for the disk. `None` if the wait is not tracked.
    #[cold]
    pub(crate) fn begin_disk_wait(
        self: &Arc<Self>,
        client: &Identity,
        access: Access,
        topic: &Arc<str>,
    ) -> Option<DiskWaitGuard> {
        let (client_id, principal) = (client.client_id.clone(), client.principal.clone());
        let key =
            Box::new(disk_waits::Key { access, topic: topic.clone(), client_id, principal, host: client.address.ip() });
        let is_tracked = self.disk_waits.lock().begin(&key, self.now_ms());
        is_tracked.then(|| DiskWaitGuard { clients: self.clone(), key })
    }

    pub(crate) fn recent_disk_waits(&self) -> disk_waits::Recent {
        self.disk_waits.lock().recent(self.now_ms())
    }

    pub(crate) fn collect(&self, scrape: &mut Scrape) {
        let findings = self.findings();
        let mut counts = scrape.gauges("jackdaw_client_misuse_findings", "Current findings of client misuse, by kind");
        for kind in Misuse::ALL {
            let count = findings.iter().filter(|finding| finding.observation.kind == kind).count();
            counts.add(&Labels::new(&[("kind", &kind.name())]), count);
        }
        let mut series = scrape.gauges("jackdaw_client_misuse", "1 for each current finding of client misuse");
        for Finding { client, observation, .. } in &findings {
            let labels = Labels::new(&[
                ("kind", &observation.kind.name()),
                ("client_id", &client.client_id),
                ("principal", &client.principal),
                ("host", &client.address.ip()),
                ("topic", &observation.topic.as_deref().unwrap_or_default()),
                ("group", &observation.group.as_deref().unwrap_or_default()),
            ]);
            series.add(&labels, true);
        }
        self.telemetry.collect(scrape, self.now_ms());
    }
}

//! This node's copy of the registry, and the wait until it is current.

use std::borrow::Cow;
use std::collections::HashMap;
use std::sync::atomic::{AtomicU64, Ordering};
use std::sync::{Arc, OnceLock};
use std::time::Duration;

use arc_swap::ArcSwap;
use jackdaw_broker_core::config::TimerCaps;
use jackdaw_broker_core::controller::recovery;
use jackdaw_broker_core::metadata::image::Image;
use jackdaw_broker_core::metadata::losses;
use jackdaw_protocol::messages::SyncSchemasRequest;
use jackdaw_schemas::registry::Registry;
use jackdaw_schemas::validation::SchemaCache;
use parking_lot::Mutex;
use tokio::sync::{Notify, Semaphore, watch};
use uuid::Uuid;

use crate::metrics::scrape::{Labels, Scrape};
use crate::topics::Topics;

/// How long a request waits for the log. It covers the election of a leader.
pub(super) const LOG_TIMEOUT: Duration = Duration::from_secs(10);
/// The same for a request that can continue without the log.
pub(super) const BRIEF_TIMEOUT: Duration = Duration::from_secs(1);

/// The registry as of an offset.
#[derive(Clone, Default)]
pub(crate) struct Snapshot {
    pub(super) registry: Registry,
    /// Nil if the topic does not exist.
    pub(super) topic_id: Uuid,
    /// The offset after the applied records.
    pub(super) offset: i64,
    /// The leader epoch of the last of them.
    pub(super) last_epoch: Option<i32>,
    /// Whether the last batch is a control batch, as after the stop of a mirror.
    pub(super) ends_with_marker: bool,
    /// Whether the registry had its topic in an earlier leader epoch than the one in which this node began to read.
    pub(super) expects_records: bool,
    pub(super) skipped_records: u64,
}

impl Snapshot {
    /// The state for decisions. It skips ids if clients may know some that this log lacks: nothing was written since an uncertain
    /// election or the stop of a mirror, or an empty log may replace a lost one. The next write stores that, with the repairs.
    pub(super) fn with_safe_ids(&self, image: &Image) -> Cow<'_, Registry> {
        let election = losses::last_uncertain_election(image, self.topic_id, 0);
        let may_be_replacement = self.offset == 0 && (self.expects_records || recovery::is_recovered(image));
        let mut registry = Cow::Borrowed(&self.registry);
        if (election.is_some() && election >= self.last_epoch) || self.ends_with_marker || may_be_replacement {
            registry.to_mut().skip_ids(rand::random());
        }
        registry
    }

    /// A request that continues the log from here.
    pub(super) fn request(&self) -> SyncSchemasRequest {
        SyncSchemasRequest::default()
            .with_topic_id(self.topic_id)
            .with_offset(self.offset)
            .with_last_epoch(self.last_epoch.unwrap_or(-1))
            .with_max_wait_ms(LOG_TIMEOUT.as_millis() as i32 / 2)
    }
}

/// The results of the follower's rounds, each of which reads up to the high watermark.
#[derive(Default)]
pub(super) struct Rounds {
    /// The number of the last one that succeeded.
    pub(super) succeeded: u64,
    /// Why the last one failed, if it did.
    pub(super) error: Option<String>,
    /// Whether they have failed for longer than [`BRIEF_TIMEOUT`].
    pub(super) is_outage: bool,
}

/// The invalid records of a topic.
#[derive(Default)]
pub(super) struct Violations {
    pub(super) records: u64,
    /// The monotonic time before which no further one is logged.
    pub(super) quiet_until: Duration,
}

#[derive(Default)]
pub(crate) struct Schemas {
    pub(super) snapshot: ArcSwap<Snapshot>,
    pub(super) round_wanted: Notify,
    pub(super) rounds_started: AtomicU64,
    /// Each receiver waits for a round.
    pub(super) rounds: watch::Sender<Rounds>,
    /// On the leader, it is held from the check of an append until its commit. It has the time of the last conflict.
    pub(super) appending: tokio::sync::Mutex<Option<Duration>>,
    /// It is held during an audit, so that only one parses at a time.
    pub(super) auditing: Arc<tokio::sync::Mutex<()>>,
    pub(super) cache: SchemaCache,
    /// For the batches that are validated off the request workers.
    pub(super) validation_threads: OnceLock<Semaphore>,
    /// By topic id.
    pub(super) violations: Mutex<HashMap<Uuid, Violations>>,
}

impl Schemas {
    /// A snapshot with every change that was acknowledged before this call, or why there is none.
    pub(super) async fn current(&self, caps: TimerCaps) -> Result<Arc<Snapshot>, String> {
        self.await_round(LOG_TIMEOUT.min(caps.schema_registry_read), |_| false).await
    }

    /// Like [`Schemas::current`], but does not wait during an outage.
    pub(super) async fn current_if_available(&self, timeout: Duration) -> Result<Arc<Snapshot>, String> {
        self.await_round(timeout, |it| it.is_outage).await
    }

    async fn await_round(&self, timeout: Duration, gives_up: fn(&Rounds) -> bool) -> Result<Arc<Snapshot>, String> {
        let mut rounds = self.rounds.subscribe();
        let earlier = self.rounds_started.load(Ordering::SeqCst);
        self.round_wanted.notify_one();
        drop(tokio::time::timeout(timeout, rounds.wait_for(|it| it.succeeded > earlier || gives_up(it))).await);
        if rounds.borrow().succeeded > earlier {
            return Ok(self.snapshot.load_full());
        }
        let error = rounds.borrow().error.clone();
        Err(format!("cannot read _schemas: {}", error.as_deref().unwrap_or("the read timed out")))
    }

    /// Starts to read the log, before the first request needs it.
    pub(crate) fn activate(&self) {
        if self.rounds_started.load(Ordering::SeqCst) == 0 {
            self.round_wanted.notify_one();
        }
    }

    pub(crate) fn collect(&self, topics: &Topics, scrape: &mut Scrape) {
        let is_started = self.rounds_started.load(Ordering::SeqCst) > 0;
        let help = "Whether this node's last read of _schemas succeeded";
        scrape.gauge("jackdaw_schema_registry_current", help, is_started.then(|| self.rounds.borrow().error.is_none()));
        let snapshot = self.snapshot.load();
        let snapshot = (self.rounds.borrow().succeeded > 0).then_some(&snapshot);
        let help = "Versions of all subjects, including soft-deleted ones";
        scrape.gauge("jackdaw_schema_registry_versions", help, snapshot.map(|it| it.registry.version_count()));
        let help = "What counts against schema.registry.max.bytes";
        scrape.gauge("jackdaw_schema_registry_bytes", help, snapshot.map(|it| it.registry.bytes()));
        let help = "Records of _schemas that are malformed or contradict earlier ones";
        scrape.gauge("jackdaw_schema_registry_skipped_records", help, snapshot.map(|it| it.skipped_records));
        let counts = Vec::from_iter(self.violations.lock().iter().map(|(id, it)| (*id, it.records)));
        let mut series = scrape
            .counters("jackdaw_schema_invalid_records_total", "Produced records that failed the schema validation");
        for (topic, records) in counts.into_iter().filter_map(|(id, records)| Some((topics.topic_by_id(id)?, records)))
        {
            series.add(&Labels::new(&[("topic", topic.name())]), records);
        }
    }
}

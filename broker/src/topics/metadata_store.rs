//! The metadata store: every change of topics, brokers, ACLs, quotas and tokens is decided under its command lock and
//! committed by the quorum. It does not use the log directories.

use std::sync::Arc;
use std::sync::mpsc::TryRecvError;
use std::time::Duration;

use arc_swap::ArcSwap;
use jackdaw_broker_core::budget::LogThrottle;
use jackdaw_broker_core::clock::Clock;
use jackdaw_broker_core::config::Config;
use jackdaw_broker_core::controller::log_election::defer_unclean_elections;
use jackdaw_broker_core::metadata::catalog::Catalog;
use jackdaw_broker_core::metadata::record::Record;
use jackdaw_broker_core::metadata::{growth, record_versions};
use tokio::sync::Semaphore;

use super::command_lock::{Turn, Turns};
use super::error::ChangeError;
use super::grouped_changes::GroupedChanges;
use super::quorum::MetadataQuorum;
use super::store::{format_record, is_format_record};

/// How many requests of each [`Caller`] may block a thread to change the metadata. Fencing waits behind at most these.
const PERMITS: usize = 8;

/// Clients that change the metadata. Each kind has its own permits, so that auto-creation cannot starve an operator.
#[derive(Clone, Copy)]
pub(crate) enum Caller {
    Admin,
    AutoCreation,
}

/// The write side of the metadata on this node.
pub(crate) struct MetadataStore {
    pub(super) node_id: i32,
    pub(super) config: Arc<ArcSwap<Config>>,
    pub(super) quorum: Arc<MetadataQuorum>,
    pub(super) clock: Arc<Clock>,
    turns: Turns,
    isr_changes: GroupedChanges<Arc<ChangeError>>,
    /// By [`Caller`].
    permits: [Semaphore; 2],
}

/// The command lock, and the state that its holder decides on.
pub(super) struct Writer<'a> {
    pub(super) catalog: Arc<Catalog>,
    _turn: Turn<'a>,
}

impl MetadataStore {
    pub(super) fn new(quorum: Arc<MetadataQuorum>, config: Arc<ArcSwap<Config>>, clock: Arc<Clock>) -> MetadataStore {
        let node_id = config.load().node_id;
        MetadataStore {
            node_id,
            config,
            quorum,
            clock,
            turns: Turns::default(),
            isr_changes: GroupedChanges::default(),
            permits: [const { Semaphore::const_new(PERMITS) }; 2],
        }
    }

    /// A request handler takes one of these before it blocks its thread on a change.
    pub(crate) fn permits(&self, caller: Caller) -> &Semaphore {
        &self.permits[caller as usize]
    }

    /// Changes the metadata as the active controller, like [`Topics::change`](super::Topics::change), but returns as soon as
    /// the change is applied. Fencing and ISR changes use this, because publication may wait for a data disk.
    pub(crate) fn change<T>(&self, decide: impl FnOnce(&Catalog) -> (Vec<Record>, T)) -> Result<T, ChangeError> {
        let mut writer = self.lock();
        writer.catalog = self.quorum.active_catalog()?;
        let (records, result) = decide(&writer.catalog);
        if !records.is_empty() {
            self.commit(&mut writer, &records)?;
        }
        Ok(result)
    }

    /// Like [`MetadataStore::change`], for changes of partitions that `leader` leads. Those of all leaders that wait for the lock
    /// are committed together.
    pub(crate) fn change_isrs<T: Send + 'static>(
        &self,
        leader: i32,
        decide: impl FnOnce(&Catalog) -> (Vec<Record>, T) + Send + 'static,
    ) -> Result<T, Arc<ChangeError>> {
        let result = self.isr_changes.add(leader, decide);
        loop {
            let mut writer = self.lock();
            match result.try_recv() {
                Ok(result) => return result,
                Err(TryRecvError::Empty) => {}
                // The thread that had taken the change has panicked.
                Err(TryRecvError::Disconnected) => return Err(Arc::new(ChangeError::NotController { leader: None })),
            }
            let active = self.quorum.active_catalog().map(|catalog| writer.catalog = catalog);
            let (records, respond) = self.isr_changes.decide(&writer.catalog);
            let committed =
                active.and_then(|()| if records.is_empty() { Ok(()) } else { self.commit(&mut writer, &records) });
            respond(committed.map_err(Arc::new));
            if let Ok(result) = result.try_recv() {
                return result;
            }
        }
    }

    /// The applied state on the active controller, without the command lock.
    pub(crate) fn active_catalog(&self) -> Result<Arc<Catalog>, ChangeError> {
        self.quorum.active_catalog()
    }

    /// Waits for the command lock.
    pub(super) fn lock(&self) -> Writer<'_> {
        let turn = self.turns.wait(self.clock.monotonic());
        Writer { catalog: self.quorum.catalog(), _turn: turn }
    }

    /// The monotonic arrival time of the oldest command that holds or waits for the lock.
    pub(crate) fn oldest_command(&self) -> Option<Duration> {
        self.turns.oldest()
    }

    /// Commits records that were decided on the writer's state. They are then durable and
    /// applied, but may not be published yet. Partitions that they would elect uncleanly stay without a leader instead.
    pub(super) fn commit(&self, writer: &mut Writer<'_>, records: &[Record]) -> Result<(), ChangeError> {
        // The response to CreateDelegationToken has no field for the reason.
        static LOG: LogThrottle = LogThrottle::new();
        if self.quorum.is_importing() {
            return Err(ChangeError::NotController { leader: None });
        }
        growth::check(writer.catalog.image(), records, &self.config.load().memory).inspect_err(|error| {
            if LOG.is_due(self.clock.coarse_ms()) {
                tracing::warn!(%error, "rejected a metadata change");
            }
        })?;
        let records = defer_unclean_elections(&writer.catalog, records);
        self.commit_unlimited(writer, &records)
    }

    /// Like [`MetadataStore::commit`], for state that is already on disk and must load even above the limits.
    pub(super) fn commit_unlimited(&self, writer: &mut Writer<'_>, records: &[Record]) -> Result<(), ChangeError> {
        let image = writer.catalog.image();
        record_versions::check(image, records, self.node_id, || self.quorum.voters_read())?;
        let base = image.version;
        let format = (base == 0).then(format_record);
        let has_format = records.iter().any(is_format_record);
        let records: Vec<Record> = format.filter(|_| !has_format).into_iter().chain(records.iter().cloned()).collect();
        // While a reference to the catalog exists, applying a change copies it.
        writer.catalog = Arc::default();
        let proposed = jackdaw_broker_core::metadata::machine::by_command(&records)
            .try_fold(base, |base, records| self.quorum.propose(base, records));
        writer.catalog = self.quorum.catalog();
        proposed.map(drop)
    }
}

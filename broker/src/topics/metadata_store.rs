//! The metadata store: every change of topics, brokers, ACLs, quotas and tokens is decided under its command lock and
//! committed by the quorum. It does not use the log directories.
//!
//! Changes that arrive during a commit wait for the lock. Each then adds its records to a group and passes the lock on, and the last
//! one commits the group. Changes of settings and of mirrors, which can take several commands, are committed alone.

use std::sync::Arc;
use std::time::Duration;

use arc_swap::ArcSwap;
use jackdaw_broker_core::budget::LogThrottle;
use jackdaw_broker_core::clock::Clock;
use jackdaw_broker_core::config::Config;
use jackdaw_broker_core::controller::balancer::{Change, Decision};
use jackdaw_broker_core::controller::log_election::defer_unclean_elections;
use jackdaw_broker_core::metadata::catalog::Catalog;
use jackdaw_broker_core::metadata::record::Record;
use jackdaw_broker_core::metadata::{codec, copy_ids, growth, machine, record_versions};
use tokio::sync::Semaphore;

use super::command_group::CommandGroup;
use super::command_lock::{CommandGuard, CommandLock};
use super::error::ChangeError;
use super::quorum::MetadataQuorum;
use super::store::{format_record, is_format_record};

/// How many requests of each [`Caller`] may block a thread to change the metadata. This bounds the wait of fencing.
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
    commands: CommandLock,
    /// By [`Caller`].
    permits: [Semaphore; 2],
}

/// The command lock, and the state that its holder decides on.
pub(super) struct Writer<'a> {
    pub(super) catalog: Arc<Catalog>,
    /// The uncommitted changes that the state includes.
    group: Option<CommandGroup>,
    guard: CommandGuard<'a>,
}

impl MetadataStore {
    pub(super) fn new(quorum: Arc<MetadataQuorum>, config: Arc<ArcSwap<Config>>, clock: Arc<Clock>) -> MetadataStore {
        let node_id = config.load().node_id;
        MetadataStore {
            node_id,
            config,
            quorum,
            clock,
            commands: CommandLock::default(),
            permits: [const { Semaphore::const_new(PERMITS) }; 2],
        }
    }

    /// A request handler takes one of these before it blocks its thread on a change.
    pub(crate) fn permits(&self, caller: Caller) -> &Semaphore {
        &self.permits[caller as usize]
    }

    /// Changes the metadata as the active controller, like [`Topics::change`](super::Topics::change), but returns as soon as
    /// the change is applied. Fencing and ISR changes use this, because publication may wait for a data disk.
    ///
    /// The state may include changes that are never committed, so `decide` must keep nothing of it outside its result.
    pub(crate) fn change<T>(&self, decide: impl FnOnce(&Catalog) -> (Vec<Record>, T)) -> Result<T, ChangeError> {
        self.change_with(self.join(), decide)
    }

    /// Like [`MetadataStore::change`], on committed state, which `decide` may keep.
    pub(crate) fn change_committed<T>(
        &self,
        decide: impl FnOnce(&Catalog) -> (Vec<Record>, T),
    ) -> Result<T, ChangeError> {
        self.change_with(self.lock(), decide)
    }

    fn change_with<T>(
        &self,
        writer: Writer<'_>,
        decide: impl FnOnce(&Catalog) -> (Vec<Record>, T),
    ) -> Result<T, ChangeError> {
        let writer = self.check_active(writer)?;
        let (records, result) = decide(&writer.catalog);
        self.finish(writer, records)??;
        Ok(result)
    }

    /// Commits the copy ids that a broker in `epoch` has requested with the metadata of version `base`. Returns the version that
    /// has them; none if the request is stale.
    pub(crate) fn change_copy_ids(
        &self,
        change: &copy_ids::Change,
        epoch: i64,
        base: u64,
    ) -> Result<Option<u64>, ChangeError> {
        self.change_committed(|catalog| match copy_ids::is_stale(catalog.image(), change.broker, epoch, base) {
            true => (Vec::new(), None),
            false => (vec![Record::CopyIdsChanged(change.clone())], Some(catalog.image().version + 1)),
        })
    }

    /// Commits what still applies of the balancer's decision, and returns it.
    pub(crate) fn change_balancer(&self, decision: &Decision) -> Result<Option<Change>, ChangeError> {
        self.change_committed(|catalog| {
            let Some(change) = decision.change(catalog.image()) else { return (Vec::new(), None) };
            let state = Record::BalancerChanged(change.state.clone());
            (change.records.iter().cloned().chain([state]).collect(), Some(change))
        })
    }

    /// The applied state on the active controller, without the command lock.
    pub(crate) fn active_catalog(&self) -> Result<Arc<Catalog>, ChangeError> {
        self.quorum.active_catalog()
    }

    /// Waits for the command lock, and commits the group that it finds. So the state is the applied one.
    pub(super) fn lock(&self) -> Writer<'_> {
        let mut writer = self.join();
        // The members of the group get the error.
        let _ = self.commit_group(&mut writer);
        writer
    }

    /// Waits for the command lock. The state includes the changes of an uncommitted group, so the caller must pass the writer to
    /// [`MetadataStore::finish`], and reveal nothing of the state before that has succeeded.
    pub(super) fn join(&self) -> Writer<'_> {
        let (guard, group) = self.commands.acquire(self.clock.monotonic());
        let catalog = group.as_ref().map_or_else(|| self.quorum.catalog(), |group| group.catalog().clone());
        Writer { catalog, group, guard }
    }

    fn check_active<'a>(&self, mut writer: Writer<'a>) -> Result<Writer<'a>, ChangeError> {
        match self.quorum.active_catalog() {
            Ok(catalog) if writer.group.is_none() => writer.catalog = catalog,
            Ok(_) => {}
            Err(error) => return self.commit_group(&mut writer).and(Err(error)),
        }
        Ok(writer)
    }

    /// Commits the records of a writer that has joined, together with the changes of those that wait for the lock.
    ///
    /// # Errors
    /// The outer one: the writer's state, or its records with it, may not be committed. The inner one concerns only its records.
    pub(super) fn finish(
        &self,
        mut writer: Writer<'_>,
        records: Vec<Record>,
    ) -> Result<Result<(), ChangeError>, ChangeError> {
        let mut admitted = (!records.is_empty()).then(|| self.admit(&writer.catalog, records)).transpose();
        if let Ok(Some(records)) = &mut admitted {
            let is_grouped = match &mut writer.group {
                Some(group) => group.add(records),
                None if self.commands.waiters() > 0 => {
                    writer.group = CommandGroup::start(&writer.catalog, records);
                    writer.group.is_some()
                }
                None => false,
            };
            if !is_grouped {
                let decided_on = writer.catalog.image().version;
                self.commit_group(&mut writer)?;
                return Ok(self.propose(&mut writer, decided_on, std::mem::take(records)));
            }
        }
        match writer.group.take_if(|group| group.is_open() && self.commands.waiters() > 0) {
            Some(mut group) => {
                let outcome = group.subscribe();
                writer.catalog = Arc::default();
                writer.guard.hand_over(Some(group));
                outcome.recv().unwrap_or(Err(ChangeError::NotController { leader: None }))?;
            }
            None => self.commit_group(&mut writer)?,
        }
        Ok(admitted.map(drop))
    }

    fn commit_group(&self, writer: &mut Writer<'_>) -> Result<(), ChangeError> {
        writer.group.take().map_or(Ok(()), |group| group.commit(|base, records| self.propose(writer, base, records)))
    }

    /// The monotonic arrival time of the oldest command that is not committed yet.
    pub(crate) fn oldest_command(&self) -> Option<Duration> {
        self.commands.oldest()
    }

    /// Commits records that were decided on the state of [`MetadataStore::lock`]. They are then durable and applied, but may not be
    /// published yet.
    pub(super) fn commit(&self, writer: &mut Writer<'_>, records: Vec<Record>) -> Result<(), ChangeError> {
        let (base, records) = (writer.catalog.image().version, self.admit(&writer.catalog, records)?);
        self.propose(writer, base, records)
    }

    /// Like [`MetadataStore::commit`], for state that is already on disk and must load even above the limits.
    pub(super) fn commit_unlimited(&self, writer: &mut Writer<'_>, records: &[Record]) -> Result<(), ChangeError> {
        let image = writer.catalog.image();
        record_versions::check(image, records, self.node_id, || self.quorum.voters_read())?;
        let base = image.version;
        self.propose(writer, base, records.to_vec())
    }

    /// Checks a change, and returns the records to commit. Partitions that it would elect uncleanly stay without a leader instead.
    fn admit(&self, catalog: &Catalog, records: Vec<Record>) -> Result<Vec<Record>, ChangeError> {
        // The response to CreateDelegationToken has no field for the reason.
        static LOG: LogThrottle = LogThrottle::new();
        if self.quorum.is_importing() {
            return Err(ChangeError::NotController { leader: None });
        }
        growth::check(catalog.image(), &records, &self.config.load().memory).inspect_err(|error| {
            if LOG.is_due(self.clock.coarse_ms()) {
                tracing::warn!(%error, "rejected a metadata change");
            }
        })?;
        let mut records = defer_unclean_elections(catalog, records);
        // Whichever command is the first marks the cluster as new. Imports and restores do not pass here.
        if let Some(marker) = codec::new_cluster_record(catalog.image()) {
            records.extend([marker, Record::SoftDeletionIsDefault]);
        }
        record_versions::check(catalog.image(), &records, self.node_id, || self.quorum.voters_read())?;
        Ok(records)
    }

    /// Has the quorum apply records that were decided on version `base`, and updates the writer's state.
    fn propose(&self, writer: &mut Writer<'_>, base: u64, mut records: Vec<Record>) -> Result<(), ChangeError> {
        if base == 0 && !records.iter().any(is_format_record) {
            records.insert(0, format_record());
        }
        // While a reference to the catalog exists, applying a change copies it.
        writer.catalog = Arc::default();
        let proposed = machine::by_command(&records).try_fold(base, |base, records| self.quorum.propose(base, records));
        writer.catalog = self.quorum.catalog();
        proposed.map(drop)
    }
}

#[cfg(test)]
mod tests;

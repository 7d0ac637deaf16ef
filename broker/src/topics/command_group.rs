//! Metadata changes that are committed as one command, so that they share one round of the quorum.
//!
//! Each change is decided on the state that the earlier ones leave. That state is not committed yet, so every change that was
//! decided on it waits for the outcome of the group and shares it, even one without records.

use std::sync::Arc;
use std::sync::mpsc::{self, Receiver, SyncSender};

use jackdaw_broker_core::metadata::catalog::Catalog;
use jackdaw_broker_core::metadata::codec;
use jackdaw_broker_core::metadata::record::Record;

use super::error::ChangeError;

/// Bounds the time for which the first change waits for the decisions of later ones.
const MAX_MEMBERS: usize = 64;
/// A larger change is committed alone, so that it cannot fail others by its size, and the quorum never splits a group.
const MAX_RECORDS: usize = 1_000;
const MAX_BYTES: usize = 256 << 10;

/// Changes that are decided, and not proposed yet.
pub(super) struct CommandGroup {
    /// The version of the state before the first change.
    base: u64,
    /// The state after the last one.
    catalog: Arc<Catalog>,
    records: Vec<Record>,
    bytes: usize,
    members: Vec<SyncSender<Result<(), ChangeError>>>,
}

impl CommandGroup {
    /// A group with one change that was decided on `catalog`; none if the change must be committed alone.
    pub(super) fn start(catalog: &Arc<Catalog>, records: &[Record]) -> Option<CommandGroup> {
        let (base, catalog) = (catalog.image().version, catalog.clone());
        let mut group = CommandGroup { base, catalog, records: Vec::new(), bytes: 0, members: Vec::new() };
        // The first command of a cluster gets a further record.
        (base > 0 && group.add(records)).then_some(group)
    }

    /// The state on which the next change is decided.
    pub(super) fn catalog(&self) -> &Arc<Catalog> {
        &self.catalog
    }

    /// Adds a change. Returns false, and stays as it is, if the records are too many, need their own command or do not apply.
    pub(super) fn add(&mut self, records: &[Record]) -> bool {
        if self.records.len() + records.len() > MAX_RECORDS {
            return false;
        }
        let Some(added) = records.iter().map(codec::shared_len).sum::<Option<usize>>() else { return false };
        let (mut catalog, bytes) = (Catalog::clone(&self.catalog), self.bytes + added);
        if bytes > MAX_BYTES || records.iter().any(|record| catalog.apply(record).is_err()) {
            return false;
        }
        (self.catalog, self.bytes) = (Arc::new(catalog), bytes);
        self.records.extend_from_slice(records);
        true
    }

    /// Whether the next holder of the command lock may add to the group.
    pub(super) fn is_open(&self) -> bool {
        self.members.len() + 1 < MAX_MEMBERS
    }

    /// Returns where the outcome will arrive. The channel is closed instead if the group's holder panics.
    pub(super) fn subscribe(&mut self) -> Receiver<Result<(), ChangeError>> {
        let (sender, receiver) = mpsc::sync_channel(1);
        self.members.push(sender);
        receiver
    }

    /// Calls `propose` with the base version and the records, and passes its outcome to the members.
    pub(super) fn commit(
        self,
        propose: impl FnOnce(u64, Vec<Record>) -> Result<(), ChangeError>,
    ) -> Result<(), ChangeError> {
        let outcome = propose(self.base, self.records);
        for member in self.members {
            // A member waits until it has its outcome.
            let _ = member.send(outcome.as_ref().map_err(ChangeError::duplicate).copied());
        }
        outcome
    }
}

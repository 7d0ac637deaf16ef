//! What a partition keeps once it has been tiered or backed up.

use std::sync::OnceLock;

use jackdaw_broker_core::metadata::image::PartitionImage;
use jackdaw_broker_core::metadata::tiered::Head;
use parking_lot::Mutex;

use super::backup::BackupState;

/// The [`TierState`] of one partition, allocated once the partition is or was tiered.
#[derive(Default)]
pub(crate) struct LazyTierState(OnceLock<Box<Mutex<TierState>>>);

impl LazyTierState {
    /// Whether the partition is or was tiered.
    pub(crate) fn exists(&self) -> bool {
        self.get().is_some()
    }

    /// The partition's head, as of the last published metadata.
    pub(crate) fn head(&self) -> Option<Head> {
        self.get()?.lock().head.clone()
    }

    /// Whether this broker is elected, but its log needs further steps.
    pub(crate) fn defers_leadership(&self) -> bool {
        self.get().is_some_and(|state| state.lock().deferred.is_some())
    }

    /// Whether the next segment to upload is corrupt on this replica, so that another should lead.
    pub(crate) fn blocks_uploads(&self) -> bool {
        self.get().is_some_and(|state| state.lock().blocks_uploads)
    }

    /// On the leader: since when the oldest record that is not tiered has waited, in ms, as of the last round of uploads.
    pub(crate) fn untiered_since_ms(&self) -> Option<i64> {
        self.get()?.lock().untiered_since.map(|(_, since_ms)| since_ms)
    }

    /// Whether the partition has a backup, as of the last published metadata.
    pub(crate) fn has_backup(&self) -> bool {
        self.get().is_some_and(|state| state.lock().backup.head.is_some())
    }

    /// The offset from which the log is being copied to its backup. Compaction keeps the tombstones and markers from there on.
    pub(crate) fn copying_from(&self) -> Option<i64> {
        self.get()?.lock().backup.copying_from
    }

    /// The result of the last step, if the backup is being downloaded in order to lead in `epoch`.
    pub(crate) fn download(&self, epoch: i32) -> Option<Result<(), String>> {
        let backup = &self.get()?.lock().backup;
        backup.download_in(epoch).map(|_| backup.error.clone().map_or(Ok(()), Err))
    }

    pub(super) fn with_backup<T>(&self, change: impl FnOnce(&mut BackupState) -> T) -> T {
        change(&mut self.get_or_init().lock().backup)
    }

    pub(super) fn get(&self) -> Option<&Mutex<TierState>> {
        self.0.get().map(Box::as_ref)
    }

    pub(super) fn get_or_init(&self) -> &Mutex<TierState> {
        self.0.get_or_init(Box::default)
    }
}

/// The head of a partition, and the events that a replica derives its next step from.
#[derive(Clone, Default)]
pub(super) struct TierState {
    pub(super) head: Option<Head>,
    pub(super) backup: BackupState,
    /// The metadata in which this broker is the leader, until it takes that role.
    pub(super) deferred: Option<PartitionImage>,
    /// The leader epoch in which the leader responded OFFSET_MOVED_TO_TIERED_STORAGE, and the offset from which to
    /// fetch if that is not the tiered end.
    pub(super) moved_in: Option<(i32, Option<i64>)>,
    /// The log's remote part reaches up to this offset, and its objects were deleted when tiering was disabled; else 0.
    pub(super) disabled_until: i64,
    /// See [`LazyTierState::blocks_uploads`].
    pub(super) blocks_uploads: bool,
    /// The first offset that is not tiered, if the log has it, and when it was appended.
    pub(super) untiered_since: Option<(i64, i64)>,
    /// A task is running the steps, or will be.
    pub(super) has_task: bool,
    /// Something changed since that task last chose a step.
    pub(super) has_changed: bool,
}

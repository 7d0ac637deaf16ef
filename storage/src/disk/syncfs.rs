//! The only caller of `syncfs` for a log directory.
//!
//! Linux reports a write-back error once per open file. Of two concurrent calls on one descriptor, only one would fail, and
//! the other would acknowledge data that was never written. So calls run one at a time.

use std::sync::atomic::{AtomicU64, Ordering};

use parking_lot::Mutex;

use super::{Disk, Operation};
use crate::error::StorageError;

/// Serializes the syncs of one file system. Callers that wait at the same time share the next sync.
#[derive(Default)]
pub(super) struct SyncQueue {
    /// The number of requests so far.
    requested: AtomicU64,
    /// The number of requests that a successful sync has covered. Held until a failure has taken the directory offline.
    completed: Mutex<u64>,
}

impl Disk {
    /// Syncs the whole file system: one call for many dirty files. Only valid where it [reports
    /// errors](Disk::syncs_together).
    pub(crate) fn sync_file_system(&self) -> Result<(), StorageError> {
        let request = self.syncs.requested.fetch_add(1, Ordering::SeqCst) + 1;
        let mut completed = self.syncs.completed.lock();
        if *completed >= request {
            return self.check_online();
        }
        let covered = self.syncs.requested.load(Ordering::SeqCst);
        self.change_counted(&self.bulk_operations, Operation::Sync, &self.root, || {
            self.system.sync_all(&self.root_file, &self.root)
        })?;
        *completed = covered;
        Ok(())
    }
}

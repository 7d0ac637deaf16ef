//! The writes of the offset and cleaner checkpoint files that a batch of compactions shares.

use std::sync::Arc;

use super::LogDir;
use crate::error::StorageError;
use crate::log::Log;

impl LogDir {
    /// Prepares a batch of compactions: flushes `logs`, and writes the checkpoint files once for all of them. Otherwise
    /// [`Log::compact`] would write those files for each log.
    pub fn begin_compactions(&self, logs: &[Arc<Log>], is_replica: &dyn Fn(&Log) -> bool) -> Result<(), StorageError> {
        for log in logs {
            if is_replica(log) {
                self.shared.cleaned.raise_removal_in_memory(log);
            }
            // The compaction pass retries a failed flush, and reports the error.
            if log.needs_flush() {
                let _ = log.flush();
            }
        }
        self.shared.settle_cleaned()?;
        self.shared.checkpoint_if_due()
    }

    /// Stores the cleaned offsets of a batch of compactions. After a crash before this call, the compactions are repeated.
    pub fn end_compactions(&self) -> Result<(), StorageError> {
        self.shared.settle_cleaned()
    }
}

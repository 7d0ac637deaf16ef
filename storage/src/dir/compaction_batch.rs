//! The checkpoint writes that a batch of compactions shares.

use std::sync::Arc;

use super::LogDir;
use crate::error::StorageError;
use crate::log::Log;

impl LogDir {
    /// Writes once what [`Log::compact_in_batch`] would otherwise write for each of these logs. Internal to Jackdaw.
    #[doc(hidden)]
    pub fn begin_compactions(&self, logs: &[Arc<Log>], is_replica: &dyn Fn(&Log) -> bool) -> Result<(), StorageError> {
        for log in logs {
            if is_replica(log) {
                self.shared.cleaned.raise_removal_in_memory(log);
            }
            // The pass retries a failed flush, and reports it.
            if log.needs_flush() {
                let _ = log.flush();
            }
        }
        self.shared.settle_cleaned()?;
        self.shared.checkpoint_if_due()
    }

    /// Stores the cleaned offsets of a batch. A crash before that repeats its passes. Internal to Jackdaw.
    #[doc(hidden)]
    pub fn end_compactions(&self) -> Result<(), StorageError> {
        self.shared.settle_cleaned()
    }
}

//! Keeps the [file of the log start offset](crate::log_start) up to date.

use std::io::IoSlice;

use super::Log;
use crate::disk::unless_full;
use crate::error::StorageError;
use crate::log_start::{LOG_START_FILE, encode_log_start};

impl Log {
    /// Makes the result of [`Log::delete_records_before`] survive a power failure. Internal.
    #[doc(hidden)]
    pub fn sync_log_start(&self) -> Result<(), StorageError> {
        let _flushing = self.flush_lock.lock();
        self.check_writable()?;
        self.disk.sync_path(&self.path.join(LOG_START_FILE))?;
        self.disk.sync_dir(&self.path)
    }

    /// Stores a start that the first segment's name does not show, without a sync. The caller holds the flush lock.
    pub(super) fn write_start_file(&self) -> Result<(), StorageError> {
        let (start, path) = (self.log_start_offset(), self.path.join(LOG_START_FILE));
        if start > self.segments.load()[0].base() && !self.has_remote_part() {
            // In place, so that a power failure leaves the previous start or this one.
            let (file, bytes) = (self.disk.open_data(&path, !self.disk.exists(&path)?), encode_log_start(start));
            // A deletion must succeed on a full disk, because it frees space.
            unless_full(file.and_then(|file| file.write_all_at(&self.disk, &mut [IoSlice::new(&bytes)], 0)))?;
        }
        Ok(())
    }

    /// Precedes a restart of the log, which may lower its start.
    pub(super) fn remove_start_file(&self) -> Result<(), StorageError> {
        self.disk.remove_file(&self.path.join(LOG_START_FILE))
    }
}

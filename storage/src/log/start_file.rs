//! Keeps the [file of the log start offset](crate::log_start) up to date, and tracks which start is durable.

use std::io::IoSlice;

use super::Log;
use crate::disk::unless_full;
use crate::error::StorageError;
use crate::log_start::{LOG_START_FILE, decode_log_start, encode_log_start};

impl Log {
    /// Records below this offset stay deleted after a power failure. It reaches the log start offset with the next checkpoint
    /// or [`Log::sync_log_start`]. Internal.
    #[doc(hidden)]
    pub fn durable_log_start(&self) -> i64 {
        self.stored.durable_start().min(self.log_start_offset())
    }

    /// Makes the result of [`Log::delete_records_before`] survive a power failure. Internal.
    ///
    /// # Errors
    /// A full disk fails it if the start is within a segment, and removing the deleted segments frees no block for it.
    #[doc(hidden)]
    pub fn sync_log_start(&self) -> Result<(), StorageError> {
        // Before its first flush, a power failure can take the whole directory, and the journal restores only the records.
        if self.durable_log_start() < self.log_start_offset() && self.writer.lock().fresh {
            self.flush()?;
        }
        let _flushing = self.flush_lock.lock();
        let start = self.log_start_offset();
        if self.durable_log_start() >= start {
            return Ok(());
        }
        self.check_writable()?;
        if !unless_full(self.write_start_file())? {
            self.disk.empty_trash(None);
            self.write_start_file()?;
        }
        self.disk.sync_path(&self.path.join(LOG_START_FILE))?;
        self.disk.sync_dir(&self.path)?;
        self.stored.set_synced_start(start);
        Ok(())
    }

    /// Stores the log start offset if the log needs the file, without a sync. The caller holds the flush lock.
    pub(super) fn write_start_file(&self) -> Result<(), StorageError> {
        let (start, path) = (self.log_start_offset(), self.path.join(LOG_START_FILE));
        if self.needs_start_file() {
            // In place, so that a power failure leaves the previous start or this one.
            let file = self.disk.open_data(&path, !self.disk.exists(&path)?)?;
            file.write_all_at(&self.disk, &mut [IoSlice::new(&encode_log_start(start))], 0)?;
        }
        Ok(())
    }

    /// Lets a copy of the partition's directory keep the start. After a move or a restart, or from an earlier release, only the
    /// checkpoint has it. The caller holds the flush lock.
    pub(super) fn update_start_file(&self) -> Result<(), StorageError> {
        let start = self.log_start_offset();
        let stored = || self.disk.read_file(&self.path.join(LOG_START_FILE));
        if self.needs_start_file() && stored()?.and_then(|bytes| decode_log_start(&bytes)) != Some(start) {
            unless_full(self.write_start_file())?;
        }
        Ok(())
    }

    /// Whether neither the name of the first segment's file nor the head of a tiered partition shows the log start offset.
    fn needs_start_file(&self) -> bool {
        let is_within_segment = self.log_start_offset() > self.segments.load()[0].base();
        (is_within_segment || self.has_pending_removal()) && !self.has_remote_part()
    }

    /// Precedes a restart of the log, which may lower its start.
    pub(super) fn remove_start_file(&self) -> Result<(), StorageError> {
        self.stored.set_synced_start(0);
        self.disk.remove_file(&self.path.join(LOG_START_FILE))
    }
}

//! Keeps the [file of the log start offset](crate::log_start) up to date, and tracks which log start offset is durable.

use std::io::IoSlice;

use super::Log;
use crate::disk::unless_full;
use crate::error::StorageError;
use crate::log_start::{LOG_START_FILE, decode_log_start, encode_log_start};

impl Log {
    /// The durable log start offset: records below it stay deleted after a power failure. It catches up with the log start offset
    /// at the next [`LogDir::checkpoint`](crate::LogDir::checkpoint) or [`Log::sync_log_start`].
    pub fn durable_log_start(&self) -> i64 {
        self.stored.durable_start().min(self.log_start_offset())
    }

    /// Makes the result of [`Log::delete_records_before`] survive a power failure.
    ///
    /// # Errors
    /// Fails on a full disk if the log start offset is within a segment, and purging the deleted segments frees no space for the
    /// file.
    pub fn sync_log_start(&self) -> Result<(), StorageError> {
        // Flush a new log first: a power failure could lose its whole directory, and the journal would restore only the records,
        // not the log start offset.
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
            self.disk.empty_trash(None, true);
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
            // Overwrite the file in place, so that a power failure leaves either the previous log start offset or the new one.
            let file = self.disk.open_data(&path, !self.disk.exists(&path)?)?;
            file.write_all_at(&self.disk, &mut [IoSlice::new(&encode_log_start(start))], 0)?;
        }
        Ok(())
    }

    /// Writes the log start offset file if it is missing or stale, so that a copy of the partition's directory keeps that offset.
    /// After a move, a `Log::restart_at` or an upgrade, only the checkpoint has the offset. The caller holds the flush lock.
    pub(super) fn update_start_file(&self) -> Result<(), StorageError> {
        let start = self.log_start_offset();
        let stored = || self.disk.read_file(&self.path.join(LOG_START_FILE));
        if self.needs_start_file() && stored()?.and_then(|bytes| decode_log_start(&bytes)) != Some(start) {
            unless_full(self.write_start_file())?;
        }
        Ok(())
    }

    /// Whether the log start offset needs its own file, because neither the first segment's file name nor the partition's
    /// metadata in tiered storage records it.
    fn needs_start_file(&self) -> bool {
        let is_within_segment = self.log_start_offset() > self.segments.load()[0].base();
        (is_within_segment || self.has_pending_removal()) && !self.has_remote_part()
    }

    /// Removes the log start offset file. Call it before the log restarts at another offset, which may lower its start.
    pub(super) fn remove_start_file(&self) -> Result<(), StorageError> {
        self.stored.set_synced_start(0);
        self.disk.remove_file(&self.path.join(LOG_START_FILE))
    }
}

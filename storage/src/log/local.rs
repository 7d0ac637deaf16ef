//! The local start offset of a tiered log. The records from the log start offset up to it are only in tiered storage, and are
//! called the log's remote part.
//!
//! The `local-start` file is durable before the local start offset rises above the log start offset, and is removed when the two
//! are equal again. Every change is made under the flush lock.

use std::sync::Arc;

use super::{Log, Writer};
use crate::discard::Reason;
use crate::disk::unless_full;
use crate::epochs::Epochs;
use crate::error::StorageError;
use crate::local_start::{LOCAL_START, LocalStart};
use crate::names::file_name;
use crate::producers::{Producers, encode_snapshot};
use crate::segment::Segment;
use crate::segment::snapshots::load_producers;

impl Log {
    /// The first offset that [`Log::read`] serves. It is above the log start offset only in a tiered log.
    pub fn local_start_offset(&self) -> i64 {
        self.offsets.local_start()
    }

    /// Whether some records are only in tiered storage.
    pub(crate) fn has_remote_part(&self) -> bool {
        // Load the local start offset first: in a log that is not tiered, the log start offset is raised before it.
        self.local_start_offset() > self.log_start_offset()
    }

    /// Deletes the rolled segments that end at or below both `offset` and the high watermark, and returns the local start
    /// offset. The log start offset and the leader epochs stay. The caller guarantees that these records are tiered.
    pub fn delete_local_before(&self, offset: i64) -> Result<i64, StorageError> {
        let flushing = self.flush_lock.lock();
        self.check_writable()?;
        let segments = self.segments.load_full();
        let bound = offset.min(self.high_watermark());
        let count = segments[..segments.len() - 1].partition_point(|segment| segment.end().offset <= bound);
        let base = segments[count].base();
        if count == 0 {
            return Ok(self.local_start_offset());
        }
        if base > self.local_start_offset() {
            let state = self.state_at(&segments, base)?;
            // Deleting segments is how a full disk recovers, so it must not need free space.
            if !unless_full(self.write_local_start(&state))? {
                self.mark_remote_part(&segments[0])?;
            }
        }
        let writer = self.writer.lock();
        self.offsets.raise_local_start(base);
        let _flushing = self.remove_front(writer, flushing, count)?;
        Ok(self.local_start_offset())
    }

    /// Ensures that the `local-start` file exists on a full disk. If not even an empty file can be created, the time index of
    /// `doomed`, a segment that is about to be deleted, is renamed to it.
    fn mark_remote_part(&self, doomed: &Segment) -> Result<(), StorageError> {
        let path = self.path.join(LOCAL_START);
        if !self.disk.exists(&path)?
            && let Err(error) = self.disk.write_file(&path, &[])
        {
            let index = doomed.path("timeindex");
            if !error.is_full_disk() || !self.disk.exists(&index)? {
                return Err(error);
            }
            self.disk.rename(&index, &path)?;
        }
        self.disk.sync_dir(&self.path)
    }

    /// The leader epochs and producer state at `offset`, the base offset of one of `segments`. Takes the append lock briefly.
    pub(super) fn state_at(&self, segments: &[Arc<Segment>], offset: i64) -> Result<LocalStart, StorageError> {
        let (epochs, producers) = state_in_memory(&self.writer.lock(), offset);
        self.completed_state(segments, offset, epochs, producers)
    }

    fn completed_state(
        &self,
        segments: &[Arc<Segment>],
        offset: i64,
        epochs: Epochs,
        producers: Option<Producers>,
    ) -> Result<LocalStart, StorageError> {
        let producers = match producers {
            Some(producers) => producers,
            None => load_producers(&self.disk, &self.path, self.above_start(segments), offset)?,
        };
        Ok(LocalStart { offset, log_start: self.log_start_offset(), epochs, producers })
    }

    /// Drops all local records of a log whose older records are only in tiered storage.
    pub(super) fn truncate_to_local_start(&self, writer: &mut Writer, reason: Reason) -> Result<(), StorageError> {
        let offset = self.local_start_offset();
        let (epochs, producers) = state_in_memory(writer, offset);
        let state = self.completed_state(&self.segments.load(), offset, epochs, producers)?;
        self.restart_with(writer, state, reason)
    }

    /// Drops all segments, and restarts the log at `state.offset`. A crash may leave the log unchanged, truncated to a prefix, or
    /// restarted. So the caller must ensure that the log ends below that offset, or has the same epochs and producers there as
    /// `state`.
    pub(super) fn restart_with(
        &self,
        writer: &mut Writer,
        state: LocalStart,
        reason: Reason,
    ) -> Result<(), StorageError> {
        self.write_local_start(&state)?;
        // Once `local-start` is written, recovery would drop the old segments, so the log must not continue in its old state.
        let LocalStart { offset, log_start, epochs, producers } = state;
        let is_ahead = offset > writer.end.offset;
        if let Err(error) = self.cut_end(writer, offset, Some(log_start), reason) {
            if is_ahead && let Err(error) = self.remove_local_start_after_failure() {
                self.disk.take_offline(&error);
            }
            return Err(error);
        }
        writer.epochs = epochs;
        writer.producers = producers;
        self.publish_stability(&writer.producers);
        let snapshot = self.path.join(file_name(offset, "snapshot"));
        // Truncations and uploads read the producer state from this snapshot.
        let written = self.disk.write_file(&snapshot, &encode_snapshot(&writer.producers));
        written.inspect_err(|error| self.disk.take_offline(error))
    }

    /// Undoes the write of `local-start` after `restart_with` has failed. If some records are only in tiered storage, the file is
    /// emptied instead of removed.
    fn remove_local_start_after_failure(&self) -> Result<(), StorageError> {
        if !self.has_remote_part() {
            return self.remove_local_start();
        }
        self.disk.replace_file(&self.path.join(LOCAL_START), &[])?;
        self.disk.sync_dir(&self.path)
    }

    fn write_local_start(&self, state: &LocalStart) -> Result<(), StorageError> {
        self.disk.replace_file(&self.path.join(LOCAL_START), &state.encode())?;
        self.disk.sync_dir(&self.path)
    }

    /// Durably removes the `local-start` file. Its absence means that the log has all its records locally.
    pub(super) fn remove_local_start(&self) -> Result<(), StorageError> {
        let path = self.path.join(LOCAL_START);
        if !self.disk.exists(&path)? {
            return Ok(());
        }
        // Sync first, so that a crash cannot restore recently removed segments while the `local-start` file stays removed.
        self.disk.sync_dir(&self.path)?;
        self.disk.remove_file(&path)?;
        self.disk.sync_dir(&self.path)
    }

    /// Writes the `local-start` file of `source` for this copy of it, during a move. The caller blocks the flushes of `source`.
    pub(crate) fn copy_local_start(&self, source: &Log) -> Result<(), StorageError> {
        if !source.has_remote_part() {
            return Ok(());
        }
        self.write_local_start(&source.state_at(&source.segments.load(), source.local_start_offset())?)
    }
}

/// The leader epochs below `offset`, and the producer state at `offset` if a rolled segment still holds that snapshot in memory.
fn state_in_memory(writer: &Writer, offset: i64) -> (Epochs, Option<Producers>) {
    let mut epochs = writer.epochs.clone();
    epochs.truncate_end(offset);
    let rolled = writer.sealed.iter().find(|sealed| sealed.segment.end().offset == offset);
    (epochs, rolled.and_then(|sealed| sealed.producers()))
}

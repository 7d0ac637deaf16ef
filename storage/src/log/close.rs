//! The files that a log writes at a clean shutdown.

use std::path::PathBuf;

use super::{Log, Writer};
use crate::checkpoint::encode_epochs;
use crate::closed::{BLOB_MAX, ClosedLog, ClosedSegment, ClosedWriter, SEALED_MAX};
use crate::disk::Stamp;
use crate::error::StorageError;
use crate::names::file_name;
use crate::producers::encode_snapshot;

impl Log {
    /// Writes the active segment's indexes and the producer snapshot for the next startup. Returns the written files, which a
    /// flush does not sync; the list is empty if the log is empty or unchanged since it was opened.
    pub(crate) fn write_for_close(&self) -> Result<Vec<PathBuf>, StorageError> {
        if self.is_deleted() || self.is_moved() || self.quarantine().is_some() {
            return Ok(Vec::new());
        }
        // Take the flush lock, because a removal of segments or `Log::tend` may be writing the same producer snapshot.
        let _no_other = self.flush_lock.lock();
        let mut writer = self.writer.lock();
        writer.active.release_buffer()?;
        self.forget_next(&mut writer)?;
        self.extend_segment_list();
        self.update_start_file()?;
        let end = writer.end.offset;
        let before = writer.closed_at.replace(end);
        if before == Some(end) && !writer.active.has_unwritten_times() {
            return Ok(Vec::new());
        }
        if end == 0 && writer.epochs.entries().is_empty() {
            return Ok(Vec::new()); // the log is empty
        }
        writer.active.write_indexes()?;
        let snapshot = self.path.join(file_name(end, "snapshot"));
        self.disk.write_file(&snapshot, &encode_snapshot(&writer.producers))?;
        if let Some(before) = before.filter(|before| *before != end)
            && !self.segments.load().iter().any(|segment| segment.base() == before)
        {
            // Remove the producer snapshot of the previous shutdown. A failure is harmless.
            let _ = self.disk.remove_file(&self.path.join(file_name(before, "snapshot")));
        }
        writer.epochs_dirty = true;
        writer.names_dirty = true;
        Ok(vec![writer.active.path("index"), writer.active.path("timeindex"), writer.active.path("txnindex"), snapshot])
    }

    /// The path of the active segment's `.log` file.
    pub(crate) fn active_path(&self) -> PathBuf {
        self.writer.lock().active.path("log")
    }

    /// Adds the log to the clean-shutdown index that the next startup reads, if it was closed cleanly and its state is small and
    /// simple; other logs are loaded from their own files. Call it after all syncs, with the current stamps of the partition
    /// directory and the active `.log` file.
    pub(crate) fn put_closed(&self, dir: Stamp, data: Stamp, to: &mut ClosedWriter) {
        let writer = self.writer.lock();
        let segments = self.segments.load();
        let sealed = &segments[..segments.len() - 1];
        let is_closed = !self.is_deleted()
            && !self.is_moved()
            && self.quarantine().is_none()
            && !self.has_remote_part()
            && !self.has_pending_removal()
            && writer.closed_at == Some(writer.end.offset)
            && self.flushed_offset() == writer.end.offset
            && self.offsets.first_unstable() == i64::MAX
            && !writer.producers.has_unreplicated()
            && sealed.len() <= SEALED_MAX
            && sealed.iter().all(|s| s.is_sealed())
            && u64::from(writer.end.size) == data.len;
        let Some((index, times)) = writer.active.encoded_indexes().filter(|_| is_closed) else { return };
        let Some((epochs, producers)) = small_state(&writer) else { return };
        if index.len() > BLOB_MAX || times.len() > BLOB_MAX {
            return;
        }
        let closed = ClosedLog {
            partition: self.partition,
            dir,
            data,
            start: self.log_start_offset(),
            high_watermark: self.high_watermark(),
            sealed: sealed
                .iter()
                .map(|s| ClosedSegment { base: s.base(), size: s.end().size, has_txns: s.has_txns() })
                .collect(),
            base: writer.active.base(),
            end: writer.end,
            since_index: u32::try_from(writer.since_index).unwrap_or(u32::MAX),
            first_timestamp: writer.first_timestamp,
            index: &index,
            times: &times,
            epochs: &epochs,
            producers: &producers,
        };
        to.push(&self.topic, self.topic_id(), &closed);
    }
}

/// The encoded epochs and producers; `None` if they are too large.
fn small_state(writer: &Writer) -> Option<(Vec<u8>, Vec<u8>)> {
    let epochs = match writer.epochs.entries() {
        [] => Vec::new(),
        _ => encode_epochs(&writer.epochs),
    };
    let producers = if writer.producers.is_empty() { Vec::new() } else { encode_snapshot(&writer.producers) };
    (epochs.len() <= BLOB_MAX && producers.len() <= BLOB_MAX).then_some((epochs, producers))
}

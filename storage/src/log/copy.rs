//! Copies a log segment by segment, with unchanged batches and offsets, while appends to the source and reads continue.

use std::sync::Arc;

use jackdaw_protocol::records::{Batch, HEADER_LEN};

use super::append::Staged;
use super::{Append, Buffering, Log, Writer};
use crate::config::LogConfig;
use crate::disk::{Work, Writeback, copy_records};
use crate::error::StorageError;
use crate::names::file_name;
use crate::producers::{Origin, decode_snapshot, encode_snapshot, transaction_marker};
use crate::segment::order::confirmed_batches;
use crate::segment::{End, Segment};
use crate::times::newest_of;

impl Log {
    /// Appends the batches that `source` has beyond the end of this log: at most about `max_bytes`, or one batch, all from one
    /// segment. Returns the number of bytes, which is 0 only if the copy has caught up. The copy rolls at the same offsets as the
    /// source.
    ///
    /// # Errors
    /// Fails if the source cannot be read or this log cannot be written. If the source has a corrupt batch, this log ends before
    /// that batch.
    pub(crate) fn copy_from(&self, source: &Log, max_bytes: usize) -> Result<usize, StorageError> {
        let mut writer = self.writer.lock();
        self.check_writable()?;
        loop {
            let segments = source.segments.load_full();
            let offset = writer.end.offset;
            let at = segments.partition_point(|s| s.end().offset <= offset).min(segments.len() - 1);
            let segment = &segments[at];
            let config = config_like(self, segment);
            if segment.base() > writer.active.base() {
                self.end_at(&mut writer, segment.base());
                let snapshot = snapshot_of(source, segment.base())?;
                let snapshot = snapshot.unwrap_or_else(|| encode_snapshot(&writer.producers));
                self.roll_with(&mut writer, &config, snapshot)?;
            }
            let offset = writer.end.offset;
            let end = segment.end();
            if offset >= end.offset {
                return Ok(0);
            }
            let was_online = source.disk.failure().is_none();
            match segment.read_held(offset, max_bytes, true, end.offset) {
                // Copy the bytes out of the source's memory map first: a write from an unreadable map would take this log's
                // directory offline too.
                Ok(Some(found)) => {
                    return self.append_copied(&mut writer, segment, copy_records(&found.bytes)?, &config);
                }
                // The rest of the segment is an offset gap that compaction left.
                Ok(None) => self.end_at(&mut writer, end.offset),
                // The segment was replaced or removed, so retry. This fails if the source is deleted or its directory is offline.
                Err(_) if source.is_deleted() || segment.is_gone() => source.await_new_segments()?,
                // The source's directory has just gone offline. The retry reads without the memory map, and may succeed.
                Err(_) if was_online && source.disk.failure().is_some() => {}
                Err(error) => return Err(error),
            }
        }
    }

    /// Writes back what was copied. Flushes the copy if it has many unsynced rolled segments, each of which holds a descriptor and its
    /// indexes in memory.
    pub(crate) fn write_back_copy(&self) -> Result<(), StorageError> {
        let mut writeback = Writeback::new(&self.disk, Work::Move);
        let rolled = self.writer.lock().sealed.last().and_then(|sealed| sealed.file());
        rolled.into_iter().chain(self.dirty_file()).for_each(|file| writeback.add(&self.topic, &file));
        writeback.finish();
        self.clear_backlog();
        let has_many = self.writer.lock().has_many_unsynced();
        if has_many { self.flush().map(drop) } else { Ok(()) }
    }

    /// Whether this copy lags `source` by at most `bytes`. False unless their active segments have the same base offset.
    pub(crate) fn is_close_to(&self, source: &Log, bytes: u64) -> bool {
        let (own, other) = (self.segments.load(), source.segments.load());
        let (Some(own), Some(other)) = (own.last(), other.last()) else { return false };
        own.base() == other.base() && u64::from(other.end().size.saturating_sub(own.end().size)) <= bytes
    }

    fn append_copied(
        &self,
        writer: &mut Writer,
        segment: &Segment,
        bytes: bytes::Bytes,
        config: &LogConfig,
    ) -> Result<usize, StorageError> {
        let batches: Result<Vec<Batch>, _> = Batch::split_all(bytes).collect();
        let batches = batches.map_err(|error| segment.corrupt(0, &error.to_string()))?;
        let batches = confirmed_batches(&batches);
        // If the source segment has just been replaced or its disk has failed, these records count as new.
        let copied_arrival_ms = segment.arrival_ms().ok();
        writer.scratch.clear();
        for (index, batch) in batches.iter().enumerate() {
            let header = batch.header();
            let (base_offset, last_offset) = (header.base_offset(), header.last_offset());
            let max_timestamp = newest_of(&header, batch.bytes());
            if base_offset < writer.end.offset {
                self.undo_staged(writer);
                return Err(segment.corrupt(0, "offsets do not increase"));
            }
            if header.producer_id() >= 0 {
                let marker = if header.is_control() { transaction_marker(batch) } else { None };
                writer.scratch.undo.keep_producer(writer.producers.remember(header.producer_id()));
                let aborted = writer.producers.apply(&header, base_offset, max_timestamp, marker);
                writer.scratch.aborted.extend(aborted);
            } else if header.is_control() {
                writer.stage_reset(batch);
            }
            if writer.epochs.latest() != Some(header.leader_epoch()) {
                writer.scratch.undo.keep_epochs(&writer.epochs, writer.epochs_dirty);
                writer.epochs_dirty |= writer.epochs.assign(header.leader_epoch(), base_offset);
            }
            if writer.end.size == 0 {
                writer.first_timestamp = Some(max_timestamp);
            }
            writer.end = End { offset: last_offset + 1, size: writer.end.size + batch.size_in_bytes() as u32 };
            writer.scratch.staged.push(Staged {
                index,
                head: [0; HEADER_LEN],
                head_len: 0,
                last_offset,
                max_timestamp,
                copied_arrival_ms,
            });
        }
        let appends: Vec<_> =
            batches.iter().map(|batch| Append { batch, leader_epoch: -1, origin: Origin::Coordinator }).collect();
        self.write_staged(writer, config, &appends, Buffering::Off, 0)?;
        Ok(batches.iter().map(Batch::size_in_bytes).sum())
    }

    /// Advances the log end to `offset`, over a gap without records.
    pub(super) fn end_at(&self, writer: &mut Writer, offset: i64) {
        if offset > writer.end.offset {
            writer.end.offset = offset;
            writer.active.publish(writer.end);
            self.offsets.publish_end(offset);
        }
    }

    /// Loads the producer state from the snapshot of the source's first segment, if it exists. Call it before copying any batch.
    pub(crate) fn copy_first_snapshot(&self, source: &Log) -> Result<(), StorageError> {
        let mut writer = self.writer.lock();
        let base = writer.active.base();
        if let Some(bytes) = snapshot_of(source, base)?
            && let Ok(producers) = decode_snapshot(&bytes)
        {
            self.disk.write_file(&self.path.join(file_name(base, "snapshot")), &bytes)?;
            writer.producers = producers;
        }
        Ok(())
    }
}

/// The log configuration for copying `segment`, which may be larger than the current `segment.bytes`.
fn config_like(log: &Log, segment: &Arc<Segment>) -> LogConfig {
    let config = log.config();
    let segment_bytes = config.segment_bytes.max(segment.capacity()).max(segment.end().size);
    LogConfig { segment_bytes, ..LogConfig::clone(&config) }
}

/// The source's producer snapshot at `base`. Unlike a replay, it includes the producers whose batches were removed.
fn snapshot_of(source: &Log, base: i64) -> Result<Option<Vec<u8>>, StorageError> {
    let bytes = source.disk.read_file(&source.path.join(file_name(base, "snapshot")))?;
    Ok(bytes.filter(|bytes| decode_snapshot(bytes).is_ok()))
}

//! Hands a log's records and state over to its copy in another directory.

use std::path::Path;
use std::sync::Arc;
use std::sync::atomic::Ordering;

use parking_lot::MutexGuard;

use super::{Directory, Log, LogParts, Writer};
use crate::error::StorageError;
use crate::names::file_name;
use crate::producers::encode_snapshot;

/// The chunk size for copying the last records of a moving log, in bytes.
const LAST_CHUNK: usize = 16 << 20;

impl Log {
    /// The log directory that contains this log.
    pub(crate) fn directory(&self) -> Result<Arc<dyn Directory>, StorageError> {
        self.shared.upgrade().ok_or_else(|| self.deleted_error())
    }

    /// The base offset of the log's first segment.
    pub(crate) fn first_base(&self) -> i64 {
        self.segments.load().first().map_or(0, |segment| segment.base())
    }

    /// Whether a copy in another log directory has replaced this log.
    pub(crate) fn is_moved(&self) -> bool {
        self.removal.is_moved()
    }

    /// Blocks the syncs of this log, so that its durable offset stays the same. Appends continue.
    pub(crate) fn hold_flushes(&self) -> [MutexGuard<'_, ()>; 2] {
        [self.journal.pause(), self.flush_lock.lock()]
    }

    /// Returns a new `Log` for this log's files, after its directory was renamed to `path`. This log must not have been shared
    /// with any other user.
    pub(crate) fn renamed(&self, path: &Arc<Path>) -> Result<Log, StorageError> {
        let mut writer = self.writer.lock();
        let mut segments = Vec::new();
        let old = self.segments.load_full();
        for segment in old.iter() {
            segments.push(Arc::new(segment.in_directory(Arc::clone(path))?));
        }
        let Some(active) = segments.last().cloned() else { return Err(self.deleted_error()) };
        let producers = std::mem::take(&mut writer.producers);
        let epochs = std::mem::take(&mut writer.epochs);
        let mut renamed = Writer::new(producers, epochs, active, writer.since_index);
        for sealed in writer.sealed.iter().filter(|sealed| !sealed.is_written()) {
            let segment = segments.iter().find(|s| s.base() == sealed.segment.base());
            renamed.sealed.extend(segment.map(|segment| Arc::new(sealed.in_directory(path, segment))));
        }
        old.iter().for_each(|segment| segment.retire());
        Ok(Log::new(LogParts {
            topic: Arc::clone(&self.topic),
            partition: self.partition,
            topic_id: self.topic_id(),
            path: Arc::clone(path),
            disk: Arc::clone(&self.disk),
            shared: self.shared.clone(),
            config: self.config(),
            segments,
            start: self.log_start_offset(),
            local_start: self.local_start_offset(),
            high_watermark: 0,
            flushed: self.flushed_offset(),
            writer: renamed,
            damage: None,
        }))
    }

    /// Copies the log start offset and the local start offset from `source`.
    pub(crate) fn adopt_start(&self, source: &Log) {
        self.offsets.adopt_starts(&source.offsets);
    }

    /// Completes a move: copies the remaining records, less than a segment, to `to`, and closes this log for appends. Calls
    /// `taken` before any append is rejected. After an error, this log is unchanged.
    pub(crate) fn hand_over(
        &self,
        to: &Arc<Log>,
        directory: &dyn Directory,
        truncations: u32,
        taken: impl FnOnce(),
    ) -> Result<(), StorageError> {
        if let Some(offset) = self.stored_removal_offset() {
            directory.store_removal_offset(to, offset)?;
        }
        let writer = self.writer.lock();
        if self.truncations() != truncations {
            return Err(self.truncated_error());
        }
        // The source directory may be offline: a log can be moved away from a failed disk as long as it is readable.
        self.disk.check_open()?;
        self.check_here()?;
        while to.copy_from(self, LAST_CHUNK)? > 0 {}
        // The journal does not wait for a moved log, so after a crash this one would seem to have lost its buffered records. A
        // failure is harmless, because the copy has them.
        let _ = writer.active.write_buffer();
        let active = to.segments.load().last().map_or(0, |segment| segment.base());
        if to.stored.recovery_point() < active {
            // Rare: the copy has rolled a segment since its recovery point was checkpointed, so it is flushed here while appends
            // wait.
            to.flush()?;
            directory.checkpoint()?;
        }
        {
            let _no_other = to.flush_lock.lock(); // a sync may be writing the same snapshot
            let mut new = to.writer.lock();
            to.end_at(&mut new, writer.end.offset);
            new.producers = writer.producers.clone();
            new.epochs = writer.epochs.clone();
            new.epochs_dirty = true;
            to.mark_fresh(&mut new);
            to.raise_fence(self.fence.load(Ordering::Acquire));
            new.first_append_ms = writer.first_append_ms;
            new.first_arrival_ms = writer.first_arrival_ms;
            let snapshot = to.path.join(file_name(new.end.offset, "snapshot"));
            to.disk.write_file(&snapshot, &encode_snapshot(&new.producers))?;
            to.adopt_start(self);
            // Apply the high watermark to the producer state again: a thread that has just raised it may not have done so yet.
            let high_watermark = self.high_watermark();
            to.offsets.adopt_high_watermark(high_watermark);
            new.producers.on_high_watermark(high_watermark);
            to.publish_stability(&new.producers);
        }
        to.queue_for_retention();
        to.config.store(self.config.load_full());
        to.set_tiering(self.tiering());
        to.queue_for_compaction();
        to.queue_for_roll();
        taken();
        // Copy the high watermark again. A concurrent thread either raised it on the old log before this read, or finds the new
        // log.
        to.set_high_watermark(self.high_watermark());
        // The checkpoint files of the destination directory do not have the copied high watermark yet.
        to.checkpoint_is_due();
        self.removal.mark_moved();
        Ok(())
    }
}

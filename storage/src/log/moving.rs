//! Hands a log's records and state over to its copy in another directory.

use std::path::Path;
use std::sync::Arc;
use std::sync::atomic::Ordering;

use parking_lot::MutexGuard;

use super::{Directory, Log, LogParts, Writer};
use crate::error::StorageError;
use crate::names::file_name;
use crate::producers::encode_snapshot;

/// The bytes per step of the final copy.
const LAST_CHUNK: usize = 16 << 20;

impl Log {
    /// What it shares with the other logs of its directory.
    pub(crate) fn directory(&self) -> Result<Arc<dyn Directory>, StorageError> {
        self.shared.upgrade().ok_or_else(|| self.deleted_error())
    }

    /// Where its first segment begins.
    pub(crate) fn first_base(&self) -> i64 {
        self.segments.load().first().map_or(0, |segment| segment.base())
    }

    /// Whether another log has taken its place.
    pub(crate) fn is_moved(&self) -> bool {
        self.removal.is_moved()
    }

    /// Blocks the syncs of this log, so that its durable offset stays the same. Appends continue.
    pub(crate) fn hold_flushes(&self) -> [MutexGuard<'_, ()>; 2] {
        [self.journal.pause(), self.flush_lock.lock()]
    }

    /// The same log after its directory was renamed to `path`. Only the caller may have used it so far.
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

    /// Takes over both start offsets of `source`.
    pub(crate) fn adopt_start(&self, source: &Log) {
        self.offsets.adopt_starts(&source.offsets);
    }

    /// Copies the rest, less than a segment, and closes this log for appends. Runs `taken` before any append is rejected. After
    /// an error, this log is unchanged.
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
        // Its directory may be offline: as long as it can be read, a log can be saved from there.
        self.disk.check_open()?;
        self.check_here()?;
        while to.copy_from(self, LAST_CHUNK)? > 0 {}
        let active = to.segments.load().last().map_or(0, |segment| segment.base());
        if to.stored.recovery_point() < active {
            // Rare: a segment has rolled since the checkpoint, so appends wait for the disk.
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
            let snapshot = to.path.join(file_name(new.end.offset, "snapshot"));
            to.disk.write_file(&snapshot, &encode_snapshot(&new.producers))?;
            to.adopt_start(self);
            // A thread that has raised it here may not have updated the producer state yet.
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
        // A thread that has raised it here since then either did so before this read, or finds the new log.
        to.set_high_watermark(self.high_watermark());
        // The files of its directory lack the high watermark that it has taken over.
        to.checkpoint_is_due();
        self.removal.mark_moved();
        Ok(())
    }
}

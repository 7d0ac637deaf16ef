//! Removes segments from the front of a log, for retention and DeleteRecords.
//!
//! A segment is removed from the log before its files are deleted, and the flush in between can fail, for example without a free
//! file descriptor. The deletion is then pending, and must happen before that of any later segment. Otherwise startup would take
//! the resulting offset gap for a result of compaction, and fetches would skip it.

use std::sync::Arc;

use parking_lot::MutexGuard;

use super::{Log, Writer};
use crate::error::StorageError;
use crate::segment::Segment;

impl Log {
    /// Removes the log's first `count` segments, but never the active one, and any whose removal is pending. Returns the flush
    /// lock.
    pub(super) fn remove_front<'a>(
        &'a self,
        mut writer: MutexGuard<'_, Writer>,
        flushing: MutexGuard<'a, ()>,
        count: usize,
    ) -> Result<MutexGuard<'a, ()>, StorageError> {
        let mut gone = self.pending_segments();
        gone.extend(self.drop_front(&mut writer, count));
        if gone.is_empty() {
            return Ok(flushing);
        }
        let gone = Arc::new(gone);
        self.pending_removal.store(Some(Arc::clone(&gone)));
        let flushed = self.flush_before_removal(writer, flushing, &gone);
        flushed
            .and_then(|flushing| self.remove_pending_files().map(|()| flushing))
            .inspect_err(|_| self.queue_for_retention())
    }

    /// Whether a removal of segment files has failed or is in progress. Retention retries a failed one.
    pub(super) fn has_pending_removal(&self) -> bool {
        self.pending_removal.load().is_some()
    }

    /// The segments that were removed from the log but whose files may still exist, oldest first.
    pub(super) fn pending_segments(&self) -> Vec<Arc<Segment>> {
        self.pending_removal.load().as_deref().cloned().unwrap_or_default()
    }

    /// Retries a failed removal of segment files. Takes no lock if no removal is pending.
    pub(super) fn retry_removal(&self) -> Result<(), StorageError> {
        if !self.has_pending_removal() {
            return Ok(());
        }
        let flushing = self.flush_lock.lock();
        let writer = self.writer.lock();
        self.check_writable()?;
        self.remove_front(writer, flushing, 0).map(drop)
    }

    /// Deletes the files of the segments whose removal is pending. The caller holds the flush lock, and has removed them from the
    /// stored segment list.
    pub(super) fn remove_pending_files(&self) -> Result<(), StorageError> {
        let delay_ms = self.config.load().file_delete_delay_ms;
        self.pending_segments().iter().try_for_each(|segment| segment.remove(delay_ms))?;
        self.pending_removal.store(None);
        Ok(())
    }

    /// Removes the first `count` segments from the in-memory list, and raises the local start offset to the next segment. Raises
    /// the log start offset too, unless some records are only in tiered storage.
    fn drop_front(&self, writer: &mut Writer, count: usize) -> Vec<Arc<Segment>> {
        let segments = self.segments.load_full();
        let (dropped, kept) = segments.split_at(count.min(segments.len() - 1));
        if dropped.is_empty() {
            return Vec::new();
        }
        // Raise the start offset before removing the segments, so that a reader of their offsets gets an out-of-range error
        // instead of skipping to later records.
        if self.has_remote_part() {
            self.offsets.raise_local_start(kept[0].base());
        } else {
            self.offsets.raise_start(kept[0].base());
        }
        self.checkpoint_is_due();
        if writer.epochs.truncate_start(self.log_start_offset()) {
            writer.epochs_dirty = true;
        }
        self.segments.store(Arc::new(kept.to_vec().into()));
        // Dropped segments that are not synced yet stay in `writer.sealed`, because `flush_before_removal` must sync them.
        writer.names_dirty = true;
        dropped.to_vec()
    }
}

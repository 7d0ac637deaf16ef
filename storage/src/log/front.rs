//! Removes segments from the front of a log, for retention and DeleteRecords.
//!
//! A segment leaves the log before its files are removed, and the flush in between can fail, for example without a free file
//! descriptor. Its removal is then pending, and precedes that of any later segment: startup would take the gap for compaction,
//! and fetches would skip it.

use std::sync::Arc;

use parking_lot::MutexGuard;

use super::{Log, Writer};
use crate::error::StorageError;
use crate::segment::Segment;

impl Log {
    /// Removes the pending segments and the first `count` of the log, except its last one. Returns the flush lock.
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

    /// Whether a removal has failed, or is in progress. Retention retries it.
    pub(super) fn has_pending_removal(&self) -> bool {
        self.pending_removal.load().is_some()
    }

    /// The segments that have left the log and may still have their files, oldest first.
    pub(super) fn pending_segments(&self) -> Vec<Arc<Segment>> {
        self.pending_removal.load().as_deref().cloned().unwrap_or_default()
    }

    /// Finishes a removal that has failed. Takes no lock if there is none.
    pub(super) fn retry_removal(&self) -> Result<(), StorageError> {
        if !self.has_pending_removal() {
            return Ok(());
        }
        let flushing = self.flush_lock.lock();
        let writer = self.writer.lock();
        self.check_writable()?;
        self.remove_front(writer, flushing, 0).map(drop)
    }

    /// The caller holds the flush lock, and has taken these segments off the segment list.
    pub(super) fn remove_pending_files(&self) -> Result<(), StorageError> {
        let delay_ms = self.config.load().file_delete_delay_ms;
        self.pending_segments().iter().try_for_each(|segment| segment.remove(delay_ms))?;
        self.pending_removal.store(None);
        Ok(())
    }

    /// Takes the first segments off the log, and raises the local start offset to the next one; the log start offset too,
    /// unless the log has a remote part.
    fn drop_front(&self, writer: &mut Writer, count: usize) -> Vec<Arc<Segment>> {
        let segments = self.segments.load_full();
        let (dropped, kept) = segments.split_at(count.min(segments.len() - 1));
        if dropped.is_empty() {
            return Vec::new();
        }
        // Before the segments are removed: a reader of what they held must find itself out of range, not further on.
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
        // Those of them that wait to be synced continue to wait: see `flush_before_removal`.
        writer.names_dirty = true;
        dropped.to_vec()
    }
}

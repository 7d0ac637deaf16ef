//! The state that an append changes in memory before its write. It is kept until the write succeeds, so that a failure (a full
//! disk, a file that cannot be opened) leaves the log unchanged.

use super::producer_limit::count_added_producer;
use super::reservation::Blocks;
use super::{Log, Writer};
use crate::epochs::Epochs;
use crate::error::StorageError;
use crate::producers::Before;

/// The producer state and leader epochs from before the currently staged batches.
#[derive(Default)]
pub(crate) struct Undo {
    /// The earlier state of each staged batch's producer, oldest first.
    producers: Vec<Before>,
    /// The epochs and their dirty flag, if a staged batch has added an epoch.
    epochs: Option<(Epochs, bool)>,
}

impl Undo {
    /// Discards the saved state. Call it once the staged batches are written, or when none are staged.
    pub(super) fn clear(&mut self) {
        self.producers.clear();
        self.epochs = None;
    }

    pub(super) fn keep_producer(&mut self, before: Before) {
        if before.was_unknown() {
            count_added_producer();
        }
        self.producers.push(before);
    }

    /// Saves the leader epochs on the first call only, because a rollback restores the state before all staged batches.
    pub(super) fn keep_epochs(&mut self, epochs: &Epochs, is_dirty: bool) {
        self.epochs.get_or_insert_with(|| (epochs.clone(), is_dirty));
    }
}

impl Log {
    /// Rolls back the staged batches: restores the writer's state, and truncates the file to the published end, beyond which no
    /// reader reads. If the truncation fails, the log directory goes offline.
    pub(super) fn undo_staged(&self, writer: &mut Writer) {
        let end = writer.active.end();
        writer.end = end;
        writer.reservation.blocks = Blocks::default();
        if end.size == 0 {
            writer.first_timestamp = None;
            writer.first_append_ms = None;
        }
        let undo = std::mem::take(&mut writer.scratch.undo);
        for before in undo.producers.into_iter().rev() {
            writer.producers.restore(before);
        }
        if let Some((epochs, is_dirty)) = undo.epochs {
            writer.epochs = epochs;
            writer.epochs_dirty = is_dirty;
        }
        writer.scratch.clear();
        if self.disk.check_online().is_err() {
            return; // the directory is offline; recovery truncates the tail
        }
        if let Err(error) = self.cut_to_published(writer) {
            self.disk.take_offline(&error);
        }
        debug_assert_eq!(writer.end.offset, self.offsets.end_under_lock(), "the end was never published");
    }

    fn cut_to_published(&self, writer: &Writer) -> Result<(), StorageError> {
        // While the buffer has unwritten bytes, no staged byte has reached the file. Truncating it then would free the
        // preallocated blocks that the buffered bytes need.
        let file = writer.active.dirty_file().filter(|_| writer.active.unwritten().is_none());
        file.map_or(Ok(()), |file| file.set_len(&self.disk, u64::from(writer.end.size)))
    }
}

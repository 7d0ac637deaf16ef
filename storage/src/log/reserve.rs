//! Preallocates disk blocks for the active segment. They keep its file contiguous and its syncs cheap. But they do not count in
//! the reported log size, so their amount follows the write rate, and they are freed when the log is idle or the disk is full.

use std::sync::atomic::Ordering;

use super::reservation::{Reservation, SLOW_STEP, STEP_PERIODS};
use super::{Log, Writer};
use crate::config::LogConfig;
use crate::error::StorageError;

impl Log {
    /// Preallocates blocks from `position`, the end of the published batches, at least up to the end of the staged batches.
    pub(super) fn reserve(&self, writer: &mut Writer, config: &LogConfig, position: u64) -> Result<(), StorageError> {
        let now = self.disk.period.load(Ordering::Relaxed);
        let left = u64::from(config.segment_bytes).saturating_sub(position);
        let step = if config.preallocate { left } else { writer.reservation.next_step(position, now).min(left) };
        let step = step.max(u64::from(writer.end.size) - position);
        let is_guaranteed =
            writer.active.data_file()?.reserve(&self.disk, position, step, || writer.active.write_buffer());
        writer.reservation = Reservation::after_step(position, step, now, is_guaranteed);
        Ok(())
    }

    /// Frees the preallocated blocks of an idle log, if they exceed what its next append would preallocate again.
    pub(crate) fn release_idle_blocks(&self) -> Result<(), StorageError> {
        let is_idle = u64::from(self.recent.age(self.disk.period.load(Ordering::Relaxed))) > STEP_PERIODS;
        if is_idle { self.release_blocks_above(SLOW_STEP) } else { Ok(()) }
    }

    /// Frees the preallocated blocks beyond the end of the active segment.
    pub(crate) fn release_blocks(&self) -> Result<(), StorageError> {
        self.release_blocks_above(0)
    }

    /// Frees the preallocated blocks if they exceed `tolerated` bytes. Skips a log that is locked, or whose topic sets
    /// `preallocate`.
    fn release_blocks_above(&self, tolerated: u64) -> Result<(), StorageError> {
        let Some(mut writer) = self.writer.try_lock() else { return Ok(()) };
        let size = u64::from(writer.end.size);
        if writer.reservation.blocks.end <= size + tolerated
            || self.config.load().preallocate
            || self.check_writable().is_err()
        {
            return Ok(());
        }
        writer.active.release_buffer()?;
        writer.reservation = Reservation::default();
        writer.active.data_file()?.trim(&self.disk)?;
        Ok(())
    }
}

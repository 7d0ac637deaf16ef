//! Preallocates disk blocks for the active segment. They keep its file contiguous and its syncs cheap. But they do not count in
//! the reported log size, so their amount follows the write rate, within the space for background work (`disk/background`).
//! They are freed when the log is idle or appends need the space. A topic that sets `preallocate` is exempt from both.

use std::sync::atomic::Ordering;

use super::reservation::{Blocks, FIRST_STEP, Reservation, SLOW_STEP, STEP_PERIODS};
use super::{Log, Writer};
use crate::config::LogConfig;
use crate::disk::{Claim, DataFile};
use crate::error::StorageError;

impl Log {
    /// Preallocates blocks from `position`, the end of the published batches, at least up to the end of the staged batches.
    pub(super) fn reserve(&self, writer: &mut Writer, config: &LogConfig, position: u64) -> Result<(), StorageError> {
        let now = self.disk.period.load(Ordering::Relaxed);
        let left = u64::from(config.segment_bytes).saturating_sub(position);
        writer.reservation.blocks.claim.shrink_to(0);
        let step = if config.preallocate { left } else { self.limit_step(writer.reservation.next_step(position, now)) };
        let staged = u64::from(writer.end.size) - position;
        let step = step.min(left).max(staged);
        let are_guaranteed =
            writer.active.data_file()?.reserve(&self.disk, position, step, || writer.active.write_buffer());
        let claim = self.claim(config, are_guaranteed, step - staged);
        writer.reservation = Reservation::after_step(Blocks { end: position + step, are_guaranteed, claim }, step, now);
        Ok(())
    }

    /// Preallocates up to `wanted` bytes of the empty file of the next segment.
    pub(super) fn reserve_next(&self, file: &DataFile, config: &LogConfig, wanted: u64) -> Blocks {
        let end = if config.preallocate { u64::from(config.segment_bytes) } else { self.limit_step(wanted) };
        let are_guaranteed = end > 0 && file.reserve(&self.disk, 0, end, || Ok(()));
        Blocks { end, are_guaranteed, claim: self.claim(config, are_guaranteed, end) }
    }

    fn limit_step(&self, wanted: u64) -> u64 {
        // Where the free space is unknown, a step must be small.
        wanted.min(self.disk.free_space().map_or(FIRST_STEP, |free| free.max_step(FIRST_STEP)))
    }

    fn claim(&self, config: &LogConfig, is_allocated: bool, unused: u64) -> Claim {
        if is_allocated && !config.preallocate { self.disk.claim_preallocated(unused) } else { Claim::default() }
    }

    /// Frees the preallocated blocks of an idle log, if they exceed what its next append would preallocate again. `max_step` is
    /// the largest preallocation that the directory grants now.
    pub(crate) fn release_idle_blocks(&self, max_step: u64) -> Result<(), StorageError> {
        let is_idle = u64::from(self.recent.age(self.disk.period.load(Ordering::Relaxed))) > STEP_PERIODS;
        if is_idle { self.release_blocks_above(max_step.min(SLOW_STEP)) } else { Ok(()) }
    }

    /// Frees the preallocated blocks beyond the end of the active segment.
    pub(crate) fn release_blocks(&self) -> Result<(), StorageError> {
        self.release_blocks_above(0)
    }

    /// Frees the preallocated blocks if they exceed `tolerated` bytes. Skips a log that is locked, or whose topic sets
    /// `preallocate`.
    fn release_blocks_above(&self, tolerated: u64) -> Result<(), StorageError> {
        let Some(mut writer) = self.writer.try_lock() else { return Ok(()) };
        let unused = writer.reservation.blocks.end.saturating_sub(u64::from(writer.end.size));
        writer.reservation.blocks.claim.shrink_to(unused);
        if unused <= tolerated || self.config.load().preallocate || self.check_writable().is_err() {
            return Ok(());
        }
        writer.active.release_buffer()?;
        writer.reservation = Reservation::default();
        writer.active.data_file()?.trim(&self.disk)?;
        Ok(())
    }
}

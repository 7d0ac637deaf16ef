//! Which appends go to the [tail buffer](crate::segment::tail_buffer) of their log, and when it is written to the file.
//!
//! A buffer is written when it is full, before a larger or an unbuffered append, and before anything else uses the file: a flush,
//! a roll, a truncation, a removal. [`Log::release_old_buffer`] bounds the time in between.

use std::sync::atomic::Ordering;

use super::{Buffering, Log, Writer};
use crate::error::StorageError;

/// A larger append is written at once: its copies would cost more than its file calls.
const SMALL_APPEND: u32 = 8 << 10;
/// A log without an append for this many periods of 2 s is idle.
const IDLE_PERIODS: u32 = 2;
/// No batch stays out of its file for more periods than this.
const UNWRITTEN_PERIODS: u32 = 10;

impl Log {
    /// Makes space in the buffer for an append of `len` bytes. If it returns false, the buffer is empty.
    pub(super) fn prepare_buffer(&self, writer: &Writer, buffering: Buffering, len: u32) -> Result<bool, StorageError> {
        let active = &writer.active;
        let Some(budget) = self.disk.buffer_budget.get().filter(|_| buffering != Buffering::Off && len <= SMALL_APPEND)
        else {
            return active.empty_buffer().map(|()| false);
        };
        let watch = || self.shared.upgrade().into_iter().for_each(|shared| shared.watch_buffer(self));
        let fits = || active.buffer().try_reserve(len as usize, budget, watch);
        Ok(fits() || active.empty_buffer().map(|()| fits())?)
    }

    /// Writes and frees the buffer if the log is idle, or if its file has lagged for long. Returns whether the log may still have
    /// one. Never waits for the append lock.
    pub(crate) fn release_old_buffer(&self) -> bool {
        let Some(writer) = self.writer.try_lock() else { return true };
        let now = self.disk.period.load(Ordering::Relaxed);
        let has_lagged =
            writer.active.unwritten().is_some_and(|it| now.wrapping_sub(it.since_period) >= UNWRITTEN_PERIODS);
        if (has_lagged || self.recent.age(now) >= IDLE_PERIODS)
            && let Err(error) = writer.active.release_buffer()
        {
            // A full or failed disk reports itself.
            tracing::debug!(path = %self.path.display(), %error, "cannot write the buffered records");
        }
        writer.active.has_buffer()
    }
}

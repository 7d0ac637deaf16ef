//! Which appends go to the [tail buffer](crate::segment::tail_buffer) of their log, and when it is written to the file.
//!
//! A buffer is written when it is full, before a larger or an unbuffered append, and before anything else uses the file: a flush,
//! a roll, a truncation, a removal. The checkpointer bounds the time in between.
//!
//! It is also written before its file is renamed or loses its preallocated blocks. An append is deferred only into blocks that
//! the file system guarantees, so a full disk fails neither that write nor a replay after a kill.

use super::{Buffering, Log, Writer};
use crate::error::StorageError;

/// A larger append is written at once: its copies would cost more than its file calls.
const SMALL_APPEND: u32 = 8 << 10;

impl Log {
    /// Reserves space in the buffer for an append of `len` bytes. If it returns false, the buffer is empty.
    pub(super) fn prepare_buffer(&self, writer: &Writer, buffering: Buffering, len: u32) -> Result<bool, StorageError> {
        let active = &writer.active;
        let Some(budget) = self.disk.buffer_budget.get().filter(|_| buffering != Buffering::Off && len <= SMALL_APPEND)
        else {
            return active.empty_buffer().map(|()| false);
        };
        let fits = || active.buffer().try_reserve(len as usize, budget);
        Ok(fits() || active.empty_buffer().map(|()| fits())?)
    }
}

//! Decides which appends go to the [tail buffer](crate::segment::tail_buffer) of their log, and when that buffer is written to
//! the segment file.
//!
//! A buffer is written when it is full, before a large or unbuffered append, and before any other use of the file: a flush, a
//! roll, a truncation or a removal. The checkpointer limits how long records stay unwritten.
//!
//! The buffer is also written before its file is renamed or loses its preallocated blocks. A write is deferred only if its disk
//! blocks are already allocated, so a full disk can fail neither that write nor the journal replay after a kill.

use super::{Buffering, Log, Writer};
use crate::error::StorageError;

/// Appends above this size bypass the buffer: copying them would cost more than the system calls that buffering saves.
const SMALL_APPEND: u32 = 8 << 10;

impl Log {
    /// Reserves space in the buffer for an append of `len` bytes. Returns false if the append must bypass the buffer, which is
    /// then empty.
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

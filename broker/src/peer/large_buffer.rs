//! The memory of a connection's last large response, kept for the next one. The shared pool is too small for a replica's bulk
//! fetches, and fresh pages cost more than the bytes that are read into them.

use std::time::Duration;

use bytes::BytesMut;
use jackdaw_broker_core::limits;

/// It is released if the connection receives nothing for this time.
pub(super) const IDLE: Duration = Duration::from_millis(250);
/// Or if so many responses in a row did not need it.
const UNUSED_MAX: u8 = 8;
/// Smaller buffers return to the pool.
const LARGE_BYTES: usize = limits::POOLED_BUFFER_BYTES / 2;

#[derive(Default)]
pub(super) struct LargeBuffer {
    kept: Option<BytesMut>,
    unused: u8,
}

impl LargeBuffer {
    pub(super) fn is_kept(&self) -> bool {
        self.kept.is_some()
    }

    /// Moves `input` into the kept memory, if it is the start of a large frame that fits, and nothing refers to the last frame any more.
    /// Returns the buffer that it has replaced.
    pub(super) fn reuse(&mut self, input: &mut BytesMut, frame_bytes: usize) -> Option<BytesMut> {
        let mut kept = self.kept.take_if(|_| frame_bytes >= LARGE_BYTES)?;
        kept.try_reclaim(frame_bytes).then(|| {
            kept.extend_from_slice(input);
            std::mem::replace(input, kept)
        })
    }

    /// Takes the empty rest of the buffer of a frame of this size, or returns it if the pool is to have it.
    pub(super) fn keep(&mut self, rest: BytesMut, frame_bytes: usize) -> Option<BytesMut> {
        if frame_bytes >= LARGE_BYTES {
            *self = LargeBuffer { kept: Some(rest), unused: 0 };
            return None;
        }
        self.unused = self.unused.saturating_add(1);
        self.kept.take_if(|_| self.unused >= UNUSED_MAX);
        Some(rest)
    }
}

#[cfg(test)]
mod tests;

//! The memory of a connection's last large response, kept for the next one. The shared pool is too small for a
//! replica's bulk fetches, and fresh pages cost more than the bytes that are read into them.

use std::time::Duration;

use bytes::BytesMut;
use jackdaw_broker_core::limits;

/// The kept buffer is released if the connection receives nothing for this time.
pub(super) const IDLE: Duration = Duration::from_millis(250);
/// The kept buffer is also released after this many consecutive responses that did not need it.
const UNUSED_MAX: u8 = 8;
/// The buffer of a frame of at least this size is kept. Smaller buffers return to the shared pool.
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

    /// Moves `input` into the kept buffer, if `input` is the start of a large frame that fits, and the previous frame
    /// is no longer referenced. Returns the replaced buffer.
    pub(super) fn reuse(&mut self, input: &mut BytesMut, frame_bytes: usize) -> Option<BytesMut> {
        let mut kept = self.kept.take_if(|_| frame_bytes >= LARGE_BYTES)?;
        kept.try_reclaim(frame_bytes).then(|| {
            kept.extend_from_slice(input);
            std::mem::replace(input, kept)
        })
    }

    /// Keeps `rest`, the empty remainder of a frame's buffer, if the frame was large. Otherwise returns it, for the
    /// shared pool.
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

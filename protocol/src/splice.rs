//! Encoding around record bytes that are not copied.
//!
//! The encoders of `kafka-protocol` write record bytes with [`BufMut::put_slice`]. [`Parts`] is told beforehand which
//! slices will come; when one arrives (same address, same length) it is kept as a part of its own, and everything
//! else is collected in small buffers between. The parts, written one after another, are byte for byte what a plain
//! encode gives.

use std::collections::VecDeque;
use std::ops::Range;

use bytes::buf::UninitSlice;
use bytes::{BufMut, Bytes, BytesMut};
use kafka_protocol::protocol::buf::ByteBufMut;

/// Slices shorter than this are copied: a part costs more in a vectored write than the copy.
pub(crate) const SPLICE_MIN: usize = 512;

/// What stands around the records of a partition or two: it need not grow.
const AROUND: usize = 256;

/// A buffer for `kafka-protocol` encoders that keeps the records it was given as own parts.
pub struct Parts {
    expected: VecDeque<Bytes>,
    done: Vec<Bytes>,
    done_len: usize,
    current: BytesMut,
}

impl Default for Parts {
    fn default() -> Parts {
        Parts::with_records([])
    }
}

impl Parts {
    /// A buffer that expects `records`, in the order in which the encoder will write them.
    ///
    /// Give clones of the very `Bytes` in the message (a clone shares its memory). Short ones are copied;
    /// one that never comes, or comes out of order, is copied too: the output is right in any case.
    #[must_use]
    pub fn with_records(records: impl IntoIterator<Item = Bytes>) -> Parts {
        let expected: VecDeque<Bytes> = records.into_iter().filter(|bytes| bytes.len() >= SPLICE_MIN).collect();
        let (done, current) = (Vec::with_capacity(2 * expected.len() + 1), BytesMut::with_capacity(AROUND));
        Parts { expected, done, done_len: 0, current }
    }

    /// The parts in order, none of them empty, and their total length.
    #[must_use]
    pub fn into_parts(mut self) -> (Vec<Bytes>, usize) {
        self.close_current();
        (self.done, self.done_len)
    }

    /// Like [`Parts::into_parts`], with a 4-byte length of everything in front: a whole response frame.
    ///
    /// The length goes into the first small buffer, so write the response header through `self` first.
    #[must_use]
    pub fn into_frame(mut self) -> (Vec<Bytes>, usize) {
        self.close_current();
        let length = u32::try_from(self.done_len).unwrap_or(u32::MAX).to_be_bytes();
        let total = self.done_len + length.len();
        match self.done.first_mut() {
            // The head is small (it ends where the first records begin), so this copies next to nothing.
            Some(first) if first.len() < SPLICE_MIN => {
                let mut head = BytesMut::with_capacity(length.len() + first.len());
                head.put_slice(&length);
                head.put_slice(first);
                *first = head.freeze();
            }
            _ => self.done.insert(0, Bytes::copy_from_slice(&length)),
        }
        (self.done, total)
    }

    fn close_current(&mut self) {
        if !self.current.is_empty() {
            let part = self.current.split().freeze();
            self.done_len += part.len();
            self.done.push(part);
        }
    }

    /// Takes the next expected slice if `src` is that slice.
    fn take_expected(&mut self, src: &[u8]) -> Option<Bytes> {
        let next = self.expected.front()?;
        let same = std::ptr::eq(next.as_ptr(), src.as_ptr()) && next.len() == src.len();
        if same { self.expected.pop_front() } else { None }
    }
}

#[expect(unsafe_code, reason = "BufMut is an unsafe trait; both unsafe methods only forward to BytesMut")]
// SAFETY: `chunk_mut` and `advance_mut` are those of `BytesMut` on one and the same buffer, so its guarantees hold.
unsafe impl BufMut for Parts {
    fn remaining_mut(&self) -> usize {
        self.current.remaining_mut()
    }

    unsafe fn advance_mut(&mut self, count: usize) {
        // SAFETY: the caller initialised `count` bytes of the chunk, which was that of `current`.
        unsafe { self.current.advance_mut(count) }
    }

    fn chunk_mut(&mut self) -> &mut UninitSlice {
        self.current.chunk_mut()
    }

    #[inline]
    fn put_slice(&mut self, src: &[u8]) {
        if src.len() >= SPLICE_MIN
            && let Some(records) = self.take_expected(src)
        {
            self.close_current();
            self.done_len += records.len();
            self.done.push(records);
        } else {
            self.current.extend_from_slice(src);
        }
    }
}

/// Message encoders only append; these serve encoders that fill gaps, within what was written since the last splice.
impl ByteBufMut for Parts {
    fn offset(&self) -> usize {
        self.current.len()
    }

    fn seek(&mut self, offset: usize) {
        self.current.resize(offset, 0);
    }

    fn range(&mut self, range: Range<usize>) -> &mut [u8] {
        &mut self.current[range]
    }
}

/// Appends to a [`BytesMut`]. The compiler cannot inline that type's own `put_slice` into another crate, so each integer of a
/// message would cost a call and a `memcpy`.
pub struct Appender<'a>(pub &'a mut BytesMut);

#[expect(unsafe_code, reason = "BufMut is an unsafe trait; every method only forwards to BytesMut")]
// SAFETY: `chunk_mut` and `advance_mut` are those of `BytesMut` on one and the same buffer, so its guarantees hold.
unsafe impl BufMut for Appender<'_> {
    fn remaining_mut(&self) -> usize {
        self.0.remaining_mut()
    }

    unsafe fn advance_mut(&mut self, count: usize) {
        // SAFETY: the caller initialised `count` bytes of the chunk, which was that of the inner buffer.
        unsafe { self.0.advance_mut(count) }
    }

    fn chunk_mut(&mut self) -> &mut UninitSlice {
        self.0.chunk_mut()
    }

    #[inline]
    fn put_slice(&mut self, src: &[u8]) {
        self.0.extend_from_slice(src);
    }
}

impl ByteBufMut for Appender<'_> {
    fn offset(&self) -> usize {
        self.0.offset()
    }

    fn seek(&mut self, offset: usize) {
        self.0.seek(offset);
    }

    fn range(&mut self, range: Range<usize>) -> &mut [u8] {
        self.0.range(range)
    }
}

#[cfg(test)]
mod tests;

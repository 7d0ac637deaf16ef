//! Responses that are waiting to be written. Small responses share one buffer, and records are referenced without a copy.

use std::collections::VecDeque;
use std::fmt::Display;
use std::io::IoSlice;

use bytes::{Buf, BufMut, Bytes, BytesMut};
use jackdaw_broker_core::limits;

use super::backlogs::UNCOUNTED_BYTES;
use super::unsent;
use crate::metrics::requests::ErrorCounts;

/// The base size for the response buffer that an idle connection keeps: a buffer above 16 times this size is freed.
const KEPT_BYTES: usize = 1024;

struct Part {
    bytes: Bytes,
    /// The memory that is released when the last byte of this part is written.
    memory: usize,
}

/// Bytes to be written to one connection, in order: the parts, then the tail.
#[derive(Default)]
pub struct Outgoing {
    parts: VecDeque<Part>,
    parts_len: usize,
    parts_memory: usize,
    tail: BytesMut,
    broken: Option<String>,
    /// The throttle time: for how many milliseconds the broker must stop reading from the connection.
    pause_ms: i32,
    /// The error codes of the latest response, kept until its request is recorded in the metrics.
    pub(crate) errors: ErrorCounts,
}

impl Outgoing {
    /// Stands in for a response that could not be built. The connection must be closed with `reason`.
    pub fn broken(reason: String) -> Outgoing {
        Outgoing { broken: Some(reason), ..Outgoing::default() }
    }

    /// Takes the reason to close the connection instead of responding, if there is one.
    pub(crate) fn take_broken(&mut self) -> Option<String> {
        self.broken.take()
    }

    /// Requests that reading from the connection pauses for `ms` milliseconds, once this response is ready to be written.
    pub fn pause(&mut self, ms: i32) {
        self.pause_ms = self.pause_ms.max(ms);
    }

    /// Takes the number of milliseconds for which reading from the connection must pause.
    pub(crate) fn take_pause(&mut self) -> i32 {
        std::mem::take(&mut self.pause_ms)
    }

    /// The number of bytes that are waiting to be written.
    pub fn len(&self) -> usize {
        self.parts_len + self.tail.len()
    }

    /// The memory of the unwritten responses. A buffer counts in full until all of it is written, and mapped records do not
    /// count.
    pub(crate) fn memory(&self) -> usize {
        self.parts_memory + self.tail.len()
    }

    /// Whether no bytes are waiting to be written.
    pub fn is_empty(&self) -> bool {
        self.len() == 0
    }

    /// Appends one small response: length, response header (v1 with tagged fields if `flexible`), body. On an error nothing is
    /// appended.
    pub fn frame<E: Display>(
        &mut self,
        correlation_id: i32,
        flexible: bool,
        body: impl FnOnce(&mut BytesMut) -> Result<(), E>,
    ) -> Result<(), E> {
        let start = self.tail.len();
        let mut head = [0; 9];
        head[4..8].copy_from_slice(&correlation_id.to_be_bytes());
        self.tail.put_slice(&head[..8 + usize::from(flexible)]);
        if let Err(error) = body(&mut self.tail) {
            self.tail.truncate(start);
            return Err(error);
        }
        let length = (self.tail.len() - start - 4) as u32;
        self.tail[start..start + 4].copy_from_slice(&length.to_be_bytes());
        if self.tail.len() > UNCOUNTED_BYTES {
            self.detach_tail();
        }
        Ok(())
    }

    /// Moves the whole tail buffer into a part, so that an idle connection does not keep the large allocation.
    #[cold]
    fn detach_tail(&mut self) {
        let buffer = std::mem::take(&mut self.tail);
        let len = buffer.len();
        self.push(if len > limits::LARGE_RESPONSE_BYTES { unsent::counted(buffer) } else { buffer.freeze() }, len);
    }

    /// Appends the response to a raw SASL token, which arrived without a Kafka request header.
    pub fn token(&mut self, token: &[u8]) {
        self.tail.put_u32(token.len() as u32);
        self.tail.put_slice(token);
    }

    /// Appends one response whose body is given in parts, none of which is copied. Encoded fields and records alternate. Each
    /// records part is assumed to be a slice of a memory map, a log's tail buffer or a cache, and counts as no memory, unless it
    /// is the only reference to a copy.
    pub(crate) fn frame_of_parts(
        &mut self,
        correlation_id: i32,
        flexible: bool,
        body: impl IntoIterator<Item = Bytes>,
        len: usize,
    ) {
        let head = 4 + usize::from(flexible);
        self.tail.put_u32((head + len) as u32);
        self.tail.put_i32(correlation_id);
        if flexible {
            self.tail.put_u8(0);
        }
        self.seal_tail();
        let mut memory = 0;
        for (position, part) in body.into_iter().enumerate() {
            memory += if position % 2 == 0 || part.is_unique() { part.len() } else { 0 };
            self.push(part, 0);
        }
        // The encoded fields may share one buffer, so their memory is released only with the last part.
        if let Some(last) = self.parts.back_mut() {
            last.memory += memory;
            self.parts_memory += memory;
        }
    }

    /// Appends the responses that another task or future has prepared.
    pub fn append(&mut self, mut other: Outgoing) {
        self.pause(other.pause_ms);
        if other.parts.is_empty() && other.tail.len() <= 4096 {
            self.tail.extend_from_slice(&other.tail);
            if self.tail.len() > UNCOUNTED_BYTES {
                self.detach_tail();
            }
            return;
        }
        self.seal_tail();
        other.seal_tail();
        self.parts_len += other.parts_len;
        self.parts_memory += other.parts_memory;
        self.parts.append(&mut other.parts);
    }

    /// Returns all unwritten bytes as one contiguous buffer.
    pub fn into_bytes(mut self) -> Bytes {
        self.seal_tail();
        if self.parts.len() == 1
            && let Some(only) = self.parts.pop_front()
        {
            return only.bytes;
        }
        let mut all = BytesMut::with_capacity(self.parts_len);
        self.parts.iter().for_each(|part| all.extend_from_slice(&part.bytes));
        all.freeze()
    }

    #[inline]
    fn push(&mut self, bytes: Bytes, memory: usize) {
        if !bytes.is_empty() {
            self.parts_len += bytes.len();
            self.parts_memory += memory;
            self.parts.push_back(Part { bytes, memory });
        }
    }

    fn seal_tail(&mut self) {
        if !self.tail.is_empty() {
            let tail = self.tail.split().freeze();
            let memory = tail.len();
            self.push(tail, memory);
        }
    }

    /// All unwritten bytes, if they are all in the shared buffer for small responses, which is the usual case.
    pub(crate) fn small_answers(&self) -> Option<&[u8]> {
        self.parts.is_empty().then_some(&self.tail)
    }

    /// Fills `slices` with the next bytes to write; returns how many slices are set.
    pub(crate) fn slices<'a>(&'a self, slices: &mut [IoSlice<'a>]) -> usize {
        let mut count = 0;
        let waiting = self.parts.iter().map(|part| &part.bytes[..]).chain(std::iter::once(&self.tail[..]));
        for (slot, part) in slices.iter_mut().zip(waiting.filter(|part| !part.is_empty())) {
            *slot = IoSlice::new(part);
            count += 1;
        }
        count
    }

    /// Drops the first `written` bytes.
    pub fn advance(&mut self, mut written: usize) {
        while let Some(Part { bytes: first, memory }) = self.parts.front_mut() {
            if written < first.len() {
                first.advance(written);
                self.parts_len -= written;
                return;
            }
            written -= first.len();
            self.parts_len -= first.len();
            self.parts_memory -= *memory;
            self.parts.pop_front();
        }
        self.tail.advance(written);
        if self.tail.is_empty() {
            self.forget_empty_tail();
        }
    }

    fn forget_empty_tail(&mut self) {
        if self.tail.capacity() > 16 * KEPT_BYTES {
            self.tail = BytesMut::new();
        } else {
            self.tail.clear();
            // Reclaim the already written space at the front of `tail`, unless a part still shares that buffer.
            self.tail.reserve(KEPT_BYTES / 4);
        }
    }
}

#[cfg(test)]
#[allow(clippy::unwrap_used, reason = "tests")]
mod tests;

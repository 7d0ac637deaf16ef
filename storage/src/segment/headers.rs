//! Reads the batch headers that a fetch needs to find its byte range in a segment.
//!
//! `sendfile` sends a large range without mapping it, but each header that is read through the map would map the pages around it.
//! Such a read therefore copies its headers from the file.

use jackdaw_protocol::records::HEADER_LEN;

use super::Mapped;

/// A read of at least this size is likely to be sent with `sendfile`.
const LARGE_READ: usize = 256 << 10;
/// The bytes copied from the file at a time: enough for the headers between two index entries, at the default interval.
const WINDOW: usize = (4 << 10) + HEADER_LEN;
/// The most header copies for one read. With a sparse index, the map is cheaper for the remaining headers.
const MAX_COPIES: u8 = 8;

/// Supplies the batch headers for one read, from the map or from a copy.
pub(super) struct Headers {
    max_bytes: usize,
    /// How many more copies this read may make. `None` until the first header's position shows whether the read is large.
    copies_left: Option<u8>,
    /// The bytes last copied from the file, and their position in it.
    window: Vec<u8>,
    position: usize,
}

impl Headers {
    /// Creates the header source for a read of up to `max_bytes`.
    #[inline]
    pub(super) fn new(max_bytes: usize) -> Headers {
        Headers { max_bytes, copies_left: None, window: Vec::new(), position: 0 }
    }

    /// The segment's bytes from `position` on: at least one batch header, unless the segment ends earlier, at `size`.
    #[inline]
    pub(super) fn at<'a>(&'a mut self, mapped: &'a Mapped, position: u32, size: u32) -> &'a [u8] {
        let (position, size) = (position as usize, size as usize);
        let is_large = self.max_bytes.min(size - position) >= LARGE_READ;
        let copies_left = *self.copies_left.get_or_insert(if is_large { MAX_COPIES } else { 0 });
        let copied = if copies_left > 0 { self.copy(mapped, position, size) } else { None };
        copied.unwrap_or_else(|| &mapped.data[position..size])
    }

    /// Copies the header at `position` from the file, through the descriptor that the map keeps for `sendfile`. `None` if it
    /// keeps none, or after a read error; the caller then reads through the map, which reports the error.
    fn copy(&mut self, mapped: &Mapped, position: usize, size: usize) -> Option<&[u8]> {
        if position < self.position || position + HEADER_LEN > self.position + self.window.len() {
            let file = mapped.map.kept_file()?;
            self.copies_left = self.copies_left.map(|left| left - 1);
            self.position = position;
            self.window.resize(WINDOW.min(size - position), 0);
            if file.read_exact_at(&mut self.window, position as u64).is_err() {
                self.copies_left = Some(0);
                return None;
            }
        }
        Some(&self.window[position - self.position..])
    }
}

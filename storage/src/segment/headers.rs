//! Reads the batch headers by which a read finds its range.
//!
//! `sendfile` sends a large range without mapping it, but each header that is read through the map would map the pages around it.
//! Such a read therefore copies its headers from the file.

use jackdaw_protocol::records::HEADER_LEN;

use super::Mapped;

/// From this size, a range is likely to be sent from the file.
const LARGE_READ: usize = 256 << 10;
/// One copy covers the headers between two index entries, at the default interval.
const WINDOW: usize = (4 << 10) + HEADER_LEN;
/// The copies of one read. With a sparse index, the map is cheaper for the rest.
const MAX_COPIES: u8 = 8;

/// The source of the headers of one read.
pub(super) struct Headers {
    max_bytes: usize,
    /// Unknown until the first header shows how much follows it.
    copies_left: Option<u8>,
    /// The last copy, and its position in the file.
    window: Vec<u8>,
    position: usize,
}

impl Headers {
    /// For a read of up to `max_bytes`.
    #[inline]
    pub(super) fn new(max_bytes: usize) -> Headers {
        Headers { max_bytes, copies_left: None, window: Vec::new(), position: 0 }
    }

    /// Bytes from `position` on: at least a header, unless the segment's `size` is reached before.
    #[inline]
    pub(super) fn at<'a>(&'a mut self, mapped: &'a Mapped, position: u32, size: u32) -> &'a [u8] {
        let (position, size) = (position as usize, size as usize);
        let is_large = self.max_bytes.min(size - position) >= LARGE_READ;
        let copies_left = *self.copies_left.get_or_insert(if is_large { MAX_COPIES } else { 0 });
        let copied = if copies_left > 0 { self.copy(mapped, position, size) } else { None };
        copied.unwrap_or_else(|| &mapped.data[position..size])
    }

    /// None if `sendfile` keeps no descriptor of the file. After an error, the read through the map reports it.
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

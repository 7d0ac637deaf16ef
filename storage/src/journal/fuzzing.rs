//! The journal's encoder and scanner on bytes in memory, for the targets in `tests/fuzz/`.

use super::frame::{self, Frame, Location, encode_head};
use super::scan::{ScanOutcome, scan};
use crate::inspect::ReadAt;

/// The header and each frame are padded to a multiple of this size.
pub const BLOCK: usize = super::frame::BLOCK;

/// The directory, the segment's base offset, the position in the segment, the end offset, and the bytes.
pub type Entry = (String, i64, u32, i64, Vec<u8>);

/// Encodes a journal file.
pub fn encode(salt: u64, frames: &[&[Entry]]) -> Vec<u8> {
    let mut file = encode_head(salt, 1);
    for entries in frames {
        let mut frame = Frame::with_capacity(0);
        for (directory, base, position, end_offset, bytes) in *entries {
            let location = Location { directory, base: *base, position: *position, end_offset: *end_offset };
            frame.push(frame::Entry::Records(location, bytes));
        }
        file.extend_from_slice(frame.finish().salted(salt));
    }
    file
}

/// Returns the entries with records, and whether recovery would consider the file intact.
pub fn decode(file: &[u8]) -> (Vec<Entry>, bool) {
    let mut entries = Vec::new();
    let take = |_, entry: frame::Entry<'_>| {
        if let frame::Entry::Records(Location { directory, base, position, end_offset }, bytes) = entry {
            entries.push((directory.to_owned(), base, position, end_offset, bytes.to_vec()));
        }
        Ok(())
    };
    let scanned = scan(file.len() as u64, |buffer, position| file.read_at(buffer, position), take);
    (entries, matches!(scanned, Ok(ScanOutcome::Intact)))
}

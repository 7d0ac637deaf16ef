//! The journal's encoder and scanner on bytes in memory, for the targets in `tests/fuzz/`.

use std::io::Read;

use super::frame::{Frame, Place, encode_head};
use super::scan::{Scanned, scan};
use crate::inspect::ReadAt;

/// The header and each frame are padded to a multiple of this size.
pub const BLOCK: usize = super::frame::BLOCK;

/// The directory, the segment's base offset, the position in the segment, the end offset, and the bytes.
pub type Entry = (String, i64, u32, i64, Vec<u8>);

/// Encodes a journal file.
pub fn encode(salt: u64, frames: &[&[Entry]]) -> Vec<u8> {
    let mut file = encode_head(salt);
    for entries in frames {
        let mut frame = Frame::with_capacity(0);
        for (directory, base, position, end_offset, bytes) in *entries {
            let place = Place { directory, base: *base, position: *position, end_offset: *end_offset };
            frame
                .push(place, bytes.len() as u32, |out| bytes.as_slice().read_exact(out))
                .expect("the lengths are equal");
        }
        file.extend_from_slice(frame.finish().salted(salt));
    }
    file
}

/// Returns the entries that recovery would replay, and whether it would consider the file intact.
pub fn decode(file: &[u8]) -> (Vec<Entry>, bool) {
    let mut entries = Vec::new();
    let take = |place: Place<'_>, bytes: &[u8]| {
        entries.push((place.directory.to_owned(), place.base, place.position, place.end_offset, bytes.to_vec()));
        Ok(())
    };
    let scanned = scan(file.len() as u64, |buffer, position| file.read_at(buffer, position), take);
    (entries, matches!(scanned, Ok(Scanned::Intact)))
}

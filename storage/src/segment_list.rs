//! The segment list of a partition directory, by which startup notices a lost segment. Pure.
//!
//! Offsets cannot show such a loss, because retention and compaction leave the same gaps. The list may lack segments, but never
//! has one that the broker has removed or shortened: it is replaced or removed first, and a crash keeps the changes of a
//! directory in order. So it needs no sync, and a missing or corrupt list is an empty one. A log of one segment has none.
//!
//! ```text
//! version i16 = 1 | crc u32 (CRC-32C of all that follows) | for each segment: base offset i64, synced bytes u32
//! ```

use jackdaw_protocol::crc::crc32c;

/// The name of the file. Earlier releases would not update it; the suffix makes them remove it when they load the log.
pub(crate) const SEGMENT_LIST: &str = "segment-list.tmp";

const VERSION: [u8; 2] = [0, 1];
const ENTRY_LEN: usize = 12;

/// A segment that must exist.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(crate) struct ListedSegment {
    pub(crate) base: i64,
    /// Its size once it is rolled and synced, and 0 until then.
    pub(crate) synced_bytes: u32,
}

pub(crate) fn encode_segment_list(segments: &[ListedSegment]) -> Vec<u8> {
    let mut body = Vec::with_capacity(segments.len() * ENTRY_LEN);
    for segment in segments {
        body.extend_from_slice(&segment.base.to_be_bytes());
        body.extend_from_slice(&segment.synced_bytes.to_be_bytes());
    }
    [&VERSION[..], &crc32c(&body).to_be_bytes(), &body].concat()
}

/// `None` if the file is corrupt, or of another version.
pub(crate) fn decode_segment_list(bytes: &[u8]) -> Option<Vec<ListedSegment>> {
    let (crc, body) = bytes.strip_prefix(&VERSION)?.split_first_chunk()?;
    if u32::from_be_bytes(*crc) != crc32c(body) {
        return None;
    }
    let decode = |entry: &[u8]| {
        let (base, size) = entry.split_first_chunk()?;
        Some(ListedSegment { base: i64::from_be_bytes(*base), synced_bytes: u32::from_be_bytes(size.try_into().ok()?) })
    };
    body.chunks(ENTRY_LEN).map(decode).collect()
}

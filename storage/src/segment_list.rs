//! The segment list of a partition directory, by which startup notices a lost segment. Pure.
//!
//! Offsets cannot show such a loss, because retention and compaction leave the same gaps. The list may lack segments, but never
//! has one that the broker has removed or shortened: it is replaced or removed first, and a crash keeps the changes of a
//! directory in order. So it needs no sync. A log of one segment has none.
//!
//! A full disk or a crash can leave a log without its list. The loss of the first segment must still be noticed, because followers
//! would delete it too. So the name of an empty file, the *start marker*, has its base offset: a rename is atomic and needs no block.
//! It has no `.tmp` suffix, so it survives a cleanup by hand. If an earlier release leaves it outdated, the checkpointed log start
//! offset overrides it.
//!
//! ```text
//! version i16 = 1 | crc u32 (CRC-32C of all that follows) | for each segment: base offset i64, synced bytes u32
//! ```

use jackdaw_protocol::crc::crc32c;

/// The name of the file. Earlier releases would not update it; the suffix makes them remove it when they load the log.
pub(crate) const SEGMENT_LIST: &str = "segment-list.tmp";

/// The base offset from which on no time index lacks a batch, in the [format of a log start offset](crate::log_start). Every later
/// segment gets a complete index, so the file needs no update, and survives a crash. Earlier releases remove it, as the list.
pub(crate) const COMPLETE_TIMES: &str = "segment-list-times.tmp";

/// An empty file in the root of a log directory whose logs have been loaded once by a release with segment lists.
pub(crate) const HAS_SEGMENT_LISTS: &str = ".has-segment-lists";

/// The files of a partition that this module names, as a shell pattern.
pub(crate) const SEGMENT_LIST_FILES: &str = "segment-list*";

pub(crate) fn start_marker_name(base: i64) -> String {
    format!("segment-list-from-{base}")
}

/// The base offset in the name of a start marker.
#[must_use]
pub fn start_marker_base(name: &str) -> Option<i64> {
    let base = name.strip_prefix("segment-list-from-")?.parse().ok()?;
    (base >= 0 && name == start_marker_name(base)).then_some(base)
}

/// Whether this is one of the [`SEGMENT_LIST_FILES`].
pub(crate) fn is_segment_list_file(name: &str) -> bool {
    name == SEGMENT_LIST || name == COMPLETE_TIMES || start_marker_base(name).is_some()
}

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

/// The base offsets in the list of a partition, whose files `read` returns by name.
pub fn listed_segment_bases<E>(read: impl FnOnce(&str) -> Result<Option<Vec<u8>>, E>) -> Result<Vec<i64>, E> {
    let listed = read(SEGMENT_LIST)?.and_then(|bytes| decode_segment_list(&bytes)).unwrap_or_default();
    Ok(listed.iter().map(|segment| segment.base).collect())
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

//! The memory maps of one segment, and how much has been read through them.

use std::sync::atomic::{AtomicBool, AtomicU32, AtomicUsize, Ordering};

use bytes::Bytes;
use parking_lot::Mutex;

use crate::disk::Map;

/// A map is due to be unmapped once its reads span this many bytes, and this many more bytes were then read through it.
pub(super) const LARGE_MAP: usize = 2 << 20;

/// The memory map of a segment's data file, and that of its offset index once the segment is sealed.
pub(crate) struct Mapped {
    pub(super) data: Bytes,
    pub(super) map: Map,
    pub(super) index: MappedIndex,
    pub(super) usage: Usage,
    /// Held during [`Segment::read_ahead`](super::Segment::read_ahead).
    pub(super) reading_ahead: Mutex<()>,
}

pub(super) enum MappedIndex {
    /// The segment was mapped while its index was in memory. It must be mapped again once the index is only in its file.
    InMemory,
    /// The segment is so small that its index has no entry.
    Empty,
    File(Map),
}

/// Statistics of the reads through one memory map.
pub(super) struct Usage {
    /// The lowest and the highest position read. This range bounds the mapped pages, however often consumers read the same records.
    pub(super) from: AtomicU32,
    pub(super) to: AtomicU32,
    /// The bytes read since `from` and `to` have been [`LARGE_MAP`] apart. The distance alone is not enough: two small reads that
    /// are far apart map only a few pages.
    pub(super) bytes: AtomicUsize,
    /// The index file was found in the page cache.
    pub(super) is_index_cached: AtomicBool,
    /// The end of the last range that was found in the page cache, and the 2-second period (`Disk::period`) of that probe. With
    /// these, a sequential reader needs only one probe for each read.
    pub(super) probed_end: AtomicU32,
    pub(super) probed_period: AtomicU32,
}

impl Usage {
    pub(super) fn new() -> Usage {
        Usage {
            from: AtomicU32::new(u32::MAX),
            to: AtomicU32::new(0),
            bytes: AtomicUsize::new(0),
            is_index_cached: AtomicBool::new(false),
            probed_end: AtomicU32::new(0),
            probed_period: AtomicU32::new(0),
        }
    }
}

impl Mapped {
    /// Whether so much was read through this map that it is due to be unmapped.
    pub(crate) fn is_large(&self) -> bool {
        self.usage.bytes.load(Ordering::Relaxed) >= LARGE_MAP
    }
}

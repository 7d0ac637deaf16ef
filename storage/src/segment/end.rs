//! A segment's end offset and size, published as one atomic word. A thread that loads it may read all bytes below that size.

use std::sync::atomic::{AtomicI64, AtomicU64, Ordering};

/// The end offset and size of a segment. Within one segment, an earlier end compares as less.
#[derive(Debug, Clone, Copy, Default, PartialEq, Eq, PartialOrd, Ord)]
pub(crate) struct End {
    /// Offset after the last record, or where the next segment begins.
    pub(crate) offset: i64,
    /// Bytes of the file that hold whole batches.
    pub(crate) size: u32,
}

/// A segment's end, which the appending thread updates while readers load it.
pub(super) struct AtomicEnd {
    /// `(end offset - base) << 32 | size`.
    word: AtomicU64,
    /// The absolute end offset, if the relative one in `word` is [`FAR`]. This happens after compaction, when the next segment
    /// begins far above this one's last record. Such a segment gets no more appends.
    far: AtomicI64,
}

/// The relative offset that marks an overflow of 32 bits. No record is this far from its segment's base offset.
const FAR: u32 = u32::MAX;

impl AtomicEnd {
    pub(super) fn new(base: i64, end: End) -> AtomicEnd {
        let published = AtomicEnd { word: AtomicU64::new(0), far: AtomicI64::new(0) };
        published.store(base, end);
        published
    }

    pub(super) fn load(&self, base: i64) -> End {
        let word = self.word.load(Ordering::Acquire);
        let relative = (word >> 32) as u32;
        let offset = if relative == FAR { self.far.load(Ordering::Acquire) } else { base + i64::from(relative) };
        End { offset, size: word as u32 }
    }

    pub(super) fn store(&self, base: i64, end: End) {
        let relative = relative(base, end.offset);
        if relative == FAR {
            self.far.store(end.offset, Ordering::Release);
        }
        self.word.store(u64::from(relative) << 32 | u64::from(end.size), Ordering::Release);
    }
}

/// Converts an offset to the relative form of the indexes. An offset that does not fit saturates to a value above every record of
/// the segment.
pub(super) fn relative(base: i64, offset: i64) -> u32 {
    u32::try_from((offset - base).max(0)).unwrap_or(FAR)
}

#[cfg(test)]
mod tests;

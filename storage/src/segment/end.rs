//! Where a segment ends, published as one word: a thread that loads it may read everything below.

use std::sync::atomic::{AtomicI64, AtomicU64, Ordering};

/// Where a segment ends. Of two ends of one segment, the earlier one is less.
#[derive(Debug, Clone, Copy, Default, PartialEq, Eq, PartialOrd, Ord)]
pub(crate) struct End {
    /// Offset after the last record, or where the next segment begins.
    pub(crate) offset: i64,
    /// Bytes of the file that hold whole batches.
    pub(crate) size: u32,
}

/// The end of a segment that may be appended to while others read.
pub(super) struct Published {
    /// `(end offset - base) << 32 | size`.
    word: AtomicU64,
    /// The end offset itself where the word says [`FAR`]. Compaction leaves such segments, of which the next one begins
    /// far above the last record; nothing is appended to them any more.
    far: AtomicI64,
}

/// So far from its base, and farther, a segment has no record.
const FAR: u32 = u32::MAX;

impl Published {
    pub(super) fn new(base: i64, end: End) -> Published {
        let published = Published { word: AtomicU64::new(0), far: AtomicI64::new(0) };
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

/// An offset as a segment's indexes have it. An offset that is too far away for them lies above every record of the
/// segment.
pub(super) fn relative(base: i64, offset: i64) -> u32 {
    u32::try_from((offset - base).max(0)).unwrap_or(FAR)
}

#[cfg(test)]
mod tests;

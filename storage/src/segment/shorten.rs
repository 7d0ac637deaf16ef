//! The indexes of a segment after a truncation, derived from the current ones instead of a scan of the segment.

use super::scan::as_storage;
use super::{End, Segment, relative};
use crate::error::StorageError;
use crate::index::{OffsetIndex, TIME_ENTRY_INTERVAL, TimeIndex};
use crate::times::{newest_of, want_time};
use crate::walk::Walker;

/// The bytes between the entries of a rebuilt index.
const REBUILT_INTERVAL: u32 = 4096;

impl Segment {
    /// The offset and time indexes of the batches below `end`, the last of which begins at `last_position`.
    ///
    /// # Errors
    /// The batches just below `end`, which are scanned (a few dozen times `interval` bytes), cannot be read or are corrupt.
    pub(crate) fn indexes_below(
        &self,
        end: End,
        last_position: u32,
        interval: u32,
    ) -> Result<(OffsetIndex, TimeIndex), StorageError> {
        let relative_end = relative(self.base, end.offset);
        // This call comes first, because it validates the index files of a sealed segment.
        let mut times = self.with_times(|times| times.below(relative_end))?;
        let encoded = match &*self.index.load() {
            Some(index) => index.encode(),
            None => self.disk.read_file(&self.path("index"))?.unwrap_or_default(),
        };
        let index = OffsetIndex::decode(&encoded, end.size);
        // An index entry that Kafka wrote may hold the last offset of several batches, some of which are truncated.
        while let Some(last) = index.last().filter(|last| last.relative_offset >= relative_end) {
            index.drop_last(last.position);
        }
        // The time index gets an entry at least every `TIME_ENTRY_INTERVAL` offset index entries if the largest timestamp has
        // grown. So only the batches of the last such interval can have a larger timestamp than its last entry. The two indexes
        // may have been built separately, so go back by one interval in bytes, and then by one in entries.
        let span = interval.max(REBUILT_INTERVAL).saturating_mul(TIME_ENTRY_INTERVAL as u32);
        let mut place = index.floor_by_position(last_position.saturating_sub(span));
        for _ in 0..TIME_ENTRY_INTERVAL {
            place = index.floor_by_position(place.position.saturating_sub(1));
        }
        // If corruption has left the list of aborted transactions incomplete, scan from the start, to verify that all of the
        // corruption is in the part that is truncated.
        let start = if self.has_partial_txns() {
            0
        } else {
            self.walk_start(self.base + i64::from(place.relative_offset))?.min(place.position)
        };
        let file = self.open_read()?;
        let mut walker = Walker::new(&file, u64::from(start), u64::from(end.size), self.base);
        while let Some(step) = walker.next(want_time).map_err(|error| as_storage(self, error))? {
            times.observe(newest_of(&step.header, step.bytes), relative(self.base, step.header.last_offset()));
        }
        Ok((index, times))
    }
}

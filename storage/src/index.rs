//! Sparse indexes of a segment, in Kafka's formats. All are rebuildable from the data.

mod offset;
mod time;
mod txn;

use crate::disk::DataFile;
use crate::error::StorageError;

pub(crate) use offset::{
    IndexEntry, OffsetIndex, ceiling_by_offset_in, entries_of, floor_by_offset_in, floor_by_offset_in_file,
    floor_by_position_in,
};
pub(crate) use time::{TimeEntry, TimeIndex};
pub use txn::AbortedTxn;
pub(crate) use txn::{TXN_LEN, collect_txns, decode_txns, encode_txns, txns_between};

/// Up to this many entries of the offset index, each may come with an entry of the time index.
const DENSE_TIME_ENTRIES: usize = 1024;
/// Beyond that, only one of this many does: a lookup by time then scans 64 KiB by default.
pub(crate) const TIME_ENTRY_INTERVAL: usize = 16;

/// Whether the last entry of this offset index comes with an entry of the time index. Both indexes of an active segment are on
/// the heap, and the time index, which only rare requests read, would take twice as much as the offset index.
pub(crate) fn is_time_entry_due(index: &OffsetIndex) -> bool {
    index.len() <= DENSE_TIME_ENTRIES || index.len().is_multiple_of(TIME_ENTRY_INTERVAL)
}

/// The last entry of an index file for which `is_below` holds. A binary search, which reads one entry at a time.
fn floor_in_file<const LEN: usize>(
    file: &DataFile,
    is_below: impl Fn(&[u8; LEN]) -> bool,
) -> Result<Option<[u8; LEN]>, StorageError> {
    let (mut low, mut high, mut found) = (0, file.len()? / LEN as u64, None);
    while low < high {
        let (middle, mut entry) = (low + (high - low) / 2, [0; LEN]);
        if file.read_at(&mut entry, middle * LEN as u64)? == LEN && is_below(&entry) {
            (low, found) = (middle + 1, Some(entry));
        } else {
            high = middle;
        }
    }
    Ok(found)
}

//! Validates the index files of a sealed segment against its data at their first use, and rebuilds them if they are missing,
//! truncated or wrong. Doing this at startup would open every segment of the broker.
//!
//! The validation cannot detect a wrong entry in the middle of an index. Each lookup therefore checks that its entry points to a
//! matching batch header, and rebuilds the index otherwise.

use jackdaw_protocol::records::Header;

use super::scan::{Scan, as_storage, scan};
use super::{Segment, relative};
use crate::disk::{DataFile, Disk, unless_full};
use crate::error::StorageError;
use crate::index::{IndexEntry, OffsetIndex, TimeEntry, TimeIndex, entries_of};
use crate::times::{newest_known, newest_of, want_time};
use crate::walk::{WalkError, Walker, Want};

/// The bytes between the entries of a rebuilt index: Kafka's default for `index.interval.bytes`.
const INTERVAL: u64 = 4096;
/// The most index intervals allowed between the last entry and the segment's end. Above 1, because the setting may have changed.
const GAP_MAX: u64 = 4;

/// Validates the index files, and returns a description of the first problem, if any.
pub(crate) fn check_indexes(disk: &Disk, segment: &Segment) -> Result<Option<String>, StorageError> {
    if segment.end().size == 0 {
        return Ok(None);
    }
    let Some(index) = disk.read_file(&segment.path("index"))? else { return doubt("the offset index is missing") };
    let Some(times) = disk.read_file(&segment.path("timeindex"))? else { return doubt("the time index is missing") };
    let Some(entries) = entries_of(&index) else { return doubt("the offset index has a partial entry") };
    let Some(times) = TimeIndex::decode(&times) else {
        return doubt("the time index has partial or unordered entries");
    };
    let (mut last, mut count) = (IndexEntry::default(), 0u64);
    for entry in entries {
        let rises = count == 0 || (last.relative_offset < entry.relative_offset && last.position < entry.position);
        if !rises || entry.position >= segment.end().size {
            return doubt("the offset index entries do not increase, or point past the end");
        }
        (last, count) = (entry, count + 1);
    }
    let file = segment.open_read()?;
    let mut walker = Walker::new(&file, u64::from(last.position), u64::from(segment.end().size), segment.base());
    let (mut passed, mut previous, mut largest) = (0, 0, -1);
    loop {
        match walker.next(want_time) {
            Ok(Some(step)) => {
                passed += previous;
                previous = step.header.size_in_bytes() as u64;
                largest = newest_of(&step.header, step.bytes).max(largest);
            }
            Ok(None) => break,
            Err(WalkError::Storage(error)) => return Err(error),
            Err(WalkError::Bad { .. }) => return doubt("the last offset index entry points to no batch"),
        }
    }
    let usual = (u64::from(last.position) / count.max(1)).max(INTERVAL);
    if passed > usual * GAP_MAX {
        return doubt("the offset index ends too early");
    }
    match times.largest() {
        None if largest >= 0 => doubt("the time index is empty"),
        Some(entry) if entry.timestamp < largest => doubt("the time index ends too early"),
        Some(entry) if !fits(segment, entry)? => doubt("the time index points to a batch with a different timestamp"),
        _ => Ok(None),
    }
}

fn doubt(what: &str) -> Result<Option<String>, StorageError> {
    Ok(Some(what.to_owned()))
}

/// Whether the batch that a time index entry points to has the entry's timestamp.
pub(crate) fn fits(segment: &Segment, entry: TimeEntry) -> Result<bool, StorageError> {
    let offset = segment.base() + i64::from(entry.relative_offset);
    let file = segment.open_read()?;
    let start = u64::from(segment.unchecked_walk_start(offset)?);
    let mut walker = Walker::new(&file, start, u64::from(segment.end().size), segment.base());
    loop {
        match walker.next(|_| Want::Header) {
            Ok(Some(step)) if step.header.last_offset() < offset => {}
            Ok(Some(step)) => {
                let (newest, time) = (newest_known(&step.header), entry.timestamp);
                let has_it = newest == time || (step.header.is_unlabelled() && newest < time);
                return Ok(step.header.base_offset() <= offset && has_it);
            }
            Ok(None) | Err(WalkError::Bad { .. }) => return Ok(false),
            Err(WalkError::Storage(error)) => return Err(error),
        }
    }
}

/// Whether a search with the time index `times` would miss a batch in the first `size` bytes. Indexes from earlier releases omit
/// the batches whose header lacks the max timestamp.
pub(super) fn lacks_batch(
    segment: &Segment,
    file: &DataFile,
    size: u32,
    times: &TimeIndex,
) -> Result<bool, StorageError> {
    let mut walker = Walker::new(file, 0, u64::from(size), segment.base());
    let mut lacks_one = false;
    while let Some(step) = walker.next(want_time).map_err(|e| as_storage(segment, e))? {
        let last = relative(segment.base(), step.header.last_offset());
        lacks_one |= times.passes_over(newest_of(&step.header, step.bytes), last);
    }
    Ok(lacks_one)
}

/// Whether an offset index entry points to a plausible batch header. Kafka's entries hold the last offset of a whole append, but
/// the position of its first batch. `left` is the number of bytes from that position to the segment's end.
pub(crate) fn leads_to_batch(base: i64, entry: IndexEntry, found: &[u8], left: usize) -> bool {
    Header::parse(found).is_ok_and(|header| {
        header.size_in_bytes() <= left
            && header.base_offset() >= base
            && header.last_offset() <= base + i64::from(entry.relative_offset)
    })
}

/// Rebuilds the index files from the data file. Batches after a corrupt one get no entries. On a full disk, returns the indexes
/// so that the caller keeps them in memory.
pub(crate) fn rebuild_indexes(
    disk: &Disk,
    segment: &Segment,
    why: &str,
) -> Result<Option<(OffsetIndex, TimeIndex)>, StorageError> {
    let scan = scan(&segment.open_read()?, segment.base(), segment.end().size, i64::MAX, INTERVAL, |_| {})?;
    store_indexes(disk, segment, scan, why)
}

/// The second half of [`rebuild_indexes`], for a caller that has scanned the segment.
pub(super) fn store_indexes(
    disk: &Disk,
    segment: &Segment,
    scan: Scan,
    why: &str,
) -> Result<Option<(OffsetIndex, TimeIndex)>, StorageError> {
    let Scan { index, mut times, bad, .. } = scan;
    times.mark();
    let has_txns = segment.has_txns();
    let write = || {
        // Write the `.aborts` flag first: if a segment has an offset index but no flag, startup takes a missing `.txnindex` to
        // mean that nothing was aborted.
        if has_txns {
            segment.write_abort_flag()?;
        }
        let written = disk.write_file(&segment.path("index"), &index.encode());
        written.and_then(|()| disk.write_file(&segment.path("timeindex"), &times.encode()))
    };
    let Some(written) = segment.while_named(write) else { return Ok(None) };
    tracing::warn!(path = %segment.path("index").display(), why, "indexes rebuilt");
    if let Some((position, reason)) = bad {
        let error = as_storage(segment, WalkError::Bad { position, reason });
        tracing::error!(path = %segment.path("log").display(), %error, "a segment is corrupt");
    }
    Ok(if unless_full(written)? { None } else { Some((index, times)) })
}

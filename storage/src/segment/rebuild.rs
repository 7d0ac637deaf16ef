//! The index files of a sealed segment, checked against its data at their first use, and rebuilt where they are missing,
//! short or wrong. Not at the start: a broker of many segments would open every one of them.
//!
//! Damage that no check at first use can see (one entry in the middle that points elsewhere) is found by the lookup
//! that meets it: an entry leads to the header of a batch that it fits, or the index is rebuilt.

use jackdaw_protocol::records::Header;

use super::scan::{Scan, as_storage, scan};
use super::{Segment, relative};
use crate::disk::{DataFile, Disk, unless_full};
use crate::error::StorageError;
use crate::index::{OffsetIndex, Place, TimeEntry, TimeIndex, entries_of};
use crate::times::{newest_known, newest_of, want_time};
use crate::walk::{WalkError, Walker, Want};

/// An index is rebuilt with an entry for about so many bytes: Kafka's default of `index.interval.bytes`.
const INTERVAL: u64 = 4096;
/// From the last entry to the end may be so many intervals: the interval may have been changed meanwhile.
const GAP_MAX: u64 = 4;

/// Checks the index files; what is wrong with them, if something is.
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
    let (mut last, mut count) = (Place::default(), 0u64);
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

/// Whether the batch that an entry of the time index names has the time it says.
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

/// Whether a search by `times` would pass over a batch in the first `size` bytes. Earlier versions left those out whose
/// header does not name their largest time.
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

/// Whether an entry of an offset index leads to the header of a batch that it may name. Kafka's entries name the last
/// offset of everything appended at once, of which the batch is the first. `left`: bytes from there to the segment's end.
pub(crate) fn leads_to_batch(base: i64, entry: Place, found: &[u8], left: usize) -> bool {
    Header::parse(found).is_ok_and(|header| {
        header.size_in_bytes() <= left
            && header.base_offset() >= base
            && header.last_offset() <= base + i64::from(entry.relative_offset)
    })
}

/// Makes the index files again from the data. They have no entries for batches behind damage in the data. On a full disk
/// they are given back, to be kept in memory.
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
        // First: with an offset index and no flag, startup takes a missing `.txnindex` for an empty one.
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

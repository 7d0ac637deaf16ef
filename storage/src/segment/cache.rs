//! A segment's use of the page cache: whether a read would wait for the disk, and when its memory map is due to be unmapped.
//!
//! Each page that is read through a map takes a page table entry (2 MiB for each GiB) and counts as resident in the process.
//! Reads only count their bytes. A periodic task unmaps large maps, because `MADV_DONTNEED` frees page tables only on recent
//! kernels.

use std::ops::Range;
use std::sync::Arc;
use std::sync::atomic::Ordering;

use super::mapped::{LARGE_MAP, Mapped, MappedIndex};
use super::{Segment, relative};
use crate::disk::{Map, Work, advice_steps, in_pieces};
use crate::index::{ceiling_by_offset_in, floor_by_offset_in};

/// One page fault maps at least this many bytes of cached pages.
const FAULT_AROUND: usize = 64 << 10;
/// The number of steps in which a range is probed for residency. A few suffice: the kernel reads and evicts long runs of pages.
const PROBE_STEPS: usize = 4;
/// The most bytes between index entries that count as part of a read. Only a very sparse or corrupt index has more.
const INDEX_GAP_MAX: usize = 8 << 20;
/// The device drains between two reads ahead, so each is several windows long, within these bytes.
const READ_AHEAD_WINDOWS: u64 = 8;
const READ_AHEAD: Range<u64> = 2 << 20..64 << 20;

impl Segment {
    /// Counts a read of the bytes `start..stop`. No system call, and no write to memory that other segments share.
    pub(super) fn note_read(&self, mapped: &Mapped, start: u32, stop: u32) {
        let usage = &mapped.usage;
        let (from, to) = (usage.from.load(Ordering::Relaxed), usage.to.load(Ordering::Relaxed));
        if start < from {
            usage.from.fetch_min(start, Ordering::Relaxed);
        }
        if stop > to {
            usage.to.fetch_max(stop, Ordering::Relaxed);
        }
        if ((to.max(stop) - from.min(start)) as usize) < LARGE_MAP || mapped.is_large() {
            return;
        }
        usage.bytes.fetch_add(FAULT_AROUND.max((stop - start) as usize), Ordering::Relaxed);
        if mapped.is_large() {
            self.disk.has_large_maps.store(true, Ordering::Release);
        }
    }

    /// Whether a read of `max_bytes` at `offset` would probably wait for the disk.
    pub(crate) fn is_cold(&self, offset: i64, max_bytes: usize) -> bool {
        if self.is_sealed() && !self.indexes_checked.load(Ordering::Acquire) {
            return true; // the first read validates the index files, and may rebuild them
        }
        if offset >= self.file_end().offset {
            return false;
        }
        // If mapping fails, the read itself reports the error.
        let Ok(mapped) = self.map() else { return false };
        if let MappedIndex::File(index) = &mapped.index
            && !mapped.usage.is_index_cached.load(Ordering::Relaxed)
        {
            if !seems_cached(index, 0..index.as_ref().len()) {
                return true;
            }
            mapped.usage.is_index_cached.store(true, Ordering::Relaxed);
        }
        let (range, usage) = (self.range_of_read(&mapped, offset, max_bytes), &mapped.usage);
        let period = self.disk.period.load(Ordering::Relaxed);
        let probed_end = usage.probed_end.load(Ordering::Relaxed) as usize;
        // If this read continues the previous one, probe only the end of its range. The previous probe has just found the start
        // cached, and the kernel evicts the start of a range before the rest.
        let continues =
            usage.probed_period.load(Ordering::Relaxed) == period && (range.start + 1..range.end).contains(&probed_end);
        let is_cached =
            if continues { mapped.map.is_cached(range.end - 1) } else { seems_cached(&mapped.map, range.clone()) };
        usage.probed_end.store(if is_cached { range.end as u32 } else { 0 }, Ordering::Relaxed);
        usage.probed_period.store(period, Ordering::Relaxed);
        !is_cached
    }

    /// Reads in all pages that [`Segment::is_cold`] checks. Blocks for the disk. A read error takes the directory offline.
    pub(crate) fn populate(&self, offset: i64, max_bytes: usize) {
        let Some(_active) = self.begin_read() else { return };
        let _running = self.disk.operations.begin();
        let Ok(mapped) = self.map() else { return };
        if let MappedIndex::File(index) = &mapped.index
            && !mapped.usage.is_index_cached.load(Ordering::Relaxed)
        {
            index.populate(0, index.as_ref().len());
        }
        let range = self.range_of_read(&mapped, offset, max_bytes);
        mapped.map.populate(range.start, range.len());
        // The next read returns the error.
        let _ = self.disk.check_maps();
    }

    /// Loads the records that [`Segment::is_cold`] checks, in pieces with permits. Blocks for the disk.
    pub(crate) fn load(&self, offset: i64, max_bytes: usize, work: Work, topic: &str) {
        let Some((mapped, range)) = self.map_for_read(offset, max_bytes) else { return };
        // A read ahead may have the same pages in flight.
        drop(mapped.reading_ahead.lock());
        // The previous load has usually covered the start.
        if let Some(start) = start_of_cold(&mapped.map, range.clone()) {
            self.load_range(&mapped, start..range.end, work, topic);
        }
    }

    /// Loads what follows that read, if the records before it are cached, as they are in a replay. The reader then takes these
    /// records while the next ones are loaded, so the disk does not wait for its requests. Blocks for the disk.
    pub(crate) fn read_ahead(&self, offset: i64, max_bytes: usize, work: Work, topic: &str) {
        let Some((pacer, (mapped, read))) = self.disk.pacer().zip(self.map_for_read(offset, max_bytes)) else { return };
        if read.start.checked_sub(FAULT_AROUND).is_none_or(|before| !mapped.map.is_cached(before)) {
            return;
        }
        let Some(_only_reader) = mapped.reading_ahead.try_lock() else { return };
        let bytes = (READ_AHEAD_WINDOWS * pacer.window()).clamp(READ_AHEAD.start, READ_AHEAD.end) as usize;
        let size = (self.file_end().size as usize).min(mapped.data.len());
        if let Some(start) = start_of_cold(&mapped.map, read.end..size.min(read.end + bytes)) {
            self.load_range(&mapped, start..size.min(start + bytes), work, topic);
        }
    }

    fn map_for_read(&self, offset: i64, max_bytes: usize) -> Option<(Arc<Mapped>, Range<usize>)> {
        let mapped = self.disk.pacer().and_then(|_| self.map().ok())?;
        let _active = self.begin_read()?;
        let _running = self.disk.operations.begin();
        let range = self.range_of_read(&mapped, offset, max_bytes);
        Some((mapped, range))
    }

    fn load_range(&self, mapped: &Mapped, range: Range<usize>, work: Work, topic: &str) {
        let Some(pacer) = self.disk.pacer() else { return };
        let read = |piece: Range<u64>, step: fn(&Map, usize, usize)| {
            // A truncation may have shortened the file during the wait.
            let Some(_active) = self.begin_read().filter(|_| piece.end <= self.file_end().size.into()) else { return };
            let _running = self.disk.operations.begin();
            advice_steps(piece).for_each(|(start, len)| step(&mapped.map, start as usize, len as usize));
        };
        let range = range.start as u64..range.end as u64;
        in_pieces(
            (&**pacer, work, topic),
            range,
            |piece| read(piece, Map::request),
            |piece| read(piece, Map::populate),
        );
    }

    /// The byte range that a read of `max_bytes` at `offset` may touch, estimated from the index alone. The read scans the
    /// headers from the entry below `offset`, and its first batch begins at or below the next entry.
    fn range_of_read(&self, mapped: &Mapped, offset: i64, max_bytes: usize) -> Range<usize> {
        let target = relative(self.base, offset);
        let (floor, ceiling) = match (&*self.index.load(), &mapped.index) {
            (Some(index), _) => (index.floor_by_offset(target), index.ceiling_by_offset(target)),
            (None, MappedIndex::File(index)) => {
                (floor_by_offset_in(index.as_ref(), target), ceiling_by_offset_in(index.as_ref(), target))
            }
            (None, MappedIndex::Empty) => Default::default(),
            (None, MappedIndex::InMemory) => return 0..0, // the segment was sealed concurrently
        };
        let size = (self.file_end().size as usize).min(mapped.data.len());
        let from = (floor.position as usize).min(size);
        let first = ceiling.map_or(size, |place| place.position as usize).clamp(from, from + INDEX_GAP_MAX);
        from..first.saturating_add(max_bytes.max(1)).min(size)
    }
}

/// Checks both ends of the range, and a few pages in between.
fn seems_cached(map: &Map, range: Range<usize>) -> bool {
    let step = range.len().div_ceil(PROBE_STEPS).max(FAULT_AROUND);
    let last = range.clone().next_back();
    last.into_iter().chain(range.step_by(step)).all(|position| map.is_cached(position))
}

/// A position at or shortly before the first page of the range that is not cached.
fn start_of_cold(map: &Map, range: Range<usize>) -> Option<usize> {
    let mut probed = range.clone().step_by(FAULT_AROUND).chain(range.clone().next_back());
    probed.find(|at| !map.is_cached(*at)).map(|cold| cold.saturating_sub(FAULT_AROUND).max(range.start))
}

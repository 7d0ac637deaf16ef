//! One segment of a log: a data file and its indexes. A segment has no references to other segments.
//!
//! A segment's end is one atomic word (relative end offset and size), which is *published* after the bytes below it were written.
//! A thread that loads it may read those bytes without the append lock, from the memory map or from the tail buffer.
//!
//! The map is read-only, and is never used for bytes that are above the published end or only in the tail buffer. Only
//! [`Segment::remove`] and [`Segment::remove_replaced`] remove segment files: they are renamed to `.deleted` at once, and
//! unlinked `file.delete.delay.ms` later.

use std::path::{Path, PathBuf};
use std::sync::atomic::{AtomicBool, AtomicU32, Ordering};
use std::sync::{Arc, OnceLock};

use arc_swap::ArcSwapOption;
use bytes::Bytes;
use jackdaw_protocol::records::Header;
use parking_lot::Mutex;

use crate::disk::{DataFile, Disk, Map, Slot, What, Work};
use crate::error::StorageError;
use crate::index::{
    AbortedTxn, IndexEntry, OffsetIndex, TimeIndex, floor_by_offset_in, floor_by_position_in, is_time_entry_due,
};
use crate::names::{ABORT_FLAG, SEGMENT_FILES, deleted_path, file_name};

mod age;
mod arrival;
mod buffered;
mod cache;
mod end;
mod headers;
mod indexes;
mod mapped;
pub(crate) mod order;
mod readers;
mod rebuild;
pub(crate) mod recovery_snapshot;
pub(crate) mod scan;
mod shorten;
pub(crate) mod snapshots;
pub(crate) mod tail_buffer;
mod txns;
mod unmapped;

use age::TimestampCache;
use arrival::CopiedArrival;
pub(crate) use end::End;
use end::{AtomicEnd, relative};
use headers::Headers;
pub(crate) use mapped::Mapped;
use mapped::{MappedIndex, Usage};
pub(crate) use readers::ExclusiveTail;
use readers::Readers;
pub use readers::SENDFILE_MIN;
pub use tail_buffer::BufferBudget;
use tail_buffer::TailBuffer;
use txns::Txns;

/// Whole batches found in a segment.
pub(crate) struct FoundBatches {
    pub(crate) bytes: Bytes,
    pub(crate) first_offset: i64,
    /// The position of `bytes` in the segment file.
    position: u32,
    /// Whether `bytes` is a slice of the memory map rather than a copy.
    is_mapped: bool,
}

pub(crate) struct Segment {
    base: i64,
    dir: Arc<Path>,
    disk: Arc<Disk>,
    /// The length of the memory map while the segment is active. Appends never exceed it.
    capacity: AtomicU32,
    end: AtomicEnd,
    readers: Readers,
    /// `mapped`, `file` and `buffer` are allocated at first use, because most partitions are idle.
    mapped: OnceLock<Arc<Slot<Mapped>>>,
    file: OnceLock<Arc<Slot<DataFile>>>,
    buffer: OnceLock<Arc<TailBuffer>>,
    /// The offset index of an active segment. A sealed segment normally has it only in the `.index` file.
    index: ArcSwapOption<OffsetIndex>,
    /// The time index of an active segment. That of a sealed segment is loaded on demand.
    times: Mutex<Option<TimeIndex>>,
    /// Whether the time index is known to cover every batch.
    knows_times: AtomicBool,
    /// Held while the time index is checked for completeness.
    finding_times: Mutex<()>,
    /// The time index was completed in memory, and its file is still incomplete. Changes only under the `times` lock.
    completed_in_memory: AtomicBool,
    /// The aborted transactions whose marker is in this segment.
    txns: Mutex<Txns>,
    sealed: AtomicBool,
    /// The index files were written or checked since startup.
    indexes_checked: AtomicBool,
    age: Mutex<TimestampCache>,
    copied_arrival: CopiedArrival,
    /// The segment's files were replaced or removed, so it must not open any file by name.
    gone: AtomicBool,
    /// Held while `gone` is set, and while the index files are rebuilt.
    names: Mutex<()>,
    /// Whether the segment's key sketch file exists.
    sketched: AtomicBool,
}

fn clear<T>(place: &OnceLock<Arc<Slot<T>>>) {
    if let Some(slot) = place.get() {
        slot.clear();
    }
}

impl Segment {
    /// Creates an active segment, whose indexes are in memory.
    pub(crate) fn active(
        disk: Arc<Disk>,
        dir: Arc<Path>,
        base: i64,
        capacity: u32,
        end: End,
        (index, times, txns): (OffsetIndex, TimeIndex, Vec<AbortedTxn>),
    ) -> Segment {
        Segment {
            base,
            dir,
            disk,
            capacity: AtomicU32::new(capacity.max(end.size).max(1)),
            end: AtomicEnd::new(base, end),
            readers: Readers::default(),
            mapped: OnceLock::new(),
            file: OnceLock::new(),
            buffer: OnceLock::new(),
            index: ArcSwapOption::from_pointee(index),
            times: Mutex::new(Some(times)),
            knows_times: AtomicBool::new(end.size == 0),
            finding_times: Mutex::new(()),
            completed_in_memory: AtomicBool::new(false),
            txns: Mutex::new(Txns::InMemory(txns)),
            sealed: AtomicBool::new(false),
            indexes_checked: AtomicBool::new(false),
            age: Mutex::default(),
            copied_arrival: CopiedArrival::default(),
            gone: AtomicBool::new(false),
            names: Mutex::new(()),
            sketched: AtomicBool::new(false),
        }
    }

    /// A sealed segment, whose indexes are files.
    pub(crate) fn sealed(disk: Arc<Disk>, dir: Arc<Path>, base: i64, end: End, has_txns: bool) -> Segment {
        let segment = Segment::active(disk, dir, base, end.size, end, Default::default());
        segment.index.store(None);
        *segment.times.lock() = None;
        if has_txns {
            *segment.txns.lock() = Txns::Unchecked;
        }
        segment.sealed.store(true, Ordering::Release);
        segment
    }

    /// Returns a copy of this segment for use after its partition directory was renamed to `dir`.
    pub(crate) fn in_directory(&self, dir: Arc<Path>) -> Result<Segment, StorageError> {
        let (disk, end) = (Arc::clone(&self.disk), self.end());
        let knows_times = self.leaves_complete_times();
        let segment = if self.sealed.load(Ordering::Acquire) {
            Segment::sealed(disk, dir, self.base, end, self.has_txns())
        } else {
            let index = self.index.load().as_ref().map(|index| OffsetIndex::decode(&index.encode(), end.size));
            let times = self.with_times(|times| times.clone())?;
            let txns = self.txns_in_memory().unwrap_or_default();
            Segment::active(disk, dir, self.base, self.capacity(), end, (index.unwrap_or_default(), times, txns))
        };
        if knows_times {
            segment.set_knows_times();
        }
        Ok(segment)
    }

    pub(crate) fn base(&self) -> i64 {
        self.base
    }

    pub(crate) fn capacity(&self) -> u32 {
        self.capacity.load(Ordering::Acquire)
    }

    /// Applies a changed `segment.bytes` while the segment is empty, and so not mapped yet.
    pub(crate) fn set_capacity(&self, capacity: u32) {
        if self.end().size == 0 {
            self.capacity.store(capacity.max(1), Ordering::Release);
        }
    }

    pub(crate) fn end(&self) -> End {
        self.end.load(self.base)
    }

    /// Publishes a new segment end, which makes the batches below it visible to readers.
    pub(crate) fn publish(&self, end: End) {
        debug_assert!(end.size >= self.end().size, "readers may hold bytes above the new size {}", end.size);
        self.end.store(self.base, end);
    }

    pub(crate) fn path(&self, suffix: &str) -> PathBuf {
        self.dir.join(file_name(self.base, suffix))
    }

    /// Returns the data file for appends and syncs, and opens it if necessary.
    pub(crate) fn data_file(&self) -> Result<Arc<DataFile>, StorageError> {
        if let Some(file) = self.file.get().and_then(|slot| slot.get()) {
            return Ok(file);
        }
        let file = self.disk.open_data(&self.path("log"), false)?;
        if self.gone.load(Ordering::SeqCst) {
            return Err(self.gone_error());
        }
        Ok(self.disk.files.admit(self.file.get_or_init(Slot::empty), Arc::new(file)))
    }

    /// Returns the open data file, or else a temporary descriptor. The temporary one is not cached, because the segment may have
    /// rolled, and then needs no open file.
    pub(crate) fn borrow_file(&self) -> Result<Arc<DataFile>, StorageError> {
        self.file.get().and_then(|slot| slot.get()).map_or_else(|| self.open_file().map(Arc::new), Ok)
    }

    /// Caches the descriptor of a newly created data file.
    pub(crate) fn adopt_file(&self, file: DataFile) {
        self.disk.files.admit(self.file.get_or_init(Slot::empty), Arc::new(file));
    }

    /// [`Segment::data_file`], which stays open until [`Segment::unpin_file`], so that no write-back error can be missed.
    pub(crate) fn file_for_write(&self) -> Result<Arc<DataFile>, StorageError> {
        self.file.get_or_init(Slot::empty).pin(true);
        self.data_file()
    }

    /// The data file, if it was written since its last sync.
    pub(crate) fn dirty_file(&self) -> Option<Arc<DataFile>> {
        self.file.get().filter(|slot| slot.is_pinned())?.get()
    }

    /// Allows the data file to be closed. To be called once all of its bytes are synced.
    pub(crate) fn unpin_file(&self) {
        self.file.get().into_iter().for_each(|slot| slot.pin(false));
    }

    /// Closes the data file. If it is opened again, it can be evicted.
    pub(crate) fn close_file(&self) {
        clear(&self.file);
        self.unpin_file();
    }

    /// Opens a separate descriptor of the data file for `pread`. Its reads include the batches in the tail buffer.
    pub(crate) fn open_read(&self) -> Result<DataFile, StorageError> {
        let file = self.open_file()?;
        let may_be_buffered = !self.is_sealed() && self.disk.buffer_budget.get().is_some();
        Ok(if may_be_buffered { file.with_overlay(Arc::<TailBuffer>::clone(self.buffer())) } else { file })
    }

    /// [`Segment::open_read`] for `work` that reads the segment from front to back.
    pub(crate) fn open_paced(&self, work: Work, topic: &Arc<str>) -> Result<DataFile, StorageError> {
        Ok(self.open_read()?.paced(&self.disk, (work, topic), self.end().size.into()))
    }

    fn open_file(&self) -> Result<DataFile, StorageError> {
        let file = self.disk.open_read(&self.path("log"))?;
        // If `gone` is still false, the file was opened before its name was reused, because `retire` precedes any reuse.
        if self.gone.load(Ordering::SeqCst) {
            return Err(self.gone_error());
        }
        Ok(file)
    }

    /// Marks the segment as gone, which must precede the replacement or removal of its files. Existing slices stay readable,
    /// because their map outlives the file name. Waits for [`Segment::while_named`].
    pub(crate) fn retire(&self) {
        let names = self.names.lock();
        self.gone.store(true, Ordering::SeqCst);
        drop(names);
        clear(&self.file);
        clear(&self.mapped);
    }

    pub(crate) fn disk(&self) -> &Disk {
        &self.disk
    }

    pub(crate) fn is_sketched(&self) -> bool {
        self.sketched.load(Ordering::Relaxed)
    }

    pub(crate) fn set_sketched(&self, is_there: bool) {
        self.sketched.store(is_there, Ordering::Relaxed);
    }

    pub(crate) fn is_gone(&self) -> bool {
        self.gone.load(Ordering::SeqCst)
    }

    /// Runs `write` while this segment owns its file names; `None` if it is retired. `write` must be short, because appends may
    /// wait for it.
    fn while_named<T>(&self, write: impl FnOnce() -> T) -> Option<T> {
        let _names = self.names.lock();
        (!self.is_gone()).then(write)
    }

    fn gone_error(&self) -> StorageError {
        StorageError::io("open", &self.path("log"), std::io::ErrorKind::NotFound.into())
    }

    /// Maps the segment; fails if the directory is offline. Bytes read through the map are valid only if [`Disk::check_maps`]
    /// succeeds afterwards.
    fn map(&self) -> Result<Arc<Mapped>, StorageError> {
        self.disk.check_online()?;
        if let Some(mapped) = self.mapped.get().and_then(|slot| slot.get()) {
            return Ok(mapped);
        }
        let sealed = self.sealed.load(Ordering::Acquire);
        let file = self.open_file()?;
        let len = if sealed { self.end().size } else { self.capacity() };
        let path = file.path();
        let map = Map::new(&file, len.max(1) as usize, Arc::downgrade(&self.disk))
            .map_err(|e| StorageError::io("map", path, e))?;
        let index = if !sealed { MappedIndex::InMemory } else { self.map_index()? };
        let mapped = Mapped { data: map.to_bytes(), map, index, usage: Usage::new(), reading_ahead: Mutex::default() };
        Ok(self.disk.maps.admit(self.mapped.get_or_init(Slot::empty), Arc::new(mapped)))
    }

    /// [`Segment::read`] through the memory map. The data file must contain everything below `end`.
    #[inline]
    fn read_mapped(
        &self,
        offset: i64,
        max_bytes: usize,
        at_least_one: bool,
        upper_bound: i64,
        end: End,
    ) -> Result<Option<FoundBatches>, StorageError> {
        if offset >= end.offset || end.size == 0 {
            return Ok(None);
        }
        let (target, headers) = (relative(self.base, offset), &mut Headers::new(max_bytes));
        let (mapped, mut start) =
            self.lookup(headers, end, |i| i.floor_by_offset(target), |bytes| floor_by_offset_in(bytes, target))?;
        let mut next = self.base;
        let (first_offset, first_last, first_size) = loop {
            if start >= end.size {
                return self.check_gap(offset, end).map(|()| None);
            }
            let header = self.header_at(headers, &mapped, start, end).and_then(|header| {
                self.check_order(&header, start, next, end)?;
                Ok(header)
            });
            let header = match header {
                Ok(header) => header,
                Err(error) => {
                    // The batch that holds the offset may be the first intact one after the corrupt bytes.
                    start = self.place_behind(&mapped, start, target, end).ok_or(error)?;
                    continue;
                }
            };
            if header.last_offset() >= offset {
                break (header.base_offset(), header.last_offset(), header.size_in_bytes());
            }
            next = header.last_offset() + 1;
            start += header.size_in_bytes() as u32;
        };
        if first_offset != next {
            self.check_successor(headers, &mapped, start + first_size as u32, first_last, end)?;
            if first_offset > offset {
                self.check_gap(offset, end)?;
            }
        }
        if first_last >= upper_bound || (first_size > max_bytes && !at_least_one) {
            self.note_read(&mapped, start, start);
            return Ok(Some(FoundBatches {
                bytes: Bytes::new(),
                first_offset: offset,
                position: start,
                is_mapped: true,
            }));
        }
        let limit = u64::from(start) + max_bytes.max(first_size) as u64;
        let stop = if upper_bound >= end.offset && limit >= u64::from(end.size) {
            end.size
        } else {
            self.stop_of_range(headers, &mapped, start, limit.min(u64::from(end.size)) as u32, upper_bound, end)?
        };
        let bytes = mapped.data.slice(start as usize..stop as usize);
        self.note_read(&mapped, start, stop);
        Ok(Some(FoundBatches { bytes, first_offset, position: start, is_mapped: true }))
    }

    /// End of the last whole batch that ends at or below `limit` and is below `upper_bound`.
    fn stop_of_range(
        &self,
        headers: &mut Headers,
        mapped: &Mapped,
        start: u32,
        limit: u32,
        upper_bound: i64,
        end: End,
    ) -> Result<u32, StorageError> {
        // Search below `end.size`: a concurrent append may already have indexed the batch that begins there.
        let last = limit.min(end.size - 1);
        let (_, mut stop) =
            self.lookup(headers, end, |i| i.floor_by_position(last), |bytes| floor_by_position_in(bytes, last))?;
        if upper_bound < end.offset {
            let last = relative(self.base, upper_bound - 1);
            let (_, below) =
                self.lookup(headers, end, |i| i.floor_by_offset(last), |bytes| floor_by_offset_in(bytes, last))?;
            stop = stop.min(below);
        }
        stop = stop.max(start);
        while stop < limit {
            // Corruption ends the range, and a read that begins there reports it. The first batch is already checked.
            let Ok(header) = self.header_at(headers, mapped, stop, end) else { break };
            let next = u64::from(stop) + header.size_in_bytes() as u64;
            if next > u64::from(limit) || header.last_offset() >= upper_bound {
                break;
            }
            stop = next as u32;
        }
        Ok(stop)
    }

    fn header_at<'a>(
        &self,
        headers: &'a mut Headers,
        mapped: &'a Mapped,
        position: u32,
        end: End,
    ) -> Result<Header<'a>, StorageError> {
        let bytes = headers.at(mapped, position, end.size);
        let header = Header::parse(bytes).map_err(|e| self.corrupt(u64::from(position), &e.to_string()))?;
        if header.size_in_bytes() > (end.size - position) as usize {
            return Err(self.corrupt(u64::from(position), "a batch extends past the end of the segment"));
        }
        Ok(header)
    }

    pub(crate) fn corrupt(&self, position: u64, reason: &str) -> StorageError {
        StorageError::Corrupt { path: Arc::from(self.path("log")), position, reason: Arc::from(reason) }
    }

    /// Records an appended batch in the indexes. The caller decides whether an index entry is due.
    pub(crate) fn note(&self, times: &mut TimeIndex, place: IndexEntry, max_timestamp: i64, add_entry: bool) {
        times.observe(max_timestamp, place.relative_offset);
        if add_entry {
            let index = self.index.load();
            if let Some(index) = &*index {
                debug_assert!(
                    index.last().is_none_or(|last| last.position < place.position),
                    "the index already covers position {}",
                    place.position
                );
                index.push(place);
            }
            if index.as_deref().is_none_or(is_time_entry_due) {
                times.mark();
            }
        }
    }

    pub(crate) fn index_bytes(&self) -> usize {
        self.index.load().as_ref().map_or(0, |index| index.len() * 8)
    }

    /// Encodes the offset index and the time index; `None` if the segment is sealed or has aborted transactions.
    pub(crate) fn encoded_indexes(&self) -> Option<(Vec<u8>, Vec<u8>)> {
        let index = self.index.load();
        let times = self.times.lock();
        if self.has_txns() {
            return None;
        }
        Some((index.as_ref()?.encode(), times.as_ref()?.encode()))
    }

    /// Writes the index files and frees the preallocated blocks beyond the segment's end, without a sync.
    pub(crate) fn write_indexes(&self) -> Result<(), StorageError> {
        self.write_index_files()?;
        self.data_file()?.set_len(&self.disk, u64::from(self.end().size))
    }

    pub(crate) fn write_index_files(&self) -> Result<(), StorageError> {
        if let Some(index) = &*self.index.load() {
            self.disk.write_file(&self.path("index"), &index.encode())?;
            let times = self.with_times(|times| {
                times.mark();
                self.completed_in_memory.store(false, Ordering::Release);
                times.encode()
            })?;
            self.disk.write_file(&self.path("timeindex"), &times)?;
            self.write_txns()?;
        }
        Ok(())
    }

    /// Whether the index files are written. Until then, no other segment with the same file names may replace this one.
    pub(crate) fn is_sealed(&self) -> bool {
        self.sealed.load(Ordering::Acquire)
    }

    /// Seals the segment after its last append: writes the indexes to their files, and frees their memory.
    pub(crate) fn seal(&self) -> Result<(), StorageError> {
        self.write_indexes()?;
        self.mark_sealed();
        Ok(())
    }

    /// The second half of [`Segment::seal`], once the index files are written.
    pub(crate) fn mark_sealed(&self) {
        self.indexes_checked.store(true, Ordering::Release);
        self.sealed.store(true, Ordering::Release);
        clear(&self.mapped); // the next map has the file's length, and includes the index
        self.index.store(None);
        self.release_txns();
        let mut times = self.times.lock();
        let largest = times.take().and_then(|times| times.largest());
        if self.completed_in_memory.swap(false, Ordering::AcqRel) {
            self.knows_times.store(false, Ordering::Release); // the time index was completed in memory after its file was written
        } else {
            self.age.lock().last_entry = largest.map(Some);
        }
        if let Some(largest) = largest {
            self.age.lock().newest = Some((self.end().size, largest.timestamp));
        }
    }

    /// Syncs the index files.
    pub(crate) fn sync_indexes(&self) -> Result<(), StorageError> {
        self.disk.sync_path(&self.path("index"))?;
        self.disk.sync_path(&self.path("timeindex"))?;
        self.disk.sync_path(&self.path("txnindex"))
    }

    /// Removes the segment's files because another segment replaces it. The data file is removed first, because startup ignores
    /// the other files without it. They are unlinked later, as after [`Segment::remove`].
    pub(crate) fn remove_replaced(&self, keep_snapshot: bool, delay_ms: i64) -> Result<(), StorageError> {
        self.retire();
        for suffix in SEGMENT_FILES.into_iter().filter(|suffix| *suffix != "snapshot" || !keep_snapshot) {
            let path = self.path(suffix);
            let waiting = self.disk.set_deleted(&path, &deleted_path(&self.dir, self.base, suffix));
            // If the rename failed, unlink the file at once.
            waiting.or_else(|_| self.disk.remove_file(&path))?;
        }
        self.disk.remove_file(&self.path("keys"))?;
        self.disk.remove_file(&self.path(ABORT_FLAG))?;
        self.disk.trash.add(What::Segment { dir: Arc::clone(&self.dir), base: self.base }, delay_ms);
        Ok(())
    }

    /// The size of the segment's file with this suffix; 0 if the file is missing.
    pub(crate) fn file_len(&self, suffix: &str) -> u64 {
        self.disk.open_read(&self.path(suffix)).and_then(|file| file.len()).unwrap_or(0)
    }

    /// Renames the segment's files to `.deleted`; [`crate::LogDir::purge`] unlinks them after `delay_ms`.
    pub(crate) fn remove(&self, delay_ms: i64) -> Result<(), StorageError> {
        self.retire();
        // The data file is renamed first, because startup ignores the other files without it.
        for suffix in SEGMENT_FILES {
            self.disk.set_deleted(&self.path(suffix), &deleted_path(&self.dir, self.base, suffix))?;
        }
        // These files can be rebuilt, so they are unlinked without the delay.
        self.disk.remove_file(&self.path("keys"))?;
        self.disk.remove_file(&self.path(ABORT_FLAG))?;
        self.disk.trash.add(What::Segment { dir: Arc::clone(&self.dir), base: self.base }, delay_ms);
        Ok(())
    }
}

//! Lookups in a segment's indexes. They are in memory while the segment is active, and afterwards in files, which are validated.

use std::sync::Arc;
use std::sync::atomic::Ordering;

use jackdaw_protocol::records::{HEADER_LEN, Header};

use super::rebuild::{check_indexes, fits, lacks_batch, leads_to_batch, rebuild_indexes};
use super::scan::scan_headers;
use super::{End, Headers, Mapped, MappedIndex, Segment, clear, relative};
use crate::disk::{DataFile, Map};
use crate::error::StorageError;
use crate::index::{IndexEntry, OffsetIndex, TimeEntry, TimeIndex, floor_by_offset_in_file};

impl Segment {
    pub(super) fn map_index(&self) -> Result<MappedIndex, StorageError> {
        self.ensure_indexes()?;
        let Some(file) = self.open_index("index")? else { return Ok(MappedIndex::Empty) };
        let len = file.len()? as usize;
        if len == 0 {
            return Ok(MappedIndex::Empty);
        }
        let map =
            Map::new(&file, len, Arc::downgrade(&self.disk)).map_err(|e| StorageError::io("map", file.path(), e))?;
        Ok(MappedIndex::File(map))
    }

    /// `None` if the segment has no file with this suffix.
    fn open_index(&self, suffix: &str) -> Result<Option<DataFile>, StorageError> {
        match self.disk.open_read(&self.path(suffix)) {
            Err(error) if error.io_kind() == Some(std::io::ErrorKind::NotFound) => Ok(None),
            opened => opened.map(Some),
        }
    }

    /// Searches the offset index with `in_memory` or `in_file`, and returns the segment's map and the position found. Rebuilds
    /// the index if the entry points to no batch.
    pub(super) fn lookup(
        &self,
        headers: &mut Headers,
        End { size, .. }: End,
        in_memory: impl Fn(&OffsetIndex) -> IndexEntry,
        in_file: impl Fn(&[u8]) -> IndexEntry,
    ) -> Result<(Arc<Mapped>, u32), StorageError> {
        let mut rebuilt = false;
        loop {
            let memory = self.index.load();
            let mapped = self.map()?;
            let place = match (&*memory, &mapped.index) {
                (Some(index), _) => in_memory(index),
                (None, MappedIndex::File(map)) => in_file(map.as_ref()),
                (None, MappedIndex::Empty) => IndexEntry::default(),
                (None, MappedIndex::InMemory) => {
                    clear(&self.mapped); // the segment was sealed after it was mapped
                    continue;
                }
            };
            let is_right = place.position == 0
                || place.position < size && {
                    let found = headers.at(&mapped, place.position, size);
                    leads_to_batch(self.base, place, found, (size - place.position) as usize)
                };
            if is_right {
                return Ok((mapped, place.position));
            }
            if rebuilt {
                return Ok((mapped, 0)); // scanning from the start is slow, but correct
            }
            self.disk.check_maps()?; // a failed map is no reason to distrust the index
            self.rebuild_index()?;
            rebuilt = true;
        }
    }

    /// The position of the batch that holds the relative offset `target`, if that batch is above `position` and has its own entry
    /// in the in-memory index. Lets a read skip corrupt bytes.
    pub(super) fn place_behind(&self, mapped: &Mapped, position: u32, target: u32, end: End) -> Option<u32> {
        let index = self.index.load();
        let place = index.as_ref()?.ceiling_by_offset(target).filter(|place| place.position > position)?;
        let found = mapped.data.get(place.position as usize..end.size as usize)?;
        let holds_it = Header::parse(found).is_ok_and(|h| h.base_offset() <= self.base + i64::from(target));
        (holds_it && leads_to_batch(self.base, place, found, found.len())).then_some(place.position)
    }

    /// Rebuilds the offset index after one of its entries pointed to no batch.
    fn rebuild_index(&self) -> Result<(), StorageError> {
        let why = "an offset index entry points to no batch";
        let mut times = self.times.lock();
        if self.index.load().is_none() {
            self.replace_indexes(&mut times, why)?;
            clear(&self.mapped);
            return Ok(());
        }
        tracing::warn!(path = %self.path("index").display(), why, "index rebuilt in memory");
        // At worst, concurrent appends get no index entry: the writer adds to the old index until the new one replaces it.
        let (file, size) = (self.open_read()?, self.end().size);
        let scan = scan_headers(self, &file, size, 4096)?;
        self.index.store(Some(Arc::new(scan.index)));
        Ok(())
    }

    /// Rebuilds the index files; on a full disk, the new indexes stay in memory. The caller holds the time index's lock, so that
    /// only one thread rebuilds.
    fn replace_indexes(&self, times: &mut Option<TimeIndex>, why: &str) -> Result<(), StorageError> {
        self.age.lock().last_entry = None;
        if let Some((index, new_times)) = rebuild_indexes(&self.disk, self, why)? {
            self.index.store(Some(Arc::new(index)));
            *times = Some(new_times);
        }
        Ok(())
    }

    /// Validates the index files of a segment that was sealed before startup. Only the first call does any work.
    fn ensure_indexes(&self) -> Result<(), StorageError> {
        if self.indexes_checked.load(Ordering::Acquire) || !self.sealed.load(Ordering::Acquire) {
            return Ok(());
        }
        let mut times = self.times.lock();
        if !self.indexes_checked.load(Ordering::Acquire) {
            if let Some(why) = check_indexes(&self.disk, self)? {
                self.replace_indexes(&mut times, &why)?;
            }
            self.indexes_checked.store(true, Ordering::Release);
        }
        Ok(())
    }

    /// Whether the time index is known to cover every batch. Must be called before the index is read.
    pub(super) fn knows_times(&self) -> bool {
        self.knows_times.load(Ordering::Acquire)
    }

    /// Whether the time index file that a later startup would find is known to cover every batch.
    pub(crate) fn leaves_complete_times(&self) -> bool {
        let _times = self.times.lock();
        self.knows_times() && !self.has_unwritten_times() && self.age.lock().hidden_ms.is_none()
    }

    /// Whether the time index was completed, and its file was not written since.
    pub(crate) fn has_unwritten_times(&self) -> bool {
        self.completed_in_memory.load(Ordering::Acquire)
    }

    /// Marks the time index as covering every batch.
    pub(crate) fn set_knows_times(&self) {
        self.knows_times.store(true, Ordering::Release);
    }

    /// Scans all batches, once, and rebuilds the time index if it omits any, as indexes from earlier releases may.
    pub(super) fn complete_times(&self) -> Result<(), StorageError> {
        let _finding = self.finding_times.lock();
        if self.knows_times() {
            return Ok(());
        }
        let (file, size) = (self.open_read()?, self.end().size); // later appends are always indexed
        let times = self.with_times(|times| times.clone())?;
        match lacks_batch(self, &file, size, &times) {
            Ok(true) => return self.replace_times(&file, size),
            Ok(false) => {}
            // The age of a corrupt segment falls back to its last write time.
            Err(StorageError::Corrupt { .. }) => {
                let written = self.arrival_ms()?;
                self.age.lock().hidden_ms = Some(written);
            }
            Err(error) => return Err(error),
        }
        self.note_complete_times();
        Ok(())
    }

    /// Marks the time index as complete, and drops the cached newest timestamp. The cached value may be stale even if the index
    /// omitted no batch, because the validation at the index's first use may have rebuilt it.
    fn note_complete_times(&self) {
        let mut age = self.age.lock(); // `indexed_newest_ms` rechecks `knows_times` under this lock
        age.newest = None;
        self.set_knows_times();
    }

    fn replace_times(&self, file: &DataFile, size: u32) -> Result<(), StorageError> {
        let why = "the time index omits batches without a timestamp in their header";
        let is_in_memory = self.times.lock().is_some();
        let scan = if is_in_memory { Some(scan_headers(self, file, size, 4096)?) } else { None };
        let mut times = self.times.lock();
        if times.is_none() {
            self.replace_indexes(&mut times, why)?;
        } else if let (Some(known), Some(mut scan)) = (&mut *times, scan) {
            tracing::warn!(path = %self.path("timeindex").display(), why, "index rebuilt in memory");
            scan.times.go_on_with(known, relative(self.base, scan.end.offset));
            *known = scan.times;
            self.completed_in_memory.store(true, Ordering::Release);
        }
        self.note_complete_times(); // while `times` is locked, so that this cannot undo `mark_sealed` clearing `knows_times`
        Ok(())
    }

    /// The segment's largest timestamp, and the offset of its batch. The result is exact if that timestamp is at least `least`;
    /// otherwise it may be too small, because the time index may omit batches.
    pub(crate) fn largest_time(&self, least: i64) -> Result<Option<TimeEntry>, StorageError> {
        let knows_times = self.knows_times();
        let largest = self.last_time_entry()?;
        let least = largest.map_or(least, |largest| largest.timestamp.max(least));
        if knows_times || !self.may_reach(least)? {
            return Ok(largest);
        }
        self.complete_times()?;
        self.last_time_entry()
    }

    /// The entry with the largest timestamp. Reads the file of a sealed segment at most once.
    fn last_time_entry(&self) -> Result<Option<TimeEntry>, StorageError> {
        let cached = self.age.lock().last_entry;
        cached.map_or_else(|| self.with_times(|times| times.largest()), Ok)
    }

    /// The relative offset at which a search for `timestamp` may begin: all records before it are older. `None` if all records of
    /// the segment are older.
    pub(crate) fn time_floor(&self, timestamp: i64) -> Result<Option<u32>, StorageError> {
        let is_older = |largest: Option<TimeEntry>| largest.is_none_or(|largest| largest.timestamp < timestamp);
        let knows_times = self.knows_times();
        let mut largest = self.last_time_entry()?;
        let mut entry = if is_older(largest) { None } else { self.floor_time_entry(timestamp)? };
        if !knows_times {
            // A search that begins at the first batch misses nothing, even with an incomplete index.
            let may_miss = if is_older(largest) { self.may_reach(timestamp)? } else { entry.is_some() };
            if may_miss {
                self.complete_times()?;
                (largest, entry) = (self.last_time_entry()?, self.floor_time_entry(timestamp)?);
            }
        }
        if is_older(largest) {
            return Ok(None);
        }
        match entry {
            None => Ok(Some(0)),
            Some(entry) if fits(self, entry)? => Ok(Some(entry.relative_offset)),
            Some(_) => {
                if self.sealed.load(Ordering::Acquire) {
                    let why = "a time index entry points to a batch with a different timestamp";
                    self.replace_indexes(&mut self.times.lock(), why)?;
                }
                Ok(Some(0)) // this search scans from the start of the segment
            }
        }
    }

    /// [`TimeIndex::floor_entry`], without loading the index of a sealed segment.
    fn floor_time_entry(&self, timestamp: i64) -> Result<Option<TimeEntry>, StorageError> {
        self.ensure_indexes()?;
        match &*self.times.lock() {
            Some(times) => Ok(times.floor_entry(timestamp)),
            None => self.open_index("timeindex")?.map_or(Ok(None), |file| TimeIndex::floor_entry_in(&file, timestamp)),
        }
    }

    /// The file position at which a scan with `pread` begins to find `offset`, according to the offset index.
    pub(crate) fn walk_start(&self, offset: i64) -> Result<u32, StorageError> {
        self.ensure_indexes()?;
        self.unchecked_walk_start(offset)
    }

    /// Like `walk_start`, without validating the index files first. Returns 0 if the index entry points to no batch.
    pub(crate) fn unchecked_walk_start(&self, offset: i64) -> Result<u32, StorageError> {
        let target = relative(self.base, offset);
        let place = match &*self.index.load() {
            Some(index) => index.floor_by_offset(target),
            None => match self.open_index("index")? {
                Some(file) => floor_by_offset_in_file(&file, target)?,
                None => return Ok(0),
            },
        };
        let size = self.end().size;
        if place.position == 0 || place.position >= size {
            return Ok(0);
        }
        let mut head = [0; HEADER_LEN];
        let read = self.open_read()?.read_at(&mut head, u64::from(place.position))?;
        let left = (size - place.position) as usize;
        Ok(if leads_to_batch(self.base, place, &head[..read], left) { place.position } else { 0 })
    }

    /// Runs `f` on the time index, loaded from its file if need be.
    pub(crate) fn with_times<T>(&self, f: impl FnOnce(&mut TimeIndex) -> T) -> Result<T, StorageError> {
        self.ensure_indexes()?;
        let mut times = self.times.lock();
        if let Some(times) = &mut *times {
            return Ok(f(times));
        }
        let bytes = self.disk.read_file(&self.path("timeindex"))?.unwrap_or_default();
        let mut loaded = TimeIndex::decode(&bytes).unwrap_or_default();
        self.age.lock().last_entry = Some(loaded.largest());
        // Only the last entry is cached: lookups by time are rare, and the indexes of all sealed segments would use much memory.
        Ok(f(&mut loaded))
    }
}

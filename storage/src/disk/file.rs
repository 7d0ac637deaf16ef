//! An open segment file: positional reads and writes, preallocation, sync and truncation.

use std::fs::File;
use std::io::{self, IoSlice};
use std::ops::Range;
use std::os::unix::fs::MetadataExt as _;
use std::path::Path;
use std::sync::Arc;
use std::sync::atomic::{AtomicU64, Ordering};
use std::time::{Duration, UNIX_EPOCH};

use rustix::fs::{AtFlags, StatxFlags};
use rustix::io::Errno;

use super::pacing::{Pacer, Work, advice_steps};
use super::{Disk, FileSystem, InFlight, Operation};
use crate::error::StorageError;

/// The last bytes of a file, in memory. The file has all before them, and may lack these.
pub(crate) trait Overlay: Send + Sync {
    /// Copies what it has of the bytes at `position`, and returns the part of `target` that it filled.
    fn copy_to(&self, target: &mut [u8], position: u64) -> Option<Range<usize>>;
}

/// Writes up to this size are never divided.
const UNDIVIDED_WRITE: usize = 128 << 10;

/// A paced file is loaded this far ahead of its reads. Another descriptor may have begun a readahead, which the kernel continues for
/// any reader until it finds the next pages cached.
const LOADED_AHEAD: u64 = 4 << 20;

/// How a file that is read from front to back loads its pages.
struct PacedReads {
    pacer: Arc<dyn Pacer>,
    work: Work,
    topic: Arc<str>,
    /// The size of the file.
    end: u64,
    /// The end of the last piece that was loaded.
    loaded: AtomicU64,
}

/// An open file and its name. Closed when dropped.
pub(crate) struct DataFile {
    file: File,
    path: Arc<Path>,
    system: Arc<dyn FileSystem>,
    /// Its directory's operations in flight, which include its reads.
    operations: Arc<InFlight>,
    overlay: Option<Arc<dyn Overlay>>,
    paced: Option<Box<PacedReads>>,
    /// The start and the end of [`DataFile::unwritten`].
    unwritten: [AtomicU64; 2],
}

impl DataFile {
    pub(super) fn new(file: File, path: &Path, system: Arc<dyn FileSystem>, operations: Arc<InFlight>) -> DataFile {
        let unwritten = [u64::MAX, 0].map(AtomicU64::new);
        DataFile { file, path: Arc::from(path), system, operations, overlay: None, paced: None, unwritten }
    }

    /// The same file, which reads its first `end` bytes from the disk only with permits. For reads from front to back.
    pub(crate) fn paced(self, disk: &Disk, (work, topic): (Work, &Arc<str>), end: u64) -> DataFile {
        let Some(pacer) = disk.pacer().cloned() else { return self };
        // The kernel's readahead would bypass the permits.
        let _ = rustix::fs::fadvise(&self.file, 0, None, rustix::fs::Advice::Random);
        let paced = PacedReads { pacer, work, topic: Arc::clone(topic), end, loaded: AtomicU64::new(0) };
        DataFile { paced: Some(Box::new(paced)), ..self }
    }

    /// The same file, whose [`DataFile::read_at`] includes the bytes of `overlay`.
    pub(crate) fn with_overlay(self, overlay: Arc<dyn Overlay>) -> DataFile {
        DataFile { overlay: Some(overlay), ..self }
    }

    pub(crate) fn path(&self) -> &Arc<Path> {
        &self.path
    }

    pub(super) fn as_file(&self) -> &File {
        &self.file
    }

    pub(crate) fn len(&self) -> Result<u64, StorageError> {
        Ok(self.file.metadata().map_err(|e| StorageError::io("measure", &self.path, e))?.len())
    }

    /// Writes all of `parts` at `position`. The slices are advanced, and useless afterwards. On an error, some of the
    /// bytes may be in the file.
    pub(crate) fn write_all_at(
        &self,
        disk: &Disk,
        parts: &mut [IoSlice<'_>],
        position: u64,
    ) -> Result<(), StorageError> {
        let len: usize = parts.iter().map(|part| part.len()).sum();
        self.note_write(position..position + len as u64);
        // The kernel caches a write in folios of up to its size, and writes back whole folios. They must fit a piece.
        let pacer = disk.pacer().filter(|_| len > UNDIVIDED_WRITE);
        let most = pacer.map(|pacer| pacer.unit()).filter(|most| *most < len as u64);
        disk.change(Operation::Write, &self.path, || match most {
            None => write_all(&*self.system, &self.file, &self.path, parts, position),
            Some(most) => self.write_divided(parts, position, most),
        })
    }

    /// Writes up to each multiple of `step` separately.
    fn write_divided(&self, mut parts: &mut [IoSlice<'_>], mut position: u64, step: u64) -> io::Result<()> {
        while !parts.is_empty() {
            let wanted = (step - position % step) as usize;
            let mut left = wanted;
            let mut front = Vec::from_iter(parts.iter().map_while(|part| {
                let taken = (left > 0).then(|| IoSlice::new(&part[..part.len().min(left)]))?;
                left -= taken.len();
                Some(taken)
            }));
            write_all(&*self.system, &self.file, &self.path, &mut front, position)?;
            IoSlice::advance_slices(&mut parts, wanted - left);
            position += (wanted - left) as u64;
        }
        Ok(())
    }

    /// The bytes that were written through this descriptor, and whose writeback has not started. An estimate, only for pacing.
    pub(crate) fn unwritten(&self) -> Range<u64> {
        let [start, end] = self.unwritten.each_ref().map(|position| position.load(Ordering::Relaxed));
        start..end
    }

    pub(crate) fn unwritten_bytes(&self) -> u64 {
        let Range { start, end } = self.unwritten();
        end.saturating_sub(start)
    }

    pub(super) fn note_write(&self, range: Range<u64>) {
        let [start, end] = &self.unwritten;
        if range.start < start.load(Ordering::Relaxed) {
            start.store(range.start, Ordering::Relaxed);
        }
        end.store(range.end, Ordering::Relaxed);
    }

    /// Reserves blocks for `len` bytes at `position`, the end of the file, whose length stays. Returns whether that space is
    /// guaranteed. If not, the write allocates its blocks, and reports a full disk by itself.
    ///
    /// A failure frees the blocks after `position`, so `complete` must then write what the file lacks before it.
    pub(crate) fn reserve(
        &self,
        disk: &Disk,
        position: u64,
        len: u64,
        complete: impl FnOnce() -> Result<(), StorageError>,
    ) -> bool {
        if !disk.can_allocate.load(Ordering::Relaxed) {
            return false;
        }
        let result =
            disk.change(Operation::Allocate, &self.path, || self.system.reserve(&self.file, &self.path, position, len));
        match &result {
            Err(e) if e.io_kind() == Some(io::ErrorKind::Unsupported) => {
                disk.can_allocate.store(false, Ordering::Relaxed);
            }
            Err(e) if e.is_full_disk() => {
                // Frees the blocks that the failed call has allocated.
                let _ = complete().and_then(|()| self.set_len(disk, position));
            }
            _ => {}
        }
        result.is_ok()
    }

    /// Fills as much of `buffer` as the file has bytes at `position`; returns how much.
    pub(crate) fn read_at(&self, buffer: &mut [u8], position: u64) -> Result<usize, StorageError> {
        // The overlay first: what it lacks by then is in the file.
        let Some(copied) = self.overlay.as_ref().and_then(|overlay| overlay.copy_to(buffer, position)) else {
            return self.read_file_at(buffer, position);
        };
        let read = self.read_file_at(&mut buffer[..copied.start], position)?;
        Ok(if read == copied.start { copied.end } else { read })
    }

    fn read_file_at(&self, buffer: &mut [u8], position: u64) -> Result<usize, StorageError> {
        if let Some(paced) = &self.paced {
            self.load(paced, position..position + buffer.len() as u64);
        }
        let _running = self.operations.begin();
        let mut filled = 0;
        while filled < buffer.len() {
            match self.system.read_at(&self.file, &self.path, &mut buffer[filled..], position + filled as u64) {
                Ok(0) => break,
                Ok(read) => filled += read,
                Err(error) => return Err(StorageError::io("read", &self.path, error)),
            }
        }
        Ok(filled)
    }

    /// Loads whole pieces until the page cache has `range` and what follows it. The read reports any error.
    fn load(&self, paced: &PacedReads, range: Range<u64>) {
        let mut from = range.start.max(paced.loaded.load(Ordering::Relaxed));
        let until = (range.end + LOADED_AHEAD).min(paced.end);
        if from >= range.end.min(until) || (self.is_cached(until - 1) && self.is_cached(from)) {
            return;
        }
        while from < until {
            let permit = paced.pacer.request(paced.work, &paced.topic, paced.end - from);
            let piece = from..from + permit.wait();
            let _running = self.operations.begin();
            for (start, len) in advice_steps(piece.clone()) {
                let _ = rustix::fs::fadvise(&self.file, start, len.try_into().ok(), rustix::fs::Advice::WillNeed);
            }
            let _ = self.system.read_at(&self.file, &self.path, &mut [0], piece.end - 1);
            from = piece.end;
        }
        paced.loaded.store(from, Ordering::Relaxed);
    }

    /// Whether the byte at `position` is in the page cache; `true` if the kernel does not report it.
    pub(crate) fn is_cached(&self, position: u64) -> bool {
        let mut byte = [0u8; 1];
        let read = rustix::io::preadv2(
            &self.file,
            &mut [io::IoSliceMut::new(&mut byte)],
            position,
            rustix::io::ReadWriteFlags::NOWAIT,
        );
        !matches!(read, Err(Errno::AGAIN))
    }

    /// Lets the kernel drop the cached pages of a synced range that is unlikely to be read soon.
    pub(crate) fn forget_pages(&self, position: u64, len: u64) {
        if let Some(len) = std::num::NonZeroU64::new(len) {
            // It is advice: whether the kernel takes it changes nothing.
            let _ = rustix::fs::fadvise(&self.file, position, Some(len), rustix::fs::Advice::DontNeed);
        }
    }

    /// Drops the clean cached pages from `position` on. Linux marks a page clean even if its write-back failed, so only a
    /// read after this shows what the disk has. Dirty pages stay: the next sync reports their errors.
    pub(crate) fn evict_from(&self, position: u64) -> Result<(), StorageError> {
        /// The kernel keeps a folio that the range covers only in part.
        const FOLIO_MAX: u64 = 2 << 20;
        let evicted = self.system.evict(&self.file, &self.path, position - position % FOLIO_MAX);
        evicted.map_err(|e| StorageError::io("drop the cached pages of", &self.path, e))
    }

    /// Sets the modification time, which is a segment's arrival time. A failure only makes its records stay longer.
    pub(crate) fn set_modified_ms(&self, time_ms: i64) {
        let since = Duration::from_millis(time_ms.try_into().unwrap_or(0));
        if let Some(time) = UNIX_EPOCH.checked_add(since) {
            let _ = self.file.set_modified(time);
        }
    }

    /// Copies the modification time of `other`.
    pub(crate) fn take_time_of(&self, other: &DataFile) {
        if let Ok(modified) = other.file.metadata().and_then(|meta| meta.modified()) {
            let _ = self.file.set_modified(modified);
        }
    }

    /// Starts to write the dirty pages of `range`, without waiting for them. A later sync reports their errors.
    pub(super) fn start_writeback(&self, range: Range<u64>) {
        let _running = self.operations.begin();
        self.unwritten[0].fetch_max(range.end, Ordering::Relaxed);
        self.system.start_writeback(&self.file, &self.path, range);
    }

    /// `fdatasync`: bytes and length are on the disk when it returns.
    pub(crate) fn sync(&self, disk: &Disk) -> Result<(), StorageError> {
        self.unwritten[0].fetch_max(self.unwritten().end, Ordering::Relaxed);
        disk.change(Operation::Sync, &self.path, || self.system.sync(&self.file, &self.path))
    }

    /// Like [`DataFile::sync`], but only for the first `len` bytes. So it does not write a backlog that was appended after them.
    pub(crate) fn sync_front(&self, disk: &Disk, len: u64) -> Result<(), StorageError> {
        if self.unwritten().end <= len {
            return self.sync(disk);
        }
        self.unwritten[0].fetch_max(len, Ordering::Relaxed);
        disk.change(Operation::Sync, &self.path, || self.system.sync_front(&self.file, &self.path, len))
    }

    /// Takes the directory offline if the open file was removed, because its content is lost when it is closed.
    pub(crate) fn check_place(&self, disk: &Disk) -> Result<(), StorageError> {
        self.check_place_unless(disk, || false)
    }

    /// [`DataFile::check_place`] for a file that the broker itself may remove concurrently. `is_retired` must become true
    /// before that removal; it is evaluated after the removal was seen.
    pub(crate) fn check_place_unless(
        &self,
        disk: &Disk,
        is_retired: impl FnOnce() -> bool,
    ) -> Result<(), StorageError> {
        if !self.is_removed() || is_retired() {
            return Ok(());
        }
        // If the whole directory is missing, that is the error to report.
        disk.check_place();
        let gone = io::Error::new(io::ErrorKind::NotFound, "it was removed while it was in use");
        let error = StorageError::io("find", &self.path, gone);
        disk.take_offline(&error);
        Err(error)
    }

    fn is_removed(&self) -> bool {
        // After a query of a file's times, Linux gives its next write a new time, so that each sync would write the inode too.
        let links = rustix::fs::statx(&self.file, c"", AtFlags::EMPTY_PATH, StatxFlags::NLINK);
        if links.is_ok_and(|found| found.stx_nlink > 0) {
            return false;
        }
        let Ok(opened) = rustix::fs::fstat(&self.file) else { return false };
        // Some file systems report no link count.
        opened.st_nlink == 0
            && match rustix::fs::stat(&*self.path) {
                Ok(there) => there.st_ino != opened.st_ino,
                Err(error) => matches!(error, Errno::NOENT | Errno::NOTDIR),
            }
    }

    /// Frees the blocks beyond the end of the file, if it has any.
    pub(crate) fn trim(&self, disk: &Disk) -> Result<(), StorageError> {
        const BLOCK: u64 = 4096;
        let metadata = self.file.metadata().map_err(|e| StorageError::io("measure", &self.path, e))?;
        if metadata.blocks() * 512 <= metadata.len().next_multiple_of(BLOCK) {
            return Ok(());
        }
        self.set_len(disk, metadata.len())
    }

    /// Truncates a journal file that has no valid frame. It is never mapped, and belongs to no log.
    pub(crate) fn shorten_empty_journal(&self, disk: &Disk, len: u64) -> Result<(), StorageError> {
        self.set_len(disk, len)
    }

    /// Truncates the file; with its own length, frees the blocks beyond it. Must not truncate bytes that a reader of a map may
    /// hold: reading them raises SIGBUS. The modification time stays, because no record has arrived.
    pub(crate) fn set_len(&self, disk: &Disk, len: u64) -> Result<(), StorageError> {
        let modified = self.file.metadata().and_then(|metadata| metadata.modified());
        disk.change(Operation::Truncate, &self.path, || self.system.set_len(&self.file, &self.path, len))?;
        // A failure only makes a segment's records stay longer.
        let _ = modified.and_then(|modified| self.file.set_modified(modified));
        Ok(())
    }
}

/// After a short write, the next one writes the rest or returns the error.
pub(super) fn write_all(
    system: &dyn FileSystem,
    file: &File,
    path: &Path,
    mut parts: &mut [IoSlice<'_>],
    mut position: u64,
) -> io::Result<()> {
    IoSlice::advance_slices(&mut parts, 0); // skips empty slices
    while !parts.is_empty() {
        match system.write_at(file, path, parts, position)? {
            0 => return Err(io::ErrorKind::WriteZero.into()),
            written => {
                position += written as u64;
                IoSlice::advance_slices(&mut parts, written);
            }
        }
    }
    Ok(())
}

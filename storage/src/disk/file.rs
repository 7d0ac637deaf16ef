//! An open segment file: positional reads and writes, preallocation, sync and truncation.

use std::fs::File;
use std::io::{self, IoSlice};
use std::ops::Range;
use std::os::unix::fs::MetadataExt as _;
use std::path::Path;
use std::sync::Arc;
use std::sync::atomic::Ordering;

use rustix::fs::{AtFlags, StatxFlags};
use rustix::io::Errno;

use super::{Disk, FileSystem, InFlight, Operation};
use crate::error::StorageError;

/// The last bytes of a file, in memory. The file has all before them, and may lack these.
pub(crate) trait Overlay: Send + Sync {
    /// Copies what it has of the bytes at `position`, and returns the part of `target` that it filled.
    fn copy_to(&self, target: &mut [u8], position: u64) -> Option<Range<usize>>;
}

/// An open file and its name. Closed when dropped.
pub(crate) struct DataFile {
    file: File,
    path: Arc<Path>,
    system: Arc<dyn FileSystem>,
    /// Its directory's operations in flight, which include its reads.
    operations: Arc<InFlight>,
    overlay: Option<Arc<dyn Overlay>>,
}

impl DataFile {
    pub(super) fn new(file: File, path: &Path, system: Arc<dyn FileSystem>, operations: Arc<InFlight>) -> DataFile {
        DataFile { file, path: Arc::from(path), system, operations, overlay: None }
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
        disk.change(Operation::Write, &self.path, || write_all(&*self.system, &self.file, &self.path, parts, position))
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

    /// Copies the modification time of `other`, from which tools derive the age of a segment without timestamps.
    pub(crate) fn take_time_of(&self, other: &DataFile) {
        if let Ok(modified) = other.file.metadata().and_then(|meta| meta.modified()) {
            let _ = self.file.set_modified(modified);
        }
    }

    /// Starts to write the dirty pages, without waiting for them. A later sync reports their errors.
    pub(crate) fn start_writeback(&self) {
        let _running = self.operations.begin();
        super::map::start_writeback(&self.file);
    }

    /// `fdatasync`: bytes and length are on the disk when it returns.
    pub(crate) fn sync(&self, disk: &Disk) -> Result<(), StorageError> {
        disk.change(Operation::Sync, &self.path, || self.system.sync(&self.file, &self.path))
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

    /// Truncates the file; with its own length, frees the blocks beyond it. Must not truncate bytes that a reader of a map may
    /// hold: reading them raises SIGBUS.
    pub(crate) fn set_len(&self, disk: &Disk, len: u64) -> Result<(), StorageError> {
        disk.change(Operation::Truncate, &self.path, || self.system.set_len(&self.file, &self.path, len))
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

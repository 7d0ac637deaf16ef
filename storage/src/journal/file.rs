//! One of the two files of a journal, open for frames.

use std::io::IoSlice;
use std::ops::Range;
use std::path::Path;
use std::sync::atomic::{AtomicBool, AtomicU64, Ordering};

use parking_lot::Mutex;

use crate::disk::{DataFile, Disk};
use crate::error::StorageError;

/// The buffer for one write of zeros. A larger write creates large pages in the page cache, and each later write and sync would
/// visit all of their blocks.
static ZEROS: [u8; 16 << 10] = [0; 16 << 10];

pub(super) struct JournalFile {
    file: DataFile,
    /// The number of completed writes.
    written: AtomicU64,
    /// The number of synced writes. Locked during a sync, because Linux reports a failure to only one of two concurrent syncs.
    synced: Mutex<u64>,
    /// Set when the broker itself removes the file after flushing its logs, so that the removal is not treated as a disk failure.
    is_retired: AtomicBool,
}

impl JournalFile {
    pub(super) fn create(disk: &Disk, path: &Path) -> Result<JournalFile, StorageError> {
        let file = disk.open_data(path, true)?;
        Ok(JournalFile { file, written: AtomicU64::new(0), synced: Mutex::new(0), is_retired: AtomicBool::new(false) })
    }

    /// Removes the file. All of its logs must be flushed first, because a sync that is still in flight then reports success
    /// although the file is gone.
    pub(super) fn remove(&self, disk: &Disk) -> Result<(), StorageError> {
        self.is_retired.store(true, Ordering::SeqCst);
        disk.remove_file(self.file.path()).inspect_err(|_| self.is_retired.store(false, Ordering::SeqCst))
    }

    /// Writes `bytes`, and returns the number of this write for [`JournalFile::sync`]. Must not be called concurrently.
    pub(super) fn write(&self, disk: &Disk, bytes: &[u8], position: u64) -> Result<u64, StorageError> {
        self.file.write_all_at(disk, &mut [IoSlice::new(bytes)], position)?;
        Ok(self.written.fetch_add(1, Ordering::AcqRel) + 1)
    }

    /// Returns once the write with this number, and all earlier ones, are durable. Concurrent callers share one sync.
    pub(super) fn sync(&self, disk: &Disk, write: u64) -> Result<(), StorageError> {
        let mut synced = self.synced.lock();
        if *synced < write {
            let written = self.written.load(Ordering::Acquire);
            self.file.sync(disk)?;
            *synced = written;
        }
        self.file.check_place_unless(disk, || self.is_retired.load(Ordering::SeqCst))
    }

    /// Shortens the file, which must have no frames of its current salt.
    pub(super) fn shorten(&self, disk: &Disk, len: u64) -> Result<(), StorageError> {
        self.file.shorten_empty_journal(disk, len)
    }

    /// Fills `range` with zeros, which allocates its blocks. Once they are synced, syncing a frame that overwrites them takes
    /// only one write to the disk.
    pub(super) fn write_zeros(&self, disk: &Disk, range: Range<u64>) -> Result<u64, StorageError> {
        for position in range.clone().step_by(ZEROS.len()) {
            self.write(disk, &ZEROS[..ZEROS.len().min((range.end - position) as usize)], position)?;
        }
        Ok(self.written.load(Ordering::Acquire))
    }
}

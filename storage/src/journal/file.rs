//! One of the two files of a journal, open for frames.

use std::io::IoSlice;
use std::ops::Range;
use std::path::Path;
use std::sync::atomic::{AtomicBool, AtomicU64, Ordering};

use parking_lot::Mutex;

use crate::disk::{DataFile, Disk};
use crate::error::StorageError;

/// One write of zeros. A larger one creates large pages in the cache, all of whose blocks each later write and sync visits.
static ZEROS: [u8; 16 << 10] = [0; 16 << 10];

pub(super) struct JournalFile {
    file: DataFile,
    /// How many writes have ended.
    written: AtomicU64,
    /// So many of them are on the disk. Held during a sync: of two syncs at once, Linux tells only one of a failure.
    synced: Mutex<u64>,
    /// The broker itself removes the file, after a flush of the logs in it.
    is_retired: AtomicBool,
}

impl JournalFile {
    pub(super) fn create(disk: &Disk, path: &Path) -> Result<JournalFile, StorageError> {
        let file = disk.open_data(path, true)?;
        Ok(JournalFile { file, written: AtomicU64::new(0), synced: Mutex::new(0), is_retired: AtomicBool::new(false) })
    }

    /// Removes the file. All of its logs must be flushed, so a sync that is still in flight succeeds.
    pub(super) fn remove(&self, disk: &Disk) -> Result<(), StorageError> {
        self.is_retired.store(true, Ordering::SeqCst);
        disk.remove_file(self.file.path()).inspect_err(|_| self.is_retired.store(false, Ordering::SeqCst))
    }

    /// Answers the number of this write, for [`JournalFile::sync`]. One caller at a time.
    pub(super) fn write(&self, disk: &Disk, bytes: &[u8], position: u64) -> Result<u64, StorageError> {
        self.file.write_all_at(disk, &mut [IoSlice::new(bytes)], position)?;
        Ok(self.written.fetch_add(1, Ordering::AcqRel) + 1)
    }

    /// Returns when that write, and all before it, are on the disk. Those who wait at the same time share a sync.
    pub(super) fn sync(&self, disk: &Disk, write: u64) -> Result<(), StorageError> {
        let mut synced = self.synced.lock();
        if *synced < write {
            let written = self.written.load(Ordering::Acquire);
            self.file.sync(disk)?;
            *synced = written;
        }
        self.file.check_place_unless(disk, || self.is_retired.load(Ordering::SeqCst))
    }

    /// [`JournalFile::write`] of zeros. Once they are synced, a sync of these blocks is one write to the disk.
    pub(super) fn write_zeros(&self, disk: &Disk, range: Range<u64>) -> Result<u64, StorageError> {
        for position in range.clone().step_by(ZEROS.len()) {
            self.write(disk, &ZEROS[..ZEROS.len().min((range.end - position) as usize)], position)?;
        }
        Ok(self.written.load(Ordering::Acquire))
    }
}

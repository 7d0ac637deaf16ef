//! One of the two files of a journal, open for frames.

use std::io::IoSlice;
use std::path::Path;
use std::sync::atomic::{AtomicBool, AtomicU64, Ordering};

use parking_lot::Mutex;

use crate::disk::{DataFile, Disk};
use crate::error::StorageError;

/// Zeros are written in pieces of this size.
const PIECE: usize = 1 << 20;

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

    /// Writes zeros from `from` to `to`, and syncs them: a later sync of these blocks changes nothing that the file system
    /// knows of the file, and is one write to the disk.
    pub(super) fn grow(&self, disk: &Disk, from: u64, to: u64) -> Result<(), StorageError> {
        let zeros = vec![0; PIECE.min(to.saturating_sub(from) as usize)];
        for position in (from..to).step_by(PIECE) {
            // Each piece by itself: frames of the other file do not wait behind all of them.
            let write = self.write(disk, &zeros[..PIECE.min((to - position) as usize)], position)?;
            self.sync(disk, write)?;
        }
        Ok(())
    }
}

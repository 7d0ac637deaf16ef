//! The data file of a new segment. Once it is large, one thread writes to it and another syncs it, while the compaction
//! fills the next buffer. Both have ended before the last sync, and that alone says that the file is on the disk.

use std::io::IoSlice;
use std::ops::Range;
use std::sync::Arc;

use super::helper::Helper;
use crate::disk::{DataFile, Disk};
use crate::error::StorageError;

/// A file that is smaller is not worth a thread.
const HELPED_FROM: u64 = 1 << 20;
/// A sync begins when so many bytes wait for one, and none is under way: the last one is short.
const SYNC_FROM: u64 = 4 << 20;
/// No more is written while so many bytes are not synced: producers' syncs do not wait behind a mountain of dirty pages.
const UNSYNCED_MAX: u64 = 32 << 20;

/// The file, as all three threads have it.
struct Target {
    disk: Arc<Disk>,
    file: DataFile,
}

impl Target {
    /// Gives the buffer back, empty.
    fn write(&self, mut buffer: Vec<u8>, position: u64) -> Result<Vec<u8>, StorageError> {
        self.file.write_all_at(&self.disk, &mut [IoSlice::new(&buffer)], position)?;
        buffer.clear();
        Ok(buffer)
    }

    /// Syncs bytes that have been written; where they end.
    fn sync(&self, bytes: Range<u64>, is_cold: bool) -> Result<u64, StorageError> {
        self.file.sync(&self.disk)?;
        if is_cold {
            self.file.forget_pages(bytes.start, bytes.end - bytes.start);
        }
        Ok(bytes.end)
    }
}

/// The threads that do [`Target::write`] and [`Target::sync`].
struct Helpers {
    writer: Helper<(Vec<u8>, u64), Result<Vec<u8>, StorageError>>,
    syncer: Helper<(Range<u64>, bool), Result<u64, StorageError>>,
}

impl Helpers {
    fn start(target: &Arc<Target>) -> Option<Helpers> {
        let (written, synced) = (Arc::clone(target), Arc::clone(target));
        Some(Helpers {
            writer: Helper::start("cleaner-write", move |(buffer, position)| written.write(buffer, position))?,
            syncer: Helper::start("cleaner-sync", move |(bytes, is_cold)| synced.sync(bytes, is_cold))?,
        })
    }
}

/// A new file that grows at its end. After an error it is of no use.
pub(crate) struct Sink {
    target: Arc<Target>,
    /// `None` while the file is small, or the system has no threads to give.
    helpers: Option<Helpers>,
    /// Bytes that were written, or are being written.
    len: u64,
    /// Of them, those known to be on the disk.
    synced: u64,
}

impl Sink {
    /// Takes over an empty file.
    pub(crate) fn new(disk: &Arc<Disk>, file: DataFile) -> Sink {
        Sink { target: Arc::new(Target { disk: Arc::clone(disk), file }), helpers: None, len: 0, synced: 0 }
    }

    /// Takes the bytes of `buffer`, and leaves an empty one. Should they not get into the file, a later call may be the
    /// one that says so. `is_cold`: the pages are not expected to be read soon.
    pub(crate) fn append(&mut self, buffer: &mut Vec<u8>, is_cold: bool) -> Result<(), StorageError> {
        let position = self.len;
        self.len += buffer.len() as u64;
        if self.helpers.is_none() && position >= HELPED_FROM {
            self.helpers = Helpers::start(&self.target);
        }
        let Some(Helpers { writer, syncer }) = &mut self.helpers else {
            *buffer = self.target.write(std::mem::take(buffer), position)?;
            if self.len - self.synced >= UNSYNCED_MAX {
                self.synced = self.target.sync(self.synced..self.len, is_cold)?;
            }
            return Ok(());
        };
        let spare = writer.wait().transpose()?.unwrap_or_default();
        // All below `position` is in the file now.
        loop {
            let must_wait = position - self.synced >= UNSYNCED_MAX;
            if let Some(synced) = if must_wait { syncer.wait() } else { syncer.poll() } {
                self.synced = synced?;
            }
            if !syncer.is_busy() && position - self.synced >= SYNC_FROM {
                syncer.begin((self.synced..position, is_cold));
            }
            if position - self.synced < UNSYNCED_MAX {
                break;
            }
        }
        writer.begin((std::mem::replace(buffer, spare), position));
        Ok(())
    }

    /// Appends the last bytes, gives the file the time of `last_source`, and brings all of it to the disk.
    pub(crate) fn finish(
        mut self,
        buffer: &mut Vec<u8>,
        last_source: &DataFile,
        is_cold: bool,
    ) -> Result<(), StorageError> {
        self.append(buffer, is_cold)?;
        if let Some(Helpers { mut writer, mut syncer }) = self.helpers.take() {
            writer.wait().transpose()?;
            // The kernel tells of a failed write-back once: maybe to this sync, and not to the last.
            self.synced = syncer.wait().transpose()?.unwrap_or(self.synced);
        }
        self.target.file.take_time_of(last_source);
        self.target.sync(self.synced..self.len, is_cold).map(drop)
    }
}

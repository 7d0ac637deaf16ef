//! The data file of a new segment, which a compaction writes and syncs in steps.

use std::io::IoSlice;
use std::sync::Arc;

use crate::disk::{DataFile, Disk};
use crate::error::StorageError;

/// The file is synced whenever this many bytes are unsynced, so that producers' syncs do not queue behind many dirty pages.
const UNSYNCED_MAX: u64 = 32 << 20;

/// A new file that grows at its end. It must not be used after an error.
pub(crate) struct Sink {
    disk: Arc<Disk>,
    file: DataFile,
    /// The bytes written.
    len: u64,
    /// The bytes known to be on the disk.
    synced: u64,
}

impl Sink {
    /// Takes over an empty file.
    pub(crate) fn new(disk: &Arc<Disk>, file: DataFile) -> Sink {
        Sink { disk: Arc::clone(disk), file, len: 0, synced: 0 }
    }

    /// Writes `buffer` and clears it. `is_cold`: the pages are not expected to be read soon.
    pub(crate) fn append(&mut self, buffer: &mut Vec<u8>, is_cold: bool) -> Result<(), StorageError> {
        self.file.write_all_at(&self.disk, &mut [IoSlice::new(buffer)], self.len)?;
        self.len += buffer.len() as u64;
        buffer.clear();
        if self.len - self.synced >= UNSYNCED_MAX {
            self.sync(is_cold)?;
        }
        Ok(())
    }

    /// Appends the last bytes, gives the file the modification time of `last_source`, and syncs it.
    pub(crate) fn finish(
        mut self,
        buffer: &mut Vec<u8>,
        last_source: &DataFile,
        is_cold: bool,
    ) -> Result<(), StorageError> {
        self.append(buffer, is_cold)?;
        self.file.take_time_of(last_source);
        self.sync(is_cold)
    }

    fn sync(&mut self, is_cold: bool) -> Result<(), StorageError> {
        self.file.sync(&self.disk)?;
        if is_cold {
            self.file.forget_pages(self.synced, self.len - self.synced);
        }
        self.synced = self.len;
        Ok(())
    }
}

//! The data file of a new segment, which a compaction writes back as it grows.

use std::io::IoSlice;
use std::sync::Arc;

use crate::disk::{DataFile, Disk, Work, Writeback};
use crate::error::StorageError;

/// The pages are written back, and perhaps dropped, in steps of this size.
const STEP: u64 = 4 << 20;

/// A new file that grows at its end. It must not be used after an error.
pub(crate) struct Sink {
    disk: Arc<Disk>,
    topic: Arc<str>,
    file: DataFile,
    /// The bytes written.
    len: u64,
}

impl Sink {
    /// Takes over an empty file.
    pub(crate) fn new(disk: &Arc<Disk>, topic: &Arc<str>, file: DataFile) -> Sink {
        Sink { disk: Arc::clone(disk), topic: Arc::clone(topic), file, len: 0 }
    }

    /// Writes `buffer` and clears it. `is_cold`: the pages are not expected to be read soon.
    pub(crate) fn append(&mut self, buffer: &mut Vec<u8>, is_cold: bool) -> Result<(), StorageError> {
        self.file.write_all_at(&self.disk, &mut [IoSlice::new(buffer)], self.len)?;
        self.len += buffer.len() as u64;
        buffer.clear();
        if self.file.unwritten_bytes() >= STEP {
            self.write_back(is_cold);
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
        self.write_back(is_cold);
        self.file.sync(&self.disk)
    }

    fn write_back(&self, is_cold: bool) {
        let bytes = self.file.unwritten_bytes();
        Writeback::new(&self.disk, Work::Compaction).add(&self.topic, &self.file);
        if is_cold {
            self.file.forget_pages(self.len - bytes, bytes);
        }
    }
}

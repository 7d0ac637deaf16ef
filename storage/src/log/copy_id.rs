//! The id that distinguishes this copy of a replica's log from earlier and later ones on the same broker.
//!
//! The id is stored in the partition's directory, so it survives a manual move. The first copy has the id 0 and no file.

use uuid::Uuid;

use super::Log;
use crate::error::StorageError;
use crate::suspects::{COPY_ID, encode_copy_id, read_copy_id};

impl Log {
    /// Reads the log's copy id.
    pub fn read_copy_id(&self) -> Result<i64, StorageError> {
        read_copy_id(&self.disk, &self.path).map(|(id, _)| id)
    }

    /// Reads the log's copy id, and the id of the log directory in which it was written.
    pub fn read_copy_id_and_directory(&self) -> Result<(i64, Option<Uuid>), StorageError> {
        read_copy_id(&self.disk, &self.path)
    }

    /// Stores the copy id durably and atomically: a failure or a crash leaves the new id or the previous one.
    pub fn replace_copy_id(&self, id: i64) -> Result<(), StorageError> {
        self.disk.replace_file(&self.path.join(COPY_ID), &encode_copy_id(&self.disk, id))?;
        self.disk.sync_dir(&self.path)
    }

    /// Writes the copy id, which the next flush, or a new log's first journal entry, makes durable. A failure or a crash can leave the log without an id.
    pub fn write_copy_id(&self, id: i64) -> Result<(), StorageError> {
        if self.is_deleted() || self.is_moved() {
            return Err(self.deleted_error());
        }
        self.disk.write_expendable(&self.path.join(COPY_ID), &encode_copy_id(&self.disk, id))?;
        let mut writer = self.writer.lock();
        // A log that has always been empty has no journal entry yet.
        if !(writer.fresh && writer.end.offset == 0 && self.journal.note_copy_id(id)) {
            self.mark_fresh(&mut writer);
        }
        Ok(())
    }
}

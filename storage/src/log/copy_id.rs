//! The id that distinguishes this copy of a replica's log from earlier and later ones on the same broker.
//!
//! It is stored in the partition's directory, so it survives a move by hand. The first copy has no file, and the id 0.

use super::Log;
use crate::error::StorageError;
use crate::suspects::COPY_ID;

impl Log {
    /// Reads the id. A file that a crash has left incomplete counts as none. Internal to Jackdaw.
    #[doc(hidden)]
    pub fn read_copy_id(&self) -> Result<i64, StorageError> {
        let stored = self.disk.read_file(&self.path.join(COPY_ID))?.unwrap_or_default();
        Ok(String::from_utf8_lossy(&stored).trim().parse().unwrap_or(0))
    }

    /// Writes the id, which the next flush makes durable. Internal to Jackdaw.
    #[doc(hidden)]
    pub fn write_copy_id(&self, id: i64) -> Result<(), StorageError> {
        self.disk.write_file(&self.path.join(COPY_ID), format!("{id}\n").as_bytes())?;
        let mut writer = self.writer.lock();
        (writer.fresh, writer.names_dirty) = (true, true);
        Ok(())
    }
}

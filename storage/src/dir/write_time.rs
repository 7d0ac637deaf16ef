//! A directory's access to its [last write time](crate::write_time).

use std::sync::atomic::Ordering;

use super::LogDir;
use crate::error::StorageError;
use crate::write_time::write;

impl LogDir {
    /// The last time that [`LogDir::store_write_time`] has stored, or 0.
    pub fn write_time(&self) -> i64 {
        self.write_time.0.load(Ordering::Acquire)
    }

    /// Whether an offset of a log has changed since the last [`LogDir::store_write_time`].
    pub fn is_write_time_due(&self) -> bool {
        self.shared.disk.write_time_due.load(Ordering::Relaxed)
    }

    /// Durably stores `time_ms`, or the next millisecond after the stored time if that is later. Only one thread may call this at a
    /// time.
    pub fn store_write_time(&self, time_ms: i64) -> Result<(), StorageError> {
        let (disk, time_ms) = (&self.shared.disk, time_ms.max(self.write_time().saturating_add(1)));
        disk.check_open()?;
        disk.write_time_due.store(false, Ordering::SeqCst);
        write(disk, time_ms).inspect_err(|_| disk.write_time_due.store(true, Ordering::SeqCst))?;
        self.write_time.0.store(time_ms, Ordering::Release);
        Ok(())
    }
}

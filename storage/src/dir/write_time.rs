//! The time of a directory's last write, by which a copy of an earlier state can be told from the directory itself.
//!
//! The broker has the controller record each stored time. A directory that later shows an earlier one was rolled back.

use std::io::IoSlice;
use std::sync::atomic::{AtomicI64, Ordering};

use super::LogDir;
use crate::disk::Disk;
use crate::error::StorageError;

/// The file, in the root of the directory: milliseconds since the epoch, in [`DIGITS`] digits. Apache Kafka and earlier releases
/// ignore it.
pub(crate) const LAST_WRITE_TIME: &str = "last-write-time";

/// A fixed width lets each update overwrite one sector, which needs no space and no commit of the file system's journal.
const DIGITS: usize = 20;

/// What the file durably has; 0 if it is missing or corrupt.
pub(super) struct WriteTime(AtomicI64);

impl WriteTime {
    pub(super) fn read(disk: &Disk) -> Result<WriteTime, StorageError> {
        let bytes = disk.read_file(&disk.root().join(LAST_WRITE_TIME))?.unwrap_or_default();
        let time_ms = str::from_utf8(&bytes).ok().and_then(|text| text.trim().parse().ok());
        Ok(WriteTime(AtomicI64::new(time_ms.unwrap_or(0).max(0))))
    }
}

impl LogDir {
    /// The last time that [`LogDir::store_write_time`] has stored, or 0. Internal to Jackdaw.
    #[doc(hidden)]
    pub fn write_time(&self) -> i64 {
        self.write_time.0.load(Ordering::Acquire)
    }

    /// Whether an offset of a log has changed since the last [`LogDir::store_write_time`]. Internal to Jackdaw.
    #[doc(hidden)]
    pub fn is_write_time_due(&self) -> bool {
        self.shared.disk.write_time_due.load(Ordering::Relaxed)
    }

    /// Durably stores `time_ms`, or the next millisecond after the stored time if that is later. Only one thread may call this at a
    /// time. Internal to Jackdaw.
    #[doc(hidden)]
    pub fn store_write_time(&self, time_ms: i64) -> Result<(), StorageError> {
        let (disk, time_ms) = (&self.shared.disk, time_ms.max(self.write_time().saturating_add(1)));
        disk.check_open()?;
        disk.write_time_due.store(false, Ordering::SeqCst);
        write(disk, time_ms).inspect_err(|_| disk.write_time_due.store(true, Ordering::SeqCst))?;
        self.write_time.0.store(time_ms, Ordering::Release);
        Ok(())
    }
}

fn write(disk: &Disk, time_ms: i64) -> Result<(), StorageError> {
    let (path, text) = (disk.root().join(LAST_WRITE_TIME), format!("{time_ms:0DIGITS$}\n"));
    if disk.read_file(&path)?.is_none_or(|stored| stored.len() != text.len()) {
        disk.replace_file(&path, text.as_bytes())?;
        return disk.sync_dir(disk.root());
    }
    let file = disk.open_data(&path, false)?;
    file.write_all_at(disk, &mut [IoSlice::new(text.as_bytes())], 0)?;
    file.sync(disk)
}

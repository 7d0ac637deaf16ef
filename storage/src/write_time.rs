//! The time of a directory's last write, which distinguishes the directory from a copy of an earlier state.
//!
//! The broker has the controller record each stored time. A directory that later shows an earlier one was rolled back.

use std::io::IoSlice;
use std::sync::atomic::AtomicI64;

use crate::disk::Disk;
use crate::error::StorageError;

/// The file, in the root of the directory: milliseconds since the epoch, in [`DIGITS`] digits. Apache Kafka and earlier releases
/// ignore it.
pub(crate) const LAST_WRITE_TIME: &str = "last-write-time";

/// A fixed width lets each update overwrite one sector, which needs no space and no commit of the file system's journal.
const DIGITS: usize = 20;

/// What the file durably has; 0 if it is missing or corrupt.
pub(crate) struct WriteTime(pub(crate) AtomicI64);

impl WriteTime {
    pub(crate) fn read(disk: &Disk) -> Result<WriteTime, StorageError> {
        let bytes = disk.read_file(&disk.root().join(LAST_WRITE_TIME))?.unwrap_or_default();
        let time_ms = str::from_utf8(&bytes).ok().and_then(|text| text.trim().parse().ok());
        Ok(WriteTime(AtomicI64::new(time_ms.unwrap_or(0).max(0))))
    }
}

pub(crate) fn write(disk: &Disk, time_ms: i64) -> Result<(), StorageError> {
    let (path, text) = (disk.root().join(LAST_WRITE_TIME), format!("{time_ms:0DIGITS$}\n"));
    if disk.read_file(&path)?.is_none_or(|stored| stored.len() != text.len()) {
        disk.replace_file(&path, text.as_bytes())?;
        return disk.sync_dir(disk.root());
    }
    let file = disk.open_data(&path, false)?;
    file.write_all_at(disk, &mut [IoSlice::new(text.as_bytes())], 0)?;
    file.sync(disk)
}

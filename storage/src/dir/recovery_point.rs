//! Lowers a recovery point or a cleaned offset in its checkpoint file without allocating a block, for a truncation on a full disk.

use std::io::IoSlice;

use crate::disk::Disk;
use crate::error::StorageError;
use crate::log::Log;

/// The unit that a disk writes atomically.
const SECTOR: usize = 512;

/// Overwrites the digits of the log's line in the file `name` with `offset`, padded with zeros, and syncs. Returns `false` if the
/// file is corrupt. A crash may leave any value up to the former one. The caller holds the lock of that file.
pub(super) fn lower_in_place(disk: &Disk, name: &str, log: &Log, offset: i64) -> Result<bool, StorageError> {
    let path = disk.root().join(name);
    let Ok(text) = String::from_utf8(disk.read_file(&path)?.unwrap_or_default()) else { return Ok(false) };
    let key = format!("\n{} {} ", log.topic(), log.partition());
    let Some(start) = text.find(&key).map(|line| line + key.len()) else {
        // The file does not list the log: the disk has been too full for a checkpoint since the log was created.
        return disk.sync_dir(disk.root()).map(|()| true);
    };
    let old = text[start..].lines().next().unwrap_or_default();
    let Ok(stored) = old.parse::<i64>() else { return Ok(false) };
    if stored > offset {
        let new = format!("{offset:0width$}", width = old.len());
        // If the number spans two sectors, zero its low digits first, so that no crash leaves a larger value.
        let (high, low) = new.split_at(new.len().min(SECTOR - start % SECTOR));
        let zeros = "0".repeat(low.len());
        let writes = [(zeros.as_str(), start + high.len()), (high, start), (low, start + high.len())];
        let file = disk.open_data(&path, false)?;
        for (digits, position) in writes.into_iter().filter(|(digits, _)| !digits.is_empty()) {
            file.write_all_at(disk, &mut [IoSlice::new(digits.as_bytes())], position as u64)?;
            file.sync(disk)?;
        }
    }
    // A checkpoint that ran out of space may have renamed this file without syncing the directory.
    disk.sync_dir(disk.root()).map(|()| true)
}

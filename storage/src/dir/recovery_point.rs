//! Lowers one recovery point in the checkpoint file without allocating a block, for a truncation on a full disk.

use std::io::IoSlice;

use crate::checkpoint::RECOVERY_POINT;
use crate::disk::Disk;
use crate::error::StorageError;
use crate::log::Log;

/// The unit that a disk writes atomically.
const SECTOR: usize = 512;

/// Overwrites the digits of the log's recovery point with `offset`, padded with zeros, and syncs. Returns `false` if the
/// log has no line, or if a crash could tear the number. The caller holds the lock of the checkpoint files.
pub(super) fn lower_in_place(disk: &Disk, log: &Log, offset: i64) -> Result<bool, StorageError> {
    let path = disk.root().join(RECOVERY_POINT);
    let text = String::from_utf8(disk.read_file(&path)?.unwrap_or_default()).unwrap_or_default();
    let key = format!("\n{} {} ", log.topic(), log.partition());
    let Some(start) = text.find(&key).map(|line| line + key.len()) else { return Ok(false) };
    let old = text[start..].lines().next().unwrap_or_default();
    let Ok(stored) = old.parse::<i64>() else { return Ok(false) };
    if stored > offset {
        let new = format!("{offset:0width$}", width = old.len());
        let unchanged = old.bytes().zip(new.bytes()).take_while(|(old, new)| old == new).count();
        if (start + unchanged) / SECTOR != (start + new.len() - 1) / SECTOR {
            return Ok(false);
        }
        let file = disk.open_data(&path, false)?;
        file.write_all_at(disk, &mut [IoSlice::new(new.as_bytes())], start as u64)?;
        file.sync(disk)?;
    }
    // A checkpoint that ran out of space may have renamed this file without syncing the directory.
    disk.sync_dir(disk.root()).map(|()| true)
}

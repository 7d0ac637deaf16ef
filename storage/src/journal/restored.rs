//! Writes the entries of a replay to their segments. Adjacent entries of a segment share one write.

use std::collections::BTreeMap;
use std::collections::btree_map::Entry;
use std::io::IoSlice;
use std::path::PathBuf;

use super::frame::Place;
use crate::disk::Disk;
use crate::error::StorageError;
use crate::names::file_name;

/// From so many segments on, syncing the file system is cheaper, though a killed broker may have left much more in it.
const SYNC_TOGETHER_MIN: usize = 128;
/// Entries wait in memory until all segments together have this many bytes.
const PENDING_MAX: u64 = 16 << 20;

/// A segment that has entries.
struct Target {
    path: PathBuf,
    /// The entries that are not written yet, and the position of the first.
    pending: Vec<u8>,
    position: u64,
    /// The journal has its first byte, so its name may not be synced.
    is_new: bool,
}

#[derive(Default)]
pub(super) struct Restored {
    /// By partition directory and base offset.
    targets: BTreeMap<(String, i64), Target>,
    entries: u64,
    bytes: u64,
    written_bytes: u64,
}

impl Restored {
    /// Returns false, and does nothing, if the entry's segment does not exist.
    pub(super) fn add(&mut self, disk: &Disk, place: Place<'_>, bytes: &[u8]) -> Result<bool, StorageError> {
        let target = match self.targets.entry((place.directory.to_owned(), place.base)) {
            Entry::Occupied(known) => known.into_mut(),
            Entry::Vacant(unknown) => {
                let partition = disk.root().join(place.directory);
                let path = partition.join(file_name(place.base, "log"));
                if !disk.exists(&path)? {
                    return disk.check_link(&partition).map(|()| false);
                }
                unknown.insert(Target { path, pending: Vec::new(), position: 0, is_new: false })
            }
        };
        if target.position + target.pending.len() as u64 != u64::from(place.position) {
            target.write(disk)?;
            target.position = place.position.into();
        }
        target.pending.extend_from_slice(bytes);
        target.is_new |= place.position == 0;
        self.entries += 1;
        self.bytes += bytes.len() as u64;
        if self.bytes - self.written_bytes >= PENDING_MAX {
            self.write(disk)?;
        }
        Ok(true)
    }

    fn write(&mut self, disk: &Disk) -> Result<(), StorageError> {
        self.written_bytes = self.bytes;
        self.targets.values_mut().try_for_each(|target| target.write(disk))
    }

    /// Makes all entries durable in their segments. Returns the number of entries, of their bytes and of the segments.
    pub(super) fn sync(mut self, disk: &Disk) -> Result<(u64, u64, usize), StorageError> {
        self.write(disk)?;
        if disk.syncs_together(self.targets.len(), SYNC_TOGETHER_MIN) {
            disk.sync_file_system()?;
        } else {
            for Target { path, is_new, .. } in self.targets.values() {
                disk.sync_path(path)?;
                path.parent().filter(|_| *is_new).map_or(Ok(()), |partition| disk.sync_dir(partition))?;
            }
        }
        Ok((self.entries, self.bytes, self.targets.len()))
    }
}

impl Target {
    /// Also writes what the file seems to have: Linux keeps pages that it has failed to write, and takes them for clean.
    fn write(&mut self, disk: &Disk) -> Result<(), StorageError> {
        let (bytes, position) = (std::mem::take(&mut self.pending), self.position);
        if bytes.is_empty() {
            return Ok(());
        }
        self.position += bytes.len() as u64;
        let file = disk.open_data(&self.path, false)?;
        match file.write_all_at(disk, &mut [IoSlice::new(&bytes)], position) {
            // Some file systems need new blocks for each write. No append is deferred there, so a killed broker has left all in place.
            Err(error) if error.is_full_disk() => {
                let mut stored = vec![0; bytes.len()];
                let read = file.read_at(&mut stored, position)?;
                if stored[..read] == bytes { Ok(()) } else { Err(error) }
            }
            written => written,
        }
    }
}

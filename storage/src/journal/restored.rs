//! Writes the entries of a replay to their segments. Adjacent entries of a segment share one write.

use std::collections::BTreeMap;
use std::collections::btree_map::Entry;
use std::io::IoSlice;
use std::path::PathBuf;

use super::frame::{Creation, Location};
use crate::checkpoint::{PARTITION_METADATA, encode_partition_metadata};
use crate::disk::Disk;
use crate::error::StorageError;
use crate::names::file_name;
use crate::suspects::{COPY_ID, encode_copy_id, read_copy_id};

/// With more segments than this, one `syncfs` is cheaper than a sync of each, although it also writes all other unsynced data
/// that a killed broker left.
const SYNC_TOGETHER_MIN: usize = 128;
/// Entries wait in memory until all segments together have this many bytes.
const PENDING_MAX: u64 = 16 << 20;

/// A segment file to which replay writes entries.
struct Target {
    path: PathBuf,
    /// The entries that are not written yet, and the position of the first.
    pending: Vec<u8>,
    position: u64,
    /// The journal has an entry at position 0 of the segment, so the file's directory entry may not be synced.
    is_new: bool,
    /// When the journal was last written, which is the latest time at which the entries can have arrived.
    journaled_ms: i64,
}

#[derive(Default)]
pub(super) struct Restored {
    /// The segments to write, by partition directory and base offset.
    targets: BTreeMap<(String, i64), Target>,
    /// The directories of the logs whose creation may not be on the disk.
    created: Vec<PathBuf>,
    /// Some journal entries are lost, and may have included `Forget` entries that void the remaining ones.
    may_be_void: bool,
    /// When the journal was last written.
    journaled_ms: i64,
    entries: u64,
    bytes: u64,
    written_bytes: u64,
}

impl Restored {
    /// With `may_be_void`, replay only fills the parts of a segment that were never written, because an entry may be outdated.
    pub(super) fn new(may_be_void: bool, journaled_ms: i64) -> Restored {
        Restored { may_be_void, journaled_ms, ..Restored::default() }
    }

    /// Recreates the directory and files of a new log, as far as a power failure has undone their creation.
    pub(super) fn recreate_log(&mut self, disk: &Disk, directory: &str, ids: Creation) -> Result<(), StorageError> {
        let partition = disk.root().join(directory);
        if !disk.exists(&partition)? {
            disk.check_link(&partition)?;
            disk.create_dir(&partition)?;
        }
        let (path, metadata) = (partition.join(PARTITION_METADATA), encode_partition_metadata(ids.topic_id));
        if disk.read_file(&path)?.is_none_or(|stored| stored != metadata) {
            disk.write_file(&path, &metadata)?;
        }
        // The first digits of the id, which a power failure can leave, are a lower id. A later id is a higher one.
        if ids.copy_id > 0 && read_copy_id(disk, &partition)?.0 < ids.copy_id {
            disk.write_file(&partition.join(COPY_ID), &encode_copy_id(disk, ids.copy_id))?;
        }
        // The log was never flushed, so retention cannot have deleted its first segment: if that is missing, recreate it.
        let first = partition.join(file_name(0, "log"));
        if !disk.exists(&first)? {
            disk.open_data(&first, true)?;
        }
        self.created.push(partition);
        Ok(())
    }

    /// Returns false, and does nothing, if the entry's segment does not exist.
    pub(super) fn add(&mut self, disk: &Disk, location: Location<'_>, bytes: &[u8]) -> Result<bool, StorageError> {
        let target = match self.targets.entry((location.directory.to_owned(), location.base)) {
            Entry::Occupied(known) => known.into_mut(),
            Entry::Vacant(unknown) => {
                let partition = disk.root().join(location.directory);
                let path = partition.join(file_name(location.base, "log"));
                if !disk.exists(&path)? {
                    return disk.check_link(&partition).map(|()| false);
                }
                let journaled_ms = self.journaled_ms;
                unknown.insert(Target { path, pending: Vec::new(), position: 0, is_new: false, journaled_ms })
            }
        };
        if self.may_be_void && target.has_other_bytes(disk, bytes, location.position.into())? {
            return Ok(true);
        }
        if target.position + target.pending.len() as u64 != u64::from(location.position) {
            target.write(disk)?;
            target.position = location.position.into();
        }
        target.pending.extend_from_slice(bytes);
        target.is_new |= location.position == 0;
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
            for partition in &self.created {
                disk.sync_path(&partition.join(PARTITION_METADATA))?;
                disk.sync_path(&partition.join(COPY_ID))?;
                disk.sync_dir(partition)?;
            }
            if !self.created.is_empty() {
                disk.sync_dir(disk.root())?;
            }
        }
        Ok((self.entries, self.bytes, self.targets.len()))
    }
}

impl Target {
    /// Whether the file has anything but `bytes` and zeros at `position`.
    fn has_other_bytes(&self, disk: &Disk, bytes: &[u8], position: u64) -> Result<bool, StorageError> {
        let mut stored = vec![0; bytes.len()];
        disk.open_read(&self.path)?.read_at(&mut stored, position)?;
        Ok(stored.iter().zip(bytes).any(|(stored, journaled)| *stored != 0 && stored != journaled))
    }

    /// Writes the pending bytes even if the file seems to have them: Linux keeps pages whose writeback failed, and marks them
    /// clean.
    fn write(&mut self, disk: &Disk) -> Result<(), StorageError> {
        let (bytes, position) = (std::mem::take(&mut self.pending), self.position);
        if bytes.is_empty() {
            return Ok(());
        }
        self.position += bytes.len() as u64;
        let file = disk.open_data(&self.path, false)?;
        // The replay must not renew the segment's arrival time.
        let arrival_ms = if file.len()? < self.position { self.journaled_ms } else { disk.modified_ms(&self.path)? };
        let written = file.write_all_at(disk, &mut [IoSlice::new(&bytes)], position);
        file.set_modified_ms(arrival_ms);
        match written {
            // Copy-on-write file systems need new blocks even to overwrite. On them, appends go straight to the file, so if only
            // the process crashed, the segment already has these bytes and the failed write does not matter.
            Err(error) if error.is_full_disk() => {
                let mut stored = vec![0; bytes.len()];
                let read = file.read_at(&mut stored, position)?;
                if stored[..read] == bytes { Ok(()) } else { Err(error) }
            }
            written => written,
        }
    }
}

//! The checkpoint files of compaction, in Kafka's text format for offsets.
//!
//! `cleaner-offset-checkpoint` stores how far each log has been compacted. Losing it costs one full compaction, but an offset
//! that is too high would leave duplicate keys forever. So the entry of a truncated or deleted log is corrected at once, and a
//! file that cannot be parsed counts as missing.
//!
//! `removal-offset-checkpoint` stores the [removal offsets](Log::removal_offset) of replicated logs, which only increase. Losing
//! it can make a follower copy its log again unnecessarily.
//!
//! The cost of a write grows with the number of compacted logs, so a batch of compactions shares its writes. Only a pass that
//! removes a tombstone or a marker from a replicated log needs its own write, before readers can see the removal.

use std::sync::Arc;
use std::sync::atomic::{AtomicBool, Ordering};

use parking_lot::{Mutex, MutexGuard};

use super::recovery_point::lower_in_place;
use super::shared::Shared;
use crate::checkpoint::{CLEANER_OFFSETS, Offsets, REMOVAL_OFFSETS, decode_offsets, encode_offsets};
use crate::disk::Disk;
use crate::error::StorageError;
use crate::log::Log;

/// The cleaned offsets and the removal offsets of one directory's logs.
pub(super) struct Cleaned {
    cleaned: OffsetFile,
    removal: OffsetFile,
}

impl Default for Cleaned {
    fn default() -> Cleaned {
        Cleaned { cleaned: OffsetFile::new(CLEANER_OFFSETS), removal: OffsetFile::new(REMOVAL_OFFSETS) }
    }
}

impl Cleaned {
    pub(super) fn offset_of(&self, log: &Log) -> Option<i64> {
        self.cleaned.get(log)
    }

    pub(super) fn removal_offset_of(&self, log: &Log) -> Option<i64> {
        self.removal.get(log)
    }

    /// Raises a log's cleaned offset in memory; the file is written at the end of the batch of compactions. Returns `false`, and
    /// changes nothing, if the offset would decrease.
    pub(super) fn raise_in_memory(&self, log: &Log, offset: i64) -> bool {
        self.cleaned.raise_in_memory(log, offset)
    }

    /// Raises a log's removal offset in memory; the file is written later.
    pub(super) fn raise_removal_in_memory(&self, log: &Log) {
        self.removal.raise_in_memory(log, log.removal_offset());
    }

    fn files(&self) -> [&OffsetFile; 2] {
        [&self.cleaned, &self.removal]
    }
}

/// One checkpoint file, with its content in memory.
struct OffsetFile {
    name: &'static str,
    offsets: Mutex<Offsets>,
    /// Held while the file is written, so that the newest state is written last.
    writing: Mutex<()>,
    /// The file is stale: it may list removed logs, or lack a change.
    is_behind: AtomicBool,
}

impl OffsetFile {
    fn new(name: &'static str) -> OffsetFile {
        OffsetFile { name, offsets: Mutex::default(), writing: Mutex::default(), is_behind: AtomicBool::new(false) }
    }

    fn get(&self, log: &Log) -> Option<i64> {
        let offsets = self.offsets.lock();
        if offsets.is_empty() {
            return None;
        }
        offsets.get(&key_of(log)).copied()
    }

    fn raise_in_memory(&self, log: &Log, offset: i64) -> bool {
        let _writing = self.writing.lock(); // otherwise a write in flight could clear `is_behind` without this change
        let (mut offsets, key) = (self.offsets.lock(), key_of(log));
        let before = offsets.get(&key).copied();
        if before < Some(offset) && !log.is_deleted() {
            offsets.insert(key, offset);
            self.is_behind.store(true, Ordering::SeqCst);
        }
        before <= Some(offset)
    }

    fn forget(&self, disk: &Disk, logs: &[Arc<Log>]) -> Result<(), StorageError> {
        let mut offsets = self.offsets.lock();
        let before = offsets.len();
        for log in logs.iter().filter(|_| before > 0) {
            offsets.remove(&key_of(log));
        }
        let is_changed = offsets.len() != before;
        drop(offsets);
        if is_changed { self.write(disk, self.writing.lock()) } else { Ok(()) }
    }

    fn write_if_behind(&self, disk: &Disk, writing: MutexGuard<'_, ()>) -> Result<(), StorageError> {
        if self.is_behind.load(Ordering::SeqCst) { self.write(disk, writing) } else { Ok(()) }
    }

    fn write(&self, disk: &Disk, _writing: MutexGuard<'_, ()>) -> Result<(), StorageError> {
        let mut offsets: Vec<_> = self.offsets.lock().clone().into_iter().collect();
        offsets.sort_unstable();
        let lines = offsets.iter().map(|((topic, partition), offset)| (topic.as_str(), *partition, *offset));
        let root = disk.root();
        let replaced = disk.replace_file(&root.join(self.name), &encode_offsets(lines));
        let written = replaced.and_then(|()| disk.sync_dir(root));
        self.is_behind.store(written.is_err(), Ordering::SeqCst);
        written
    }
}

fn key_of(log: &Log) -> (String, i32) {
    (log.topic().to_owned(), log.partition())
}

/// The offsets in `cleaner-offset-checkpoint`.
pub(super) fn read(disk: &Disk) -> Result<Offsets, StorageError> {
    read_file(disk, CLEANER_OFFSETS)
}

fn read_file(disk: &Disk, name: &str) -> Result<Offsets, StorageError> {
    let path = disk.root().join(name);
    let Some(bytes) = disk.read_file(&path)? else { return Ok(Offsets::new()) };
    Ok(decode_offsets(&bytes).unwrap_or_else(|reason| {
        tracing::warn!(path = %path.display(), reason, "ignoring a corrupt checkpoint file; compaction will recreate it");
        Offsets::new()
    }))
}

impl Shared {
    /// Reads both compaction checkpoint files. To be called after the logs are loaded.
    pub(super) fn read_cleaned(&self) -> Result<(), StorageError> {
        for file in self.cleaned.files() {
            let mut offsets = read_file(&self.disk, file.name)?;
            let before = offsets.len();
            let logs = self.logs.lock();
            offsets.retain(|(topic, partition), _| logs.contains_key(&(Arc::from(topic.as_str()), *partition)));
            drop(logs);
            // The file lists a log that does not exist if a crash came between the log's deletion and the rewrite of the file.
            file.is_behind.store(offsets.len() < before, Ordering::SeqCst);
            *file.offsets.lock() = offsets;
        }
        Ok(())
    }

    pub(super) fn write_cleaned_offset(&self, log: &Log, offset: i64) -> Result<(), StorageError> {
        let file = &self.cleaned.cleaned;
        let before = file.offsets.lock().insert(key_of(log), offset);
        if before == Some(offset) {
            return file.write_if_behind(&self.disk, file.writing.lock());
        }
        let written = file.write(&self.disk, file.writing.lock()).or_else(|error| {
            let _writing = file.writing.lock();
            let may_overwrite = error.is_full_disk() && before > Some(offset);
            if may_overwrite && lower_in_place(&self.disk, file.name, log, offset)? { Ok(()) } else { Err(error) }
        });
        written.inspect_err(|_| {
            // The write failed, so the file still has the larger offset. Restore it in memory, so that the next truncation
            // retries the write.
            if let Some(before) = before.filter(|before| *before > offset) {
                file.offsets.lock().insert(key_of(log), before);
            }
        })
    }

    /// Writes the compaction checkpoint files if they are stale, for example before a new log may reuse a deleted log's name.
    pub(super) fn settle_cleaned(&self) -> Result<(), StorageError> {
        self.cleaned.files().into_iter().try_for_each(|file| file.write_if_behind(&self.disk, file.writing.lock()))
    }

    /// Removes deleted or moved logs from both compaction checkpoint files.
    pub(super) fn forget_cleaned(&self, logs: &[Arc<Log>]) -> Result<(), StorageError> {
        let [cleaned, removal] = self.cleaned.files().map(|file| file.forget(&self.disk, logs));
        cleaned.and(removal)
    }

    pub(super) fn write_removal_offset(&self, log: &Log, offset: i64) -> Result<(), StorageError> {
        let file = &self.cleaned.removal;
        let writing = file.writing.lock();
        if file.get(log).is_some_and(|stored| stored >= offset) {
            return file.write_if_behind(&self.disk, writing);
        }
        file.offsets.lock().insert(key_of(log), offset);
        file.write(&self.disk, writing)
    }
}

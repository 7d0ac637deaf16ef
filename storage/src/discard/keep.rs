//! Writes the files of an entry. They are durable before the log changes.
//!
//! A whole segment is renamed in two steps, because a rename between directories may not survive a crash: the entry gets a
//! hard link, and the log loses its name afterwards. The entry is built under a name that startup deletes.

use std::io::{ErrorKind, IoSlice};
use std::ops::Range;
use std::path::{Path, PathBuf};

use super::entry::{DESCRIPTION, Entry, Reason, Severity};
use super::store::{LOW_SPACE, Store, remove_unlisted};
use crate::disk::Disk;
use crate::error::StorageError;
use crate::names::{base_of, file_name, temporary_name};

pub(super) const FULL: &str = "the disk is full";
const COPY_CHUNK: u64 = 1 << 20;

/// Discarded bytes of one segment file.
pub(crate) struct Part {
    pub(crate) path: PathBuf,
    /// No record in it is below this offset.
    pub(crate) base: i64,
    pub(crate) bytes: Range<u64>,
    /// The log gives up the file, so it needs no copy.
    pub(crate) is_whole: bool,
    /// It is on the disk, and has no preallocated blocks.
    pub(crate) is_settled: bool,
}

/// Why records are not kept.
enum Failure {
    NoSpace(&'static str),
    Storage(StorageError),
}

impl From<StorageError> for Failure {
    fn from(error: StorageError) -> Failure {
        Failure::Storage(error)
    }
}

impl Failure {
    /// The cause, if the log may be shortened nevertheless. Otherwise the error, and the caller retries or the disk is offline.
    /// Committed records wait for disk space, because they may be the only copy.
    fn tolerated(self, disk: &Disk, severity: Severity) -> Result<String, StorageError> {
        let is_committed = severity == Severity::Incident;
        match self {
            Failure::NoSpace(FULL | LOW_SPACE) if is_committed => {
                Err(StorageError::io("set committed records aside in", disk.root(), ErrorKind::StorageFull.into()))
            }
            Failure::Storage(error) if is_committed && error.is_full_disk() => Err(error),
            Failure::NoSpace(cause) => Ok(cause.to_owned()),
            Failure::Storage(error) if error.is_want_of_descriptors() || disk.check_online().is_err() => Err(error),
            Failure::Storage(error) => Ok(error.to_string()),
        }
    }
}

/// Keeps `parts` in the new directory `path`, the latest first, and completes `entry`. Returns the cause if not all are kept.
pub(super) fn files(
    disk: &Disk,
    store: &Store,
    parts: &[Part],
    entry: &mut Entry,
    path: &Path,
) -> Result<Option<String>, StorageError> {
    if let Some(cause) = store.rejection(disk) {
        return Failure::NoSpace(cause).tolerated(disk, entry.severity).map(Some);
    }
    let staging = disk.root().join(temporary_name());
    let failure = match build(disk, store, parts, entry, &staging, path) {
        Ok(cause) => Ok(cause),
        Err(error) => {
            entry.kept_from = entry.end_offset;
            remove_unlisted(disk, &staging);
            remove_unlisted(disk, path);
            Failure::Storage(error).tolerated(disk, entry.severity).map(Some)
        }
    };
    // If the copy filled the disk, appends must not wait for the next periodic probe.
    disk.probe_space();
    failure
}

fn build(
    disk: &Disk,
    store: &Store,
    parts: &[Part],
    entry: &mut Entry,
    staging: &Path,
    path: &Path,
) -> Result<Option<String>, StorageError> {
    disk.create_dir(staging)?;
    entry.time_ms = disk.modified_ms(staging)?;
    let mut cause = None;
    for part in parts.iter().rev() {
        let to = staging.join(file_name(part.base, "log"));
        if let Err(failure) = keep_part(disk, store, part, entry, &to) {
            cause = Some(failure.tolerated(disk, entry.severity)?);
            disk.remove_file(&to)?;
            break;
        }
        entry.kept_from = part.base.max(entry.first_offset);
    }
    if cause.is_none() {
        entry.kept_from = entry.first_offset;
    }
    describe(disk, entry, staging)?;
    disk.rename(staging, path)?;
    disk.sync_dir(disk.root())?;
    Ok(cause)
}

fn keep_part(disk: &Disk, store: &Store, part: &Part, entry: &Entry, to: &Path) -> Result<(), Failure> {
    if part.is_whole && disk.link(&part.path, to)? {
        return if part.is_settled { Ok(()) } else { Ok(settle(disk, to)?) };
    }
    if let Some(cause) = store.reserve(disk, part.bytes.end - part.bytes.start, entry.severity)? {
        return Err(Failure::NoSpace(cause));
    }
    let (source, copy) = (disk.open_read(&part.path)?, disk.open_data(to, true)?);
    let mut buffer = vec![0; COPY_CHUNK.min(part.bytes.end - part.bytes.start) as usize];
    let mut position = part.bytes.start;
    while position < part.bytes.end {
        let wanted = COPY_CHUNK.min(part.bytes.end - position) as usize;
        let read = source.read_at(&mut buffer[..wanted], position)?;
        if read == 0 {
            return Err(StorageError::io("read", &part.path, ErrorKind::UnexpectedEof.into()).into());
        }
        copy.write_all_at(disk, &mut [IoSlice::new(&buffer[..read])], position - part.bytes.start)?;
        position += read as u64;
    }
    Ok(copy.sync(disk)?)
}

/// Frees the preallocated blocks of a segment file, which no budget counts, and syncs it.
fn settle(disk: &Disk, path: &Path) -> Result<(), StorageError> {
    let file = disk.open_data(path, false)?;
    file.trim(disk)?;
    file.sync(disk)
}

/// The size of the segment files in `directory`.
pub(crate) fn log_bytes(disk: &Disk, directory: &Path) -> Result<u64, StorageError> {
    Ok(disk.list(directory)?.iter().filter(|file| base_of(&file.name, "log").is_some()).map(|file| file.len).sum())
}

/// Writes the description into `directory`, durably.
pub(super) fn describe(disk: &Disk, entry: &mut Entry, directory: &Path) -> Result<(), StorageError> {
    entry.log_bytes = log_bytes(disk, directory)?;
    disk.replace_file(&directory.join(DESCRIPTION), &entry.encode())?;
    disk.sync_dir(directory)
}

/// Prepares a partition's directory to be renamed to an entry, and completes `entry`. Returns the cause if that failed.
pub(super) fn directory(
    disk: &Disk,
    store: &Store,
    path: &Path,
    entry: &mut Entry,
) -> Result<Option<String>, StorageError> {
    if let Some(cause) = store.rejection(disk).filter(|_| entry.reason != Reason::Stray) {
        return Ok(Some(cause.to_owned()));
    }
    entry.kept_from = entry.first_offset;
    match prepare(disk, path, entry) {
        Ok(()) => Ok(None),
        // The log is out of service already, so its caller cannot retry.
        Err(error) if disk.check_online().is_ok() => Ok(Some(error.to_string())),
        Err(error) => Err(error),
    }
}

fn prepare(disk: &Disk, path: &Path, entry: &mut Entry) -> Result<(), StorageError> {
    if let Some(last) = begin(disk, path, entry)? {
        settle(disk, &last)?;
    }
    describe(disk, entry, path)
}

/// [`directory`] without its syncs. A crash may leave a torn description in the log's directory, where nothing reads it.
pub(super) fn prepare_unsynced(disk: &Disk, path: &Path, entry: &mut Entry) -> Result<(), StorageError> {
    if let Some(last) = begin(disk, path, entry)? {
        disk.open_data(&last, false)?.trim(disk)?;
    }
    (entry.kept_from, entry.log_bytes) = (entry.first_offset, log_bytes(disk, path)?);
    disk.write_file(&path.join(DESCRIPTION), &entry.encode())
}

/// Sets the entry's time, and returns the file of the last segment.
fn begin(disk: &Disk, path: &Path, entry: &mut Entry) -> Result<Option<PathBuf>, StorageError> {
    let files = disk.list(path)?;
    // Deleted records, which the trash would not find under the directory's new name.
    for file in files.iter().filter(|file| file.name.ends_with(".deleted")) {
        disk.remove_file(&path.join(&file.name))?;
    }
    disk.write_file(&path.join(DESCRIPTION), &[])?;
    entry.time_ms = disk.modified_ms(&path.join(DESCRIPTION))?;
    let last = files.iter().filter_map(|file| base_of(&file.name, "log")).max();
    Ok(last.map(|last| path.join(file_name(last, "log"))))
}

//! The only interface to the file system: every file operation of this crate is a method here.
//!
//! - Everything goes through the [`FileSystem`] trait, so that a test can inject failures.
//! - The first failed write, sync, truncation or rename takes the whole directory offline: a latch keeps that error, and all
//!   later changes return it. Nothing is retried, because Linux marks the pages of a failed sync clean, and a second sync
//!   would succeed without them.
//! - A full disk is no such failure, except in a sync. It marks the directory full (`space`), and the caller must undo its
//!   change: for an append, the file, the producers and the epochs.
//! - Only NotFound means that a file is missing. Any other error of `stat` is returned.

mod background;
mod budget;
mod file;
mod file_system;
mod image;
mod in_flight;
mod kept_file;
mod kernel;
mod lock;
mod map;
mod pacing;
mod priority;
mod process;
mod sendfile;
mod space;
mod stamp;
mod syncfs;
mod trash;
mod writeback;

use std::fs;
use std::io::{self, IoSlice};
use std::path::{Path, PathBuf};
use std::sync::atomic::{AtomicBool, AtomicU32, Ordering};
use std::sync::{Arc, OnceLock};

use crate::error::{StorageError, is_want_of_descriptors};

pub(crate) use background::Claim;
use background::Claims;
pub(crate) use budget::{Budget, Lease, Slot};
use file::write_all;
pub(crate) use file::{DataFile, Overlay};
use file_system::System;
pub use file_system::{FileSystem, OpenMode};
use in_flight::InFlight;
pub use kernel::map_budget;
pub(crate) use lock::DirLock;
pub use lock::is_locked;
pub(crate) use map::Map;
pub use map::faults::{MapFaults, check_records, copy_records, write_records};
pub use map::{set_mmap_threshold, trim_heap};
pub use pacing::{Pacer, Permit, Work};
pub(crate) use pacing::{advice_steps, in_pieces};
pub use priority::lower_thread_priority;
pub use process::ProcessUsage;
pub use sendfile::send_from_file;
use space::{Space, is_want_of_space};
pub(crate) use space::{Usage, unless_full};
pub(crate) use stamp::Stamp;
use syncfs::SyncQueue;
use trash::Trash;
pub(crate) use trash::What;
pub(crate) use writeback::Writeback;

/// A file operation that changes or syncs something, as passed to [`FileSystem::before`].
#[derive(Debug, Clone, Copy, PartialEq, Eq, Hash)]
pub enum Operation {
    /// A file or directory is created or opened for writing.
    Create,
    /// Bytes are written.
    Write,
    /// Blocks are reserved.
    Allocate,
    /// A file, a directory or the file system is synced.
    Sync,
    /// A file or directory is renamed.
    Rename,
    /// A file or directory is removed.
    Remove,
    /// A file is truncated.
    Truncate,
}

impl Operation {
    fn verb(self) -> &'static str {
        match self {
            Operation::Create => "create",
            Operation::Write => "write",
            Operation::Allocate => "reserve blocks for",
            Operation::Sync => "sync",
            Operation::Rename => "rename",
            Operation::Remove => "remove",
            Operation::Truncate => "truncate",
        }
    }

    /// Whether a failure leaves the directory in an unknown state. Too few descriptors, a full disk, a missing permission to
    /// remove, or a rejected preallocation harm no data.
    fn is_fatal(self, error: &io::Error) -> bool {
        if is_want_of_descriptors(error) {
            return false; // nothing was opened, so nothing was done
        }
        match self {
            Operation::Sync => true,
            _ if is_want_of_space(error) => false,
            Operation::Write | Operation::Rename | Operation::Truncate => true,
            Operation::Create => !matches!(error.kind(), io::ErrorKind::NotFound | io::ErrorKind::AlreadyExists),
            Operation::Allocate | Operation::Remove => false,
        }
    }
}

/// The whole of a small file of a directory that is not open; `None` if there is no such file.
pub(crate) fn read_unopened(path: &Path) -> Result<Option<Vec<u8>>, StorageError> {
    match System.read_file(path) {
        Ok(bytes) => Ok(Some(bytes)),
        Err(error) if error.kind() == io::ErrorKind::NotFound => Ok(None),
        Err(error) => Err(StorageError::io("read", path, error)),
    }
}

/// Whether `path` is a directory, before any log directory is open.
///
/// # Errors
/// It cannot be checked. Only NotFound means that it does not exist.
pub fn is_directory(path: &Path) -> Result<bool, StorageError> {
    match fs::metadata(path) {
        Ok(meta) => Ok(meta.is_dir()),
        Err(error) if error.kind() == io::ErrorKind::NotFound => Ok(false),
        Err(error) => Err(StorageError::io("stat", path, error)),
    }
}

/// The canonical path, or the absolute one if it does not exist yet.
pub(crate) fn real_path(path: &Path) -> PathBuf {
    std::fs::canonicalize(path).or_else(|_| std::path::absolute(path)).unwrap_or_else(|_| path.to_owned())
}

/// One entry of a directory listing.
pub(crate) struct Entry {
    pub(crate) name: String,
    pub(crate) is_dir: bool,
    pub(crate) len: u64,
}

fn measured(entry: &fs::DirEntry) -> io::Result<Option<Entry>> {
    let Ok(name) = entry.file_name().into_string() else { return Ok(None) };
    match entry.metadata() {
        Ok(meta) => Ok(Some(Entry { name, is_dir: meta.is_dir(), len: meta.len() })),
        Err(error) if error.kind() == io::ErrorKind::NotFound => Ok(None),
        Err(error) => Err(error),
    }
}

/// One log directory's file operations, with its latch and its budgets.
pub(crate) struct Disk {
    root: PathBuf,
    /// Held open for `syncfs`: it reports the write-back errors that happened since this descriptor was opened.
    root_file: fs::File,
    /// Of the log directory, once `meta.properties` was read.
    pub(crate) directory_id: OnceLock<uuid::Uuid>,
    system: Arc<dyn FileSystem>,
    failure: OnceLock<StorageError>,
    /// A read has failed, which may have been after the first failure.
    is_unreadable: AtomicBool,
    /// The directory is closing: records appended now would be missing from the files that the shutdown writes.
    closing: AtomicBool,
    /// One sync of the file system can replace those of many files.
    syncs_together: bool,
    syncs: SyncQueue,
    /// The reads, changes and syncs of single files that are in flight.
    pub(crate) operations: Arc<InFlight>,
    /// The operations on a whole directory or file system that are in flight.
    pub(crate) bulk_operations: InFlight,
    /// The file system guarantees preallocated blocks, and has not rejected `fallocate` as unsupported.
    can_allocate: AtomicBool,
    /// Without one, no append is buffered.
    pub(crate) buffer_budget: OnceLock<Arc<crate::segment::BufferBudget>>,
    /// Without one, no IO is paced.
    pub(crate) pacer: OnceLock<Arc<dyn Pacer>>,
    /// Some topic is [held back](crate::Log::is_held_back).
    pub(crate) holds_back: AtomicBool,
    /// A change has failed for lack of file descriptors since the checkpointer last closed files.
    pub(crate) lacks_descriptors: AtomicBool,
    space: Space,
    claims: Claims,
    pub(crate) maps: Budget<crate::segment::Mapped>,
    /// Some map is due to be unmapped: see `segment::cache`.
    pub(crate) has_large_maps: AtomicBool,
    /// The caller's clock, in the periods of `log::recent`.
    pub(crate) period: AtomicU32,
    pub(crate) files: Budget<DataFile>,
    /// Some log's recovery point, high watermark or start offset differs from the checkpoint files.
    pub(crate) checkpoint_due: AtomicBool,
    /// The same since the last write time was stored.
    pub(crate) write_time_due: AtomicBool,
    /// The deleted files that wait for `file.delete.delay.ms`.
    pub(crate) trash: Trash,
}

impl Disk {
    /// Creates `root` if it is missing.
    pub(crate) fn open(
        root: &Path,
        system: Option<Arc<dyn FileSystem>>,
        map_budget: usize,
        descriptor_budget: usize,
    ) -> Result<Disk, StorageError> {
        fs::create_dir_all(root).map_err(|e| StorageError::io("create", root, e))?;
        let root_file = fs::File::open(root).map_err(|e| StorageError::io("open", root, e))?;
        let system = system.unwrap_or_else(|| Arc::new(System));
        Ok(Disk {
            root: root.to_path_buf(),
            syncs_together: system.sync_all_tells(&root_file),
            can_allocate: AtomicBool::new(kernel::guarantees_reservations(&root_file)),
            buffer_budget: OnceLock::new(),
            pacer: OnceLock::new(),
            holds_back: AtomicBool::new(false),
            lacks_descriptors: AtomicBool::new(false),
            syncs: SyncQueue::default(),
            operations: Arc::default(),
            bulk_operations: InFlight::default(),
            root_file,
            directory_id: OnceLock::new(),
            system,
            failure: OnceLock::new(),
            is_unreadable: AtomicBool::new(false),
            closing: AtomicBool::new(false),
            space: Space::default(),
            claims: Claims::default(),
            maps: Budget::new(map_budget),
            has_large_maps: AtomicBool::new(false),
            period: AtomicU32::new(0),
            files: Budget::new(descriptor_budget),
            checkpoint_due: AtomicBool::new(true),
            write_time_due: AtomicBool::new(false),
            trash: Trash::default(),
        })
    }

    pub(crate) fn root(&self) -> &Path {
        &self.root
    }

    /// The device number of the directory's file system.
    pub(crate) fn device(&self) -> Option<u64> {
        rustix::fs::fstat(&self.root_file).ok().map(|stat| stat.st_dev)
    }

    /// `None` if no bulk IO needs a permit, as during shutdown.
    pub(crate) fn pacer(&self) -> Option<&Arc<dyn Pacer>> {
        self.pacer.get().filter(|_| !self.closing.load(Ordering::Relaxed))
    }

    /// The failure that took the directory offline, if one did.
    pub(crate) fn failure(&self) -> Option<&StorageError> {
        self.failure.get()
    }

    /// `Err` with the first failure once the directory is offline.
    pub(crate) fn check_online(&self) -> Result<(), StorageError> {
        match self.failure.get() {
            None => Ok(()),
            Some(error) => Err(error.clone()),
        }
    }

    /// Rejects appends and truncations from now on; syncs continue.
    pub(crate) fn begin_close(&self) {
        self.closing.store(true, Ordering::SeqCst);
    }

    /// `Err` once the directory is being closed.
    pub(crate) fn check_open(&self) -> Result<(), StorageError> {
        if self.closing.load(Ordering::SeqCst) {
            let closed = io::Error::new(io::ErrorKind::BrokenPipe, "the log directory is closed");
            return Err(StorageError::io("write to", &self.root, closed));
        }
        Ok(())
    }

    /// Runs one changing operation under the latch.
    fn change<T>(
        &self,
        operation: Operation,
        path: &Path,
        action: impl FnOnce() -> io::Result<T>,
    ) -> Result<T, StorageError> {
        self.change_counted(&self.operations, operation, path, action)
    }

    /// [`Disk::change`] that counts as one of `in_flight` while it runs.
    #[inline]
    fn change_counted<T>(
        &self,
        in_flight: &InFlight,
        operation: Operation,
        path: &Path,
        action: impl FnOnce() -> io::Result<T>,
    ) -> Result<T, StorageError> {
        self.check_online()?;
        let _running = in_flight.begin();
        self.system.before(operation, path).and_then(|()| action()).map_err(|source| {
            let is_fatal = operation.is_fatal(&source);
            self.lacks_descriptors.fetch_or(is_want_of_descriptors(&source), Ordering::Relaxed);
            // After a rejected preallocation, the write may still fit.
            let is_full = !is_fatal && operation != Operation::Allocate && is_want_of_space(&source);
            let error = StorageError::io(operation.verb(), path, source);
            if is_fatal {
                self.take_offline(&error);
            } else if is_full {
                self.mark_full(&error);
            }
            error
        })
    }

    /// Fails every later change with `error`, unless the directory is already offline.
    pub(crate) fn take_offline(&self, error: &StorageError) {
        if self.failure.set(error.clone()).is_ok() {
            tracing::error!(dir = %self.root.display(), %error, "taking the log directory offline");
        }
    }

    pub(crate) fn create_dir(&self, path: &Path) -> Result<(), StorageError> {
        self.change(Operation::Create, path, || self.system.create_dir(path))
    }

    /// Opens for reading and writing; the file must be new when `new`, and must exist otherwise.
    pub(crate) fn open_data(&self, path: &Path, new: bool) -> Result<DataFile, StorageError> {
        let mode = if new { OpenMode::New } else { OpenMode::Existing };
        let file = self.change(Operation::Create, path, || self.system.open(path, mode))?;
        // Otherwise each read after an append changes the inode. Only the file's owner may set this.
        let _ = rustix::fs::fcntl_setfl(&file, rustix::fs::OFlags::NOATIME);
        Ok(DataFile::new(file, path, Arc::clone(&self.system), Arc::clone(&self.operations)))
    }

    pub(crate) fn open_read(&self, path: &Path) -> Result<DataFile, StorageError> {
        let _running = self.operations.begin();
        let file = fs::File::open(path).map_err(|e| StorageError::io("open", path, e))?;
        Ok(DataFile::new(file, path, Arc::clone(&self.system), Arc::clone(&self.operations)))
    }

    /// The whole of a small file; `None` if there is no such file.
    pub(crate) fn read_file(&self, path: &Path) -> Result<Option<Vec<u8>>, StorageError> {
        let _running = self.operations.begin();
        match self.system.read_file(path) {
            Ok(bytes) => Ok(Some(bytes)),
            Err(error) if error.kind() == io::ErrorKind::NotFound => Ok(None),
            Err(error) => Err(StorageError::io("read", path, error)),
        }
    }

    /// Writes a file that can be rebuilt; a crash may leave any part of it. An existing file is unlinked, not overwritten,
    /// because it may be mapped. After a failure, the file is missing.
    pub(crate) fn write_file(&self, path: &Path, bytes: &[u8]) -> Result<(), StorageError> {
        let written = self.change(Operation::Write, path, || {
            self.remove_if_there(path)?;
            let file = self.system.open(path, OpenMode::New)?;
            write_all(&*self.system, &file, path, &mut [IoSlice::new(bytes)], 0)
        });
        self.undo_unless_ok(written, path)
    }

    /// [`Disk::write_file`] for an optional file: a failure does not take the directory offline.
    pub(crate) fn write_expendable(&self, path: &Path, bytes: &[u8]) -> Result<(), StorageError> {
        self.check_online()?;
        let _running = self.operations.begin();
        let write = || {
            self.system.before(Operation::Write, path)?;
            self.remove_if_there(path)?;
            let file = self.system.open(path, OpenMode::New)?;
            write_all(&*self.system, &file, path, &mut [IoSlice::new(bytes)], 0)
        };
        write().map_err(|source| {
            // A partial file is useless, and takes disk space.
            let _ = self.system.remove_file(path);
            StorageError::io("write", path, source)
        })
    }

    /// Replaces a small file so that a crash leaves the old one or the new one, whole: write aside, sync, rename.
    /// The rename itself is durable after [`Disk::sync_dir`] of its directory. Where it fails, the old one stays.
    pub(crate) fn replace_file(&self, path: &Path, bytes: &[u8]) -> Result<(), StorageError> {
        let mut aside = path.as_os_str().to_owned();
        aside.push(".tmp");
        let aside = PathBuf::from(aside);
        let replaced = self
            .change(Operation::Write, &aside, || {
                let file = self.system.open(&aside, OpenMode::Replace)?;
                write_all(&*self.system, &file, &aside, &mut [IoSlice::new(bytes)], 0)?;
                Ok(file)
            })
            .and_then(|file| self.change(Operation::Sync, &aside, || self.system.sync(&file, &aside)))
            .and_then(|()| self.rename(&aside, path));
        self.undo_unless_ok(replaced, &aside)
    }

    /// Empties a small file in place and syncs it, which needs no space unless the file is missing.
    pub(crate) fn empty_file(&self, path: &Path) -> Result<(), StorageError> {
        let file = self.change(Operation::Create, path, || self.system.open(path, OpenMode::Replace))?;
        self.change(Operation::Sync, path, || self.system.sync(&file, path))
    }

    /// Removes the part of a file that a failed write left: a full disk needs every block.
    fn undo_unless_ok(&self, result: Result<(), StorageError>, path: &Path) -> Result<(), StorageError> {
        if result.is_err() && self.check_online().is_ok() {
            // A leftover is harmless: a retry replaces it, or the next startup removes it.
            let _ = self.remove_file(path);
        }
        result
    }

    fn remove_if_there(&self, path: &Path) -> io::Result<()> {
        match self.system.remove_file(path) {
            Err(error) if error.kind() == io::ErrorKind::NotFound => Ok(()),
            other => other,
        }
    }

    pub(crate) fn rename(&self, from: &Path, to: &Path) -> Result<(), StorageError> {
        self.change(Operation::Rename, from, || self.system.rename(from, to))
    }

    /// Renames a prepared file; `false` if it is missing.
    pub(crate) fn set_name(&self, from: &Path, to: &Path) -> Result<bool, StorageError> {
        self.change(Operation::Create, to, || match self.system.rename(from, to) {
            Ok(()) => Ok(true),
            Err(error) if error.kind() == io::ErrorKind::NotFound => Ok(false),
            Err(error) => Err(error),
        })
    }

    /// Renames a file, if it exists, to the name under which it waits for its removal. If a full disk has no space for that name,
    /// the file is removed at once.
    pub(crate) fn set_deleted(&self, from: &Path, to: &Path) -> Result<(), StorageError> {
        self.change(Operation::Remove, from, || match self.system.rename(from, to) {
            Err(error) if error.kind() == io::ErrorKind::NotFound => Ok(()),
            Err(error) if is_want_of_space(&error) => self.remove_if_there(from),
            other => other,
        })
    }

    /// When a file was last written to, in ms since 1970.
    pub(crate) fn modified_ms(&self, path: &Path) -> Result<i64, StorageError> {
        let modified = fs::metadata(path).and_then(|meta| meta.modified());
        let modified = modified.map_err(|e| StorageError::io("measure", path, e))?;
        let since = modified.duration_since(std::time::UNIX_EPOCH).unwrap_or_default();
        Ok(i64::try_from(since.as_millis()).unwrap_or(i64::MAX))
    }

    /// When a file or its attributes last changed on this disk, in ms since 1970. Unlike the modification time, it cannot be set.
    pub(crate) fn changed_ms(&self, path: &Path) -> Result<i64, StorageError> {
        use std::os::unix::fs::MetadataExt as _;
        let metadata = fs::metadata(path).map_err(|e| StorageError::io("measure", path, e))?;
        Ok(metadata.ctime().saturating_mul(1000).saturating_add(metadata.ctime_nsec() / 1_000_000))
    }

    /// When a file was created. It is the last modification if that is earlier, or if the file system does not record it.
    pub(crate) fn created_ms(&self, path: &Path) -> Result<i64, StorageError> {
        let created = fs::metadata(path).and_then(|meta| meta.created()).ok();
        let since = created.and_then(|created| created.duration_since(std::time::UNIX_EPOCH).ok());
        let created_ms = since.and_then(|since| i64::try_from(since.as_millis()).ok()).filter(|ms| *ms > 0);
        Ok(self.modified_ms(path)?.min(created_ms.unwrap_or(i64::MAX)))
    }

    /// Removes a file if it exists.
    pub(crate) fn remove_file(&self, path: &Path) -> Result<(), StorageError> {
        self.change(Operation::Remove, path, || self.remove_if_there(path))
    }

    pub(crate) fn remove_dir_all(&self, path: &Path) -> Result<(), StorageError> {
        self.change_counted(&self.bulk_operations, Operation::Remove, path, || match self.system.remove_dir_all(path) {
            Err(error) if error.kind() == io::ErrorKind::NotFound => Ok(()),
            other => other,
        })
    }

    /// Makes creations, renames and removals in `path` durable.
    pub(crate) fn sync_dir(&self, path: &Path) -> Result<(), StorageError> {
        self.change(Operation::Sync, path, || self.system.sync_dir(path))
    }

    /// Syncs a file by its name; one that was removed meanwhile needs no sync.
    pub(crate) fn sync_path(&self, path: &Path) -> Result<(), StorageError> {
        self.change(Operation::Sync, path, || match fs::File::open(path) {
            Ok(file) => self.system.sync(&file, path),
            Err(error) if error.kind() == io::ErrorKind::NotFound => Ok(()),
            Err(error) => Err(error),
        })
    }

    /// [`DataFile::start_writeback`] by name. It is only an optimization, so errors are left to the sync.
    pub(crate) fn start_writeback(&self, path: &Path) {
        if let Ok(file) = self.open_read(path) {
            file.start_writeback(0..file.len().unwrap_or(0));
        }
    }

    /// Whether one sync of the file system can replace those of `count` files, and is cheaper.
    pub(crate) fn syncs_together(&self, count: usize, min: usize) -> bool {
        self.syncs_together && count > min
    }

    /// The entries of a directory, in any order. Omits names that are not UTF-8, and files that are removed concurrently.
    pub(crate) fn list(&self, path: &Path) -> Result<Vec<Entry>, StorageError> {
        let wrap = |e| StorageError::io("list", path, e);
        let mut entries = Vec::new();
        for entry in fs::read_dir(path).map_err(wrap)? {
            entries.extend(entry.and_then(|entry| measured(&entry)).map_err(wrap)?);
        }
        Ok(entries)
    }

    /// [`Disk::list`] with only the names, which needs no system call for each entry.
    pub(crate) fn names(&self, path: &Path) -> Result<Vec<String>, StorageError> {
        let name = |entry: io::Result<fs::DirEntry>| entry.map(|it| it.file_name().into_string().ok()).transpose();
        let names = fs::read_dir(path).and_then(|entries| entries.filter_map(name).collect());
        names.map_err(|e| StorageError::io("list", path, e))
    }

    /// Whether `path` exists. Only NotFound means that it does not: any other error is returned.
    pub(crate) fn exists(&self, path: &Path) -> Result<bool, StorageError> {
        // The creation of a log begins with this.
        let _running = self.operations.begin();
        path.try_exists().map_err(|e| StorageError::io("stat", path, e))
    }

    /// Fails if `path` is a symbolic link without a target: its data is not deleted, but may be on an unmounted disk.
    pub(crate) fn check_link(&self, path: &Path) -> Result<(), StorageError> {
        let target = match fs::symlink_metadata(path) {
            Ok(meta) if meta.is_symlink() => fs::metadata(path).map(drop),
            Err(error) if error.kind() != io::ErrorKind::NotFound => Err(error),
            _ => Ok(()),
        };
        target.map_err(|e| StorageError::io("follow", path, e))
    }

    /// Size of the file system and what of it may still be used, in bytes.
    pub(crate) fn total_and_usable(&self) -> Result<(u64, u64), StorageError> {
        self.bytes_and_inodes().map(|[bytes, _]| (bytes.total, bytes.usable))
    }

    /// The usage of the file system. One without a fixed number of inodes may report none.
    pub(crate) fn bytes_and_inodes(&self) -> Result<[Usage; 2], StorageError> {
        let stat = rustix::fs::fstatvfs(&self.root_file)
            .map_err(|e| StorageError::io("measure the file system of", &self.root, e.into()))?;
        let bytes = Usage { total: stat.f_blocks * stat.f_frsize, usable: stat.f_bavail * stat.f_frsize };
        Ok([bytes, Usage { total: stat.f_files, usable: stat.f_favail }])
    }
}

#[cfg(test)]
#[allow(clippy::unwrap_used, reason = "a panic is a failed test")]
mod tests;

//! The handle on the append-only journal, and the real file system's implementation of [`Disk`].
//!
//! A rewrite writes the current state to a new file, syncs it, renames it over the old file, and syncs the directory.

#![allow(clippy::disallowed_methods, reason = "the files of the quorum are reached through this module")]

use std::fs::{DirBuilder, File, OpenOptions};
use std::io::{self, Write};
use std::os::unix::fs::DirBuilderExt;
use std::path::{Path, PathBuf};
use std::sync::Arc;
use std::sync::atomic::{AtomicU64, Ordering};
use std::thread::JoinHandle;

use rustix::fs::FallocateFlags;
use thiserror::Error;
use tokio::sync::mpsc::{UnboundedSender, unbounded_channel};

use crate::disk::{Append, Disk};
use crate::disk_space::{DiskSpace, is_out_of_space};
use crate::frame;
use crate::writer::{Done, Job, State, Writer};

/// Why a journal cannot be opened.
#[derive(Debug, Error)]
pub enum JournalError {
    /// A file system call failed.
    #[error("{path}: {error}")]
    Io {
        /// The path of the journal or of its directory.
        path: PathBuf,
        /// The file system's error.
        error: io::Error,
    },
    /// Data that had been synced is corrupt.
    #[error(
        "{path}: corrupt at byte {at}, before data that was synced later (byte {proof}). A voter that loses its \
         state may elect two leaders: remove this node from the quorum, empty its directory, and add it again"
    )]
    Corrupt {
        /// The path of the journal.
        path: PathBuf,
        /// The byte offset of the first invalid frame.
        at: usize,
        /// The byte offset of a frame from a later sync, which proves that the invalid frame is not a torn write.
        proof: usize,
    },
    /// A record has a valid checksum, but cannot be parsed.
    #[error("{path}: cannot parse record {number}: {error}. It may have been written by a later version")]
    Unknown {
        /// The path of the journal.
        path: PathBuf,
        /// The record's position in the journal, counted from 0.
        number: usize,
        /// The parser's error.
        error: serde_json::Error,
    },
}

/// An open journal. Dropping it completes the queued writes, and closes the file.
pub(crate) struct Journal {
    jobs: Option<UnboundedSender<Job>>,
    thread: Option<JoinHandle<()>>,
    space: Arc<DiskSpace>,
    /// The bytes of reserved disk space that are still unused.
    left: Arc<AtomicU64>,
}

impl Journal {
    /// Opens or creates the journal, truncates a torn tail, and returns the payloads of its frames.
    pub(crate) fn open(disk: &Arc<dyn Disk>, name: &'static str) -> Result<(Journal, Vec<Vec<u8>>), JournalError> {
        let path = Path::new(&disk.name()).join(name);
        let io = |error| JournalError::Io { path: path.clone(), error };
        let bytes = disk.load(name).map_err(io)?.unwrap_or_default();
        let scan = frame::scan(&bytes).map_err(|frame::Corruption { at, proof }| JournalError::Corrupt {
            path: path.clone(),
            at,
            proof,
        })?;
        let payloads = scan.frames.iter().map(|frame| frame.payload.to_vec()).collect();
        let next = scan.frames.last().map_or(1, |frame| frame.sync + 1);
        let space: Arc<DiskSpace> = Arc::default();
        let state = State::new(disk, name, (scan.intact as u64, next), &space).map_err(io)?;
        let left = state.left();
        let (jobs, receiver) = unbounded_channel();
        let thread = disk.run(Writer { state, jobs: receiver }).map_err(io)?;
        Ok((Journal { jobs: Some(jobs), thread, space, left }, payloads))
    }

    /// The tracker of whether the journal's disk is full.
    pub(crate) fn space(&self) -> &Arc<DiskSpace> {
        &self.space
    }

    /// Reserves disk space for this many more bytes. On a file system that cannot reserve space, `done` gets a success
    /// anyway.
    pub(crate) fn reserve(&self, bytes: u64, done: Done) {
        if self.left.load(Ordering::Relaxed) >= bytes {
            done(Ok(()));
        } else {
            self.submit(Job::Reserve { bytes, done });
        }
    }

    /// Appends records after those of earlier calls. The writer calls `done` once they are synced.
    pub(crate) fn append(&self, payloads: Vec<Vec<u8>>, done: Done) {
        self.submit(Job::Append { payloads, done });
    }

    /// Appends records that may be lost in a crash; they cost no sync of their own.
    pub(crate) fn note(&self, payloads: Vec<Vec<u8>>) {
        self.submit(Job::Note { payloads });
    }

    /// Replaces the journal's content, including all earlier appends, with these records.
    pub(crate) fn rewrite(&self, payloads: Vec<Vec<u8>>, done: Done) {
        self.submit(Job::Rewrite { payloads, done });
    }

    fn submit(&self, job: Job) {
        let sent = self.jobs.as_ref().map(|jobs| jobs.send(job));
        if let Some(Err(unsent)) = sent
            && let Job::Append { done, .. } | Job::Rewrite { done, .. } | Job::Reserve { done, .. } = unsent.0
        {
            done(Err(io::Error::other("the metadata journal's writer has stopped")));
        }
    }
}

impl Drop for Journal {
    fn drop(&mut self) {
        self.space.close();
        self.jobs = None;
        if let Some(thread) = self.thread.take() {
            // The panic hook has already reported a panic of the writer, and its callers have seen their callbacks
            // dropped.
            let _ = thread.join();
        }
    }
}

/// The quorum's directory in the real file system.
pub(crate) struct Directory(PathBuf);

impl Directory {
    /// Returns a handle for reading, without creating the directory if it is missing.
    pub(crate) fn unopened(path: &Path) -> Directory {
        Directory(path.to_owned())
    }

    /// Creates the directory if it is missing.
    pub(crate) fn open(path: &Path) -> io::Result<Directory> {
        if !path.is_dir() {
            path.parent().map_or(Ok(()), std::fs::create_dir_all)?;
            // Only the owner gets access, because the metadata includes SCRAM keys and keystore passwords.
            DirBuilder::new().mode(0o700).create(path)?;
            sync_directory(path)?;
        }
        Ok(Directory(path.to_owned()))
    }

    fn temporary(&self, name: &str) -> PathBuf {
        self.0.join(format!("{name}.new"))
    }

    fn write_temporary(&self, name: &str, bytes: &[u8]) -> io::Result<()> {
        let mut file = File::create(self.temporary(name))?;
        // On a full disk, the reservation fails before any byte is written.
        file.reserve(0, bytes.len() as u64)?;
        file.write_all(bytes)?;
        file.sync_data()
    }
}

impl Disk for Directory {
    fn load(&self, name: &str) -> io::Result<Option<Vec<u8>>> {
        let mut file = match File::open(self.0.join(name)) {
            Err(error) if error.kind() == io::ErrorKind::NotFound => return Ok(None),
            opened => opened?,
        };
        // After a failed sync, Linux keeps the unwritten pages in the cache as clean. They are evicted, so that the
        // read returns what is on the disk.
        match rustix::fs::fadvise(&file, 0, None, rustix::fs::Advice::DontNeed) {
            Ok(()) | Err(rustix::io::Errno::NOSYS) => {}
            Err(errno) => return Err(errno.into()),
        }
        let mut bytes = Vec::new();
        io::Read::read_to_end(&mut file, &mut bytes)?;
        Ok(Some(bytes))
    }

    fn replace(&self, name: &str, bytes: &[u8]) -> io::Result<()> {
        // The directory is opened first, so that a lack of file descriptors cannot prevent its sync after the rename.
        let directory = File::open(&self.0)?;
        let temporary = self.temporary(name);
        let replaced = self.write_temporary(name, bytes).and_then(|()| std::fs::rename(&temporary, self.0.join(name)));
        if replaced.is_err() {
            // Frees the disk space of the temporary file. If that fails too, the next replacement truncates the file.
            let _ = std::fs::remove_file(&temporary);
        }
        replaced?;
        // The file is already replaced, so the error's kind is erased: callers must not treat it as a full disk, and
        // continue with the old file.
        directory.sync_all().map_err(io::Error::other)
    }

    fn append(&self, name: &str, length: u64) -> io::Result<Box<dyn Append>> {
        let path = self.0.join(name);
        match std::fs::remove_file(self.temporary(name)) {
            Err(error) if error.kind() != io::ErrorKind::NotFound => return Err(error),
            _ => {}
        }
        let file = OpenOptions::new().create(true).append(true).read(true).open(&path)?;
        sync_directory(&path)?;
        if file.metadata()?.len() > length {
            file.set_len(length)?;
        }
        // The caller may have read bytes that the previous process wrote but did not sync. They must survive a power
        // failure from now on.
        file.sync_data()?;
        Ok(Box::new(file))
    }

    fn run(&self, writer: Writer) -> io::Result<Option<JoinHandle<()>>> {
        let thread = std::thread::Builder::new().name("quorum-journal".to_owned());
        thread.spawn(move || writer.run()).map(Some)
    }

    fn name(&self) -> String {
        self.0.display().to_string()
    }
}

impl Append for File {
    fn write(&mut self, bytes: &[u8]) -> io::Result<()> {
        self.write_all(bytes)
    }

    fn sync(&mut self) -> io::Result<()> {
        self.sync_data()
    }

    fn reserve(&mut self, length: u64, more: u64) -> io::Result<()> {
        let reserved = rustix::fs::fallocate(&*self, FallocateFlags::KEEP_SIZE, length, more);
        // Some file systems do not support `fallocate`. On those, only a write detects a full disk.
        reserved.map_err(io::Error::from).or_else(|error| if is_out_of_space(&error) { Err(error) } else { Ok(()) })
    }
}

/// Syncs the parent directory of `path`, which makes the creation of `path` durable.
fn sync_directory(path: &Path) -> io::Result<()> {
    let directory = path.parent().filter(|parent| !parent.as_os_str().is_empty()).unwrap_or(Path::new("."));
    File::open(directory)?.sync_all()
}

#[cfg(test)]
mod tests;

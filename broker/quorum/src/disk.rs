//! The interface to the quorum's three files, which are stored in one directory, or in a simulation's memory.

use std::io;
use std::thread::JoinHandle;

use crate::writer::Writer;

/// Access to files by name. Each change is durable when its call returns, except for [`Append::write`]. A full disk is
/// reported as [`io::ErrorKind::StorageFull`], and the caller retries.
pub trait Disk: Send + Sync + 'static {
    /// Reads a whole file; `None` if it does not exist.
    fn load(&self, name: &str) -> io::Result<Option<Vec<u8>>>;
    /// Creates or replaces a file atomically: after a crash, it has either the old or the new content. On a full disk,
    /// it keeps the old content.
    fn replace(&self, name: &str, bytes: &[u8]) -> io::Result<()>;
    /// Opens a file for appending, and creates it if it is missing. A longer file is first truncated to `length`.
    fn append(&self, name: &str, length: u64) -> io::Result<Box<dyn Append>>;
    /// Runs the journal's writer in a context in which it may block, and returns its thread, if it has one.
    fn run(&self, writer: Writer) -> io::Result<Option<JoinHandle<()>>>;
    /// The name of this disk in error messages, such as the directory's path.
    fn name(&self) -> String;
}

/// A file that is open for appending.
pub trait Append: Send {
    /// Appends the bytes. After a crash or an error, the file may hold any part of them.
    fn write(&mut self, bytes: &[u8]) -> io::Result<()>;
    /// Returns when everything written is on the disk.
    fn sync(&mut self) -> io::Result<()>;
    /// Reserves disk space for `more` bytes after the first `length`, if the disk supports reservations.
    fn reserve(&mut self, _length: u64, _more: u64) -> io::Result<()> {
        Ok(())
    }
}

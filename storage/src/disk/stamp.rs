//! What the system knows of a file or directory without opening it.

use std::io;
use std::path::Path;

use rustix::fs::AtFlags;
use rustix::io::Errno;

use super::Disk;
use crate::error::StorageError;

/// What tells a file or directory that nobody touched from one that somebody did. The time of the last change cannot be
/// set by hand, so that a file restored from a copy never has the stamp of the one it replaced.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Default)]
pub(crate) struct Stamp {
    pub(crate) inode: u64,
    pub(crate) changed_ns: i64,
    pub(crate) len: u64,
}

impl Disk {
    /// What tells the file or directory from one that was changed or replaced since; `None` if it cannot be asked.
    pub(crate) fn stamp(&self, path: &Path) -> Option<Stamp> {
        // From the root on: shorter ways are looked up faster, and a start asks for many.
        let path = path.strip_prefix(&self.root).unwrap_or(path);
        let stat = rustix::fs::statat(&self.root_file, path, AtFlags::empty()).ok()?;
        let changed_ns = i64::try_from(i128::from(stat.st_ctime) * 1_000_000_000 + i128::from(stat.st_ctime_nsec));
        Some(Stamp { inode: stat.st_ino, changed_ns: changed_ns.ok()?, len: u64::try_from(stat.st_size).ok()? })
    }

    /// Takes the directory offline if its path leads nowhere any more, or to another one: records appended here would be gone with
    /// the process.
    pub(crate) fn check_place(&self) {
        let there = match rustix::fs::stat(&self.root) {
            Ok(there) => Some((there.st_dev, there.st_ino)),
            Err(Errno::NOENT | Errno::NOTDIR) => None,
            // A process that may not look knows nothing.
            Err(_) => return,
        };
        let opened = rustix::fs::fstat(&self.root_file).map(|opened| (opened.st_dev, opened.st_ino));
        if self.failure().is_none() && opened.is_ok_and(|opened| there != Some(opened)) {
            let gone = io::Error::new(io::ErrorKind::NotFound, "it was removed or replaced while it was in use");
            self.take_offline(&StorageError::io("find", &self.root, gone));
        }
    }

    /// The names of the directories in the root.
    pub(crate) fn directories(&self) -> Result<Vec<String>, StorageError> {
        let wrap = |e| StorageError::io("list", &self.root, e);
        let mut names = Vec::new();
        for entry in std::fs::read_dir(&self.root).map_err(wrap)? {
            let entry = entry.map_err(wrap)?;
            // Asks the system again only where the file system does not tell in the listing, or for a link.
            let kind = entry.file_type().map_err(wrap)?;
            // A link that cannot be followed is listed: if it names a partition, loading that reports the error.
            let may_lead_to_dir = || match std::fs::metadata(entry.path()) {
                Ok(target) => target.is_dir(),
                Err(error) => error.kind() != io::ErrorKind::NotFound,
            };
            let is_dir = kind.is_dir() || (kind.is_symlink() && may_lead_to_dir());
            if let (true, Ok(name)) = (is_dir, entry.file_name().into_string()) {
                names.push(name);
            }
        }
        Ok(names)
    }
}

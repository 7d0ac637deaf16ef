//! A file in a node's directory that shows whether the directory was copied. The bucket cannot show that: while the
//! original is down, a recent backup looks like its restart.
//!
//! The file contains its own creation time, which no tool that copies files preserves on Linux. A snapshot of the whole
//! disk does preserve it. All functions block.

#![expect(clippy::disallowed_methods, reason = "the marker is no part of a log, and must not take a directory offline")]

use std::fs::{self, File, Metadata};
use std::io::{self, Write};
use std::os::unix::fs::MetadataExt;
use std::path::{Path, PathBuf};
use std::time::UNIX_EPOCH;

/// Where a marker comes from.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Origin {
    /// The directory is new, or only an earlier release has used it.
    Unmarked,
    /// It was written in this directory.
    Original,
    /// It was written in another directory.
    Copy,
}

/// The marker of one directory.
#[derive(Clone, Debug)]
pub struct CopyMarker(PathBuf);

impl CopyMarker {
    /// The marker in `directory`, which need not exist yet.
    pub fn of(directory: &Path) -> CopyMarker {
        CopyMarker(directory.join("copy-marker"))
    }

    /// Its file.
    pub fn path(&self) -> &Path {
        &self.0
    }

    /// Compares the file with its contents.
    pub fn origin(&self) -> io::Result<Origin> {
        match fs::read(&self.0) {
            Err(error) if error.kind() == io::ErrorKind::NotFound => Ok(Origin::Unmarked),
            Err(error) => Err(error),
            // A crash or a full disk has interrupted the write.
            Ok(stored) if stored.is_empty() => Ok(Origin::Unmarked),
            Ok(stored) if stored == identity(&fs::metadata(&self.0)?).as_bytes() => Ok(Origin::Original),
            Ok(_) => Ok(Origin::Copy),
        }
    }

    /// Marks the directory as an original.
    pub fn write(&self) -> io::Result<()> {
        let mut file = File::create(&self.0)?;
        let identity = identity(&file.metadata()?);
        file.write_all(identity.as_bytes())?;
        file.sync_all()
    }
}

/// Inode numbers are reused, so they serve only where the creation time is unknown.
fn identity(file: &Metadata) -> String {
    match file.created().ok().and_then(|time| time.duration_since(UNIX_EPOCH).ok()) {
        Some(created) => format!("created {}\n", created.as_nanos()),
        None => format!("inode {}\n", file.ino()),
    }
}

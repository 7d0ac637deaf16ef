//! Files of data directories, read where they lie.

use std::fs::File;
use std::io;
use std::os::unix::fs::FileExt;
use std::path::{Path, PathBuf};

use jackdaw_storage::inspect::{ReadAt, SegmentReader};

use crate::journal::{self, Extents};

/// A file that cannot be looked at.
#[derive(Debug, thiserror::Error)]
#[error("cannot {what} {}: {error}", path.display())]
pub struct FileError {
    pub(crate) what: &'static str,
    pub(crate) path: PathBuf,
    pub error: io::Error,
}

impl FileError {
    pub fn new(what: &'static str, path: &Path) -> impl FnOnce(io::Error) -> FileError {
        let path = path.to_path_buf();
        move |error| FileError { what, path, error }
    }
}

/// A small file may have so many bytes before it is taken for something else.
const SMALL_MAX: u64 = 1 << 30;

/// An open file, read by position.
pub(crate) struct OnDisk {
    file: File,
    pub(crate) len: u64,
}

impl OnDisk {
    pub(crate) fn open(path: &Path) -> Result<OnDisk, FileError> {
        let file = File::open(path).map_err(FileError::new("open", path))?;
        let len = file.metadata().map_err(FileError::new("access", path))?.len();
        Ok(OnDisk { file, len })
    }
}

impl ReadAt for OnDisk {
    fn read_at(&self, buffer: &mut [u8], position: u64) -> io::Result<usize> {
        loop {
            match self.file.read_at(buffer, position) {
                Err(error) if error.kind() == io::ErrorKind::Interrupted => {}
                result => return result,
            }
        }
    }
}

/// A segment file with the bytes that the journal has of it.
pub struct Segment {
    /// `None` if a power failure has undone its creation.
    file: Option<OnDisk>,
    journaled: Extents,
    len: u64,
}

impl Segment {
    fn open(path: &Path, base: i64) -> Result<Segment, FileError> {
        let mut journaled = journal::extents(path, base)?;
        let has_start = journaled.first().is_some_and(|(position, _)| *position == 0);
        let file = match OnDisk::open(path) {
            Err(missing) if has_start && missing.error.kind() == io::ErrorKind::NotFound => None,
            opened => Some(opened?),
        };
        let mut len = file.as_ref().map_or(0, |file| file.len);
        journaled.retain(|(position, bytes)| {
            let is_adjacent = *position <= len;
            len = if is_adjacent { len.max(position + bytes.len() as u64) } else { len };
            is_adjacent
        });
        Ok(Segment { file, journaled, len })
    }
}

impl ReadAt for Segment {
    fn read_at(&self, buffer: &mut [u8], position: u64) -> io::Result<usize> {
        let size_below = |end: u64| end.saturating_sub(position).min(buffer.len() as u64) as usize;
        let (size, in_file) = (size_below(self.len), size_below(self.file.as_ref().map_or(0, |file| file.len)));
        if let Some(file) = self.file.as_ref().filter(|_| in_file > 0) {
            let read = file.read_at(&mut buffer[..in_file], position)?;
            if read < in_file {
                return Ok(read);
            }
        }
        for (start, bytes) in &self.journaled {
            let skipped = start.saturating_sub(position).min(size as u64) as usize;
            bytes.as_slice().read_at(&mut buffer[skipped..size], position.saturating_sub(*start))?;
        }
        Ok(size)
    }
}

/// Reads the batches of a segment, or of a snapshot of metadata.
pub fn segment(path: &Path, base: i64) -> Result<SegmentReader<Segment>, FileError> {
    let segment = Segment::open(path, base)?;
    let len = segment.len;
    Ok(SegmentReader::new(segment, len, base))
}

/// The whole of a segment.
pub fn segment_bytes(path: &Path, base: i64) -> Result<Vec<u8>, FileError> {
    let segment = Segment::open(path, base)?;
    let mut bytes = vec![0; segment.len as usize];
    match segment.read_at(&mut bytes, 0).map_err(FileError::new("read", path))? {
        read if read < bytes.len() => Err(FileError::new("read", path)(io::ErrorKind::UnexpectedEof.into())),
        _ => Ok(bytes),
    }
}

/// The whole of a small file; `None` if there is none.
pub fn small(path: &Path) -> Result<Option<Vec<u8>>, FileError> {
    let read = || {
        let len = std::fs::metadata(path)?.len();
        if len > SMALL_MAX {
            return Err(io::Error::other(format!("{len} bytes is too large for this type of file")));
        }
        std::fs::read(path)
    };
    match read() {
        Ok(bytes) => Ok(Some(bytes)),
        Err(error) if error.kind() == io::ErrorKind::NotFound => Ok(None),
        Err(error) => Err(FileError::new("read", path)(error)),
    }
}

/// Whether `path` exists. Only NotFound means that it does not.
pub fn exists(path: &Path) -> Result<bool, FileError> {
    path.try_exists().map_err(FileError::new("stat", path))
}

/// Whether `path` exists and is a directory.
pub(crate) fn is_dir(path: &Path) -> Result<bool, FileError> {
    Ok(exists(path)? && std::fs::metadata(path).map_err(FileError::new("stat", path))?.is_dir())
}

/// An entry of a directory.
pub struct Entry {
    pub name: String,
    pub path: PathBuf,
    pub is_dir: bool,
    pub len: u64,
}

/// What is in a directory, by name. Files that vanish meanwhile are left out.
pub fn list(path: &Path) -> Result<Vec<Entry>, FileError> {
    list_named(path, &|_| true)
}

/// Like [`list`] for the names that `is_wanted` accepts. It does not access the other files.
pub(crate) fn list_named(path: &Path, is_wanted: &dyn Fn(&str) -> bool) -> Result<Vec<Entry>, FileError> {
    let wrap = || FileError::new("list", path);
    let mut entries = Vec::new();
    for entry in std::fs::read_dir(path).map_err(wrap())? {
        let entry = entry.map_err(wrap())?;
        let name = entry.file_name().to_string_lossy().into_owned();
        if !is_wanted(&name) {
            continue;
        }
        match std::fs::metadata(entry.path()) {
            Ok(meta) => entries.push(Entry { name, path: entry.path(), is_dir: meta.is_dir(), len: meta.len() }),
            Err(error) if error.kind() == io::ErrorKind::NotFound => {}
            Err(error) => return Err(FileError::new("access", &entry.path())(error)),
        }
    }
    entries.sort_unstable_by(|a, b| a.name.cmp(&b.name));
    Ok(entries)
}

/// Whether Jackdaw or Apache Kafka holds the lock of a data directory. It takes no lock, so it cannot disturb a broker's startup.
pub fn is_locked(dir: &Path) -> Result<bool, FileError> {
    let path = dir.join(".lock");
    let file = match File::open(&path) {
        Ok(file) => file,
        Err(error) if error.kind() == io::ErrorKind::NotFound => return Ok(false),
        Err(error) => return Err(FileError::new("open", &path)(error)),
    };
    jackdaw_storage::is_locked(&file).map_err(FileError::new("check the lock on", &path))
}

/// A time for people: UTC, to the millisecond.
pub(crate) fn time(ms: i64) -> String {
    match jiff::Timestamp::from_millisecond(ms) {
        _ if ms == -1 => "-".to_owned(),
        Ok(time) => format!("{time:.3}"),
        Err(_) => format!("{ms}ms"),
    }
}

/// A number of bytes for people.
pub fn bytes(n: u64) -> String {
    indicatif::HumanBytes(n).to_string()
}

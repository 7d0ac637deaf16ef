//! The acknowledged records that are only in the journal of a running or crashed broker, and not yet in their segment files.

use std::collections::HashMap;
use std::io::ErrorKind;
use std::path::{Path, PathBuf};
use std::sync::{Mutex, PoisonError};

use jackdaw_storage::inspect::{JOURNAL_FILES, journal_entries, partition_dir, segment_file_name};

use crate::files::{FileError, OnDisk};

/// The entries of one log directory that extend their segment files.
struct Journal {
    root: PathBuf,
    /// By partition directory and base offset.
    segments: HashMap<(String, i64), Entries>,
}

struct Entries {
    /// The length of the file when the journal was read; `None` if it is missing.
    file_len: Option<u64>,
    /// Positions and bytes.
    beyond: Vec<(u64, Vec<u8>)>,
}

/// A command reads the segments of one directory after another, and each journal once: before any of its segments, so a record
/// that leaves the journal meanwhile is in its file.
static LAST: Mutex<Option<Journal>> = Mutex::new(None);

/// The bytes that follow the segment at `path`, whose file `open` opens.
pub(crate) fn continue_segment(
    path: &Path,
    base: i64,
    open: impl FnOnce() -> Result<OnDisk, FileError>,
) -> Result<(OnDisk, Vec<u8>), FileError> {
    let Some((root, directory)) = locate(path) else { return Ok((open()?, Vec::new())) };
    let mut last = LAST.lock().unwrap_or_else(PoisonError::into_inner);
    let journal = match last.take().filter(|journal| journal.root == root) {
        Some(journal) => last.insert(journal),
        None => last.insert(Journal::read(root)?),
    };
    let (file, mut tail) = (open()?, Vec::new());
    for (position, bytes) in journal.segments.get(&(directory, base)).into_iter().flat_map(|entries| &entries.beyond) {
        let Some(known) = (file.len + tail.len() as u64).checked_sub(*position) else { break };
        tail.extend_from_slice(bytes.get(known as usize..).unwrap_or_default());
    }
    Ok((file, tail))
}

/// The log directory of a segment, and the name of its partition's directory, which may be a symbolic link.
fn locate(segment: &Path) -> Option<(PathBuf, String)> {
    let split = |path: PathBuf| {
        let partition = path.parent()?;
        let name = partition.file_name()?.to_str().filter(|name| partition_dir(name).is_some())?;
        Some((partition.parent()?.to_owned(), name.to_owned()))
    };
    split(segment.to_owned()).or_else(|| split(segment.canonicalize().ok()?))
}

impl Journal {
    fn read(root: PathBuf) -> Result<Journal, FileError> {
        let mut segments = HashMap::new();
        for path in JOURNAL_FILES.map(|name| root.join(name)) {
            let file = match OnDisk::open(&path) {
                Err(missing) if missing.error.kind() == ErrorKind::NotFound => continue,
                opened => opened?,
            };
            let add = |directory: &str, base, position, bytes: &[u8]| {
                let entries = segments.entry((directory.to_owned(), base)).or_insert_with(|| {
                    let segment = root.join(directory).join(segment_file_name(base, "log"));
                    Entries { file_len: segment.metadata().ok().map(|it| it.len()), beyond: Vec::new() }
                });
                if entries.file_len.is_some_and(|len| position + bytes.len() as u64 > len) {
                    entries.beyond.push((position, bytes.to_vec()));
                }
            };
            journal_entries(&file, file.len, add).map_err(FileError::new("read", &path))?;
        }
        // Either file may have the earlier ones.
        segments.values_mut().for_each(|entries| entries.beyond.sort_by_key(|(position, _)| *position));
        Ok(Journal { root, segments })
    }
}

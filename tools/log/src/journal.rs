//! What a startup would replay from the journal of a running or crashed broker: records, and the files that they belong to.

use std::collections::{BTreeMap, HashMap};
use std::io::ErrorKind;
use std::path::{Path, PathBuf};
use std::sync::{Arc, Mutex, PoisonError};

use jackdaw_storage::inspect::{FileKind, JOURNAL_FILES, partition_dir, replayed_records, segment_file_name};

use crate::files::{self, Entry, FileError, OnDisk};

/// Bytes of a segment, by their positions. They replace those of its file, where a power failure may have left zeros.
pub(crate) type Extents = Vec<(u64, Vec<u8>)>;

/// The journal of one log directory.
#[derive(Default)]
struct Journal {
    root: PathBuf,
    /// By partition directory and base offset.
    segments: HashMap<String, BTreeMap<i64, Extents>>,
    /// The partition directories whose creation a power failure may have undone.
    created: Vec<String>,
    is_in_use: bool,
}

/// A command reads the segments of one directory after another, and each journal once: before any of its segments, so a record
/// that leaves the journal meanwhile is in its file.
static LAST: Mutex<Option<Arc<Journal>>> = Mutex::new(None);

/// The journal's part of the segment at `path`. Must precede the opening of that file.
pub(crate) fn extents(path: &Path, base: i64) -> Result<Extents, FileError> {
    let Some((root, directory)) = locate_segment(path) else { return Ok(Vec::new()) };
    let journal = Journal::of(root)?;
    Ok(journal.segments.get(&directory).and_then(|segments| segments.get(&base)).cloned().unwrap_or_default())
}

/// [`files::list`], with the partitions and segments that only the journal has. Their length is 0.
pub(crate) fn list(path: &Path) -> Result<Vec<Entry>, FileError> {
    let entry = |name: String, is_dir| Entry { path: path.join(&name), name, is_dir, len: 0 };
    let Some((root, directory)) = locate(path).or_else(|| locate(&path.canonicalize().ok()?)) else {
        let mut entries = files::list(path)?;
        if entries.iter().any(|it| FileKind::of(&it.name) == FileKind::Journal) {
            // The caller reports a journal that cannot be read, when it comes to that file.
            let journal = Journal::of(path.to_owned()).unwrap_or_default();
            let is_missing = |name: &&String| entries.binary_search_by(|it| it.name.cmp(name)).is_err();
            entries.extend(Vec::from_iter(
                journal.created.iter().filter(is_missing).map(|name| entry(name.clone(), true)),
            ));
        }
        return Ok(entries);
    };
    let journal = Journal::of(root)?;
    let is_created = journal.created.contains(&directory);
    let mut entries = if is_created && !files::exists(path)? { Vec::new() } else { files::list(path)? };
    let bases = entries
        .iter()
        .filter_map(|it| if let FileKind::Segment { base } = FileKind::of(&it.name) { Some(base) } else { None });
    let last = bases.max();
    if !journal.is_in_use && (is_created || last.is_some()) {
        let journaled = journal.segments.get(&directory).into_iter().flatten();
        let undone = journaled.filter(|(base, extents)| Some(**base) > last && extents[0].0 == 0);
        entries.extend(undone.map(|(base, _)| entry(segment_file_name(*base, "log"), false)));
    }
    Ok(entries)
}

/// The log directory and the name of a partition's directory.
fn locate(partition: &Path) -> Option<(PathBuf, String)> {
    let name = partition.file_name()?.to_str().filter(|name| partition_dir(name).is_some())?;
    Some((partition.parent()?.to_owned(), name.to_owned()))
}

/// The same for a segment, whose directory may be a symbolic link.
fn locate_segment(segment: &Path) -> Option<(PathBuf, String)> {
    locate(segment.parent()?).or_else(|| locate(segment.canonicalize().ok()?.parent()?))
}

impl Journal {
    fn of(root: PathBuf) -> Result<Arc<Journal>, FileError> {
        let mut last = LAST.lock().unwrap_or_else(PoisonError::into_inner);
        match last.as_ref().filter(|journal| journal.root == root) {
            Some(journal) => Ok(Arc::clone(journal)),
            None => Ok(Arc::clone(last.insert(Arc::new(Journal::read(root)?)))),
        }
    }

    fn read(root: PathBuf) -> Result<Journal, FileError> {
        let mut opened = Vec::new();
        for name in JOURNAL_FILES {
            match OnDisk::open(&root.join(name)) {
                Err(missing) if missing.error.kind() == ErrorKind::NotFound => {}
                file => {
                    let file = file?;
                    let len = file.len;
                    opened.push((file, len));
                }
            }
        }
        if opened.is_empty() {
            return Ok(Journal { root, ..Journal::default() });
        }
        let recovery_points = files::small(&root.join("recovery-point-offset-checkpoint"))?.unwrap_or_default();
        let mut segments = HashMap::<_, BTreeMap<_, Extents>>::new();
        let (is_in_use, mut file_lens) = (files::is_locked(&root)?, HashMap::new());
        let add = |directory: &str, base, mut position: u64, mut bytes: &[u8]| {
            // No file of a running broker has lost bytes, and it may replace one while the command runs.
            if is_in_use {
                let measure = || root.join(directory).join(segment_file_name(base, "log")).metadata();
                let len = file_lens
                    .entry((directory.to_owned(), base))
                    .or_insert_with(|| measure().map_or(u64::MAX, |it| it.len()));
                let written = len.saturating_sub(position).min(bytes.len() as u64);
                (position, bytes) = (position + written, &bytes[written as usize..]);
            }
            if bytes.is_empty() {
                return;
            }
            let extents = segments.entry(directory.to_owned()).or_default().entry(base).or_default();
            match extents.last_mut() {
                Some((start, last)) if *start + last.len() as u64 == position => last.extend_from_slice(bytes),
                _ => extents.push((position, bytes.to_vec())),
            }
        };
        let read = replayed_records(&opened, &recovery_points, add);
        let mut created = read.map_err(FileError::new("read the journal of", &root))?;
        // Either file may have the earlier ones.
        segments.values_mut().flat_map(BTreeMap::values_mut).for_each(|it| it.sort_by_key(|(position, _)| *position));
        if is_in_use {
            created.clear();
        }
        Ok(Journal { root, segments, created, is_in_use })
    }
}

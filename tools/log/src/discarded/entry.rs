//! One entry of discarded records as it is on the disk, or a partition's directory without a description.

use std::io;
use std::os::unix::fs::MetadataExt as _;
use std::path::{Path, PathBuf};

use jackdaw_storage::discard::{DESCRIPTION, DISCARDED, Entry, Reason, STRAY, Severity};
use jackdaw_storage::inspect::{FileKind, partition_dir, topic_id_of};

use crate::files::{self, FileError};

/// An entry and its segment files.
pub(super) struct Found {
    pub(super) path: PathBuf,
    pub(super) entry: Entry,
    /// Their base offsets and paths, in order.
    pub(super) segments: Vec<(i64, PathBuf)>,
    pub(super) bytes: u64,
}

pub(super) fn is_entry_name(name: &str) -> bool {
    matches!(name.rsplit_once('-'), Some((_, DISCARDED | STRAY)))
}

/// Whether `path` is an entry, possibly copied under another name, and not a data directory.
pub(super) fn is_entry(path: &Path) -> Result<bool, FileError> {
    Ok(files::exists(&path.join(DESCRIPTION))?
        || (is_entry_name(&name_of(path)?) && !files::exists(&path.join("meta.properties"))?))
}

/// Whether `path` is named like the directory of a partition.
pub(super) fn is_partition(path: &Path) -> Result<bool, FileError> {
    Ok(partition_dir(&name_of(path)?).is_some() && !files::exists(&path.join("meta.properties"))?)
}

/// Whether the data directory of this partition has a journal, which a clean shutdown removes.
pub(super) fn has_journal(partition: &Path) -> Result<bool, FileError> {
    Ok(!files::list_named(&partition.join(".."), &|name| FileKind::of(name) == FileKind::Journal)?.is_empty())
}

fn name_of(path: &Path) -> Result<String, FileError> {
    let path = path.canonicalize().map_err(FileError::new("find", path))?;
    Ok(path.file_name().unwrap_or_default().to_string_lossy().into_owned())
}

impl Found {
    /// How many bytes of segment files have vanished.
    pub(super) fn missing_bytes(&self) -> u64 {
        self.entry.log_bytes.saturating_sub(self.bytes)
    }

    pub(super) fn read(path: &Path) -> Result<Found, FileError> {
        let (mut segments, mut bytes) = (Vec::new(), 0);
        for file in files::list(path)? {
            if let FileKind::Segment { base } = FileKind::of(&file.name) {
                segments.push((base, file.path));
                bytes += file.len;
            }
        }
        let (name, description) = (name_of(path)?, path.join(DESCRIPTION));
        let invalid = |reason: String| FileError::new("read", &description)(io::Error::other(reason));
        let stray = name.strip_suffix(STRAY).and_then(|name| partition_dir(name.rsplit_once('.')?.0));
        let stray = stray.or_else(|| partition_dir(&name));
        // On a full disk, a stray may have been left with an empty description.
        let mut entry = match (files::small(&description)?.filter(|bytes| !bytes.is_empty()), stray) {
            (Some(bytes), _) => Entry::decode(&bytes).map_err(invalid)?,
            (None, Some(partition)) => undescribed_stray(path, partition, &segments)?,
            (None, None) => return Err(invalid("it is missing or empty".to_owned())),
        };
        // Evicted segments are removed before the description is updated.
        entry.kept_from = entry.kept_from.max(segments.first().map_or(entry.end_offset, |(base, _)| *base));
        if !entry.has_records() {
            entry.log_bytes = 0;
        }
        Ok(Found { path: path.to_owned(), entry, segments, bytes })
    }
}

fn undescribed_stray(
    path: &Path,
    (topic, partition): (&str, i32),
    segments: &[(i64, PathBuf)],
) -> Result<Entry, FileError> {
    let first_offset = segments.first().map_or(0, |(base, _)| *base);
    let mut end_offset = first_offset;
    if let Some((base, last)) = segments.last() {
        let mut reader = files::segment(last, *base)?;
        while reader.next().map_err(FileError::new("read", last))?.is_some() {}
        end_offset = reader.next_offset();
    }
    let topic_id = files::small(&path.join("partition.metadata"))?.and_then(|bytes| topic_id_of(&bytes).ok());
    let renamed_s = std::fs::metadata(path).map_err(FileError::new("stat", path))?.ctime();
    Ok(Entry {
        topic: topic.into(),
        partition,
        topic_id: topic_id.unwrap_or_default(),
        reason: Reason::Stray,
        severity: Severity::Ordinary,
        time_ms: renamed_s.saturating_mul(1000),
        first_offset,
        end_offset,
        kept_from: first_offset,
        high_watermark: -1,
        log_bytes: 0,
    })
}

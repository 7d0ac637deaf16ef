//! A log directory of a stopped Apache Kafka, looked over before anything is taken from it.

use std::collections::{BTreeSet, HashMap};
use std::path::{Path, PathBuf};

use jackdaw_storage::inspect::{
    DirectoryMeta, FileKind, JOURNAL_FILES, abort_flag_base, checkpoint_entries, directory_meta, epoch_starts,
    partition_dir, topic_id_of,
};
use thiserror::Error;
use uuid::Uuid;

use crate::files::{self, Entry, FileError};
use crate::image::{self, Image, ImageError};

/// Kafka's names of its metadata log, newest first; 2.8 had one of its own.
pub(crate) const METADATA_LOGS: [&str; 2] = ["__cluster_metadata-0", "@metadata-0"];

/// Where our brokers keep what the metadata quorum agreed on; Kafka's have no such folder.
pub(crate) const QUORUM: &str = "quorum";

/// Why a directory cannot be taken as a source.
#[derive(Debug, Error)]
pub enum SourceError {
    #[error(transparent)]
    File(#[from] FileError),
    #[error(transparent)]
    Image(#[from] ImageError),
    #[error("{} is not a log directory: it has neither meta.properties nor a partition directory", .0.display())]
    NotALogDir(PathBuf),
    #[error("{} is a Jackdaw data directory, not a Kafka log directory: Jackdaw can serve it without an import", .0.display())]
    Ours(PathBuf),
    #[error("a broker is running on {}: stop it first, so that all its data is flushed to disk", .0.display())]
    Running(PathBuf),
    #[error(
        "{} was not shut down cleanly (.kafka_cleanshutdown is missing), so its logs may end in torn writes: \
         start and stop that broker once, or pass --unclean to check the logs and truncate torn writes in the \
         copy",
        .0.display()
    )]
    Unclean(PathBuf),
    #[error("cannot parse {}: {reason}", path.display())]
    BadFile { path: PathBuf, reason: String },
}

/// Offsets of a checkpoint file.
pub(crate) type Offsets = HashMap<(String, i32), i64>;

/// A log directory.
pub struct Source {
    pub(crate) meta: Option<DirectoryMeta>,
    pub(crate) is_clean: bool,
    pub(crate) partitions: Vec<FoundPartition>,
    /// What its metadata log says, if it has one.
    pub(crate) image: Option<Image>,
    /// Folders passed over, and why.
    pub(crate) notes: Vec<String>,
}

/// A partition's folder.
#[derive(Debug)]
pub struct FoundPartition {
    pub topic: String,
    pub partition: i32,
    pub path: PathBuf,
    /// By its partition.metadata; brokers before 2.8 and the preview of KRaft had none.
    pub(crate) id: Option<Uuid>,
    pub(crate) node_id: i64,
    /// What is copied of it.
    pub files: Vec<FileToCopy>,
    pub(crate) bytes: u64,
    pub recovery_point: Option<i64>,
    pub log_start: Option<i64>,
    pub high_watermark: Option<i64>,
    /// Below it, Kafka's cleaner has been.
    pub cleaned: Option<i64>,
    pub(crate) latest_epoch: i32,
    /// The offset after its last record, where it [was measured](measure_rivals).
    pub(crate) end: i64,
}

/// A file to copy.
#[derive(Debug)]
pub struct FileToCopy {
    pub name: String,
    pub path: PathBuf,
    pub len: u64,
}

/// Looks a directory over; refuses one that a broker runs on, and one left in disorder unless `unclean`.
pub fn scan(path: &Path, unclean: bool) -> Result<Source, SourceError> {
    let entries = files::list(path)?;
    let meta_path = path.join("meta.properties");
    let meta = match files::small(&meta_path)? {
        Some(bytes) => Some(directory_meta(&bytes).map_err(|reason| SourceError::BadFile { path: meta_path, reason })?),
        None => None,
    };
    let is_partition = |entry: &&Entry| entry.is_dir && partition_dir(&entry.name).is_some();
    if meta.is_none() && !entries.iter().any(|entry| is_partition(&entry)) {
        return Err(SourceError::NotALogDir(path.to_path_buf()));
    }
    if files::is_locked(path)? {
        return Err(SourceError::Running(path.to_path_buf()));
    }
    let is_clean = entries.iter().any(|entry| FileKind::of(&entry.name) == FileKind::CleanShutdown);
    if !is_clean && !unclean {
        return Err(SourceError::Unclean(path.to_path_buf()));
    }
    let has_journal = entries.iter().any(|entry| JOURNAL_FILES.contains(&entry.name.as_str()));
    if has_journal || files::is_dir(&path.join(QUORUM))? {
        return Err(SourceError::Ours(path.to_path_buf()));
    }
    let metadata = metadata_log(path)?;
    let image = match &metadata {
        Some(dir) if is_kafkas(dir)? => Some(image::load(dir, !is_clean)?),
        Some(_) => return Err(SourceError::Ours(path.to_path_buf())),
        None => None,
    };
    let node_id = meta.as_ref().map_or(-1, |meta| i64::from(meta.node_id));
    let mut source = Source { meta, is_clean, partitions: Vec::new(), image, notes: Vec::new() };
    source.partitions = partitions(path, &entries, is_clean)?;
    source.partitions.iter_mut().for_each(|partition| partition.node_id = node_id);
    let others = entries.iter().filter(|entry| entry.is_dir && !is_partition(entry));
    source.notes = others.filter_map(passed_over).collect();
    Ok(source)
}

/// The directory of the metadata log in a log directory, if it has one.
pub(crate) fn metadata_log(dir: &Path) -> Result<Option<PathBuf>, FileError> {
    for path in METADATA_LOGS.iter().map(|name| dir.join(name)) {
        if files::is_dir(&path)? {
            return Ok(Some(path));
        }
    }
    Ok(None)
}

/// The partitions of a log directory but that of the metadata, with what its checkpoints say of them.
pub(crate) fn partitions(path: &Path, entries: &[Entry], is_clean: bool) -> Result<Vec<FoundPartition>, SourceError> {
    let recovery_points = offsets(path, "recovery-point-offset-checkpoint")?;
    let high_watermarks = offsets(path, "replication-offset-checkpoint")?;
    let log_starts = offsets(path, "log-start-offset-checkpoint")?;
    // One that cannot be read costs a compaction.
    let cleaned = offsets(path, "cleaner-offset-checkpoint").unwrap_or_default();
    let mut partitions = Vec::new();
    for entry in entries.iter().filter(|entry| entry.is_dir && !METADATA_LOGS.contains(&entry.name.as_str())) {
        let Some((topic, partition)) = partition_dir(&entry.name) else { continue };
        let key = (topic.to_owned(), partition);
        let mut found = partition_in(entry, topic, partition, is_clean)?;
        found.recovery_point = recovery_points.get(&key).copied();
        found.high_watermark = high_watermarks.get(&key).copied();
        found.log_start = log_starts.get(&key).copied().max(local_start(&entry.path)?);
        found.cleaned = cleaned.get(&key).copied();
        partitions.push(found);
    }
    Ok(partitions)
}

/// Where the segments of a tiered partition begin. Its copy has no remote part, and must not look as if it had lost segments.
fn local_start(path: &Path) -> Result<Option<i64>, FileError> {
    let (mut is_tiered, mut bases) = (false, Vec::new());
    for file in files::list(path)? {
        match FileKind::of(&file.name) {
            FileKind::LocalStart => is_tiered = true,
            FileKind::Segment { base } => bases.push(base),
            _ => {}
        }
    }
    Ok(bases.into_iter().min().filter(|_| is_tiered))
}

/// Finds out where the copies of those partitions end that several sources have.
pub fn measure_rivals(sources: &mut [Source]) -> Result<(), FileError> {
    let mut copies: HashMap<(String, i32), usize> = HashMap::new();
    for found in sources.iter().flat_map(|source| &source.partitions) {
        *copies.entry((found.topic.clone(), found.partition)).or_default() += 1;
    }
    for source in sources {
        let is_clean = source.is_clean;
        let is_rival = |found: &&mut FoundPartition| copies[&(found.topic.clone(), found.partition)] > 1;
        for found in source.partitions.iter_mut().filter(is_rival) {
            // The synced offset of a crashed broker says little of what it had.
            found.end = match found.recovery_point {
                Some(end) if is_clean => end,
                _ => end_of(found)?,
            };
        }
    }
    Ok(())
}

fn end_of(found: &FoundPartition) -> Result<i64, FileError> {
    let segments = found.files.iter().filter_map(|file| match FileKind::of(&file.name) {
        FileKind::Segment { base } => Some((base, &file.path)),
        _ => None,
    });
    let Some((base, path)) = segments.max() else { return Ok(0) };
    let mut reader = files::segment(path, base)?;
    while reader.next().map_err(FileError::new("read", path))?.is_some() {}
    Ok(reader.next_offset())
}

/// Kafka's quorum keeps its state beside its log; ours has none.
pub(crate) fn is_kafkas(dir: &Path) -> Result<bool, FileError> {
    let entries = files::list(dir)?;
    let is_quorums =
        |entry: &Entry| matches!(FileKind::of(&entry.name), FileKind::QuorumState | FileKind::MetadataSnapshot { .. });
    Ok(entries.iter().any(is_quorums))
}

pub(crate) fn offsets(dir: &Path, name: &str) -> Result<Offsets, SourceError> {
    let path = dir.join(name);
    let Some(bytes) = files::small(&path)? else { return Ok(Offsets::new()) };
    let entries = checkpoint_entries(&bytes).map_err(|reason| SourceError::BadFile { path, reason })?;
    Ok(entries.into_iter().map(|(topic, partition, offset)| ((topic, partition), offset)).collect())
}

fn passed_over(entry: &Entry) -> Option<String> {
    let why = if entry.name.ends_with("-delete") {
        "its topic was being deleted"
    } else if entry.name.ends_with("-stray") {
        "Kafka marked it as stray"
    } else if entry.name.ends_with("-discarded") {
        "it holds records that the broker has discarded"
    } else if entry.name.ends_with("-future") {
        "it is an incomplete copy from a move between log directories; the original is complete"
    } else if entry.name == "lost+found" {
        return None;
    } else {
        "it is not a partition directory"
    };
    Some(format!("{} is skipped: {why}", entry.path.display()))
}

fn partition_in(entry: &Entry, topic: &str, partition: i32, is_clean: bool) -> Result<FoundPartition, SourceError> {
    let (mut id, mut latest_epoch, mut wanted) = (None, 0, Vec::new());
    let entries = files::list(&entry.path)?;
    let last = entries.iter().filter_map(|entry| match FileKind::of(&entry.name) {
        FileKind::Segment { base } => Some(base),
        _ => None,
    });
    let last = last.max().unwrap_or(0);
    let mut lacks_txn_index: BTreeSet<i64> = entries.iter().filter_map(|entry| abort_flag_base(&entry.name)).collect();
    for entry in &entries {
        if let FileKind::TxnIndex { base } = FileKind::of(&entry.name) {
            lacks_txn_index.remove(&base);
        }
    }
    for file in entries.into_iter().filter(|entry| !entry.is_dir) {
        let bad = |reason| SourceError::BadFile { path: file.path.clone(), reason };
        let bytes = || files::small(&file.path).map(Option::unwrap_or_default);
        let copied = match FileKind::of(&file.name) {
            FileKind::PartitionMetadata => {
                id = Some(topic_id_of(&bytes()?).map_err(bad)?);
                false
            }
            FileKind::LeaderEpochs => {
                let starts = epoch_starts(&bytes()?).map_err(bad)?;
                latest_epoch = starts.iter().map(|start| start.epoch).max().unwrap_or(0);
                true
            }
            FileKind::Segment { .. } | FileKind::TxnIndex { .. } | FileKind::ProducerSnapshot { .. } => true,
            // Kafka takes a missing transaction index for an empty one, and rebuilds it only if the offset index is missing.
            FileKind::OffsetIndex { base } if lacks_txn_index.contains(&base) => false,
            // Of a segment that was being written, they are as large as they may become, and are made again.
            FileKind::OffsetIndex { base } | FileKind::TimeIndex { base } => is_clean || base < last,
            FileKind::Leftover { suffix } => suffix == "swap" || suffix == "cleaned",
            _ => false,
        };
        if copied {
            wanted.push(FileToCopy { name: file.name, path: file.path, len: file.len });
        }
    }
    Ok(FoundPartition {
        topic: topic.to_owned(),
        partition,
        path: entry.path.clone(),
        id: id.filter(|id| !id.is_nil()),
        node_id: -1,
        bytes: wanted.iter().map(|file| file.len).sum(),
        files: wanted,
        recovery_point: None,
        log_start: None,
        high_watermark: None,
        cleaned: None,
        latest_epoch,
        end: 0,
    })
}

//! Startup of a log directory: checks its cluster and node id, lists its logs and loads them.

use std::collections::HashMap;
use std::ops::Range;
use std::path::{Path, PathBuf};
use std::sync::atomic::{AtomicUsize, Ordering};
use std::sync::{Arc, Weak};

use parking_lot::Mutex;
use uuid::Uuid;

use super::closed::load_closed;
use super::parallel::in_parallel;
use super::shared::Shared;
use crate::checkpoint::{
    HIGH_WATERMARK, LOG_START, META_PROPERTIES, Meta, Offsets, RECOVERY_POINT, announced_lines, decode_meta,
    decode_offsets, encode_meta, encode_uuid,
};
use crate::config::{LogConfig, LogDirOptions};
use crate::disk::What;
use crate::disk::{Disk, Stamp, unless_full};
use crate::error::{OpenError, StorageError};
use crate::log::Directory;
use crate::names::partition_of;
use crate::recovery::{LoadRequest, Loaded, Watch, load, unchecked_bytes};
use crate::segment_list::HAS_SEGMENT_LISTS;

/// Reported after each loaded partition, and periodically during a slow one.
#[derive(Debug, Clone)]
pub struct RecoveryProgress {
    /// The number of partitions loaded so far.
    pub loaded: usize,
    /// The number of partitions to load.
    pub total: usize,
    /// The bytes that recovery has checked so far.
    pub bytes_done: u64,
    /// An estimate of the bytes to check.
    pub bytes_total: u64,
    /// The partition that was loaded just now.
    pub log: Option<LoadedLog>,
}

/// A partition that was loaded.
#[derive(Debug, Clone)]
pub struct LoadedLog {
    /// The topic name.
    pub topic: Arc<str>,
    /// The partition index.
    pub partition: i32,
    /// The bytes of the log that recovery has checked.
    pub checked_bytes: u64,
    /// The bytes of a torn tail that were truncated.
    pub cut_bytes: u64,
}

pub(super) fn read_meta(disk: &Disk, options: &LogDirOptions) -> Result<Meta, OpenError> {
    let path = disk.root().join(META_PROPERTIES);
    let Some(bytes) = disk.read_file(&path)? else {
        let cluster_id = options.cluster_id.clone().unwrap_or_else(|| encode_uuid(Uuid::new_v4()));
        let meta = Meta { cluster_id, node_id: options.node_id, directory_id: Uuid::new_v4() };
        disk.replace_file(&path, &encode_meta(&meta))?;
        disk.sync_dir(disk.root())?;
        return Ok(meta);
    };
    let bad = |reason| OpenError::BadFile { path: path.clone(), reason };
    let meta = decode_meta(&bytes, Uuid::nil()).map_err(bad)?;
    let root = disk.root().to_path_buf();
    if let Some(expected) = options.cluster_id.as_ref().filter(|id| **id != meta.cluster_id) {
        return Err(OpenError::OtherCluster { path: root, found: meta.cluster_id, expected: expected.clone() });
    }
    if meta.node_id != options.node_id {
        return Err(OpenError::OtherNode { path: root, found: meta.node_id, expected: options.node_id });
    }
    if meta.directory_id.is_nil() { with_id(disk, &path, bytes, meta) } else { Ok(meta) }
}

/// Stores an id for a directory that predates directory ids. With a new id at every startup, the cluster would take it for
/// another disk.
fn with_id(disk: &Disk, path: &Path, mut bytes: Vec<u8>, meta: Meta) -> Result<Meta, OpenError> {
    let meta = Meta { directory_id: Uuid::new_v4(), ..meta };
    if !bytes.ends_with(b"\n") {
        bytes.push(b'\n');
    }
    bytes.extend_from_slice(format!("directory.id={}\n", encode_uuid(meta.directory_id)).as_bytes());
    // On a full disk, the file is unchanged, and the next startup retries.
    if unless_full(disk.replace_file(path, &bytes))? {
        disk.sync_dir(disk.root())?;
    }
    Ok(meta)
}

/// The offsets of a checkpoint file; `None` if it is missing or corrupt. Startup continues without it: a log without a recovery
/// point is checked in full, and corruption that other batches follow is not truncated.
fn read_offsets(disk: &Disk, name: &str) -> Result<Option<Offsets>, OpenError> {
    let path: PathBuf = disk.root().join(name);
    let Some(bytes) = disk.read_file(&path)? else { return Ok(None) };
    match decode_offsets(&bytes) {
        Ok(offsets) => Ok(Some(offsets)),
        Err(reason) => {
            let consequence = match name {
                RECOVERY_POINT => "every log is recovered from its beginning",
                HIGH_WATERMARK => "high watermarks are derived from the logs",
                _ => "deleted records of a segment that still exists may be readable again",
            };
            tracing::warn!(path = %path.display(), reason, consequence, "rewriting a corrupt checkpoint file");
            disk.checkpoint_due.store(true, Ordering::SeqCst);
            Ok(None)
        }
    }
}

/// The number of logs that the recovery point checkpoint lists. It exceeds the number on disk if an operator has removed a
/// partition's directory, to have it replicated again. The checkpoint must then be rewritten, so that a new log of that name does
/// not inherit the entry.
fn checkpointed_count(disk: &Disk) -> Option<usize> {
    let mut head = [0; 32];
    let read = disk.open_read(&disk.root().join(RECOVERY_POINT)).and_then(|file| file.read_at(&mut head, 0)).ok()?;
    announced_lines(&head[..read])
}

/// The logs in any of the checkpoint files. A full disk may have let only some of them be written.
pub(super) fn checkpointed_logs(disk: &Disk) -> Result<Vec<(Arc<str>, i32)>, OpenError> {
    let mut logs = Vec::new();
    for name in [RECOVERY_POINT, HIGH_WATERMARK, LOG_START] {
        let offsets = read_offsets(disk, name)?.unwrap_or_default();
        logs.extend(offsets.into_keys().map(|(topic, partition)| (Arc::<str>::from(topic), partition)));
    }
    Ok(logs)
}

/// The topic and partition of every log in the directory. Adds strays to `strays`, and finishes interrupted deletions.
fn stored_logs(disk: &Disk, strays: &mut Vec<PathBuf>) -> Result<Vec<(String, i32)>, OpenError> {
    let mut found = Vec::new();
    for name in disk.directories()? {
        if name.ends_with("-delete") {
            // The first purge removes the directory, so that startup does not wait for that.
            disk.trash.add(What::Directory(disk.root().join(&name)), 0);
        } else if name.ends_with("-stray") {
            strays.push(disk.root().join(&name));
        } else if let Some((topic, partition)) = partition_of(&name) {
            found.push((topic.to_owned(), partition));
        }
    }
    Ok(found)
}

/// The content of the checkpoint files.
struct Checkpoints {
    has_recovery_points: bool,
    recovery_points: Offsets,
    high_watermarks: Offsets,
    log_starts: Offsets,
    cleaned: Offsets,
}

impl Checkpoints {
    fn read(disk: &Disk) -> Result<Checkpoints, OpenError> {
        let recovery_points = read_offsets(disk, RECOVERY_POINT)?;
        Ok(Checkpoints {
            has_recovery_points: recovery_points.is_some(),
            recovery_points: recovery_points.unwrap_or_default(),
            high_watermarks: read_offsets(disk, HIGH_WATERMARK)?.unwrap_or_default(),
            log_starts: read_offsets(disk, LOG_START)?.unwrap_or_default(),
            cleaned: super::cleaned::read(disk)?,
        })
    }

    /// A log's recovery point; `None` if the checkpoint file is lost. A log that the file does not list has never been synced.
    fn recovery_point(&self, key: &(String, i32)) -> Option<i64> {
        self.recovery_points.get(key).copied().or(self.has_recovery_points.then_some(0))
    }
}

/// A cache of each topic's name and config, which its partitions share.
struct Policies<'a> {
    config_for: &'a (dyn Fn(&str) -> LogConfig + Sync),
    by_topic: Mutex<HashMap<String, Policy>>,
}

/// A topic's name and log config.
type Policy = (Arc<str>, Arc<LogConfig>);

impl Policies<'_> {
    fn of(&self, topic: &str) -> Policy {
        let mut by_topic = self.by_topic.lock();
        let made = || (Arc::from(topic), Arc::new((self.config_for)(topic)));
        by_topic.entry(topic.to_owned()).or_insert_with(made).clone()
    }
}

/// Loads every partition directory, and returns the paths of the strays.
pub(super) fn load_all(
    shared: &Arc<Shared>,
    options: &LogDirOptions,
    clean: bool,
    closed: Option<(Stamp, Vec<u8>)>,
    config_for: &(dyn Fn(&str) -> LogConfig + Sync),
    progress: &(dyn Fn(RecoveryProgress) + Sync),
) -> Result<Vec<PathBuf>, OpenError> {
    let (disk, mut strays) = (&shared.disk, Vec::new());
    let mut found = stored_logs(disk, &mut strays)?;
    let (total, has_lists) = (found.len(), disk.exists(&disk.root().join(HAS_SEGMENT_LISTS))?);
    // A missing start marker (the file that names a log's first segment) is inferred from the log start offset only in a
    // directory that Jackdaw wrote, because Kafka's checkpoint omits most log start offsets.
    let infers_start = closed.is_some() || !(has_lists || options.importing);
    let known = load_closed(shared, closed, options.recovery_threads, config_for);
    found.retain(|(topic, partition)| !known.contains(topic, *partition));
    let loaded = AtomicUsize::new(total - found.len());
    if found.is_empty() && known.is_complete() && checkpointed_count(disk) == Some(total) {
        // The checkpoint files are unchanged since the last shutdown.
        shared.logs.lock().values().for_each(|log| log.stored.set_recovery_point(log.flushed_offset()));
        disk.checkpoint_due.store(false, Ordering::SeqCst);
        return Ok(strays);
    }
    let checkpoints = Checkpoints::read(disk)?;
    let bytes_total = if clean { 0 } else { big_ones_first(disk, options.recovery_threads, &checkpoints, &mut found)? };
    let tell = |bytes_done| {
        progress(RecoveryProgress {
            loaded: loaded.load(Ordering::Relaxed),
            total,
            bytes_done,
            bytes_total,
            log: None,
        });
    };
    let watch = Watch::new(&tell);
    let loading = LogLoader {
        shared,
        checkpoints: &checkpoints,
        policies: Policies { config_for, by_topic: Mutex::default() },
        clean,
        // Segments below the log start offset count as restored by an operator only after a clean shutdown, and only if the
        // directory has segment lists. Otherwise they may have another cause: a crash can undo their removal, and neither Kafka
        // nor an earlier release stores a log's start offset in the partition's directory.
        detects_restore: clean && has_lists && !options.importing,
        infers_start,
        watch: &watch,
    };
    let failure = Mutex::new(None);
    in_parallel(options.recovery_threads, found.len(), 1, |range| {
        if failure.lock().is_some() {
            return;
        }
        match loading.load_one(&found[range.start]) {
            Ok(log) => progress(RecoveryProgress {
                loaded: loaded.fetch_add(1, Ordering::Relaxed) + 1,
                total,
                bytes_done: watch.done(),
                bytes_total,
                log: Some(log),
            }),
            Err(error) => {
                failure.lock().get_or_insert(error);
            }
        }
    });
    if let Some(error) = failure.into_inner() {
        return Err(error);
    }
    if !has_lists && unless_full(disk.write_file(&disk.root().join(HAS_SEGMENT_LISTS), &[]))? {
        disk.sync_dir(disk.root())?;
    }
    Ok(strays)
}

/// On overlayfs, opens each active segment for writing, which copies it out of the container's image. A map from before that copy
/// would not see appends: see `disk/image.rs`.
pub(super) fn copy_out_of_image(shared: &Shared, threads: usize) -> Result<(), StorageError> {
    if !shared.disk.copies_when_written() {
        return Ok(());
    }
    let logs: Vec<_> = shared.logs.lock().values().cloned().collect();
    let open = |range: Range<usize>| shared.disk.open_data(&logs[range.start].active_path(), false).map(drop);
    in_parallel(threads, logs.len(), 1, open).into_iter().collect()
}

/// The context for loading each log.
struct LogLoader<'a> {
    shared: &'a Arc<Shared>,
    checkpoints: &'a Checkpoints,
    policies: Policies<'a>,
    clean: bool,
    detects_restore: bool,
    infers_start: bool,
    watch: &'a Watch<'a>,
}

impl LogLoader<'_> {
    fn load_one(&self, key: &(String, i32)) -> Result<LoadedLog, OpenError> {
        let (topic, config) = self.policies.of(&key.0);
        let shared: Weak<Shared> = Arc::downgrade(self.shared);
        let loaded = load(LoadRequest {
            disk: &self.shared.disk,
            shared,
            suspects: &self.shared.suspects,
            path: Arc::from(self.shared.disk.root().join(format!("{}-{}", key.0, key.1))),
            topic: Arc::clone(&topic),
            partition: key.1,
            config,
            recovery_point: self.checkpoints.recovery_point(key),
            cleaned: self.checkpoints.cleaned.get(key).copied().unwrap_or(0),
            log_start: self.checkpoints.log_starts.get(key).copied(),
            high_watermark: self.checkpoints.high_watermarks.get(key).copied().unwrap_or(0),
            clean: self.clean,
            detects_restore: self.detects_restore,
            infers_start: self.infers_start,
            watch: self.watch,
        })?;
        let Loaded { log, checked_bytes, cut_bytes } = loaded;
        if log.segment_count() > 1 {
            self.shared.queue_for_compaction(&log);
        }
        log.queue_for_roll();
        self.shared.logs.lock().insert((Arc::clone(&topic), key.1), Arc::new(log));
        Ok(LoadedLog { topic, partition: key.1, checked_bytes, cut_bytes })
    }
}

/// Sorts the slowest logs first, so that the threads finish at about the same time. Returns the total bytes to check.
fn big_ones_first(
    disk: &Disk,
    threads: usize,
    checkpoints: &Checkpoints,
    found: &mut Vec<(String, i32)>,
) -> Result<u64, StorageError> {
    let measured = in_parallel(threads, found.len(), 64, |range| {
        let bytes_of = |key: &(String, i32)| {
            let path = disk.root().join(format!("{}-{}", key.0, key.1));
            unchecked_bytes(disk, &path, checkpoints.recovery_point(key))
        };
        found[range].iter().map(bytes_of).collect::<Result<Vec<u64>, _>>()
    });
    let sizes = measured.into_iter().collect::<Result<Vec<_>, _>>()?.concat();
    let total = sizes.iter().sum();
    let mut sized: Vec<_> = sizes.into_iter().zip(std::mem::take(found)).collect();
    sized.sort_by_key(|(bytes, _)| std::cmp::Reverse(*bytes));
    *found = sized.into_iter().map(|(_, key)| key).collect();
    Ok(total)
}

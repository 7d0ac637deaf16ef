//! Writes an index of all logs at a clean shutdown, and loads the logs from it at the next startup.

use std::collections::{HashMap, HashSet};
use std::path::Path;
use std::sync::{Arc, Weak};

use super::parallel::in_parallel;
use super::shared::Shared;
use crate::checkpoint::CLEAN_SHUTDOWN;
use crate::closed::{CLOSED_INDEX, ClosedLog, ClosedTopic, ClosedWriter, decode_closed};
use crate::config::LogConfig;
use crate::disk::{Disk, Stamp};
use crate::error::StorageError;
use crate::log::{Directory, Log};
use crate::names::file_name;
use crate::recovery::{Shares, from_closed};

/// The file metadata stamps of a log's directory and of its active segment, which reveal changes since the shutdown.
type Stamps = Option<(Stamp, Stamp)>;
/// How many logs a thread takes at once.
const CHUNK: usize = 256;

/// Writes the shutdown index. It is valid only with the current clean shutdown marker, so the marker must be written first.
pub(super) fn write_closed_index(shared: &Shared, logs: &[Arc<Log>], threads: usize) -> Result<(), StorageError> {
    let disk = &shared.disk;
    let Some(mark) = disk.stamp(&disk.root().join(CLEAN_SHUTDOWN)) else { return Ok(()) };
    let stamps = in_parallel(threads, logs.len(), CHUNK, |range| {
        logs[range].iter().map(|log| stamps_of(disk, log.path(), &log.active_path())).collect::<Vec<Stamps>>()
    });
    let mut index = ClosedWriter::new(mark);
    for (log, stamps) in logs.iter().zip(stamps.into_iter().flatten()) {
        if let Some((dir, data)) = stamps {
            log.put_closed(dir, data, &mut index);
        }
    }
    disk.replace_file(&disk.root().join(CLOSED_INDEX), &index.finish())
}

fn stamps_of(disk: &Disk, dir: &Path, data: &Path) -> Stamps {
    Some((disk.stamp(dir)?, disk.stamp(data)?))
}

/// Reads the shutdown index and removes its file, because it is valid for only one startup. An index that is corrupt or from
/// another shutdown is ignored.
pub(super) fn take_closed_index(disk: &Disk, clean: bool) -> Result<Option<(Stamp, Vec<u8>)>, StorageError> {
    let path = disk.root().join(CLOSED_INDEX);
    let mark = disk.stamp(&disk.root().join(CLEAN_SHUTDOWN)).filter(|_| clean);
    let bytes = disk.read_file(&path)?;
    if bytes.is_some() {
        disk.remove_file(&path)?;
    }
    Ok(mark.zip(bytes))
}

/// The partitions loaded from the shutdown index, by topic, and whether every log in the index was loaded.
#[derive(Default)]
pub(super) struct LoadedPartitions {
    by_topic: HashMap<String, HashSet<i32>>,
    complete: bool,
}

impl LoadedPartitions {
    pub(super) fn contains(&self, topic: &str, partition: i32) -> bool {
        self.by_topic.get(topic).is_some_and(|partitions| partitions.contains(&partition))
    }

    pub(super) fn is_complete(&self) -> bool {
        self.complete
    }
}

/// Loads the logs whose files still match the shutdown index.
pub(super) fn load_closed(
    shared: &Arc<Shared>,
    index: Option<(Stamp, Vec<u8>)>,
    threads: usize,
    config_for: &(dyn Fn(&str) -> LogConfig + Sync),
) -> LoadedPartitions {
    let Some((mark, bytes)) = index else { return LoadedPartitions::default() };
    let Some((_, topics)) = decode_closed(&bytes).filter(|(of, _)| *of == mark) else {
        tracing::info!(
            dir = %shared.disk.root().display(),
            "cannot use the index of the last clean shutdown; opening every log"
        );
        return LoadedPartitions::default();
    };
    let mut believed = LoadedPartitions { by_topic: HashMap::new(), complete: true };
    for topic in &topics {
        let loaded = load_topic(shared, topic, threads, config_for);
        believed.complete &= loaded.len() == topic.logs.len();
        believed.by_topic.entry(topic.name.to_owned()).or_default().extend(loaded);
    }
    believed
}

fn load_topic(
    shared: &Arc<Shared>,
    topic: &ClosedTopic<'_>,
    threads: usize,
    config_for: &(dyn Fn(&str) -> LogConfig + Sync),
) -> HashSet<i32> {
    let weak: Weak<Shared> = Arc::downgrade(shared);
    let shares = Shares {
        disk: &shared.disk,
        shared: weak,
        topic: Arc::from(topic.name),
        topic_id: topic.id,
        config: Arc::new(config_for(topic.name)),
    };
    let chunks = in_parallel(threads, topic.logs.len(), CHUNK, |range| {
        topic.logs[range].iter().filter_map(|closed| load_one(&shares, closed)).collect::<Vec<_>>()
    });
    let mut logs = shared.logs.lock();
    let mut loaded = HashSet::with_capacity(topic.logs.len());
    for log in chunks.into_iter().flatten() {
        loaded.insert(log.partition());
        log.stored.set_start(log.log_start_offset());
        if log.segment_count() > 1 {
            shared.queue_for_compaction(&log);
        }
        log.queue_for_roll();
        logs.insert((Arc::clone(&shares.topic), log.partition()), Arc::new(log));
    }
    loaded
}

fn load_one(shares: &Shares<'_>, closed: &ClosedLog<'_>) -> Option<Log> {
    let root = shares.disk.root();
    let path: Arc<Path> = Arc::from(root.join(format!("{}-{}", shares.topic, closed.partition)));
    let data = path.join(file_name(closed.base, "log"));
    let log = stamps_of(shares.disk, &path, &data)
        .filter(|stamps| *stamps == (closed.dir, closed.data))
        .and_then(|_| from_closed(shares, Arc::clone(&path), closed));
    if log.is_none() {
        tracing::debug!(path = %path.display(), "log changed since the last clean shutdown; opening each of its files");
    }
    log
}

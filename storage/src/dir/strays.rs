//! Stray partitions: directories named `TOPIC-PARTITION.ID-stray`, which startup does not load unless it restores them as logs.

use std::path::{Path, PathBuf};
use std::sync::Arc;

use uuid::Uuid;

use super::LogDir;
use super::take_back::LogToRestore;
use crate::checkpoint::{LEADER_EPOCHS, PARTITION_METADATA, decode_epoch_lines, decode_partition_metadata};
use crate::config::LogConfig;
use crate::discard::{DESCRIPTION, Entry, Reason};
use crate::disk::Disk;
use crate::error::StorageError;
use crate::local_start::LOCAL_START;
use crate::log::Log;
use crate::names::{base_of, partition_of};

/// An empty marker file in a stray directory: a later log of its partition was created, so the stray must not be restored.
const SUPERSEDED: &str = "superseded";

/// How far a stray log extends. Of two strays, the one with the greater value was written last.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
pub struct StrayReach {
    /// The last leader epoch, if it is known.
    pub leader_epoch: Option<i32>,
    /// The base offset and the size of the last segment.
    last_segment: Option<(i64, u64)>,
}

/// Topic id and partition of a stray directory; `None` if it has no id, or is superseded.
fn identify(disk: &Disk, path: &Path) -> Result<Option<(Uuid, i32)>, StorageError> {
    // Only the partition is parsed from the directory's name, because the topic name in it may be shortened.
    let name = path.file_name().and_then(|name| name.to_str()?.rsplit_once('.'));
    let Some((_, partition)) = name.and_then(|(name, _)| partition_of(name)) else { return Ok(None) };
    if disk.exists(&path.join(SUPERSEDED))? {
        return Ok(None);
    }
    let id = disk.read_file(&path.join(PARTITION_METADATA))?.and_then(|bytes| decode_partition_metadata(&bytes).ok());
    Ok(id.map(|id| (id, partition)))
}

/// The log start offset and the high watermark that a log had when it became a stray. Earlier releases stored neither. The start
/// offset is also `None` for a tiered log, which stores it in a separate file.
fn described_offsets(disk: &Disk, path: &Path) -> Result<(Option<i64>, i64), StorageError> {
    let entry = disk.read_file(&path.join(DESCRIPTION))?.and_then(|bytes| Entry::decode(&bytes).ok());
    let Some(entry) = entry.filter(|entry| entry.reason == Reason::Stray) else { return Ok((None, 0)) };
    let is_tiered = disk.exists(&path.join(LOCAL_START))?;
    Ok(((!is_tiered).then_some(entry.first_offset), entry.high_watermark))
}

impl LogDir {
    /// Remembers a stray directory. An unreadable one does not keep the other partitions from being served.
    pub(super) fn note_stray(&self, path: PathBuf) {
        match identify(&self.shared.disk, &path) {
            Ok(Some(key)) => self.strays.lock().entry(key).or_default().push(path),
            Ok(None) => {}
            Err(error) => tracing::error!(path = %path.display(), %error, "cannot read a stray partition"),
        }
    }

    /// The strays of a partition that are not superseded. Costs no IO if there are none.
    pub fn strays_of(&self, topic_id: Uuid, partition: i32) -> Result<Vec<(StrayReach, PathBuf)>, StorageError> {
        let disk = &self.shared.disk;
        let reach = |path: PathBuf| -> Result<_, StorageError> {
            let epochs = disk.read_file(&path.join(LEADER_EPOCHS))?.and_then(|bytes| decode_epoch_lines(&bytes).ok());
            let leader_epoch = epochs.and_then(|epochs| epochs.last().map(|last| last.epoch));
            let files = disk.list(&path)?;
            let last_segment = files.iter().filter_map(|file| Some((base_of(&file.name, "log")?, file.len))).max();
            Ok((StrayReach { leader_epoch, last_segment }, path))
        };
        let mut found = Vec::new();
        for path in self.stray_paths(topic_id, partition) {
            // The operator may have deleted the stray directory.
            if disk.exists(&path)? {
                found.push(reach(path)?);
            }
        }
        Ok(found)
    }

    /// Marks the strays of a partition as superseded, before it gets a new log. Costs no IO if there are none.
    pub fn supersede_strays(&self, topic_id: Uuid, partition: i32) -> Result<(), StorageError> {
        let disk = &self.shared.disk;
        for path in self.stray_paths(topic_id, partition) {
            // The operator may have deleted the stray directory, and a failed write would take the log directory offline.
            if disk.exists(&path)? {
                disk.write_file(&path.join(SUPERSEDED), &[])?;
                disk.sync_dir(&path)?;
                tracing::warn!(
                    path = %path.display(),
                    "marked a stray directory as superseded, because its partition has a later log; its records are not served"
                );
            }
        }
        self.strays.lock().remove(&(topic_id, partition));
        Ok(())
    }

    /// Whether any strays of the partition are known, which [`LogDir::strays_of`] may return. Costs no IO.
    pub fn has_strays_of(&self, topic_id: Uuid, partition: i32) -> bool {
        !self.stray_paths(topic_id, partition).is_empty()
    }

    /// Restores stray directories as the logs of the given topics and partitions, and marks those logs as
    /// [suspect](LogDir::is_suspect). Like the creation of a log, this must not run concurrently with another creation or
    /// deletion of those names. After an error, the next startup loads the directories that were already renamed.
    pub fn take_back(
        &self,
        strays: &[(PathBuf, Arc<str>, i32)],
        config: &Arc<LogConfig>,
    ) -> Result<Vec<Arc<Log>>, StorageError> {
        let mut returning = Vec::with_capacity(strays.len());
        for (path, topic, partition) in strays {
            let (log_start, high_watermark) = described_offsets(&self.shared.disk, path)?;
            let (path, key) = (path.clone(), (Arc::clone(topic), *partition));
            returning.push(LogToRestore { path, key, log_start, high_watermark, recovery_point: None });
        }
        self.load_and_rename(&returning, config)
    }

    fn stray_paths(&self, topic_id: Uuid, partition: i32) -> Vec<PathBuf> {
        self.strays.lock().get(&(topic_id, partition)).cloned().unwrap_or_default()
    }
}

//! Restores renamed partition directories as logs: those of stray partitions, and those of topics that are undeleted.

use std::path::PathBuf;
use std::sync::Arc;
use std::sync::atomic::Ordering;

use uuid::Uuid;

use super::LogDir;
use super::flush::flush_many;
use crate::config::LogConfig;
use crate::discard::{Kept, Undeleted};
use crate::error::{OpenError, StorageError};
use crate::journal::Key;
use crate::local_start::LOCAL_START;
use crate::log::{Directory, Log};
use crate::names::{base_of, file_name};
use crate::recovery::{LoadRequest, Watch, load};
use crate::segment_list::is_segment_list_file;

/// A directory to restore as a log, with the offsets that the checkpoint files would have for that log.
pub(super) struct LogToRestore {
    pub(super) path: PathBuf,
    pub(super) key: Key,
    pub(super) log_start: Option<i64>,
    pub(super) high_watermark: i64,
    /// Without a recovery point, every batch is checked, and the log is marked as suspect.
    pub(super) recovery_point: Option<i64>,
}

impl LogDir {
    /// The soft-deleted log of a partition. Waits for the disk only until [`LogDir::read_deleted_topics`] is done.
    pub fn soft_deleted(&self, topic_id: Uuid, partition: i32) -> Option<Arc<Kept>> {
        self.shared.discarded.soft_deleted(&self.shared.disk, topic_id, partition)
    }

    /// Like [`LogDir::take_back`] for soft-deleted logs, which are not marked as suspect. Fails if any of them has changed, for
    /// example by eviction, since [`LogDir::soft_deleted`] returned it.
    pub fn undelete(&self, logs: &[Undeleted], config: &Arc<LogConfig>) -> Result<Vec<Arc<Log>>, StorageError> {
        let (shared, disk) = (&self.shared, &self.shared.disk);
        if !shared.discarded.take(logs.iter().map(|log| &*log.kept)) {
            return Err(StorageError::Evicted { dir: disk.root().into() });
        }
        let undelete = || {
            let returning = logs.iter().map(|log| self.prepare_undeleted(log)).collect::<Result<Vec<_>, _>>()?;
            shared.synced_logs.add(disk, &Vec::from_iter(returning.iter().map(|it| it.key.clone())))?;
            self.load_and_rename(&returning, config)
        };
        undelete().inspect_err(|_| {
            // Put the logs back into the discard store, except those whose directory an operator has deleted.
            let left = logs.iter().filter(|log| disk.exists(&disk.root().join(&*log.kept.name)).unwrap_or(true));
            left.for_each(|log| shared.discarded.put(Kept::clone(&log.kept)));
        })
    }

    /// Prepares a soft-deleted log for loading, so that recovery does not mistake its evicted segments for lost ones.
    fn prepare_undeleted(&self, log: &Undeleted) -> Result<LogToRestore, StorageError> {
        let (disk, entry) = (&self.shared.disk, &log.kept.entry);
        let path = disk.root().join(&*log.kept.name);
        let files = disk.list(&path)?;
        let has_segment = files.iter().any(|file| base_of(&file.name, "log").is_some());
        if entry.kept_from > entry.first_offset || !has_segment {
            for file in files.iter().filter(|file| is_segment_list_file(&file.name)) {
                disk.remove_file(&path.join(&file.name))?;
            }
            if !has_segment {
                disk.open_data(&path.join(file_name(entry.end_offset, "log")), true)?;
            }
            if log.log_start < entry.kept_from && !disk.exists(&path.join(LOCAL_START))? {
                disk.write_file(&path.join(LOCAL_START), &[])?;
            }
            disk.sync_dir(&path)?;
        }
        Ok(LogToRestore {
            path,
            key: (Arc::clone(&log.topic), entry.partition),
            log_start: Some(log.log_start),
            high_watermark: entry.high_watermark.max(entry.kept_from),
            recovery_point: Some(entry.end_offset),
        })
    }

    pub(super) fn load_and_rename(
        &self,
        returning: &[LogToRestore],
        config: &Arc<LogConfig>,
    ) -> Result<Vec<Arc<Log>>, StorageError> {
        let (shared, disk) = (&self.shared, &self.shared.disk);
        disk.check_open()?;
        shared.settle_cleaned()?;
        let mut checked = Vec::with_capacity(returning.len());
        for one @ LogToRestore { key: (topic, partition), .. } in returning {
            let target = disk.root().join(format!("{topic}-{partition}"));
            if disk.exists(&target)? {
                return Err(StorageError::Exists { path: target.into() });
            }
            if one.recovery_point.is_none() {
                shared.suspects.add(disk, topic, *partition, "it is taken back from a stray directory")?;
            }
            shared.leave_journal(std::slice::from_ref(&one.key), i64::MAX)?;
            disk.rename_deleted_logs(topic, *partition)?;
            checked.push(self.load_returning(one, config)?);
        }
        let intact: Vec<_> = checked.iter().filter(|log| log.quarantine().is_none()).cloned().collect();
        flush_many(disk, &intact).into_iter().try_for_each(|(_, result)| result.map(drop))?;
        // The checkpoints must list the logs before the renames: without a recovery point, recovery mistakes the gaps of a
        // compacted log for a lost tail.
        shared.logs.lock().extend(checked.iter().map(|log| (log.key(), Arc::clone(log))));
        let logs = shared.checkpoint().and_then(|()| self.rename_back(&checked, config)).inspect_err(|_| {
            for log in &checked {
                shared.checkpointing.lock().insert(log.key());
                shared.logs.lock().remove(&log.key());
            }
        })?;
        shared.report_damage()?;
        shared.store_suspects()?;
        Ok(logs)
    }

    fn rename_back(&self, logs: &[Arc<Log>], config: &Arc<LogConfig>) -> Result<Vec<Arc<Log>>, StorageError> {
        let target = |log: &Log| self.path().join(format!("{}-{}", log.topic(), log.partition()));
        logs.iter().try_for_each(|log| self.shared.disk.rename_dir(log.path(), &target(log)))?;
        // Sync the renames first, because loading a log removes its `discarded.properties`. If a crash then undid the rename, the
        // directory would be unusable without that file.
        self.shared.disk.sync_dir(self.path())?;
        logs.iter().map(|log| self.load_renamed(log, target(log), config)).collect()
    }

    fn load_renamed(&self, aside: &Log, path: PathBuf, config: &Arc<LogConfig>) -> Result<Arc<Log>, StorageError> {
        let renamed = LogToRestore {
            path,
            key: aside.key(),
            log_start: Some(aside.log_start_offset()),
            high_watermark: aside.high_watermark(),
            recovery_point: Some(aside.flushed_offset()),
        };
        let log = self.load_returning(&renamed, config)?;
        // Record the checkpointed recovery point, so that a later truncation lowers it.
        log.stored.set_recovery_point(aside.flushed_offset());
        self.has_quarantined.fetch_or(log.quarantine().is_some(), Ordering::Relaxed);
        self.shared.logs.lock().insert(log.key(), Arc::clone(&log));
        if let Some(paths) = self.strays.lock().get_mut(&(log.topic_id(), log.partition())) {
            paths.retain(|path| path != aside.path());
        }
        Ok(log)
    }

    fn load_returning(&self, log: &LogToRestore, config: &Arc<LogConfig>) -> Result<Arc<Log>, StorageError> {
        let shared = Arc::downgrade(&self.shared);
        let loaded = load(LoadRequest {
            disk: &self.shared.disk,
            shared,
            suspects: &self.shared.suspects,
            path: Arc::from(&*log.path),
            topic: Arc::clone(&log.key.0),
            partition: log.key.1,
            config: Arc::clone(config),
            recovery_point: log.recovery_point,
            cleaned: 0,
            log_start: log.log_start.filter(|start| *start > 0),
            high_watermark: log.high_watermark,
            clean: false,
            detects_restore: false,
            infers_start: false,
            watch: &Watch::new(&|_| {}),
        });
        loaded.map(|loaded| Arc::new(loaded.log)).map_err(|error| match error {
            OpenError::Storage(error) => error,
            error => StorageError::Unloadable { path: (*log.path).into(), cause: Arc::new(error) },
        })
    }
}

//! The state that the logs of a directory share: the disk, the map of all logs, and the checkpoint files.

use std::collections::{BTreeMap, BTreeSet, HashSet};
use std::path::{Path, PathBuf};
use std::sync::atomic::{AtomicU32, Ordering};
use std::sync::{Arc, Weak};

use parking_lot::{Mutex, MutexGuard};
use uuid::Uuid;

use super::cleaned::Cleaned;
use super::corruption::FoundDamage;
use super::flush::{SYNC_TOGETHER_MIN, SYNCS_AT_ONCE, flush_many};
use super::parallel::in_parallel;
use super::recovery_point::lower_in_place;
use super::retention_schedule::RetentionSchedule;
use crate::checkpoint::{
    HIGH_WATERMARK, LOG_START, OffsetLines, PARTITION_METADATA, RECOVERY_POINT, encode_partition_metadata,
};
use crate::checkpointer::Checkpointer;
use crate::config::LogConfig;
use crate::discard::{Entry, Reason, Records, Store};
use crate::disk::{Disk, What, Work, Writeback};
use crate::epochs::Epochs;
use crate::error::StorageError;
use crate::journal::{Journal, Key};
use crate::log::{Directory, Log, LogParts, Writer};
use crate::names::{NAME_MAX, set_aside_name};
use crate::producers::Producers;
use crate::segment::{End, Segment};
use crate::suspects::Suspects;
use crate::synced_logs::SyncedLogs;

/// The directory is synced after this many new logs. Otherwise one commit of the file system would write the metadata of thousands,
/// and a sync of the journal could wait for it.
const CREATIONS_PER_SYNC: u32 = 128;

/// The logs of a directory, by topic and partition.
pub(super) type Logs = BTreeMap<(Arc<str>, i32), Arc<Log>>;

/// The state of a log directory that its logs have access to.
pub(crate) struct Shared {
    pub(super) disk: Arc<Disk>,
    pub(super) logs: Mutex<Logs>,
    pub(super) journal: Journal,
    /// The removed logs that the checkpoint files still list. Locked while those files are written.
    pub(super) checkpointing: Mutex<HashSet<(Arc<str>, i32)>>,
    /// Logs with sealed segments that may lack the sketch of their keys.
    pub(super) unsketched: Mutex<BTreeSet<(Arc<str>, i32)>>,
    /// Logs that may have dirty segments.
    pub(super) to_compact: Mutex<BTreeSet<(Arc<str>, i32)>>,
    /// Logs with `max.compaction.lag.ms` whose active segment may have records.
    pub(super) to_roll: Mutex<BTreeSet<(Arc<str>, i32)>>,
    /// Tiered logs that may have records to upload, now or later.
    pub(super) to_upload: Mutex<BTreeSet<(Arc<str>, i32)>>,
    pub(super) cleaned: Cleaned,
    pub(crate) agenda: RetentionSchedule,
    pub(super) found_damage: FoundDamage,
    pub(super) suspects: Suspects,
    pub(super) synced_logs: SyncedLogs,
    pub(super) discarded: Store,
    pub(super) checkpointer: Checkpointer,
    pub(super) creations: AtomicU32,
}

impl Shared {
    /// Writes the list of suspect logs (see [`crate::suspects`]) with their log end offsets. To be called once all logs are loaded.
    pub(super) fn store_suspects(&self) -> Result<(), StorageError> {
        let line = |log: &Arc<Log>| (log.topic().to_owned(), log.partition(), log.log_end_offset());
        self.suspects.store(&self.disk, || self.logs.lock().values().map(line).collect())
    }

    /// The logs with dirty segments. The others leave the queue until they change, so they cost nothing.
    pub(super) fn logs_to_compact(&self) -> Vec<Arc<Log>> {
        // Take the queue before the check, so that a concurrent change queues the log again.
        let keys = std::mem::take(&mut *self.to_compact.lock());
        let (mut found, mut kept) = (Vec::new(), BTreeSet::new());
        for key in keys {
            let log = self.logs.lock().get(&key).cloned();
            if let Some(log) = log.filter(|log| log.has_dirty_segments()) {
                found.push(log);
                kept.insert(key);
            }
        }
        self.to_compact.lock().append(&mut kept);
        found
    }

    pub(super) fn create(
        self: &Arc<Shared>,
        topic: &str,
        topic_id: Uuid,
        partition: i32,
        config: Arc<LogConfig>,
    ) -> Result<Arc<Log>, StorageError> {
        let name = format!("{topic}-{partition}");
        let is_plain = topic.bytes().all(|b| b.is_ascii_alphanumeric() || matches!(b, b'.' | b'_' | b'-'));
        if topic.is_empty() || !is_plain || partition < 0 || name.len() > NAME_MAX {
            return Err(StorageError::BadName { name });
        }
        let key = (Arc::<str>::from(topic), partition);
        let path: Arc<Path> = Arc::from(self.disk.root().join(&name));
        self.disk.check_open()?;
        self.disk.check_space()?;
        if self.checkpointing.lock().contains(&key) {
            // The checkpoint still lists a deleted log of this name, whose recovery point would make the new log seem corrupt.
            self.checkpoint()?;
        }
        // Replay would write the records of a deleted log of that name into the new one.
        self.leave_journal(std::slice::from_ref(&key), i64::MAX)?;
        let is_unlisted = self.synced_logs.lacks(&key);
        self.settle_cleaned()?;
        self.disk.rename_deleted_logs(topic, partition)?;
        if self.disk.pacer().is_some()
            && (self.creations.fetch_add(1, Ordering::Relaxed) + 1).is_multiple_of(CREATIONS_PER_SYNC)
        {
            Writeback::new(&self.disk, Work::Flush).run(topic, || self.disk.sync_dir(self.disk.root()))?;
        }
        let mut logs = self.logs.lock();
        if logs.contains_key(&key) || self.disk.exists(&path)? {
            return Err(StorageError::Exists { path });
        }
        let log = self.fresh_log(&key, topic_id, path, 0, config)?;
        if is_unlisted {
            log.journal_creation();
        }
        logs.insert(key, Arc::clone(&log));
        Ok(log)
    }

    /// Creates the directory of an empty log that begins at `base`.
    pub(super) fn fresh_log(
        self: &Arc<Shared>,
        (topic, partition): &(Arc<str>, i32),
        topic_id: Uuid,
        path: Arc<Path>,
        base: i64,
        config: Arc<LogConfig>,
    ) -> Result<Arc<Log>, StorageError> {
        self.disk.create_dir(&path)?;
        let created = self.create_files(&path, topic_id, base, config.segment_bytes);
        let active = Arc::new(created.inspect_err(|_| self.undo_creation(&path, topic, *partition))?);
        let shared: Weak<Shared> = Arc::downgrade(self);
        let mut writer = Writer::new(Producers::default(), Epochs::default(), Arc::clone(&active), 0);
        writer.fresh = true;
        writer.names_dirty = true;
        Ok(Arc::new(Log::new(LogParts {
            topic: Arc::clone(topic),
            partition: *partition,
            topic_id,
            path,
            disk: Arc::clone(&self.disk),
            shared,
            config,
            segments: vec![active],
            start: base,
            local_start: base,
            high_watermark: base,
            flushed: base,
            writer,
            damage: None,
        })))
    }

    /// Removes a partly created log, so that a retry can succeed. Emptying a directory needs a file descriptor; if none is
    /// available, the directory is renamed for later deletion. If that fails too, the next startup finds an empty partition that
    /// belongs to no topic.
    fn undo_creation(&self, path: &Path, topic: &str, partition: i32) {
        let Err(error) = self.disk.remove_dir_all(path) else { return };
        let aside = self.disk.root().join(set_aside_name(topic, partition, "delete"));
        if error.is_want_of_descriptors() && self.disk.rename(path, &aside).is_ok() {
            self.disk.trash.add(What::Directory(aside), 0);
        }
    }

    fn create_files(
        &self,
        path: &Arc<Path>,
        topic_id: Uuid,
        base: i64,
        capacity: u32,
    ) -> Result<Segment, StorageError> {
        self.disk.write_file(&path.join(PARTITION_METADATA), &encode_partition_metadata(topic_id))?;
        let end = End { offset: base, size: 0 };
        let active = Segment::active(Arc::clone(&self.disk), Arc::clone(path), base, capacity, end, Default::default());
        // The file is not kept open: most partitions wait long for their first record, and many may be created at once.
        self.disk.open_data(&active.path("log"), true)?;
        Ok(active)
    }

    pub(super) fn detach(&self, logs: &[Arc<Log>], reason: Reason) -> Result<(), StorageError> {
        if reason == Reason::SoftDeleted {
            self.write_back_before_flush(logs);
            // Flush first, because an undeletion does not check every batch. Errors are ignored: a full or failed directory keeps
            // no soft-deleted logs.
            drop(flush_many(&self.disk, logs));
        }
        logs.iter().for_each(|log| log.stop_cleaning());
        let keys = Vec::from_iter(logs.iter().map(|log| log.key()));
        // If the records stay on disk, flush them now: startup never replays the journal into a renamed directory.
        if reason.is_kept()
            && let Err(error) = self.leave_journal(&keys, i64::MAX)
        {
            tracing::debug!(dir = %self.disk.root().display(), %error, "cannot flush logs before their removal");
        }
        // Mark the logs before taking the directory's locks. The other order could deadlock, because a truncation holds the log's
        // locks while it waits for the directory's.
        logs.iter().for_each(|log| log.mark_deleted());
        // Forget the cleaned offsets before anything can fail, so that a new log of the same name does not inherit one.
        let forgotten = self.forget_cleaned(logs);
        let present = Vec::from_iter(logs.iter().filter(|log| self.has(log)));
        let prepared = if reason == Reason::SoftDeleted { self.prepare_together(&present)? } else { Vec::new() };
        // Unless `prepare_together` has synced all logs at once, each soft deletion takes a few syncs. The client waits for all
        // of them, so run them in parallel.
        let threads = if reason == Reason::SoftDeleted && prepared.is_empty() { SYNCS_AT_ONCE } else { 1 };
        let remove = |at: usize| self.remove_log(present[at], reason, prepared.get(at).and_then(Option::as_ref));
        let removed = in_parallel(threads, present.len(), 1, |at| remove(at.start));
        removed.into_iter().try_for_each(|result| result.map(drop))?;
        if !present.is_empty() {
            self.disk.sync_dir(self.disk.root())?;
        }
        // Invalidate the logs' journal entries. Otherwise, once their partition directories are purged, a recovery would treat
        // those entries as records of lost segments, and keep them as discarded records.
        if let Err(error) = self.leave_journal(&keys, i64::MAX) {
            tracing::debug!(dir = %self.disk.root().display(), %error, "cannot void the journal entries of removed logs");
        }
        if self.journal.request_erasure() {
            self.checkpointer.wake();
        }
        forgotten
    }

    /// Paces what [`flush_many`] would write at once. For many logs, that is everything in the directory.
    fn write_back_before_flush(&self, logs: &[Arc<Log>]) {
        if self.disk.pacer().is_some() {
            let mut all = logs.to_vec();
            if self.disk.syncs_together(logs.len(), SYNC_TOGETHER_MIN) {
                all.extend(self.logs.lock().values().filter(|log| log.unwritten_bytes() > 0).cloned());
            }
            let mut writeback = Writeback::new(&self.disk, Work::Flush);
            // The flush meets the errors again.
            all.iter().for_each(|log| drop(log.write_back(&mut writeback)));
        }
    }

    /// Writes the `discarded.properties` files of many soft-deleted logs with one `syncfs`. Returns an empty list if each log
    /// must be synced separately.
    fn prepare_together(&self, logs: &[&Arc<Log>]) -> Result<Vec<Option<Entry>>, StorageError> {
        if !self.disk.syncs_together(logs.len(), SYNC_TOGETHER_MIN) {
            return Ok(Vec::new());
        }
        let prepared = logs.iter().map(|log| log.prepare_soft_deletion(&self.discarded)).collect();
        self.disk.sync_file_system().map(|()| prepared)
    }

    pub(super) fn set_aside(&self, log: &Arc<Log>) -> Result<PathBuf, StorageError> {
        log.stop_cleaning();
        // Flush the log, because startup never replays the journal into a renamed directory.
        self.leave_journal(&[log.key()], i64::MAX)?;
        log.mark_deleted();
        let forgotten = self.forget_cleaned(std::slice::from_ref(log));
        let aside = if self.has(log) { self.remove_log(log, Reason::Stray, None)? } else { None };
        let aside = aside
            .ok_or_else(|| StorageError::Deleted { topic: Arc::clone(log.topic_arc()), partition: log.partition() })?;
        self.disk.sync_dir(self.disk.root())?;
        forgotten.map(|()| aside)
    }

    fn has(&self, log: &Arc<Log>) -> bool {
        self.logs.lock().get(&log.key()).is_some_and(|present| Arc::ptr_eq(present, log))
    }

    /// Removes a log that is out of service from the directory, so that a new log can have its name. Returns the new path of its
    /// files, if they are kept.
    fn remove_log(
        &self,
        log: &Arc<Log>,
        reason: Reason,
        prepared: Option<&Entry>,
    ) -> Result<Option<PathBuf>, StorageError> {
        let records = prepared.map_or(Records::Directory(log.path()), Records::Prepared);
        log.discard_from(reason, (0, 0), records, |permit| {
            let mut checkpointing = self.checkpointing.lock();
            let mut logs = self.logs.lock();
            if !logs.get(&log.key()).is_some_and(|present| Arc::ptr_eq(present, log)) {
                return Ok(None); // another thread has already removed the log
            }
            let kept = permit.remove_directory(log.path(), log.config().file_delete_delay_ms)?;
            logs.remove(&log.key());
            forget(&mut checkpointing, log);
            Ok(kept)
        })
    }

    /// Writes the checkpoint files if their content has changed.
    pub(super) fn checkpoint_if_due(&self) -> Result<(), StorageError> {
        let gone = self.checkpointing.lock(); // waits until a checkpoint in flight is durable
        if self.disk.checkpoint_due.load(Ordering::SeqCst) { self.write_down(gone) } else { Ok(()) }
    }

    fn write_down(&self, mut gone: MutexGuard<'_, HashSet<(Arc<str>, i32)>>) -> Result<(), StorageError> {
        self.disk.checkpoint_due.swap(false, Ordering::SeqCst);
        self.write_checkpoints().inspect_err(|_| self.disk.checkpoint_due.store(true, Ordering::SeqCst))?;
        gone.clear();
        Ok(())
    }

    fn write_checkpoints(&self) -> Result<(), StorageError> {
        let (mut recovery_points, mut high_watermarks, mut starts) =
            <(OffsetLines, OffsetLines, OffsetLines)>::default();
        let mut advanced = Vec::new();
        for ((topic, partition), log) in self.logs.lock().iter() {
            let entry = log.stored.begin_checkpoint(&log.offsets);
            recovery_points.push(topic, *partition, entry.recovery_point);
            high_watermarks.push(topic, *partition, entry.high_watermark);
            if entry.start > 0 {
                starts.push(topic, *partition, entry.start);
            }
            if entry.has_advanced {
                advanced.push((Arc::clone(log), entry));
            }
        }
        let root = self.disk.root();
        for (name, lines) in [(RECOVERY_POINT, recovery_points), (HIGH_WATERMARK, high_watermarks), (LOG_START, starts)]
        {
            self.disk.replace_file(&root.join(name), &lines.finish())?;
        }
        self.disk.sync_dir(root)?;
        advanced.iter().for_each(|(log, entry)| log.stored.finish_checkpoint(entry));
        Ok(())
    }
}

/// Notes that the checkpoint files may list a removed log.
fn forget(checkpointing: &mut HashSet<(Arc<str>, i32)>, log: &Log) {
    if log.stored.recovery_point() >= 0 {
        checkpointing.insert((Arc::clone(log.topic_arc()), log.partition()));
    }
    log.checkpoint_is_due();
}

impl Directory for Shared {
    fn queue_for_retention(&self, log: &Log) {
        self.agenda.add_changed(log);
    }

    fn queue_for_sketches(&self, log: &Log) {
        self.unsketched.lock().insert((Arc::clone(log.topic_arc()), log.partition()));
    }

    fn queue_for_compaction(&self, log: &Log) {
        self.to_compact.lock().insert((Arc::clone(log.topic_arc()), log.partition()));
    }

    fn queue_for_roll(&self, log: &Log) {
        self.to_roll.lock().insert((Arc::clone(log.topic_arc()), log.partition()));
    }

    fn queue_for_upload(&self, log: &Log) {
        self.to_upload.lock().insert((Arc::clone(log.topic_arc()), log.partition()));
    }

    fn queue_for_flush(&self, log: &Log) {
        self.checkpointer.add_log(log.key(), self.disk.period.load(Ordering::Relaxed));
    }

    fn count_unflushed(&self, log: &Log, bytes: u32) {
        self.checkpointer.add_bytes(&self.disk, log.key(), bytes.into());
    }

    fn add_backlog(&self, log: &Log, bytes: u64) {
        self.checkpointer.add_backlog(&self.disk, log.topic_arc(), bytes);
    }

    fn remove_backlog(&self, log: &Log, bytes: u64) {
        self.checkpointer.remove_backlog(&self.disk, log.topic(), bytes);
    }

    fn count_roll(&self, log: &Log) {
        self.checkpointer.add_roll(log.key());
    }

    fn is_held_back(&self, log: &Log) -> bool {
        self.checkpointer.is_held_back(log.topic())
    }

    fn wake_checkpointer(&self) {
        self.checkpointer.wake();
    }

    fn note_damage(&self, log: &Log, offset: i64, error: &StorageError) {
        self.add_damage(log, offset, error);
    }

    fn cleaned_offset(&self, log: &Log) -> Option<i64> {
        self.cleaned.offset_of(log)
    }

    fn set_cleaned_offset(&self, log: &Log, offset: i64) -> Result<(), StorageError> {
        self.write_cleaned_offset(log, offset)
    }

    fn advance_cleaned_offset(&self, log: &Log, offset: i64) -> Result<(), StorageError> {
        if self.cleaned.raise_in_memory(log, offset) { Ok(()) } else { self.write_cleaned_offset(log, offset) }
    }

    fn stored_removal_offset(&self, log: &Log) -> Option<i64> {
        self.cleaned.removal_offset_of(log)
    }

    fn store_removal_offset(&self, log: &Log, offset: i64) -> Result<(), StorageError> {
        self.write_removal_offset(log, offset)
    }

    fn leave_journal(&self, logs: &[Key], offset: i64) -> Result<(), StorageError> {
        self.journal.forget(&self.disk, logs, offset, &|logs| self.flush_named(logs))
    }

    fn synced_logs(&self) -> &SyncedLogs {
        &self.synced_logs
    }

    fn discarded(&self) -> &Store {
        &self.discarded
    }

    fn checkpoint(&self) -> Result<(), StorageError> {
        self.write_down(self.checkpointing.lock())
    }

    fn lower_checkpoint(&self, log: &Log, offset: i64, start_moved: bool) -> Result<(), StorageError> {
        let checkpointing = self.checkpointing.lock(); // waits until a checkpoint in flight is durable
        let is_above = log.stored.recovery_point() > offset;
        drop(checkpointing);
        if is_above || start_moved {
            match self.checkpoint() {
                // No flush runs during a truncation, so the checkpoint file has the log's current flushed offset.
                Ok(()) => log.stored.set_recovery_point(log.flushed_offset()),
                Err(error) if error.is_full_disk() && !start_moved => {
                    let _checkpointing = self.checkpointing.lock();
                    if !lower_in_place(&self.disk, RECOVERY_POINT, log, offset)? {
                        return Err(error);
                    }
                    log.stored.set_recovery_point(offset);
                }
                Err(error) => return Err(error),
            }
        }
        Ok(())
    }

    fn raise_checkpoint(&self, log: &Log, offset: i64) -> Result<(), StorageError> {
        let checkpointing = self.checkpointing.lock(); // waits until a checkpoint in flight is durable
        let is_written = !self.disk.checkpoint_due.load(Ordering::SeqCst);
        let is_there = is_written && log.stored.recovery_point() >= offset;
        // In a busy directory, a checkpoint is always due for some other log, so also check this log's own entries.
        let is_covered = log.stored.covers(offset, &log.offsets);
        drop(checkpointing);
        if is_there || is_covered { Ok(()) } else { self.checkpoint() }
    }
}

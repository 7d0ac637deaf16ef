//! A log directory: the logs on one disk, loaded together, flushed together, closed together.

mod checkpointer;
mod cleaned;
mod closed;
mod compaction_batch;
mod corruption;
mod discarded;
mod flush;
mod foreign;
mod future;
mod identity;
mod in_flight;
mod journal;
mod known_times;
mod lost_logs;
mod overdue;
mod parallel;
mod recovery_point;
mod retention_schedule;
mod shared;
mod startup;
mod strays;
mod take_back;
mod uploads;
mod write_time;

use std::collections::BTreeMap;
use std::path::{Path, PathBuf};
use std::sync::Arc;
use std::sync::atomic::{AtomicBool, AtomicI64, Ordering};
use std::time::Duration;

use parking_lot::Mutex;
use uuid::Uuid;

use crate::checkpoint::{
    CLEAN_SHUTDOWN, META_PROPERTIES, Meta, PREVIOUS_EPOCH, decode_clean_shutdown, encode_clean_shutdown, encode_startup,
};
use crate::config::{LogConfig, LogDirOptions};
use crate::discard::Reason;
use crate::disk::{DirLock, Disk, Pacer, unless_full};
use crate::error::{OpenError, StorageError};
use crate::journal::{Journal, replay};
use crate::log::{Log, Outlook, period_at};
use crate::recovery::is_quarantine_kept;
use crate::segment::Mapped;
use crate::suspects::{
    ACCEPT_OUTDATED_LOGS, LOG_ENDS, MISSING_DISK, POSSIBLE_LOSS, SUSPENDED_REPLICAS, Suspects, write_loss_report,
    write_suspensions,
};
use crate::synced_logs::SyncedLogs;
use crate::write_time::WriteTime;

use closed::{take_closed_index, write_closed_index};
pub use corruption::{DAMAGE_REPORT, DamagedRange};
pub use flush::WrittenGroup;
use flush::{SYNC_TOGETHER_MIN, flush_many, flush_together};
pub use foreign::{UNFINISHED_IMPORT, has_unfinished_restore};
pub use future::FutureLog;
pub use identity::{cluster_id_of, same_directory};
pub use journal::Journaled;
pub(crate) use known_times::KNOWN_TIMES;
use known_times::read_known_times;
pub(crate) use lost_logs::LOST_LOGS;
pub use lost_logs::LogOrigin;
use lost_logs::LostLogs;
use retention_schedule::RetentionSchedule;
pub(crate) use shared::Shared;
pub use startup::{LoadedLog, RecoveryProgress};
use startup::{load_all, read_meta};
pub use strays::StrayReach;

/// A log directory, locked against other brokers while it is open.
///
/// Dropping it without [`LogDir::close`] is like a crash: the next open checks what was not flushed.
pub struct LogDir {
    shared: Arc<Shared>,
    meta: Meta,
    is_fresh: bool,
    /// The broker epoch at the last clean shutdown, or -1.
    previous_epoch: AtomicI64,
    /// The current broker epoch.
    broker_epoch: AtomicI64,
    threads: usize,
    closed: AtomicBool,
    interrupted: future::InterruptedMoves,
    has_quarantined: AtomicBool,
    /// The stray partition directories that can be restored as logs, by topic id and partition.
    strays: Mutex<BTreeMap<(Uuid, i32), Vec<PathBuf>>>,
    has_warned_of_files: AtomicBool,
    write_time: WriteTime,
    lost_logs: LostLogs,
    _lock: DirLock,
}

impl LogDir {
    /// Opens a directory, initializes it if it is new, and loads every partition in it. After an unclean shutdown, the batches
    /// above the recovery point are checked on `recovery_threads` threads.
    pub fn open(
        path: &Path,
        options: LogDirOptions,
        config_for: &(dyn Fn(&str) -> LogConfig + Sync),
        progress: &(dyn Fn(RecoveryProgress) + Sync),
    ) -> Result<LogDir, OpenError> {
        let disk = Disk::open(path, options.faults.clone(), options.map_budget, options.descriptor_budget)?;
        let lock = DirLock::acquire(path)?;
        foreign::check(&disk, options.importing)?;
        let is_fresh = !disk.exists(&path.join(META_PROPERTIES))?;
        let meta = read_meta(&disk, &options)?;
        disk.directory_id.get_or_init(|| meta.directory_id);
        let clean_marker = path.join(CLEAN_SHUTDOWN);
        let clean = disk.exists(&clean_marker)?;
        let kept_marker = path.join(PREVIOUS_EPOCH);
        let mark = disk.read_file(if clean { &clean_marker } else { &kept_marker })?;
        let previous_epoch = mark.map_or(-1, |mark| decode_clean_shutdown(&mark));
        let closed = take_closed_index(&disk, clean)?;
        let known_times = read_known_times(&disk)?;
        let suspects = Suspects::read(&disk)?;
        let write_time = WriteTime::read(&disk)?;
        let synced_logs = SyncedLogs::default();
        replay(&disk, clean, &suspects, &synced_logs)?;
        if clean {
            // Remove the marker before loading any log, so that a later crash is not mistaken for a clean shutdown (KAFKA-10471).
            if previous_epoch < 0 || !unless_full(disk.rename(&clean_marker, &kept_marker))? {
                disk.remove_file(&kept_marker)?;
                disk.remove_file(&clean_marker)?;
            }
            disk.sync_dir(path)?;
        }
        let shared = Arc::new(Shared {
            disk: Arc::new(disk),
            logs: Mutex::new(BTreeMap::new()),
            journal: Journal::new(options.journal_bytes),
            checkpointing: Mutex::default(),
            unsketched: Mutex::default(),
            to_roll: Mutex::default(),
            to_upload: Mutex::default(),
            to_compact: Mutex::default(),
            agenda: RetentionSchedule::default(),
            cleaned: Default::default(),
            found_damage: Default::default(),
            suspects,
            synced_logs,
            discarded: Default::default(),
            checkpointer: Default::default(),
            creations: Default::default(),
        });
        shared.discarded.load(&shared.disk)?;
        let interrupted = future::remove_unfinished(&shared)?;
        let stray_paths = load_all(&shared, &options, clean, closed, config_for, progress)?;
        shared.store_suspects()?;
        let names = || shared.logs.lock().keys().map(|(topic, partition)| (topic.to_string(), *partition)).collect();
        let found = (is_fresh || shared.disk.checkpoint_due.load(Ordering::SeqCst)).then(names);
        let lost_logs = LostLogs::find(&shared.disk, found, is_fresh, clean)?;
        startup::copy_out_of_image(&shared, options.recovery_threads)?;
        shared.read_cleaned()?;
        shared.believe_known_times(&known_times);
        shared.report_damage()?;
        // Startup continues on a full disk: the previous checkpoints are still valid.
        if !unless_full(shared.checkpoint_if_due())? {
            // The checkpoint files could not be rewritten, so they may list deleted logs. Remember the names in them, so that a
            // new log with such a name does not inherit the old entry.
            shared.checkpointing.lock().extend(startup::checkpointed_logs(&shared.disk)?);
        }
        let has_quarantined = shared.logs.lock().values().any(|log| log.quarantine().is_some());
        // Only now, because recovery reads the files alone.
        if let Some(budget) = options.buffer_budget {
            shared.disk.buffer_budget.get_or_init(|| budget);
        }
        let threads = options.recovery_threads;
        let (broker_epoch, closed) = (AtomicI64::new(-1), AtomicBool::new(false));
        let dir = LogDir {
            shared,
            meta,
            is_fresh,
            previous_epoch: AtomicI64::new(previous_epoch),
            broker_epoch,
            threads,
            closed,
            interrupted,
            has_quarantined: AtomicBool::new(has_quarantined),
            strays: Mutex::default(),
            has_warned_of_files: AtomicBool::new(false),
            write_time,
            lost_logs,
            _lock: lock,
        };
        stray_paths.into_iter().for_each(|path| dir.note_stray(path));
        Ok(dir)
    }

    /// Syncs the data that recovery found above the recovery points, with one sync of the file system, so that the next recovery
    /// need not check it again. This may write everything that the crashed broker had not synced. Appends and reads continue, but
    /// other syncs wait.
    pub fn finish_recovery(&self) -> Result<(), StorageError> {
        let dirty: Vec<_> =
            self.logs().into_iter().filter(|log| log.quarantine().is_none() && log.needs_flush()).collect();
        if dirty.is_empty() {
            return Ok(());
        }
        flush_together(&self.shared.disk, &dirty).into_iter().try_for_each(|(_, result)| result.map(|_| ()))?;
        self.checkpoint()
    }

    /// Closes the files and maps that were not used since the last call, so that idle partitions hold none, and frees the blocks
    /// that are preallocated for idle logs. To be called about once a minute.
    pub fn let_go_of_idle_files(&self) {
        let max_step = self.shared.disk.free_space().map_or(u64::MAX, |free| free.max_step(0));
        self.release_blocks(&|log| log.release_idle_blocks(max_step));
        self.shared.disk.files.let_go_of_unused();
        self.shared.disk.maps.let_go_of_unused();
        self.unmap_large_maps();
    }

    fn release_blocks(&self, release: &dyn Fn(&Log) -> Result<(), StorageError>) {
        for log in self.logs() {
            // A disk failure is reported where it is detected. After any other error, the next call retries.
            if let Err(error) = release(&log) {
                tracing::debug!(path = %log.path().display(), %error, "cannot free preallocated blocks");
            }
        }
    }

    /// Unmaps the segments of which several MiB were read, to free their page tables; the next read maps them again. To be
    /// called about once a second. Costs nothing if there is no such segment.
    pub fn unmap_large_maps(&self) {
        let disk = &self.shared.disk;
        if disk.has_large_maps.swap(false, Ordering::AcqRel) {
            disk.maps.evict_where(Mapped::is_large);
        }
    }

    /// Passes in the current time of a monotonic clock, which [`Log::probably_cold`] uses to recognize the records of the last
    /// few seconds. To be called about once a second; never blocks. If this is never called, all records appended since startup
    /// count as being in the page cache.
    pub fn set_time(&self, now: Duration) {
        self.shared.disk.period.store(period_at(now), Ordering::Relaxed);
    }

    /// Has all bulk IO wait for `pacer` from now on. Only the first call counts.
    pub fn set_pacer(&self, pacer: Arc<dyn Pacer>) {
        self.shared.disk.pacer.get_or_init(|| pacer);
    }

    /// The device number of the directory's file system, if the system reports it.
    pub fn device(&self) -> Option<u64> {
        self.shared.disk.device()
    }

    /// Whether startup has quarantined a corrupt log.
    pub fn has_quarantined_logs(&self) -> bool {
        self.has_quarantined.load(Ordering::Relaxed)
    }

    /// Whether the log is *suspect*: this startup, or an earlier one, has found that it may lack records that were once durable.
    /// This is independent of quarantine for corruption.
    pub fn is_suspect(&self, topic: &str, partition: i32) -> bool {
        self.shared.suspects.contains(topic, partition)
    }

    /// Whether an operator has created the file `accept-outdated-logs`, to use this directory's logs although a missing disk may
    /// have newer copies. Removes the file, so that it applies only once.
    pub fn take_acceptance_of_outdated_logs(&self) -> Result<bool, StorageError> {
        let (disk, path) = (&self.shared.disk, self.path().join(ACCEPT_OUTDATED_LOGS));
        let exists = disk.exists(&path)?;
        if exists {
            disk.remove_file(&path)?;
            disk.sync_dir(self.path())?;
        }
        Ok(exists)
    }

    /// Forgets which logs are [suspect](LogDir::is_suspect) or were missing at startup. To be called once the cluster no longer
    /// relies on the records that they may lack.
    pub fn clear_suspects(&self) -> Result<(), StorageError> {
        self.lost_logs.clear(&self.shared.disk)?;
        self.shared.suspects.clear(&self.shared.disk)?;
        let synced = || self.logs().iter().filter(|log| log.may_be_synced()).map(|log| log.key()).collect();
        self.shared.synced_logs.rewrite(&self.shared.disk, synced)
    }

    /// The lines that [`LogDir::set_missing_disks`] has stored, or the single line `unknown` if they could not be written or
    /// read.
    pub fn missing_disks(&self) -> Vec<String> {
        match self.shared.disk.read_file(&self.path().join(MISSING_DISK)) {
            Ok(None) => Vec::new(),
            Ok(Some(ids)) if !ids.is_empty() => String::from_utf8_lossy(&ids).lines().map(str::to_owned).collect(),
            _ => vec!["unknown".to_owned()],
        }
    }

    /// Stores the broker's list of missing log directories, and of the partitions whose logs may have been in them, one per line.
    /// Empty logs in this directory may replace those logs. An empty list removes the file.
    pub fn set_missing_disks(&self, ids: &[String]) -> Result<(), StorageError> {
        let (disk, path) = (&self.shared.disk, self.path().join(MISSING_DISK));
        if ids.is_empty() {
            disk.remove_file(&path)?;
        } else if !unless_full(disk.replace_file(&path, ids.join("\n").as_bytes()))? {
            disk.empty_file(&path)?;
        }
        disk.sync_dir(self.path())
    }

    /// Reads the file of [`LogDir::write_suspensions`]. Marking all logs as suspect removes that file.
    pub fn read_suspensions(&self) -> Result<Option<Vec<u8>>, StorageError> {
        self.shared.disk.read_file(&self.path().join(SUSPENDED_REPLICAS))
    }

    /// Writes the file `suspended-replicas`, or removes it for `None`. In it, version 0.1.0 listed the replicas that are not
    /// eligible as leader after a crash, until another replica confirms their logs.
    pub fn write_suspensions(&self, content: Option<&[u8]>) -> Result<(), StorageError> {
        write_suspensions(&self.shared.disk, content)
    }

    /// The report that [`LogDir::write_loss_report`] stored, unless an operator has deleted it.
    pub fn read_loss_report(&self) -> Result<Option<Vec<u8>>, StorageError> {
        self.shared.disk.read_file(&self.path().join(POSSIBLE_LOSS))
    }

    /// Stores or removes the report of records that may be lost.
    pub fn write_loss_report(&self, content: Option<&[u8]>) -> Result<(), StorageError> {
        self.shared.disk.check_open()?;
        write_loss_report(&self.shared.disk, content)
    }

    /// The log end offsets that [`LogDir::write_log_ends`] stored.
    pub fn read_log_ends(&self) -> Result<Option<Vec<u8>>, StorageError> {
        self.shared.disk.read_file(&self.path().join(LOG_ENDS))
    }

    /// Durably stores the end offsets of the logs of all directories. May be called after [`LogDir::close`].
    pub fn write_log_ends(&self, content: &[u8]) -> Result<(), StorageError> {
        self.shared.disk.replace_file(&self.path().join(LOG_ENDS), content)?;
        self.shared.disk.sync_dir(self.path())
    }

    /// The corrupt ranges that startup and later reads have found.
    pub fn damaged_ranges(&self) -> Vec<DamagedRange> {
        self.shared.damaged_ranges()
    }

    /// The number of partitions with a corrupt range. Costs nothing if there is none.
    pub fn corrupt_partitions(&self) -> usize {
        if !self.has_quarantined_logs() && !self.shared.has_found_corruption() {
            return 0;
        }
        self.damaged_ranges()
            .chunk_by(|one, other| (&one.topic, one.partition) == (&other.topic, other.partition))
            .count()
    }

    /// All logs, by topic and partition.
    pub fn logs(&self) -> Vec<Arc<Log>> {
        self.shared.logs.lock().values().cloned().collect()
    }

    /// The compacted logs that have a dirty segment other than the active one. An idle log costs nothing.
    pub fn logs_to_compact(&self) -> Vec<Arc<Log>> {
        self.shared.logs_to_compact()
    }

    /// Creates an empty log. Its directory becomes durable with its first record, or with its first flush.
    pub fn create(
        &self,
        topic: &str,
        topic_id: Uuid,
        partition: i32,
        config: impl Into<Arc<LogConfig>>,
    ) -> Result<Arc<Log>, StorageError> {
        self.shared.create(topic, topic_id, partition, config.into())
    }

    /// Deletes a log. Its directory is renamed, which frees the name at once, and is removed by [`LogDir::purge`]. Existing
    /// slices stay readable; other calls on the log return [`StorageError::Deleted`].
    pub fn delete(&self, log: &Arc<Log>) -> Result<(), StorageError> {
        self.detach(std::slice::from_ref(log))
    }

    /// Deletes several logs, with one sync for all.
    pub fn detach(&self, logs: &[Arc<Log>]) -> Result<(), StorageError> {
        self.shared.detach(logs, Reason::Deleted)
    }

    /// The logs with records that have reached 80 % of a retention limit, each with how close it is to deletion, or with the
    /// error from checking that. The caller runs [`Log::retain`]. An unchanged log is not checked again until its oldest segment
    /// may be close to expiry.
    pub fn retention_candidates(&self, now_ms: i64) -> Vec<(Arc<Log>, Result<Outlook, StorageError>)> {
        self.shared.retention_candidates(now_ms)
    }

    /// Removes the files that were deleted at least `file.delete.delay.ms` ago, counted from the first call that saw them. To be
    /// called about once a second. The next startup removes the files for which this fails. Returns the number of removed
    /// segments and partitions. Costs nothing if nothing was deleted.
    pub fn purge(&self, now_ms: i64) -> usize {
        self.shared.disk.empty_trash(Some(now_ms), self.has_deleted() && self.is_short_of_space().unwrap_or(true))
    }

    /// Whether deleted files wait for [`LogDir::purge`].
    pub fn has_deleted(&self) -> bool {
        !self.shared.disk.trash.is_empty()
    }

    /// Takes a log out of service, renames its directory so that startup does not load it, and returns the new path. Its files
    /// stay on the disk for an operator.
    pub fn set_aside(&self, log: &Arc<Log>) -> Result<PathBuf, StorageError> {
        self.shared.set_aside(log).inspect(|path| self.note_stray(path.clone()))
    }

    /// Flushes several logs: one by one, or with one sync of the file system if many are dirty. Returns the durable offset for
    /// each index into `logs`, in any order.
    pub fn flush_many(&self, logs: &[Arc<Log>]) -> Vec<(usize, Result<i64, StorageError>)> {
        flush_many(&self.shared.disk, logs)
    }

    /// Whether the files that stay open until they are synced exceed the file descriptor budget. [`LogDir::checkpoint`] syncs
    /// them, so that they can be closed.
    pub fn holds_too_many_files(&self) -> bool {
        self.shared.disk.files.is_over()
    }

    /// Writes the recovery points, the high watermarks and the log start offsets, and replaces each file atomically. To be called
    /// periodically. Also flushes logs if their unsynced files exceed the descriptor budget.
    pub fn checkpoint(&self) -> Result<(), StorageError> {
        self.close_excess_files();
        self.shared.checkpoint_if_due()
    }

    /// Flushes all logs, writes the files that speed up the next startup, and then the clean shutdown marker. Appends and
    /// truncations are rejected as soon as this is called; reads continue. If those files do not fit on the disk, the records are
    /// still synced, an error is returned, and the next startup runs recovery.
    pub fn close(&self) -> Result<(), StorageError> {
        if self.closed.swap(true, Ordering::AcqRel) {
            return Ok(());
        }
        self.shared.disk.check_online()?;
        self.shared.disk.empty_trash(None, true); // otherwise removing these files delays the next startup
        self.shared.disk.begin_close();
        let logs: Vec<_> =
            self.logs().into_iter().filter(|log| log.quarantine().is_none() && !log.is_moved()).collect();
        let (disk, mut no_space) = (&self.shared.disk, None);
        for batch in logs.chunks(disk.files.batch_size()) {
            self.close_logs(batch, &mut no_space)?;
        }
        self.shared.journal.close(disk, &|logs| self.shared.flush_named(logs))?;
        if logs.iter().any(|log| log.needs_flush()) {
            // The records are synced, but a file did not fit, so the recovery point is below the log end. After a clean shutdown,
            // startup would treat that difference as corruption.
            let full = std::io::ErrorKind::StorageFull.into();
            no_space.get_or_insert_with(|| StorageError::io("write all of", disk.root(), full));
        }
        if self.logs().iter().any(|log| log.stored.recovery_point() < 0) {
            disk.checkpoint_due.store(true, Ordering::SeqCst); // the next startup compares the checkpoint's log count with the directory
        }
        self.shared.checkpoint_if_due()?;
        if let Some(error) = no_space {
            return Err(error);
        }
        let unknown_damage = |log: &Arc<Log>| log.quarantine().cloned().filter(|_| !is_quarantine_kept(log));
        if let Some(error) = self.logs().iter().find_map(unknown_damage) {
            return Err(error); // no quarantine marker exists, so only recovery would find the corruption again
        }
        let root = self.shared.disk.root();
        // If the broker never registered, it has no new broker epoch, and the marker keeps the previous one.
        let epoch = Some(self.broker_epoch.load(Ordering::Relaxed)).filter(|epoch| *epoch >= 0);
        let mark = encode_clean_shutdown(epoch.unwrap_or(self.previous_broker_epoch()));
        self.shared.disk.replace_file(&root.join(CLEAN_SHUTDOWN), &mark)?;
        disk.remove_file(&root.join(PREVIOUS_EPOCH))?;
        write_closed_index(&self.shared, &logs, self.threads)?;
        self.shared.write_known_times(&logs);
        self.shared.disk.sync_dir(root)
    }

    /// Writes and syncs the files of these logs, each of which may hold a descriptor meanwhile. A file that does not fit sets `no_space`.
    fn close_logs(&self, logs: &[Arc<Log>], no_space: &mut Option<StorageError>) -> Result<(), StorageError> {
        let (disk, mut unsynced) = (&self.shared.disk, Vec::new());
        for log in logs {
            match log.write_for_close() {
                Ok(files) => unsynced.extend(files),
                Err(error) if error.is_full_disk() => *no_space = Some(error),
                Err(error) => return Err(error),
            }
        }
        let dirty: Vec<_> = logs.iter().filter(|log| log.needs_flush()).cloned().collect();
        self.flush_many(&dirty).into_iter().try_for_each(|(_, result)| result.map(drop))?;
        if disk.syncs_together(dirty.len(), SYNC_TOGETHER_MIN) {
            // The flush has synced the whole file system, including the `unsynced` files.
            Ok(())
        } else if disk.syncs_together(unsynced.len(), SYNC_TOGETHER_MIN) {
            disk.sync_file_system()
        } else {
            unsynced.iter().try_for_each(|path| disk.sync_path(path))
        }
    }

    /// Dequeues a log with sealed segments that may lack a key sketch (an estimate of their distinct keys), for
    /// [`Log::make_sketches`]. Only [`Log::distinct_keys`] queues a log.
    pub fn take_unsketched(&self) -> Option<Arc<Log>> {
        loop {
            let key = self.shared.unsketched.lock().pop_first()?;
            if let Some(log) = self.shared.logs.lock().get(&key) {
                return Some(Arc::clone(log));
            }
        }
    }

    /// Id of the cluster that the directory belongs to.
    pub fn cluster_id(&self) -> &str {
        &self.meta.cluster_id
    }

    /// Id of the directory itself (KIP-858).
    pub fn directory_id(&self) -> Uuid {
        self.meta.directory_id
    }

    /// The broker epoch at the last clean shutdown; -1 if there was none, or the broker had no epoch.
    pub fn previous_broker_epoch(&self) -> i64 {
        self.previous_epoch.load(Ordering::Relaxed)
    }

    /// Stores the incarnation id with which this process is about to register. `registered` is the incarnation id in the broker's
    /// current registration. If that is the id which the previous startup stored here, that startup registered but ended before
    /// it learned its broker epoch. The previous broker epoch is then reset to -1, as after a crash, so that the outdated epoch
    /// does not make the directory look like an old copy.
    pub fn set_incarnation(&self, incarnation: Uuid, registered: Option<Uuid>) -> Result<(), StorageError> {
        let (disk, path, epoch) = (&self.shared.disk, self.path().join(PREVIOUS_EPOCH), self.previous_broker_epoch());
        if epoch < 0 {
            return Ok(());
        }
        if disk.read_file(&path)?.is_some_and(|mark| registered.is_some_and(|id| mark == encode_startup(epoch, id))) {
            self.previous_epoch.store(-1, Ordering::Relaxed);
            disk.remove_file(&path)?;
        } else {
            unless_full(disk.replace_file(&path, &encode_startup(epoch, incarnation)))?;
        }
        disk.sync_dir(self.path())
    }

    /// Sets the broker epoch that a clean shutdown stores for the next startup. The first call waits for the disk: from then on,
    /// a crash leaves no [previous epoch](LogDir::previous_broker_epoch).
    pub fn set_broker_epoch(&self, epoch: i64) {
        let (disk, is_first) = (&self.shared.disk, self.broker_epoch.swap(epoch, Ordering::Relaxed) < 0);
        if is_first
            && self.previous_broker_epoch() >= 0
            && let Err(error) =
                disk.remove_file(&disk.root().join(PREVIOUS_EPOCH)).and_then(|()| disk.sync_dir(disk.root()))
        {
            tracing::warn!(%error, "cannot remove {PREVIOUS_EPOCH}; after a crash, this broker's replicas will be suspect");
        }
    }

    /// Whether the directory was new, and was initialized when it was opened.
    pub fn is_fresh(&self) -> bool {
        self.is_fresh
    }

    /// The path of the directory.
    pub fn path(&self) -> &Path {
        self.shared.disk.root()
    }

    /// The total and the usable bytes of the directory's file system.
    pub fn total_and_usable_bytes(&self) -> Result<(u64, u64), StorageError> {
        self.shared.disk.total_and_usable()
    }

    /// Whether the disk is full: appends of clients are rejected, and reads continue.
    pub fn is_full(&self) -> bool {
        self.shared.disk.is_full()
    }

    /// Resumes appends if a full disk has space again, and returns whether it has. To be called about once a second. Frees
    /// preallocated blocks and replaced segments if appends need their space. If the directory is still full, it deletes the
    /// records that were kept from truncated or removed logs.
    pub fn probe_space(&self) -> bool {
        self.shared.disk.release_finished_claims();
        if self.is_full() || self.shared.disk.is_overclaimed() {
            self.shared.disk.remove_replaced_files();
            self.release_blocks(&Log::release_blocks);
        }
        self.shared.disk.probe_space() || self.shared.discarded.release(&self.shared.disk)
    }

    /// Takes the directory offline if it was removed or replaced. To be called about once a second.
    pub fn check_place(&self) {
        self.shared.disk.check_place();
    }

    /// Whether the directory is online, which it is until an IO error occurs. A full directory is online.
    pub fn is_online(&self) -> bool {
        self.shared.disk.failure().is_none()
    }

    /// Whether the directory is closing, and rejects appends and truncations.
    #[must_use]
    pub fn is_closing(&self) -> bool {
        self.shared.disk.check_open().is_err()
    }
}

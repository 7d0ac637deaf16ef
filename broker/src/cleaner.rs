//! The cleaner: compacts the logs of compacted topics, the dirtiest first.
//!
//! There is no thread, and no memory for keys, while there is nothing to clean: a task looks every
//! `log.cleaner.backoff.ms`, and starts up to `log.cleaner.threads` workers when there is. A worker goes on until nothing
//! is due. `storage` knows what a round of compaction is.
//!
//! A scan and a checkpoint cost as much as there are logs, so a worker takes small logs in batches, which share both.

mod copied_offsets;

use std::collections::{HashMap, HashSet};
use std::sync::atomic::{AtomicBool, AtomicU64, Ordering};
use std::sync::{Arc, Weak};
use std::time::Duration;

use arc_swap::ArcSwap;
use jackdaw_broker_core::TopicPartition;
use jackdaw_broker_core::clock::Clock;
use jackdaw_broker_core::config::remote::HOLD_NOT_STARTED;
use jackdaw_broker_core::config::{Config, protection};
use jackdaw_broker_core::limits;
use jackdaw_broker_core::metadata::{backups, names};
use jackdaw_storage::{CleanerMemory, CompactError, Compacted, CompactionHooks, Dirty, Log, LogDir, Pace};
use parking_lot::{Condvar, Mutex};

use crate::partition::{DirHandle, RemovalLimits};
use crate::spawn;
use crate::topics::Topics;
use copied_offsets::CopiedOffsets;

/// The longest sleep of the throttle before it looks around again.
const NAP: Duration = Duration::from_millis(20);
/// A batch takes no further log beyond this size. It bounds what a crash repeats, and how long a dirtier log waits.
const BATCH_BYTES: u64 = 64 << 20;
/// A rate above this is none: the setting's default is the largest number there is.
const UNBOUNDED_RATE: f64 = 1e15;

/// What the cleaner has done, and has found.
#[derive(Debug, Default)]
pub struct CleanerStats {
    /// Rounds of compaction that came to their end.
    pub rounds: AtomicU64,
    /// Bytes read by them.
    pub read_bytes: AtomicU64,
    /// Bytes that the segments they went through had before.
    pub segment_bytes_before: AtomicU64,
    /// Bytes that these have after.
    pub segment_bytes_after: AtomicU64,
    /// Partitions whose last round failed.
    pub uncleanable_partitions: AtomicU64,
    /// The share of cleanable bytes of the dirtiest log, in percent, when last looked at.
    pub max_dirty_percent: AtomicU64,
}

/// Who works, on what, and what is better left alone.
#[derive(Default)]
struct Work {
    workers: usize,
    busy: HashSet<TopicPartition>,
    uncleanable: HashMap<TopicPartition, Weak<Log>>,
    /// The uncleanable partitions that only lack disk space. They are retried.
    short_of_space: HashSet<TopicPartition>,
}

/// The cleaner's state, shared by its workers.
pub struct Cleaner {
    /// For the metrics.
    pub stats: CleanerStats,
    pub(crate) config: Arc<ArcSwap<Config>>,
    clock: Arc<Clock>,
    pub(crate) dir_handles: Vec<Arc<DirHandle>>,
    /// Knows the other replicas of each log. Without it, no log has any.
    topics: Option<Arc<Topics>>,
    pub(crate) copied_offsets: CopiedOffsets,
    work: Mutex<Work>,
    ended: Condvar,
    stopping: AtomicBool,
    /// When the bytes that were read and written so far are paid for, at the rate allowed.
    paid_until: Mutex<Duration>,
}

/// A log that is due.
struct Due {
    log: Arc<Log>,
    dir: Arc<LogDir>,
    dirty: Dirty,
}

/// Counts the worker out, also when it panicked.
struct WorkerEnd<'a>(&'a Cleaner);

impl Drop for WorkerEnd<'_> {
    fn drop(&mut self) {
        self.0.work.lock().workers -= 1;
        self.0.ended.notify_all();
    }
}

/// One worker: round after round, until nothing is due.
fn work(cleaner: &Cleaner) {
    let mut memory = memory(&cleaner.config.load());
    // The logs that are retried after the next backoff, also if this worker stays busy.
    let (mut tried, mut tried_at) = (HashSet::new(), Duration::ZERO);
    while !cleaner.stopping.load(Ordering::Acquire) {
        let backoff = Duration::from_millis(cleaner.config.load().log_cleaner_backoff_ms).max(limits::CLEANER_REST_MIN);
        if cleaner.clock.monotonic() - tried_at > backoff {
            tried.clear();
        }
        let tried_before = tried.len();
        let batch = cleaner.take_batch(&tried);
        let Some(dir) = batch.first().map(|due| due.dir.clone()) else { return };
        let logs: Vec<_> = batch.iter().map(|due| due.log.clone()).collect();
        let _busy: Vec<_> = logs.iter().map(|log| Busy(cleaner, key_of(log))).collect();
        if logs.len() > 1
            && let Err(error) = dir.begin_compactions(&logs, &|log| cleaner.is_copied(log))
        {
            tracing::debug!(%error, "cannot prepare a batch of compactions; each of them retries");
        }
        for due in batch.into_iter().take_while(|_| !cleaner.stopping.load(Ordering::Acquire)) {
            // Its settings may have changed while it waited.
            let (key, dirty) = (key_of(&due.log), cleaner.candidate(&due.log, cleaner.clock.now_ms()));
            let dirty = dirty.filter(|dirty| dirty.is_due(due.log.config().min_cleanable_dirty_ratio));
            if !dirty.is_some_and(|dirty| cleaner.clean(&Due { dirty, ..due }, &mut memory)) {
                tried.insert(key);
            }
        }
        if let Err(error) = dir.end_compactions() {
            tracing::warn!(dir = %dir.path().display(), %error, "cannot write the cleaner checkpoint; retrying later");
            tried.extend(logs.iter().map(|log| key_of(log)));
        }
        if tried.len() > tried_before {
            tried_at = cleaner.clock.monotonic();
        }
    }
}

/// One worker's share.
fn memory(config: &Config) -> CleanerMemory {
    let threads = config.log_cleaner_threads.max(1);
    let (map, io) = (config.log_cleaner_dedupe_buffer_size, config.log_cleaner_io_buffer_size);
    CleanerMemory::new(map / threads, config.log_cleaner_io_buffer_load_factor, io / threads)
}

/// A log that a worker is at.
struct Busy<'a>(&'a Cleaner, TopicPartition);

impl Drop for Busy<'_> {
    fn drop(&mut self) {
        self.0.work.lock().busy.remove(&self.1);
    }
}

fn key_of(log: &Log) -> TopicPartition {
    TopicPartition::new(log.topic(), log.partition())
}

impl Cleaner {
    /// Rolls the active segments that have outlived `max.compaction.lag.ms`. May block on a disk.
    pub(crate) fn roll_overdue_segments(&self) {
        for handle in self.dir_handles.iter().filter(|handle| handle.is_available()) {
            handle.dir().roll_overdue_segments(self.clock.now_ms());
        }
    }

    /// The partitions that `jackdaw_cleaner_uncleanable_partitions` counts.
    pub(crate) fn uncleanable(&self) -> Vec<TopicPartition> {
        self.work.lock().uncleanable.keys().cloned().collect()
    }

    /// Whether any log needs compaction. May block on a disk.
    pub(crate) fn has_work(&self) -> bool {
        !self.find_due(&HashSet::new()).is_empty()
    }

    /// Starts a worker thread, unless `log.cleaner.threads` of them run already.
    pub(crate) fn spawn_worker(self: &Arc<Self>) {
        if self.begin_worker() {
            let cleaner = self.clone();
            spawn::background(move || {
                let _end = WorkerEnd(&cleaner);
                work(&cleaner);
            });
        }
    }

    /// Compacts the logs of these directories.
    pub(crate) fn new(config: Arc<ArcSwap<Config>>, clock: Arc<Clock>, dir_handles: Vec<Arc<DirHandle>>) -> Cleaner {
        Cleaner {
            stats: CleanerStats::default(),
            config,
            clock,
            dir_handles,
            topics: None,
            copied_offsets: CopiedOffsets::default(),
            work: Mutex::default(),
            ended: Condvar::new(),
            stopping: AtomicBool::new(false),
            paid_until: Mutex::default(),
        }
    }

    /// Makes the cleaner keep the tombstones and markers that other replicas of these topics still need.
    pub(crate) fn with_topics(self, topics: Arc<Topics>) -> Cleaner {
        Cleaner { topics: Some(topics), ..self }
    }

    /// What the other replicas allow a round of this log to remove; none if there are no others.
    fn removal_limits(&self, log: &Log) -> Option<RemovalLimits> {
        let wait = Duration::from_millis(self.config.load().log_cleaner_replica_wait_ms);
        let topics = self.topics.as_ref()?;
        let image = topics.image();
        let state =
            image.topic(log.topic()).and_then(|topic| topic.partitions.get(usize::try_from(log.partition()).ok()?));
        // The role does not show this while the only replica is not the leader, as before its broker has registered.
        if state.is_some_and(|state| state.replicas.len() == 1) {
            return None;
        }
        match topics.partition(log.topic(), log.partition()) {
            Some(partition) => partition.removal_limits(wait),
            None => Some(RemovalLimits::unknown(wait)),
        }
    }

    /// The offset from which an upload needs the tombstones and markers; none if there is no store. With one, a backup may begin
    /// during any round, and relies on the same rules as a follower.
    fn backup_limit(&self, log: &Log) -> Option<i64> {
        let topics = self.topics.as_ref().filter(|_| self.config.load().remote.url.is_some())?;
        let partition = topics.partition(log.topic(), log.partition());
        Some(partition.and_then(|partition| partition.tier().copying_from()).unwrap_or(i64::MAX))
    }

    /// Whether another replica or a backup may copy the log.
    fn is_copied(&self, log: &Log) -> bool {
        self.removal_limits(log).is_some() || self.backup_limit(log).is_some()
    }

    /// Whether the cluster uploads its group offsets with their resets.
    fn copies_resets(&self) -> bool {
        let image =
            self.topics.as_ref().filter(|_| self.config.load().remote.url.is_some()).map(|topics| topics.image());
        image.is_some_and(|image| !image.tiered.owner.fenced && backups::exist_in_cluster(&image.tiered))
    }

    /// Takes the place of a worker, if there is one left.
    fn begin_worker(&self) -> bool {
        // All workers may be stuck in directories that hang, and none enters one.
        let hung_dirs = self.dir_handles.iter().filter(|handle| handle.health.is_hung()).count();
        let limit = self.config.load().log_cleaner_threads.max(1) * (1 + hung_dirs);
        let mut work = self.work.lock();
        if self.stopping.load(Ordering::Acquire) || work.workers >= limit {
            return false;
        }
        work.workers += 1;
        true
    }

    /// Makes the workers give up, and waits until they have: to be called before the log directories close.
    pub(crate) fn stop(&self) {
        self.stopping.store(true, Ordering::Release);
        let mut work = self.work.lock();
        while work.workers > 0 {
            self.ended.wait(&mut work);
        }
    }

    /// Marks the dirtiest logs of one directory as busy, and leaves the other workers their share. Empty if nothing is due.
    fn take_batch(&self, tried: &HashSet<TopicPartition>) -> Vec<Due> {
        let found = self.find_due(tried);
        let share = found.len().div_ceil(self.config.load().log_cleaner_threads.max(1));
        let (mut batch, mut bytes, mut work) = (Vec::<Due>::new(), 0, self.work.lock());
        for due in found {
            if batch.first().is_some_and(|first| !Arc::ptr_eq(&first.dir, &due.dir)) {
                continue;
            }
            let size = due.dirty.clean_bytes + due.dirty.cleanable_bytes;
            if batch.len() == share || (!batch.is_empty() && bytes + size > BATCH_BYTES) {
                break;
            }
            // Another worker may have been faster.
            if work.busy.insert(key_of(&due.log)) {
                bytes += size;
                batch.push(due);
            }
        }
        batch
    }

    /// The logs that are due and have no worker, the dirtiest first.
    fn find_due(&self, tried: &HashSet<TopicPartition>) -> Vec<Due> {
        let now_ms = self.clock.now_ms();
        self.forget_outdated_failures(now_ms);
        let (mut dirtiest, mut found) = (0.0f64, Vec::new());
        for dir in self.dir_handles.iter().filter(|handle| handle.is_available()).map(|handle| handle.dir()) {
            for log in dir.logs_to_compact().into_iter().filter(|log| !self.is_to_be_left_alone(log, tried)) {
                let Some(dirty) = self.candidate(&log, now_ms) else { continue };
                dirtiest = dirtiest.max(dirty.ratio());
                if dirty.is_due(log.config().min_cleanable_dirty_ratio) {
                    found.push(Due { log, dir: dir.clone(), dirty });
                }
            }
        }
        self.stats.max_dirty_percent.store((dirtiest * 100.0) as u64, Ordering::Relaxed);
        found.sort_by(|one, other| other.dirty.ratio().total_cmp(&one.dirty.ratio()));
        found
    }

    /// Forgets the failures of deleted logs, and the lack of space of those that no longer need compaction.
    fn forget_outdated_failures(&self, now_ms: i64) {
        let retried = self.change_failures(|Work { uncleanable, short_of_space, .. }| {
            uncleanable.retain(|_, log| log.strong_count() > 0);
            short_of_space.retain(|key| uncleanable.contains_key(key));
            Vec::from_iter(short_of_space.iter().filter_map(|key| uncleanable.get(key)?.upgrade()))
        });
        for log in retried {
            if !self.candidate(&log, now_ms).is_some_and(|dirty| dirty.is_due(log.config().min_cleanable_dirty_ratio)) {
                self.forget_failure(&log);
            }
        }
    }

    fn forget_failure(&self, log: &Log) {
        let key = key_of(log);
        self.change_failures(|work| (work.uncleanable.remove(&key), work.short_of_space.remove(&key)));
    }

    /// Counts the log as uncleanable. Returns whether its last round had not failed for lack of space.
    fn note_failure(&self, log: &Arc<Log>, is_short_of_space: bool) -> bool {
        self.change_failures(|work| {
            work.uncleanable.insert(key_of(log), Arc::downgrade(log));
            let was_short = work.short_of_space.remove(&key_of(log));
            work.short_of_space.extend(is_short_of_space.then(|| key_of(log)));
            !was_short
        })
    }

    /// Keeps the metric equal to the number of uncleanable partitions.
    fn change_failures<T>(&self, change: impl FnOnce(&mut Work) -> T) -> T {
        let mut work = self.work.lock();
        let result = change(&mut work);
        self.stats.uncleanable_partitions.store(work.uncleanable.len() as u64, Ordering::Relaxed);
        result
    }

    /// The part of a log that may be compacted now, whether or not it is due.
    fn candidate(&self, log: &Log, now_ms: i64) -> Option<Dirty> {
        if self.is_held(log, now_ms) || !self.may_compact(log) {
            return None;
        }
        let candidate = if log.topic() == names::CONSUMER_OFFSETS && self.copies_resets() {
            self.copied_offsets.compaction_candidate(log, now_ms)
        } else {
            log.compaction_candidate(now_ms, None)
        };
        let dirty = candidate.unwrap_or_else(|error| {
            // Segments that were replaced or dropped meanwhile, or a file that cannot be read now.
            tracing::debug!(topic = log.topic(), partition = log.partition(), %error, "cannot check whether the log needs compaction");
            None
        });
        dirty.inspect(|dirty| forget_if_reset(log, dirty))
    }

    /// Whether this broker's compact policy may be applied to the log. A follower's own `log.cleanup.policy` must not erase
    /// records that the leader keeps. The share coordinator needs all updates of a key, whatever policy is stored for its topic.
    fn may_compact(&self, log: &Log) -> bool {
        if log.topic() == names::SHARE_GROUP_STATE {
            return false;
        }
        let Some(image) = self.topics.as_ref().map(|topics| topics.image()) else { return true };
        let inheriting = image.topic(log.topic()).filter(|topic| !topic.configs.contains_key("cleanup.policy"));
        let Some(topic) = inheriting else { return true };
        let partition = usize::try_from(log.partition()).ok().and_then(|index| topic.partitions.get(index));
        partition.is_none_or(|partition| {
            partition.replicas.len() == 1
                || partition.leader == self.config.load().node_id
                || protection::config_on(&image, partition.leader, topic).is_some_and(|config| config.compact)
        })
    }

    /// Whether a restore or a recovery awaits confirmation. Until that hold has an end, it applies only to restored records.
    fn is_held(&self, log: &Log, now_ms: i64) -> bool {
        match self.config.load().log_deletion_hold_until_ms {
            HOLD_NOT_STARTED => {
                let partition = self.topics.as_ref().and_then(|topics| topics.partition(log.topic(), log.partition()));
                partition.is_some_and(|partition| partition.tier().has_backup())
            }
            until_ms => now_ms < until_ms && !names::is_internal(log.topic()),
        }
    }

    fn is_to_be_left_alone(&self, log: &Arc<Log>, tried: &HashSet<TopicPartition>) -> bool {
        let (key, work) = (key_of(log), self.work.lock());
        let failed = work.uncleanable.get(&key).is_some_and(|failed| std::ptr::eq(failed.as_ptr(), Arc::as_ptr(log)));
        (failed && !work.short_of_space.contains(&key)) || work.busy.contains(&key) || tried.contains(&key)
    }

    /// One round, and what is remembered of it. `false` if the log is better left alone for a while.
    fn clean(&self, due: &Due, memory: &mut CleanerMemory) -> bool {
        let Due { log, dir, dirty } = due;
        let (topic, partition) = (log.topic(), log.partition());
        let begun = self.clock.monotonic();
        let (mut hooks, now_ms) = (Throttle { cleaner: self }, self.clock.now_ms());
        let result = match (self.removal_limits(log), self.backup_limit(log)) {
            (None, None) => log.compact(dirty, None, memory, &mut hooks, now_ms),
            (replicas, backup) => {
                let may_remove = |offset, ms| {
                    backup.is_none_or(|limit| offset < limit) && replicas.is_none_or(|limits| limits.allow(offset, ms))
                };
                log.compact(dirty, Some(&may_remove), memory, &mut hooks, now_ms)
            }
        };
        match result {
            Ok(done) => {
                self.count(&done);
                self.forget_failure(log);
                let Compacted { clean_until, bytes_in, bytes_out, records_in, records_out, keys, unreadable, .. } =
                    done;
                let took = self.clock.monotonic() - begun;
                tracing::info!(
                    topic,
                    partition,
                    from = dirty.first_dirty_offset,
                    to = clean_until,
                    bytes_read = bytes_in,
                    bytes_kept = bytes_out,
                    records_in,
                    records_out,
                    keys,
                    unreadable_batches = unreadable,
                    seconds = took.as_millis() as f64 / 1e3,
                    "log compacted"
                );
                true
            }
            Err(CompactError::Interrupted) => false,
            Err(CompactError::Storage(error)) if error.is_full_disk() => {
                if self.note_failure(log, true) {
                    tracing::warn!(topic, partition, %error, "log compaction lacks disk space: the partition is uncleanable until a retry succeeds");
                }
                false
            }
            Err(CompactError::Storage(error)) if error.is_want_of_descriptors() => {
                tracing::warn!(topic, partition, %error, "log compaction failed; retrying later");
                false
            }
            Err(_) if !dir.is_online() || log.is_deleted() => false,
            Err(error) => {
                tracing::error!(topic, partition, %error, "log compaction failed: the partition is uncleanable until the broker restarts");
                self.note_failure(log, false);
                false
            }
        }
    }

    fn count(&self, done: &Compacted) {
        self.stats.rounds.fetch_add(1, Ordering::Relaxed);
        self.stats.read_bytes.fetch_add(done.map_bytes + done.bytes_in, Ordering::Relaxed);
        self.stats.segment_bytes_before.fetch_add(done.bytes_in, Ordering::Relaxed);
        self.stats.segment_bytes_after.fetch_add(done.bytes_out, Ordering::Relaxed);
    }

    /// Accounts for bytes at a rate; whether the next ones may follow at once. Otherwise it has slept for a moment.
    fn pace(&self, bytes: u64, rate: f64) -> bool {
        if !(rate > 0.0 && rate < UNBOUNDED_RATE) {
            return true;
        }
        let now = self.clock.monotonic();
        let mut paid_until = self.paid_until.lock();
        *paid_until = (*paid_until).max(now) + Duration::from_secs_f64((bytes as f64 / rate).min(3600.0));
        let ahead = *paid_until - now;
        drop(paid_until);
        if ahead <= NAP {
            return true;
        }
        std::thread::sleep(ahead.min(NAP));
        false
    }
}

/// A checkpoint that made no sense was dropped: so it shall be on the disk. One that retention has passed is harmless there.
fn forget_if_reset(log: &Log, dirty: &Dirty) {
    if !dirty.was_reset {
        return;
    }
    let (topic, partition, start) = (log.topic(), log.partition(), dirty.first_dirty_offset);
    if !log.config().delete {
        tracing::warn!(
            topic,
            partition,
            start,
            "the cleaner checkpoint is out of range: treating the whole log as dirty"
        );
    }
    if let Err(error) = log.advance_cleaned_offset(start) {
        tracing::debug!(topic, partition, %error, "cannot write the cleaner checkpoint");
    }
}

/// Keeps a round to `log.cleaner.io.max.bytes.per.second`.
struct Throttle<'a> {
    cleaner: &'a Cleaner,
}

impl CompactionHooks for Throttle<'_> {
    fn throttle(&mut self, bytes: u64) -> Pace {
        if self.cleaner.stopping.load(Ordering::Acquire) {
            return Pace::Stop;
        }
        let rate = self.cleaner.config.load().log_cleaner_io_max_bytes_per_second;
        if self.cleaner.pace(bytes, rate) { Pace::Go } else { Pace::Wait }
    }
}

#[cfg(test)]
mod tests;

//! The cleaner: compacts the logs of compacted topics, the dirtiest first.
//!
//! There is no thread, and no memory for keys, while there is nothing to clean: a task looks every
//! `log.cleaner.backoff.ms`, and starts up to `log.cleaner.threads` workers when there is. A worker goes on until nothing
//! is due. `storage` knows what a round of compaction is.

use std::collections::{HashMap, HashSet};
use std::sync::atomic::{AtomicBool, AtomicU64, Ordering};
use std::sync::{Arc, Weak};
use std::time::Duration;

use arc_swap::ArcSwap;
use jackdaw_broker_core::clock::Clock;
use jackdaw_broker_core::config::Config;
use jackdaw_broker_core::limits;
use jackdaw_storage::{CleanerMemory, CompactError, Compacted, CompactionHooks, Dirty, Log, LogDir, Pace};
use parking_lot::{Condvar, Mutex};

use crate::partition::{Flusher, RemovalLimits};
use crate::topics::Topics;

/// The longest sleep of the throttle before it looks around again.
const NAP: Duration = Duration::from_millis(20);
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
    /// Partitions that are left alone since a round of them failed.
    pub uncleanable_partitions: AtomicU64,
    /// The share of cleanable bytes of the dirtiest log, in percent, when last looked at.
    pub max_dirty_percent: AtomicU64,
}

type Key = (Arc<str>, i32);

/// Who works, on what, and what is better left alone.
#[derive(Default)]
struct Work {
    workers: usize,
    busy: HashSet<Key>,
    uncleanable: HashMap<Key, Weak<Log>>,
}

/// The cleaner's state, shared by its workers.
pub struct Cleaner {
    /// For the metrics.
    pub stats: CleanerStats,
    config: Arc<ArcSwap<Config>>,
    clock: Arc<Clock>,
    flushers: Vec<Arc<Flusher>>,
    /// Knows the other replicas of each log. Without it, no log has any.
    topics: Option<Arc<Topics>>,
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

/// Runs until its task is dropped.
pub(crate) async fn run(cleaner: Arc<Cleaner>) {
    if !cleaner.config.load().log_cleaner_enable {
        return;
    }
    loop {
        let backoff = Duration::from_millis(cleaner.config.load().log_cleaner_backoff_ms);
        tokio::time::sleep(backoff.max(limits::CLEANER_REST_MIN)).await;
        let looking = cleaner.clone();
        // A panic in there has been reported by the panic hook; the next look goes on.
        let due = tokio::task::spawn_blocking(move || looking.find_due(&HashSet::new()).is_some());
        if due.await.is_ok_and(|is_due| is_due) && cleaner.begin_worker() {
            let cleaner = cleaner.clone();
            tokio::task::spawn_blocking(move || {
                let _end = WorkerEnd(&cleaner);
                work(&cleaner);
            });
        }
    }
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
    // Given up for now; the next worker tries them again.
    let mut tried = HashSet::new();
    while !cleaner.stopping.load(Ordering::Acquire) {
        let Some(due) = cleaner.take_due(&tried) else { return };
        let key = key_of(&due.log);
        let _busy = Busy(cleaner, key.clone());
        if !cleaner.clean(&due, &mut memory) {
            tried.insert(key);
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
struct Busy<'a>(&'a Cleaner, Key);

impl Drop for Busy<'_> {
    fn drop(&mut self) {
        self.0.work.lock().busy.remove(&self.1);
    }
}

fn key_of(log: &Log) -> Key {
    (Arc::from(log.topic()), log.partition())
}

impl Cleaner {
    /// Compacts the logs of these directories.
    pub(crate) fn new(config: Arc<ArcSwap<Config>>, clock: Arc<Clock>, flushers: Vec<Arc<Flusher>>) -> Cleaner {
        Cleaner {
            stats: CleanerStats::default(),
            config,
            clock,
            flushers,
            topics: None,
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
        let wait_ms = self.config.load().get("log.cleaner.replica.wait.ms").and_then(|ms| ms.parse().ok());
        let wait = wait_ms.map_or(Duration::MAX, Duration::from_millis);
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

    /// Takes the place of a worker, if there is one left.
    fn begin_worker(&self) -> bool {
        let mut work = self.work.lock();
        if self.stopping.load(Ordering::Acquire) || work.workers >= self.config.load().log_cleaner_threads.max(1) {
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

    fn take_due(&self, tried: &HashSet<Key>) -> Option<Due> {
        loop {
            let due = self.find_due(tried)?;
            // Another worker may have been faster.
            if self.work.lock().busy.insert(key_of(&due.log)) {
                return Some(due);
            }
        }
    }

    /// The log with the largest share of dirty bytes, of those that are due and nobody is at.
    fn find_due(&self, tried: &HashSet<Key>) -> Option<Due> {
        let now_ms = self.clock.now_ms();
        let (mut dirtiest, mut best) = (0.0f64, None::<Due>);
        for flusher in &self.flushers {
            let dir = flusher.dir();
            if !dir.is_online() {
                continue;
            }
            for log in dir.logs_to_compact() {
                if self.is_to_be_left_alone(&log, tried) {
                    continue;
                }
                let dirty = match log.compaction_candidate(now_ms) {
                    Ok(Some(dirty)) => dirty,
                    Ok(None) => continue,
                    Err(error) => {
                        // Segments that were replaced or dropped meanwhile, or a file that cannot be read now.
                        tracing::debug!(topic = log.topic(), partition = log.partition(), %error, "not looked at");
                        continue;
                    }
                };
                forget_if_reset(&log, &dirty);
                dirtiest = dirtiest.max(dirty.ratio());
                let is_dirtier = best.as_ref().is_none_or(|best| dirty.ratio() > best.dirty.ratio());
                if is_dirtier && dirty.is_due(log.config().min_cleanable_dirty_ratio) {
                    best = Some(Due { log, dir: dir.clone(), dirty });
                }
            }
        }
        self.stats.max_dirty_percent.store((dirtiest * 100.0) as u64, Ordering::Relaxed);
        best
    }

    fn is_to_be_left_alone(&self, log: &Arc<Log>, tried: &HashSet<Key>) -> bool {
        let key = key_of(log);
        let mut work = self.work.lock();
        work.uncleanable.retain(|_, log| log.strong_count() > 0);
        self.stats.uncleanable_partitions.store(work.uncleanable.len() as u64, Ordering::Relaxed);
        let failed = work.uncleanable.get(&key).is_some_and(|failed| std::ptr::eq(failed.as_ptr(), Arc::as_ptr(log)));
        failed || work.busy.contains(&key) || tried.contains(&key)
    }

    /// One round, and what is remembered of it. `false` if the log is better left alone for a while.
    fn clean(&self, due: &Due, memory: &mut CleanerMemory) -> bool {
        let Due { log, dir, dirty } = due;
        let (topic, partition) = (log.topic(), log.partition());
        let begun = self.clock.monotonic();
        let (mut hooks, now_ms) = (Throttle(self), self.clock.now_ms());
        let result = match self.removal_limits(log) {
            Some(limits) => {
                log.compact_replica(dirty, &|offset, ms| limits.allow(offset, ms), memory, &mut hooks, now_ms)
            }
            None => log.compact(dirty, memory, &mut hooks, now_ms),
        };
        match result {
            Ok(done) => {
                self.count(&done);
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
            Err(CompactError::Storage(error)) if error.is_full_disk() || error.is_want_of_descriptors() => {
                tracing::warn!(topic, partition, %error, "not compacted now; tried again later");
                false
            }
            Err(_) if !dir.is_online() || log.is_deleted() => false,
            Err(error) => {
                tracing::error!(topic, partition, %error, "partition is not compacted any more until the next start");
                self.work.lock().uncleanable.insert(key_of(log), Arc::downgrade(log));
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

/// A checkpoint that made no sense was dropped: so it shall be on the disk.
fn forget_if_reset(log: &Log, dirty: &Dirty) {
    if !dirty.was_reset {
        return;
    }
    let (topic, partition, start) = (log.topic(), log.partition(), dirty.first_dirty_offset);
    if !log.config().delete {
        tracing::warn!(topic, partition, start, "the compacted part lies outside of the log: the whole log is dirty");
    }
    if let Err(error) = log.set_cleaned_offset(start) {
        tracing::debug!(topic, partition, %error, "cleaner checkpoint not written");
    }
}

struct Throttle<'a>(&'a Cleaner);

impl CompactionHooks for Throttle<'_> {
    fn throttle(&mut self, bytes: u64) -> Pace {
        if self.0.stopping.load(Ordering::Acquire) {
            return Pace::Stop;
        }
        let rate = self.0.config.load().log_cleaner_io_max_bytes_per_second;
        if self.0.pace(bytes, rate) { Pace::Go } else { Pace::Wait }
    }
}

#[cfg(test)]
mod tests {
    use std::fs::File;
    use std::path::Path;
    use std::sync::atomic::AtomicUsize;

    use jackdaw_broker_core::config::TopicConfig;
    use jackdaw_broker_core::config::testing::config;
    use jackdaw_broker_core::metadata::image::{Configs, PartitionImage};
    use jackdaw_broker_core::metadata::record::{PartitionState, Record};
    use jackdaw_protocol::records::{Batch, BatchBuilder, Codec};
    use jackdaw_storage::{Append, FileSystem, LogConfig, LogDirOptions, Operation, Origin};
    use rustix::io::Errno;
    use uuid::Uuid;

    use super::*;
    use crate::api::testing::TestBroker;

    #[tokio::test(flavor = "multi_thread")]
    async fn leaderless_partition_limits_removal_only_if_it_has_other_replicas() {
        let test = TestBroker::start(&[]).await;
        let (broker, id) = (test.broker(), Uuid::from_u128(7_000));
        let (node, name) = (broker.node_id(), "t".to_owned());
        let created = Record::TopicCreated { name, id, assignments: vec![vec![node]], configs: Configs::new() };
        broker.topics.change(|_| (vec![created], ())).unwrap();
        for (epoch, replicas, is_limited) in [(8, vec![node], false), (9, vec![node, 11], true)] {
            let state = PartitionState { replicas, leader: PartitionImage::NO_LEADER, ..PartitionState::default() };
            let state = PartitionState { leader_epoch: epoch, partition_epoch: epoch, ..state };
            broker.topics.change(|_| (vec![Record::PartitionChanged { id, partition: 0, state }], ())).unwrap();
            let partition = broker.topics.partition("t", 0).unwrap();
            assert!(!partition.is_leader());
            assert_eq!(broker.cleaner.removal_limits(&partition.log()).is_some(), is_limited, "epoch {epoch}");
        }
    }

    /// Appends a record for each of these keys.
    fn append(log: &Log, keys: std::ops::Range<u32>, value: &[u8]) {
        let mut builder = BatchBuilder::new(Codec::None);
        for key in keys {
            builder.push(1, Some(&key.to_be_bytes()), Some(value), &[]);
        }
        let batch = Batch::check(builder.build()).unwrap();
        log.append(&[Append { batch: &batch, origin: Origin::Client, leader_epoch: 0 }], 1, &mut Vec::new());
    }

    /// A cleaner without logs.
    fn idle(settings: &[(&str, &str)]) -> Cleaner {
        Cleaner::new(Arc::new(ArcSwap::from_pointee(config(settings))), Arc::new(Clock::new()), Vec::new())
    }

    /// The policy of a compacted topic with tiny segments and this `min.cleanable.dirty.ratio`.
    fn compacted_from(dirty_ratio: &str) -> LogConfig {
        let own = [
            ("cleanup.policy", "compact"),
            ("internal.segment.bytes", "1000"),
            ("min.cleanable.dirty.ratio", dirty_ratio),
        ];
        let own = own.map(|(name, value)| (name.to_owned(), value.to_owned())).into();
        TopicConfig::resolve(&own, &Config::default()).log()
    }

    /// A log of ten batches that nobody has compacted yet, and a cleaner for its directory.
    fn dirty_log(dir: &Path, options: LogDirOptions) -> (Arc<Log>, Arc<Flusher>, Cleaner) {
        let policy = compacted_from("0.5");
        let dir = Arc::new(LogDir::open(dir, options, &|_| policy.clone(), &|_| {}).unwrap());
        let log = dir.create("t", Uuid::from_u128(7), 0, policy.clone()).unwrap();
        for _ in 0..10 {
            append(&log, 0..1, &[b'v'; 300]);
        }
        assert_eq!(log.set_high_watermark(10), 10);
        let clock = Arc::new(Clock::new());
        let flusher = Flusher::start(dir, clock.clone()).unwrap();
        let cleaner = Cleaner::new(Arc::default(), clock, vec![flusher.clone()]);
        (log, flusher, cleaner)
    }

    #[test]
    fn a_log_for_which_there_was_no_descriptor_is_compacted_when_there_is_one() {
        let temp = tempfile::tempdir().unwrap();
        let are_short = Arc::new(AtomicBool::new(false));
        let mut options = LogDirOptions::new(1);
        let short = are_short.clone();
        options.faults = Some(Arc::new(move |asked: Operation, _: &Path| {
            let is_refused = asked == Operation::Create && short.load(Ordering::SeqCst);
            if is_refused { Err(Errno::MFILE.into()) } else { Ok(()) }
        }));
        let (_, flusher, cleaner) = dirty_log(temp.path(), options);
        let (mut memory, nothing) = (CleanerMemory::new(1 << 20, 0.9, 4096), HashSet::new());
        for is_short in [true, false] {
            are_short.store(is_short, Ordering::SeqCst);
            let due = cleaner.find_due(&nothing).expect("it is dirty");
            assert_eq!(cleaner.clean(&due, &mut memory), !is_short);
        }
        assert!(cleaner.find_due(&nothing).is_none());
        flusher.stop();
    }

    #[test]
    fn a_log_is_due_when_more_of_it_is_dirty_than_its_topic_allows() {
        let temp = tempfile::tempdir().unwrap();
        let (log, flusher, cleaner) = dirty_log(temp.path(), LogDirOptions::new(1));
        // All of it is dirty, and that is not more than all.
        for (allowed, is_due) in [("0.99", true), ("1", false)] {
            log.update_config(compacted_from(allowed));
            assert_eq!(cleaner.find_due(&HashSet::new()).is_some(), is_due, "{allowed}");
        }
        flusher.stop();
    }

    /// Whether somebody has looked for dirty logs when the cleaner has run for so long.
    async fn has_looked_after(ms: u64, settings: &[(&str, &str)]) -> bool {
        let cleaner = Arc::new(idle(settings));
        // Each look stores what it has found.
        cleaner.stats.max_dirty_percent.store(u64::MAX, Ordering::Relaxed);
        let _ = tokio::time::timeout(Duration::from_millis(ms), run(cleaner.clone())).await;
        cleaner.stats.max_dirty_percent.load(Ordering::Relaxed) != u64::MAX
    }

    #[tokio::test(start_paused = true)]
    async fn the_cleaner_rests_as_long_as_is_set_and_for_ever_where_it_is_switched_off() {
        let a_minute = [("log.cleaner.backoff.ms", "60000")];
        assert!(!has_looked_after(59_000, &a_minute).await);
        assert!(has_looked_after(61_000, &a_minute).await);
        let never = [("log.cleaner.enable", "false")];
        assert!(!has_looked_after(86_400_000, &never).await);
    }

    #[test]
    fn so_many_logs_are_compacted_at_the_same_time_as_there_are_threads() {
        for (threads, begun) in [("1", [true, false, false]), ("2", [true, true, false])] {
            let cleaner = idle(&[("log.cleaner.threads", threads)]);
            assert_eq!([(); 3].map(|()| cleaner.begin_worker()), begun, "{threads} threads");
        }
    }

    /// The system as it is.
    struct System;

    impl FileSystem for System {}

    /// The same, and the largest piece of a file that was read at once.
    #[derive(Default)]
    struct LargestRead(AtomicUsize);

    impl FileSystem for LargestRead {
        fn read_at(&self, file: &File, path: &Path, buffer: &mut [u8], position: u64) -> std::io::Result<usize> {
            self.0.fetch_max(buffer.len(), Ordering::SeqCst);
            System.read_at(file, path, buffer, position)
        }
    }

    #[test]
    fn a_round_reads_no_more_at_once_than_there_is_memory_to_read_through() {
        let largest_read = |settings: &[(&str, &str)]| {
            let (temp, read) = (tempfile::tempdir().unwrap(), Arc::new(LargestRead::default()));
            let mut options = LogDirOptions::new(1);
            options.faults = Some(read.clone());
            let policy = LogConfig { compact: true, segment_bytes: 100_000, ..LogConfig::default() };
            let dir = LogDir::open(temp.path(), options, &|_| policy.clone(), &|_| {}).unwrap();
            let log = dir.create("t", Uuid::from_u128(7), 0, policy.clone()).unwrap();
            for first in (0..20_000).step_by(500) {
                append(&log, first..first + 500, b"v");
            }
            assert_eq!(log.set_high_watermark(20_000), 20_000);
            let dirty = log.compaction_candidate(1).unwrap().expect("it is dirty");
            read.0.store(0, Ordering::SeqCst);
            log.compact(&dirty, &mut memory(&config(settings)), &mut Throttle(&idle(&[])), 1).unwrap();
            read.0.load(Ordering::SeqCst)
        };
        let small = largest_read(&[("log.cleaner.io.buffer.size", "20000")]);
        assert!((1..=20_000).contains(&small), "{small}");
        assert!(largest_read(&[]) > 20_000);
    }

    #[test]
    fn a_round_learns_no_more_keys_than_the_load_factor_lets_into_the_memory_for_them() {
        let temp = tempfile::tempdir().unwrap();
        let policy = LogConfig { compact: true, segment_bytes: 100_000, ..LogConfig::default() };
        let dir = LogDir::open(temp.path(), LogDirOptions::new(1), &|_| policy.clone(), &|_| {}).unwrap();
        let log = dir.create("t", Uuid::from_u128(7), 0, policy.clone()).unwrap();
        for first in (0..40_000).step_by(1000) {
            append(&log, first..first + 1000, b"v");
        }
        assert_eq!(log.set_high_watermark(40_000), 40_000);
        let cleaner = idle(&[]);
        let keys = |load_factor: &str| {
            let buffer = ("log.cleaner.dedupe.buffer.size", "1048577");
            let config = config(&[buffer, ("log.cleaner.io.buffer.load.factor", load_factor)]);
            let dirty = log.compaction_candidate(1).unwrap().expect("it is dirty");
            log.compact(&dirty, &mut memory(&config), &mut Throttle(&cleaner), 1).unwrap().keys
        };
        // There is room for some 43,000.
        assert!((4_000..5_000).contains(&keys("0.1")));
        assert!(keys("0.9") > 20_000);
    }

    #[test]
    fn a_round_waits_where_it_reads_and_writes_more_than_is_set() {
        let pace = |settings: &[(&str, &str)]| Throttle(&idle(settings)).throttle(1_000_000);
        assert_eq!(pace(&[]), Pace::Go);
        assert_eq!(pace(&[("log.cleaner.io.max.bytes.per.second", "1000000")]), Pace::Wait);
    }

    #[test]
    fn the_rate_bounds_all_workers_together() {
        let clock = Arc::new(Clock::new());
        let cleaner = Cleaner::new(Arc::default(), clock.clone(), Vec::new());
        assert!(cleaner.pace(u64::MAX, f64::MAX), "the default is no bound");
        let begun = clock.monotonic();
        for _ in 0..4 {
            // 4 times 50 KB at 1 MB/s.
            let mut bytes = 50_000;
            while !cleaner.pace(bytes, 1e6) {
                bytes = 0;
            }
        }
        let took = clock.monotonic() - begun;
        assert!(took >= Duration::from_millis(170), "{took:?}");
    }
}

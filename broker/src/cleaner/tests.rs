use std::fs::File;
use std::path::Path;
use std::sync::atomic::AtomicUsize;

use jackdaw_broker_core::config::TopicConfig;
use jackdaw_broker_core::config::testing::config;
use jackdaw_broker_core::metadata::image::{Configs, PartitionImage};
use jackdaw_broker_core::metadata::record::{PartitionState, Record};
use jackdaw_protocol::records::{Batch, BatchBuilder, Codec};
use jackdaw_storage::{Append, AppendOptions, FileSystem, LogConfig, LogDirOptions, Operation, Origin};
use rustix::io::Errno;
use uuid::Uuid;

use super::*;
use crate::tasks::cleaner::run;
use crate::testing::{self, TestBroker};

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
    log.append(
        &[Append { batch: &batch, origin: Origin::Client, leader_epoch: 0 }],
        AppendOptions::default(),
        1,
        &mut Vec::new(),
    );
}

/// A cleaner without logs.
fn idle(settings: &[(&str, &str)]) -> Cleaner {
    Cleaner::new(Arc::new(ArcSwap::from_pointee(config(settings))), Arc::new(Clock::new()), Vec::new())
}

/// The policy of a compacted topic with tiny segments and this `min.cleanable.dirty.ratio`.
fn compacted_from(dirty_ratio: &str) -> LogConfig {
    let own =
        [("cleanup.policy", "compact"), ("internal.segment.bytes", "1000"), ("min.cleanable.dirty.ratio", dirty_ratio)];
    let own = own.map(|(name, value)| (name.to_owned(), value.to_owned())).into();
    TopicConfig::resolve(&own, &Config::default()).log()
}

/// A log of ten batches that nobody has compacted yet, and a cleaner for its directory.
fn dirty_log(dir: &Path, options: LogDirOptions) -> (Arc<Log>, Arc<DirHandle>, Cleaner) {
    let policy = compacted_from("0.5");
    let dir = Arc::new(LogDir::open(dir, options, &|_| policy.clone(), &|_| {}).unwrap());
    let log = dir.create("t", Uuid::from_u128(7), 0, policy.clone()).unwrap();
    for _ in 0..10 {
        append(&log, 0..1, &[b'v'; 300]);
    }
    assert_eq!(log.set_high_watermark(10), 10);
    let clock = Arc::new(Clock::new());
    let handle = testing::dir_handle(dir, clock.clone());
    let cleaner = Cleaner::new(Arc::default(), clock, vec![handle.clone()]);
    (log, handle, cleaner)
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
    let (_, handle, cleaner) = dirty_log(temp.path(), options);
    let (mut memory, nothing) = (CleanerMemory::new(1 << 20, 0.9, 4096), HashSet::new());
    for is_short in [true, false] {
        are_short.store(is_short, Ordering::SeqCst);
        let due = cleaner.find_due(&nothing).pop().expect("it is dirty");
        assert_eq!(cleaner.clean(&due, &mut memory), !is_short);
    }
    assert!(cleaner.find_due(&nothing).is_empty());
    handle.stop();
}

#[test]
fn a_log_without_disk_space_is_uncleanable_until_it_no_longer_needs_compaction() {
    let (temp, mut options) = (tempfile::tempdir().unwrap(), LogDirOptions::new(1));
    options.faults = Some(Arc::new(|_: Operation, path: &Path| {
        if path.extension().is_some_and(|suffix| suffix == "cleaned") && !path.exists() {
            Err(Errno::NOSPC.into())
        } else {
            Ok(())
        }
    }));
    let (log, handle, cleaner) = dirty_log(temp.path(), options);
    let uncleanable = || cleaner.stats.uncleanable_partitions.load(Ordering::Relaxed);
    for _ in 0..2 {
        let due = cleaner.find_due(&HashSet::new()).pop().expect("it is retried");
        assert!(!cleaner.clean(&due, &mut CleanerMemory::new(1 << 20, 0.9, 4096)));
        assert_eq!(uncleanable(), 1);
    }
    log.update_config(LogConfig::default());
    assert!(!cleaner.has_work());
    assert_eq!(uncleanable(), 0);
    handle.stop();
}

#[test]
fn a_log_is_due_when_more_of_it_is_dirty_than_its_topic_allows() {
    let temp = tempfile::tempdir().unwrap();
    let (log, handle, cleaner) = dirty_log(temp.path(), LogDirOptions::new(1));
    // All of it is dirty, and that is not more than all.
    for (allowed, is_due) in [("0.99", true), ("1", false)] {
        log.update_config(compacted_from(allowed));
        assert_eq!(cleaner.find_due(&HashSet::new()).len(), usize::from(is_due), "{allowed}");
    }
    handle.stop();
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
        let dirty = log.compaction_candidate(1, None).unwrap().expect("it is dirty");
        read.0.store(0, Ordering::SeqCst);
        log.compact(&dirty, None, &mut memory(&config(settings)), &mut Throttle { cleaner: &idle(&[]) }, 1).unwrap();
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
        let dirty = log.compaction_candidate(1, None).unwrap().expect("it is dirty");
        log.compact(&dirty, None, &mut memory(&config), &mut Throttle { cleaner: &cleaner }, 1).unwrap().keys
    };
    // There is room for some 43,000.
    assert!((4_000..5_000).contains(&keys("0.1")));
    assert!(keys("0.9") > 20_000);
}

#[test]
fn a_round_waits_where_it_reads_and_writes_more_than_is_set() {
    let pace = |settings: &[(&str, &str)]| Throttle { cleaner: &idle(settings) }.throttle(1_000_000);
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

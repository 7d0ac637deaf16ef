//! Truncation in place: its cost, full disks, and readers that hold slices.

use std::fs::File;
use std::io::{self, IoSlice};
use std::os::unix::fs::MetadataExt as _;
use std::path::Path;
use std::sync::Arc;
use std::sync::atomic::{AtomicBool, AtomicUsize, Ordering};

use jackdaw_protocol::records::{Batch, Codec};
use jackdaw_storage::discard::{Limits, Reason};
use jackdaw_storage::{Append, AppendOptions, FileSystem, Log, LogConfig, LogDir, OpenMode, Origin, ReadError};
use rand::rngs::StdRng;
use rand::{RngExt, SeedableRng};

use crate::support::faulty::System;
use crate::support::*;

/// Counts the bytes that are read and written. While it is full, no file can be created or grow.
#[derive(Default)]
struct Metered {
    read: AtomicUsize,
    written: AtomicUsize,
    is_full: AtomicBool,
}

impl FileSystem for Metered {
    fn open(&self, path: &Path, mode: OpenMode) -> io::Result<File> {
        if mode != OpenMode::Existing && self.is_full.load(Ordering::SeqCst) {
            return Err(io::ErrorKind::StorageFull.into());
        }
        System.open(path, mode)
    }

    fn write_at(&self, file: &File, path: &Path, parts: &[IoSlice<'_>], position: u64) -> io::Result<usize> {
        let len: usize = parts.iter().map(|part| part.len()).sum();
        if self.is_full.load(Ordering::SeqCst) && position + len as u64 > file.metadata()?.len() {
            return Err(io::ErrorKind::StorageFull.into());
        }
        self.written.fetch_add(len, Ordering::SeqCst);
        System.write_at(file, path, parts, position)
    }

    fn read_at(&self, file: &File, path: &Path, buffer: &mut [u8], position: u64) -> io::Result<usize> {
        self.read.fetch_add(buffer.len(), Ordering::SeqCst);
        System.read_at(file, path, buffer, position)
    }
}

fn open_metered(path: &Path) -> (Arc<Metered>, LogDir) {
    let disk = Arc::new(Metered::default());
    let dir = open_with(path, &LogConfig::default(), |options| options.faults = Some(disk.clone()));
    (disk, dir)
}

/// Appends batches of about 1 KiB from one idempotent producer, whose sequence numbers are the offsets.
fn fill(log: &Log, count: i64, letter: &str) {
    let (value, end) = (letter.repeat(1000), log.log_end_offset());
    for offset in end..end + count {
        append(log, &sequenced(1, 0, offset as i32, &[&value])).unwrap();
    }
}

fn inode(temp: &Path) -> u64 {
    std::fs::metadata(&data_files(&partition_path(temp))[0]).unwrap().ino()
}

#[test]
fn truncation_reads_and_writes_as_many_bytes_in_a_large_segment_as_in_a_small_one() {
    // The producer remembers a batch that stays, or all that it remembers are removed.
    for (removed, restarts) in [(2, false), (20, false), (20, true)] {
        let cost = |batches: i64| {
            let temp = fast_temp();
            let (mut disk, mut dir) = open_metered(temp.path());
            fill(&create(&dir, &LogConfig::default()), batches, "a");
            if restarts {
                dir.close().unwrap();
                drop(dir);
                (disk, dir) = open_metered(temp.path());
            }
            let log = only_log(&dir);
            let counts = || [&disk.read, &disk.written].map(|count| count.swap(0, Ordering::SeqCst));
            counts();
            log.truncate(batches - removed).unwrap();
            let cost = counts();
            // The tail is copied once, to be set aside. Its description and the checkpoints have a few lines.
            let tail = dir.discarded()[0].bytes as usize;
            assert!(
                (1000..1100).contains(&(tail / removed as usize)) && (tail..tail + 1000).contains(&cost[1]),
                "{cost:?}"
            );
            assert_eq!(i64::from(log.producers()[0].last_sequence), batches - removed - 1);
            cost
        };
        assert_eq!(cost(1_100), cost(9_100), "{removed} batches removed");
    }
}

#[test]
fn truncation_keeps_the_largest_timestamp_that_a_sparse_time_index_had_no_entry_for() {
    let temp = fast_temp();
    let dir = open(temp.path(), &LogConfig::default());
    let log = create(&dir, &LogConfig::default());
    for offset in 0..1_060 {
        let timestamp = if [1_041, 1_055].contains(&offset) { NOW + offset } else { NOW };
        append(&log, &batch_of(Codec::None, &[(timestamp, &[0; 8_000])])).unwrap();
    }
    log.truncate(1_055).unwrap();
    assert_eq!(log.max_timestamp().unwrap().unwrap().offset, 1_041);
}

#[test]
fn truncation_below_the_checkpointed_recovery_point_works_on_a_full_disk() {
    let temp = fast_temp();
    let (disk, dir) = open_metered(temp.path());
    let log = create(&dir, &LogConfig::default());
    fill(&log, 105, "a");
    log.flush().unwrap();
    dir.checkpoint().unwrap();
    disk.is_full.store(true, Ordering::SeqCst);
    log.truncate(98).unwrap();
    assert_eq!(log.flush().unwrap(), 98);
    drop((log, dir)); // a crash
    let log = only_log(&open(temp.path(), &LogConfig::default()));
    assert!(log.quarantine().is_none());
    assert_eq!(values(&log).len(), 98);
}

/// Otherwise a truncation of committed records waits for space to keep them.
const KEEP_NOTHING: Limits = Limits { retention_ms: 0, disk_percent: 10, includes_deleted_topics: false };

/// A log of 100 committed and checkpointed batches of three records, in several segments, on a full disk.
fn full_log(path: &Path) -> (Arc<Metered>, LogDir, Arc<Log>) {
    let (disk, dir) = open_metered(path);
    let log = create(&dir, &tiny());
    for _ in 0..100 {
        append(&log, &batch(&["a", "b", "c"])).unwrap();
    }
    log.set_high_watermark(300);
    dir.set_discard_limits(KEEP_NOTHING);
    log.flush().unwrap();
    dir.checkpoint().unwrap();
    disk.is_full.store(true, Ordering::SeqCst);
    (disk, dir, log)
}

fn assert_recovers(path: &Path, records: i64) {
    let dir = open(path, &tiny());
    let log = only_log(&dir);
    assert!(log.quarantine().is_none());
    assert_eq!((log.log_end_offset(), values(&log).len() as i64), (records, records));
}

#[test]
fn on_a_full_disk_a_truncation_within_a_batch_ends_before_that_batch() {
    let temp = fast_temp();
    let (_, dir, log) = full_log(temp.path());
    for end in (50..100).rev().map(|batch| 3 * batch) {
        assert!(log.truncate(end + 2).unwrap_err().is_full_disk());
        assert!(log.truncate_in_place(end + 2, false, Reason::Diverged).unwrap());
        assert_eq!(log.log_end_offset(), end);
    }
    drop((log, dir)); // a crash
    assert_recovers(temp.path(), 150);
}

#[test]
fn on_a_full_disk_a_log_that_must_restart_frees_all_but_one_batch_without_an_incident() {
    let temp = fast_temp();
    let (_, dir, log) = full_log(temp.path());
    assert!(log.restart(500, 500).unwrap_err().is_full_disk());
    assert!(log.truncate_in_place(500, true, Reason::Diverged).unwrap());
    assert!(!log.truncate_in_place(500, true, Reason::Diverged).unwrap());
    assert!(dir.discarded().is_empty());
    drop((log, dir)); // a crash
    assert_recovers(temp.path(), 3);
}

#[test]
fn on_a_full_disk_a_log_that_reaches_its_restart_offset_never_ends_below_it() {
    let temp = fast_temp();
    let (_, _dir, log) = full_log(temp.path());
    log.truncate_in_place(300, true, Reason::Diverged).unwrap();
    assert_eq!(log.log_end_offset(), 300);
}

#[test]
fn on_a_full_disk_a_log_that_no_checkpoint_lists_is_truncated() {
    let temp = fast_temp();
    let (disk, dir) = open_metered(temp.path());
    let log = create(&dir, &LogConfig::default());
    fill(&log, 10, "a");
    log.flush().unwrap();
    disk.is_full.store(true, Ordering::SeqCst);
    assert!(dir.checkpoint().unwrap_err().is_full_disk());
    log.truncate(5).unwrap();
    drop((log, dir)); // a crash
    assert_recovers(temp.path(), 5);
}

#[test]
fn on_a_full_disk_only_the_segment_that_a_reader_holds_waits_for_its_truncation() {
    let temp = fast_temp();
    let (_, _dir, log) = full_log(temp.path());
    let held = log.read(0, 1 << 20, true, 300).unwrap().bytes;
    let copy = held.to_vec();
    assert!(log.truncate(6).unwrap_err().is_full_disk());
    assert!(log.truncate_in_place(6, false, Reason::Diverged).unwrap());
    assert!(log.segment_count() == 1 && log.log_end_offset() > 6 && held == copy);
    drop(held);
    log.truncate(6).unwrap();
}

#[test]
fn on_a_full_disk_a_truncation_lowers_the_cleaned_offset_even_across_two_sectors() {
    let temp = fast_temp();
    let (_, dir, log) = full_log(temp.path());
    let key = format!("{} {} ", log.topic(), log.partition());
    drop((log, dir));
    let head = format!("0\n3\n{} 0 0\n{} 0 0\n{key}", "x".repeat(249), "y".repeat(248 - key.len()));
    assert_eq!(head.len(), 511);
    let path = temp.path().join("cleaner-offset-checkpoint");
    std::fs::write(&path, format!("{head}210\n")).unwrap();
    let (disk, dir) = open_metered(temp.path());
    dir.set_discard_limits(KEEP_NOTHING);
    disk.is_full.store(true, Ordering::SeqCst);
    only_log(&dir).truncate(99).unwrap();
    assert_eq!(std::fs::read_to_string(path).unwrap(), format!("{head}099\n"));
}

#[test]
fn the_segment_is_copied_only_if_a_reader_holds_the_truncated_bytes() {
    let temp = fast_temp();
    let dir = open(temp.path(), &LogConfig::default());
    let log = create(&dir, &LogConfig::default());
    fill(&log, 40, "a");
    let (file, held) = (inode(temp.path()), log.read(10, 1 << 20, true, 30).unwrap().bytes);
    let copy = held.to_vec();
    drop(log.read(30, 1 << 20, true, 40).unwrap());
    log.truncate(30).unwrap();
    assert_eq!(inode(temp.path()), file);
    // The slice is older than the first truncation, and the second must still know of it.
    log.truncate(20).unwrap();
    assert_ne!(inode(temp.path()), file);
    fill(&log, 20, "b");
    assert!(held == copy);
}

#[test]
fn committed_records_that_a_socket_may_still_refer_to_are_not_overwritten() {
    let temp = fast_temp();
    let dir = open(temp.path(), &LogConfig::default());
    let log = create(&dir, &LogConfig::default());
    fill(&log, 300, "a");
    log.set_high_watermark(280);
    let file = inode(temp.path());
    drop(log.read(0, 1 << 20, true, 300).unwrap());
    log.truncate(280).unwrap();
    assert_eq!(inode(temp.path()), file);
    log.truncate(270).unwrap();
    assert_ne!(inode(temp.path()), file);
}

#[test]
fn concurrent_readers_get_intact_batches_while_the_log_is_truncated_and_refilled() {
    let temp = fast_temp();
    let dir = open(temp.path(), &LogConfig::default());
    let log = create(&dir, &LogConfig::default());
    fill(&log, 40, "a");
    let done = AtomicBool::new(false);
    std::thread::scope(|scope| {
        let _done = Done(&done);
        scope.spawn(|| {
            for offset in (0..40).cycle().take_while(|_| !done.load(Ordering::SeqCst)) {
                match log.read(offset, 3000, true, i64::MAX) {
                    Ok(slice) => assert!(Batch::split_all(slice.bytes).all(|batch| batch.is_ok())),
                    Err(ReadError::OutOfRange { .. }) => {}
                    Err(error) => panic!("{error}"),
                }
            }
        });
        for round in 0..300 {
            log.truncate(10).unwrap();
            fill(&log, 30, ["b", "cc"][round % 2]);
        }
    });
}

#[test]
fn producers_after_a_truncation_are_those_of_a_log_that_never_had_the_removed_batches() {
    let config = LogConfig { index_interval_bytes: 100, ..LogConfig::default() };
    for seed in 0..200 {
        let mut rng = StdRng::seed_from_u64(seed);
        // The epoch and the next sequence number of each producer. The last two are transactional.
        let mut producers = [(0, 0); 4];
        let mut next = |_| {
            let id = rng.random_range(0..4);
            let (epoch, sequence) = &mut producers[id as usize];
            if id >= 2 && *sequence > 0 && rng.random_bool(0.2) {
                if rng.random_bool(0.5) {
                    (*epoch, *sequence) = (*epoch + 1, 0);
                }
                return marker(id, *epoch, rng.random_bool(0.5));
            }
            if id < 2 && rng.random_bool(0.05) {
                (*epoch, *sequence) = (*epoch + 1, 0);
            }
            *sequence += 1;
            (if id < 2 { sequenced } else { transactional })(id, *epoch, *sequence - 1, &["x"])
        };
        let batches: Vec<Batch> = (0..150).map(&mut next).collect();
        let (keep, high_watermark) = (rng.random_range(1..150), rng.random_range(0..150));
        let state = |batches: &[Batch]| {
            let temp = fast_temp();
            let dir = open(temp.path(), &config);
            let log = create(&dir, &config);
            let appends = batches.iter().map(|batch| Append { batch, leader_epoch: 0, origin: Origin::Coordinator });
            log.append(&appends.collect::<Vec<_>>(), AppendOptions::default(), NOW, &mut Vec::new());
            assert_eq!(log.log_end_offset(), batches.len() as i64);
            log.set_high_watermark(high_watermark);
            log.truncate(keep).unwrap();
            (log.producers(), log.last_stable_offset(), log.aborted_transactions(0, keep).unwrap())
        };
        assert_eq!(state(&batches), state(&batches[..keep as usize]), "seed {seed}");
    }
}

//! Many readers, many segments, many partitions.

use std::fs::File;
use std::io;
use std::path::{Path, PathBuf};
use std::sync::Arc;
use std::sync::atomic::{AtomicBool, Ordering};

use jackdaw_protocol::records::{Batch, Codec};
use jackdaw_storage::{FileSystem, LogConfig, LogDir, OpenMode};
use rustix::io::Errno;

use crate::support::faulty::System;
use crate::support::*;
use uuid::Uuid;

#[test]
fn readers_beside_an_appender_never_see_a_torn_or_missing_batch() {
    let config = LogConfig { segment_bytes: 20_000, index_interval_bytes: 500, ..LogConfig::default() };
    let temp = fast_temp();
    let dir = open_with(temp.path(), &config, |o| o.map_budget = 8);
    let log = create(&dir, &config);
    const TOTAL: i64 = 6_000;
    let done = AtomicBool::new(false);
    std::thread::scope(|scope| {
        let _done = Done(&done);
        for reader in 0..3 {
            let (log, done) = (&log, &done);
            scope.spawn(move || {
                let mut offset = 0;
                while offset < TOTAL && !(done.load(Ordering::SeqCst) && log.log_end_offset() < TOTAL) {
                    let end = log.log_end_offset();
                    let slice = log.read(offset, 700 + reader * 1000, true, end).unwrap();
                    if slice.bytes.is_empty() {
                        assert!(offset >= end, "nothing at {offset} below {end}");
                        assert!(!done.load(Ordering::SeqCst) || offset >= end);
                        std::thread::yield_now();
                    }
                    for batch in Batch::split_all(slice.bytes) {
                        let batch = batch.unwrap(); // CRC checked
                        assert_eq!(batch.header().base_offset(), offset);
                        offset = batch.header().last_offset() + 1;
                    }
                }
            });
        }
        scope.spawn(|| {
            while !done.load(Ordering::SeqCst) {
                log.flush().unwrap();
                dir.checkpoint().unwrap();
            }
        });
        let mut next = 0;
        while next < TOTAL {
            let count = (next % 7 + 1).min(TOTAL - next);
            let batches: Vec<_> = (0..count).map(|i| batch(&[&format!("value-{}", next + i)])).collect();
            append_all(&log, &batches, 0, NOW).into_iter().for_each(|r| assert!(r.is_ok()));
            next += count;
        }
    });
    assert_eq!(log.flush().unwrap(), TOTAL);
}

/// Memory maps and open files of this process that lie below `path`.
fn held_of(path: &Path) -> (usize, usize) {
    let path = path.to_str().unwrap();
    let maps = std::fs::read_to_string("/proc/self/maps").unwrap();
    let maps = maps.lines().filter(|line| line.contains(path) && line.contains(".log")).count();
    let files = std::fs::read_dir("/proc/self/fd").unwrap();
    let files = files
        .filter_map(|entry| std::fs::read_link(entry.unwrap().path()).ok())
        .filter(|target| target.to_str().is_some_and(|t| t.starts_with(path) && t.ends_with(".log")))
        .count();
    (maps, files)
}

#[test]
fn two_thousand_segments_cost_no_more_maps_and_files_than_allowed() {
    let one = batch(&["value-0000"]).size_in_bytes() as u32;
    let config = LogConfig { segment_bytes: one, ..LogConfig::default() };
    let temp = fast_temp();
    let dir = open_with(temp.path(), &config, |o| o.map_budget = 50);
    let log = create(&dir, &config);
    for i in 0..2_000 {
        append(&log, &batch(&[&format!("value-{i:04}")])).unwrap();
    }
    assert_eq!(log.segment_count(), 2_000);
    for round in 0..2 {
        assert_eq!(values(&log).len(), 2_000, "round {round}");
        let (maps, files) = held_of(temp.path());
        assert!(maps <= 50, "{maps} maps");
        assert!(files <= 20, "{files} files");
    }
    let held: Vec<_> = (0..200).map(|i| log.read(i, 1000, true, 2_000).unwrap()).collect();
    assert!(held.iter().all(|slice| Batch::check(slice.bytes.clone()).is_ok()), "slices outlive their map's place");
}

#[test]
fn idle_partitions_cost_neither_maps_nor_files() {
    let temp = fast_temp();
    let config = LogConfig::default();
    {
        let dir = open_with(temp.path(), &config, |o| o.descriptor_budget = 20);
        let mut logs = Vec::new();
        for partition in 0..200 {
            let log = dir.create("many", Uuid::nil(), partition, config.clone()).unwrap();
            append(&log, &batch(&["a"])).unwrap();
            logs.push(log);
        }
        // Nothing may be closed before it is synced; the checkpoint does that.
        dir.checkpoint().unwrap();
        assert!(held_of(temp.path()).1 <= 20);
        let results = dir.flush_many(&logs);
        assert_eq!(results.len(), 200);
        assert!(results.iter().all(|(_, flushed)| matches!(flushed, Ok(1))));
        for log in &logs {
            append(log, &batch(&["b"])).unwrap();
        }
        dir.close().unwrap();
    }
    let dir = open(temp.path(), &config);
    assert_eq!(dir.logs().len(), 200);
    assert_eq!(held_of(temp.path()), (0, 0));
    assert!(dir.logs().iter().all(|log| values(log) == ["a", "b"]));
}

#[test]
fn partitions_that_were_just_made_or_are_idle_again_cost_neither_maps_nor_files() {
    let temp = fast_temp();
    let config = LogConfig::default();
    let dir = open(temp.path(), &config);
    let logs: Vec<_> = (0..300).map(|i| dir.create("many", Uuid::nil(), i, config.clone()).unwrap()).collect();
    assert_eq!(held_of(temp.path()), (0, 0));
    for log in &logs {
        append(log, &batch(&["a"])).unwrap();
        assert_eq!(values(log), ["a"]);
    }
    assert_eq!(held_of(temp.path()), (300, 300));
    dir.let_go_of_idle_files();
    dir.let_go_of_idle_files();
    assert_eq!(held_of(temp.path()).1, 300, "files with bytes that are not synced stay open");
    dir.flush_many(&logs);
    logs[0].read(0, 100, true, 1).unwrap();
    dir.let_go_of_idle_files();
    dir.let_go_of_idle_files();
    assert_eq!(held_of(temp.path()), (0, 0));
    assert!(logs.iter().all(|log| values(log) == ["a"]));
}

#[test]
fn a_large_log_is_not_cold_where_it_was_just_written() {
    let temp = fast_temp();
    let dir = open(temp.path(), &LogConfig::default());
    let log = create(&dir, &LogConfig::default());
    append(&log, &batch(&["a"])).unwrap();
    assert!(!log.probably_cold(0, 1000));
    log.read(0, 1000, true, 1).unwrap().populate();
}

#[test]
fn a_checkpoint_syncs_no_log_while_closing_synced_files_is_enough() {
    let temp = fast_temp();
    let config = LogConfig::default();
    let dir = open_with(temp.path(), &config, |o| o.descriptor_budget = 20);
    let logs: Vec<_> = (0..30).map(|i| dir.create("many", Uuid::nil(), i, config.clone()).unwrap()).collect();
    for log in &logs {
        append(log, &batch(&["a"])).unwrap();
    }
    dir.flush_many(&logs[10..]);
    assert!(dir.holds_too_many_files());
    dir.checkpoint().unwrap();
    assert!(held_of(temp.path()).1 <= 20);
    assert!(logs[..10].iter().all(|log| log.flushed_offset() == 0));
}

#[test]
fn rolled_segments_stay_within_the_descriptor_budget() {
    let temp = fast_temp();
    let dir = open_with(temp.path(), &tiny(), |options| options.descriptor_budget = 60);
    let logs: Vec<_> = (0..30).map(|i| dir.create("many", Uuid::nil(), i, tiny()).unwrap()).collect();
    for _ in 0..6 {
        logs.iter().for_each(|log| _ = append(log, &batch(&[&"x".repeat(900)])).unwrap());
        assert!(held_of(temp.path()).1 <= 60, "{} files", held_of(temp.path()).1);
    }
    assert!(logs.iter().all(|log| log.segment_count() == 6));
    dir.run_checkpointer().unwrap();
    assert!(logs.iter().all(|log| log.flushed_offset() == 6));
    assert!(held_of(temp.path()).1 <= 30, "only the active segments stay open");
}

/// A process that has no descriptor left once this many segments below the directory are open.
struct FewDescriptors(PathBuf, usize);

impl FewDescriptors {
    fn check(&self) -> io::Result<()> {
        if held_of(&self.0).1 < self.1 { Ok(()) } else { Err(Errno::MFILE.into()) }
    }
}

impl FileSystem for FewDescriptors {
    fn open(&self, path: &Path, mode: OpenMode) -> io::Result<File> {
        self.check().and_then(|()| System.open(path, mode))
    }

    fn sync_dir(&self, _: &Path) -> io::Result<()> {
        self.check()
    }
}

#[test]
fn flushes_succeed_again_after_emfile_because_the_checkpointer_closes_files() {
    let temp = fast_temp();
    let disk = Arc::new(FewDescriptors(temp.path().to_owned(), 10));
    let dir = open_with(temp.path(), &tiny(), |options| options.faults = Some(disk));
    let logs: Vec<_> = (0..9).map(|i| dir.create("many", Uuid::nil(), i, tiny()).unwrap()).collect();
    // The tenth file is a rolled segment.
    for log in logs.iter().chain(&logs[..1]) {
        append(log, &batch(&[&"x".repeat(900)])).unwrap();
    }
    assert!(logs.iter().all(|log| log.flush().is_err()) && dir.is_online());
    for log in &logs {
        // A flush opens its files again, so a later one may need another round.
        if log.flush().is_err() {
            dir.run_checkpointer().unwrap();
        }
        assert_eq!(log.flush().unwrap(), log.log_end_offset());
    }
}

/// Opens a directory in a process that has descriptors for 120 segments, and a budget of 40.
fn open_with_few_descriptors(root: &Path) -> LogDir {
    open_with(root, &LogConfig::default(), |options| {
        options.faults = Some(Arc::new(FewDescriptors(root.to_owned(), 120)));
        options.descriptor_budget = 40;
    })
}

/// Leaves 200 logs with an unsynced record each, as a killed broker does.
fn leave_unsynced_logs(root: &Path) {
    let dir = open(root, &LogConfig::default());
    for partition in 0..200 {
        append(&dir.create("many", Uuid::nil(), partition, LogConfig::default()).unwrap(), &batch(&["a"])).unwrap();
    }
}

#[test]
fn recovery_syncs_more_logs_than_there_are_descriptors() {
    let temp = fast_temp();
    leave_unsynced_logs(temp.path());
    let dir = open_with_few_descriptors(temp.path());
    dir.finish_recovery().unwrap();
    assert!(dir.logs().iter().all(|log| log.flushed_offset() == 1));
}

#[test]
fn shutdown_syncs_more_logs_than_there_are_descriptors() {
    let temp = fast_temp();
    leave_unsynced_logs(temp.path());
    open_with_few_descriptors(temp.path()).close().unwrap();
    let dir = open(temp.path(), &LogConfig::default());
    assert_eq!(dir.logs().iter().filter(|log| log.flushed_offset() == 1).count(), 200);
}

#[test]
fn writers_of_more_logs_than_there_are_descriptors_wait_instead_of_failing() {
    let temp = fast_temp();
    let dir = open_with_few_descriptors(temp.path());
    for partition in 0..200 {
        let log = dir.create("many", Uuid::nil(), partition, LogConfig::default()).unwrap();
        if log.is_held_back() {
            dir.run_checkpointer().unwrap();
            assert!(!log.is_held_back());
        }
        append(&log, &batch(&["a"])).unwrap();
        assert!(!log.is_held_back(), "a log with an open file needs no other");
    }
}

#[test]
fn a_large_time_index_is_sparse_and_finds_every_record() {
    const BATCHES: i64 = 9_000;
    let temp = fast_temp();
    let config = LogConfig { index_interval_bytes: 1, ..LogConfig::default() };
    let dir = open(temp.path(), &config);
    let log = create(&dir, &config);
    for i in 0..BATCHES {
        append(&log, &batch_of(Codec::None, &[(NOW + 2 * i, b"x")])).unwrap();
    }
    let check = |dir: LogDir| {
        let log = only_log(&dir);
        for i in (0..BATCHES).step_by(7).chain([BATCHES - 1]) {
            assert_eq!(log.offset_for_timestamp(NOW + 2 * i - 1).unwrap().unwrap().offset, i);
        }
        dir
    };
    drop((log, check(dir)));
    // Recovery scans the segment; the startup after that reads the index files.
    for _ in 0..2 {
        check(open(temp.path(), &config)).close().unwrap();
        let entries = |suffix, len| bytes_of(&files_with(&partition_path(temp.path()), suffix)[0]).len() / len;
        assert_eq!(entries("index", 8), BATCHES as usize - 1);
        assert!(entries("timeindex", 12) < 1_600, "{}", entries("timeindex", 12));
    }
}

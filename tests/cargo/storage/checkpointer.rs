//! The checkpointer flushes every changed log in time, and reuses the journal's files, without a sync of the file system.

use std::fs::File;
use std::io;
use std::path::Path;
use std::sync::Arc;
use std::sync::atomic::{AtomicU64, Ordering};
use std::time::Duration;

use jackdaw_storage::{FileSystem, Log, LogDir};
use rand::SeedableRng;
use rand::rngs::StdRng;
use uuid::Uuid;

use crate::support::faulty::Faulty;
use crate::support::*;

/// A disk that counts the syncs of its whole file system.
#[derive(Default)]
struct FileSystemSyncs(AtomicU64);

impl FileSystem for FileSystemSyncs {
    fn sync_all(&self, _: &File, _: &Path) -> io::Result<()> {
        self.0.fetch_add(1, Ordering::Relaxed);
        Ok(())
    }

    fn sync_all_tells(&self, _: &File) -> bool {
        true
    }
}

fn open_with_logs(root: &Path, disk: Arc<dyn FileSystem>, journal_bytes: u64, count: i32) -> (LogDir, Vec<Arc<Log>>) {
    let dir = open_with(root, &tiny(), |options| (options.faults, options.journal_bytes) = (Some(disk), journal_bytes));
    dir.clear_suspects().and_then(|()| dir.tend_journal()).unwrap();
    let logs = (0..count).map(|partition| dir.create(TOPIC, Uuid::from_u128(7), partition, tiny()).unwrap()).collect();
    (dir, logs)
}

fn append_to_all(logs: &[Arc<Log>], value: &str) {
    logs.iter().for_each(|log| _ = append(log, &batch(&[value])).unwrap());
}

#[test]
fn changed_logs_are_flushed_after_20_seconds_and_the_checkpointer_then_sleeps() {
    let (temp, disk) = (fast_temp(), Arc::new(FileSystemSyncs::default()));
    let (dir, logs) = open_with_logs(temp.path(), disk.clone(), 1 << 20, 200);
    append_to_all(&logs, "small");
    assert_eq!(dir.journal(&logs[..100]).left, [] as [usize; 0]);
    (0..8).for_each(|_| append_to_all(&logs[199..], &"rolls".repeat(180)));
    dir.set_time(Duration::from_secs(19));
    assert!(dir.run_checkpointer().unwrap() && logs[..199].iter().all(|log| log.needs_flush()));
    assert!(!logs[199].needs_flush(), "a roll makes a log due at once");
    dir.set_time(Duration::from_secs(20));
    assert!(!dir.run_checkpointer().unwrap() && !logs.iter().any(|log| log.needs_flush()));
    assert_eq!((dir.journal_used_and_total_bytes().0, disk.0.load(Ordering::Relaxed)), (0, 0));
}

#[test]
fn commits_of_many_large_appends_need_no_sync_of_the_file_system() {
    let (temp, disk) = (fast_temp(), Arc::new(FileSystemSyncs::default()));
    let (dir, logs) = open_with_logs(temp.path(), disk.clone(), 0, 100);
    append_to_all(&logs, "not journaled");
    assert!(dir.make_durable(&logs).into_iter().all(|(at, flushed)| flushed.unwrap() == logs[at].flushed_offset()));
    assert!(logs.iter().all(|log| log.flushed_offset() == 1) && disk.0.load(Ordering::Relaxed) == 0);
}

#[test]
fn journal_that_fills_up_within_seconds_takes_every_append() {
    let temp = fast_temp();
    let (dir, logs) = open_with_logs(temp.path(), Arc::new(FileSystemSyncs::default()), 64 << 10, 3);
    for _ in 0..50 {
        append_to_all(&logs, "small");
        assert_eq!(dir.journal(&logs).left, [] as [usize; 0]);
        dir.run_checkpointer().unwrap();
    }
}

#[test]
fn power_cut_during_a_group_loses_no_durable_record() {
    for operations in 0.. {
        let temp = fast_temp();
        let disk = Arc::new(Faulty::new(temp.path()));
        let (dir, logs) = open_with_logs(temp.path(), disk.clone(), 64 << 10, 3);
        append_to_all(&logs, "first");
        append_to_all(&logs[1..], &"rolls".repeat(180));
        assert_eq!(dir.journal(&logs[..2]).left, [] as [usize; 0]);
        dir.set_time(Duration::from_secs(20));
        disk.cut_power_after(operations);
        let is_done = dir.run_checkpointer().is_ok();
        for seed in 0..4 {
            let left = fast_temp();
            disk.materialize(left.path(), &mut StdRng::seed_from_u64(seed));
            let found = open(left.path(), &tiny()).logs();
            for log in logs.iter().filter(|log| log.durable_offset() > 0) {
                let end = found.iter().find(|it| it.partition() == log.partition()).map(|it| it.log_end_offset());
                assert_eq!(end, Some(log.durable_offset()), "after {operations} operations");
            }
        }
        if is_done {
            break;
        }
    }
}

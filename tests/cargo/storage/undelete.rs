//! A soft-deleted log returns with its offsets, under any name.

use std::path::Path;
use std::sync::Arc;
use std::sync::atomic::{AtomicUsize, Ordering};

use jackdaw_storage::discard::{DESCRIPTION, Limits, Reason, Undeleted};
use jackdaw_storage::{FileSystem, LogDir, LogDirOptions, Operation};
use rand::SeedableRng;
use rand::rngs::StdRng;
use uuid::Uuid;

use crate::support::faulty::Faulty;
use crate::support::*;

const ID: Uuid = Uuid::from_u128(7);

/// Leaves a log of several segments that starts at offset 1, and returns its values, which are their offsets.
fn leave_log(root: &Path) -> Vec<String> {
    let dir = open(root, &tiny());
    let log = create(&dir, &tiny());
    while log.segment_count() < 4 {
        append(&log, &batch(&[&log.log_end_offset().to_string()])).unwrap();
    }
    log.set_high_watermark(log.log_end_offset());
    log.delete_records_before(1).unwrap();
    let expected = values(&log);
    dir.close().unwrap();
    expected
}

fn delete(dir: &LogDir) -> bool {
    dir.discard(&dir.logs(), Reason::SoftDeleted).is_ok()
}

fn undelete(dir: &LogDir) -> bool {
    let Some(kept) = dir.soft_deleted(ID, 0) else { return false };
    let log = Undeleted { log_start: kept.entry.kept_from, kept, topic: "renamed".into() };
    dir.undelete(&[log], &Arc::new(tiny())).is_ok()
}

fn assert_intact(dir: &LogDir, expected: &[String]) {
    let log = only_log(dir);
    assert_eq!(values(&log), expected);
    assert!(log.quarantine().is_none() && !dir.is_suspect(log.topic(), 0));
    assert_eq!(log.high_watermark(), log.log_end_offset());
    assert_eq!(dir.discarded(), []);
}

#[test]
fn deleted_log_returns_whole_despite_a_power_failure_at_any_step() {
    for operations in 0.. {
        let temp = fast_temp();
        let expected = leave_log(temp.path());
        let disk = Arc::new(Faulty::new(temp.path()));
        let dir = open_with(temp.path(), &tiny(), |options| options.faults = Some(disk.clone()));
        disk.cut_power_after(operations);
        let is_done = delete(&dir) && undelete(&dir);
        let left = fast_temp();
        disk.materialize(left.path(), &mut StdRng::seed_from_u64(operations));
        let next = open(left.path(), &tiny());
        assert!(!next.logs().is_empty() || (!is_done && undelete(&next)), "after {operations} operations");
        assert_intact(&next, &expected);
        if !disk.is_off() {
            assert_eq!(only_log(&dir).topic(), "renamed");
            return assert_intact(&dir, &expected);
        }
    }
}

/// Counts the reads of entries' descriptions.
#[derive(Default)]
struct DescriptionReads(AtomicUsize);

impl FileSystem for DescriptionReads {
    fn read_file(&self, path: &Path) -> std::io::Result<Vec<u8>> {
        self.0.fetch_add(usize::from(path.ends_with(DESCRIPTION)), Ordering::Relaxed);
        std::fs::read(path)
    }
}

#[test]
fn startup_reads_no_deleted_log_and_an_undeletion_still_finds_it() {
    let temp = fast_temp();
    let expected = leave_log(temp.path());
    assert!(delete(&open(temp.path(), &tiny())));
    let reads = Arc::new(DescriptionReads::default());
    let options = LogDirOptions { faults: Some(reads.clone()), ..LogDirOptions::new(1) };
    let dir = LogDir::open(temp.path(), options, &|_| tiny(), &|_| {}).unwrap();
    assert_eq!(reads.0.load(Ordering::Relaxed), 0);
    assert!(undelete(&dir));
    assert_intact(&dir, &expected);
}

#[test]
fn log_returns_without_the_segment_of_an_interrupted_eviction() {
    let temp = fast_temp();
    let expected = leave_log(temp.path());
    let dir = open(temp.path(), &tiny());
    assert!(delete(&dir));
    std::fs::remove_file(&data_files(&temp.path().join(&*dir.discarded()[0].name))[0]).unwrap();
    drop(dir);
    let dir = open(temp.path(), &tiny());
    let kept_from = dir.discarded()[0].entry.kept_from as usize;
    assert!(kept_from > 1 && undelete(&dir));
    assert_intact(&dir, &expected[kept_from - 1..]);
}

#[test]
fn log_returns_if_an_operator_has_removed_only_its_first_segment() {
    for removed in 0..4 {
        let temp = fast_temp();
        let expected = leave_log(temp.path());
        let dir = open(temp.path(), &tiny());
        assert!(delete(&dir));
        let kept = dir.soft_deleted(ID, 0).unwrap();
        std::fs::remove_file(&data_files(&temp.path().join(&*kept.name))[removed]).unwrap();
        let rest = dir.verify_soft_deleted(&kept).unwrap();
        assert_eq!(rest.is_some(), removed == 0);
        if let Some(rest) = rest {
            assert!(undelete(&dir));
            assert_intact(&dir, &expected[rest.kept_from as usize - 1..]);
        }
    }
}

#[test]
fn only_an_explicit_share_evicts_a_deleted_log_from_a_disk_with_space_and_no_directory_remains() {
    let temp = fast_temp();
    leave_log(temp.path());
    let dir = open(temp.path(), &tiny());
    assert!(delete(&dir));
    let path = temp.path().join(&*dir.discarded()[0].name);
    for includes_deleted_topics in [false, true] {
        dir.set_discard_limits(Limits { disk_percent: 0, includes_deleted_topics, ..Limits::default() });
        dir.expire_discarded(0).unwrap();
        let is_kept = [path.exists(), dir.soft_deleted(ID, 0).is_some(), dir.deleted_topic_bytes() > 0];
        assert_eq!(is_kept, [!includes_deleted_topics; 3]);
    }
}

#[test]
fn log_that_an_earlier_release_has_evicted_returns_empty_at_its_end_offset() {
    let temp = fast_temp();
    let end = leave_log(temp.path()).len() as i64 + 1;
    let dir = open(temp.path(), &tiny());
    assert!(delete(&dir));
    let path = temp.path().join(&*dir.discarded()[0].name);
    drop(dir);
    data_files(&path).iter().for_each(|file| std::fs::remove_file(file).unwrap());
    let dir = open(temp.path(), &tiny());
    assert!(undelete(&dir));
    assert_intact(&dir, &[]);
    assert_eq!((only_log(&dir).log_start_offset(), only_log(&dir).log_end_offset()), (end, end));
}

/// Leaves so many partitions, each with its index as its only record.
fn leave_logs(root: &Path, count: i32) {
    let dir = open(root, &tiny());
    for partition in 0..count {
        let log = dir.create(TOPIC, ID, partition, tiny()).unwrap();
        append(&log, &batch(&[&partition.to_string()])).unwrap();
        log.set_high_watermark(1);
    }
    dir.close().unwrap();
}

#[test]
fn syncs_of_a_deletion_do_not_grow_with_its_logs() {
    let syncs_for = |count| {
        let (temp, syncs) = (fast_temp(), Arc::new(AtomicUsize::new(0)));
        leave_logs(temp.path(), count);
        let counted = syncs.clone();
        let counter = move |operation: Operation, _: &Path| -> std::io::Result<()> {
            counted.fetch_add(usize::from(operation == Operation::Sync), Ordering::Relaxed);
            Ok(())
        };
        let dir = open_with(temp.path(), &tiny(), |options| options.faults = Some(Arc::new(counter)));
        syncs.store(0, Ordering::Relaxed);
        assert!(delete(&dir) && dir.discarded().len() == count as usize);
        syncs.load(Ordering::Relaxed)
    };
    assert_eq!(syncs_for(200), syncs_for(20));
}

#[test]
fn logs_that_are_deleted_together_return_whole_despite_a_power_failure() {
    const LOGS: i32 = 17;
    for operations in (0..).step_by(5) {
        let temp = fast_temp();
        leave_logs(temp.path(), LOGS);
        let disk = Arc::new(Faulty::new(temp.path()));
        let dir = open_with(temp.path(), &tiny(), |options| options.faults = Some(disk.clone()));
        disk.cut_power_after(operations);
        delete(&dir);
        let left = fast_temp();
        disk.materialize(left.path(), &mut StdRng::seed_from_u64(operations));
        let next = open(left.path(), &tiny());
        let deleted = next.discarded().into_iter().map(|kept| Undeleted { log_start: 0, kept, topic: TOPIC.into() });
        next.undelete(&Vec::from_iter(deleted), &Arc::new(tiny())).unwrap();
        let found = Vec::from_iter(next.logs().iter().flat_map(|log| values(log)));
        assert_eq!(found, Vec::from_iter((0..LOGS).map(|it| it.to_string())), "after {operations}");
        if !disk.is_off() {
            return;
        }
    }
}

#[test]
fn held_log_is_counted_and_evicted_but_not_listed() {
    let temp = fast_temp();
    leave_log(temp.path());
    let dir = open(temp.path(), &tiny());
    dir.hold_soft_deleted(ID, true);
    assert!(delete(&dir));
    assert_eq!((dir.discarded(), dir.discarded_bytes(|_| true)), (vec![], dir.soft_deleted(ID, 0).unwrap().bytes));
    dir.set_discard_limits(Limits { disk_percent: 0, ..Limits::default() });
    dir.expire_discarded(0).unwrap();
    assert_eq!((dir.discarded_bytes(|_| true), dir.deleted_topic_bytes()), (0, 0));
}

#[test]
fn crash_after_a_soft_deletion_is_not_taken_for_a_lost_log() {
    let temp = fast_temp();
    leave_log(temp.path());
    assert!(delete(&open(temp.path(), &tiny())));
    assert!(!open(temp.path(), &tiny()).has_lost_log(TOPIC, 0));
}

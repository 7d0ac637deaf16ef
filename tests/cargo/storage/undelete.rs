//! A soft-deleted log returns with its offsets, under any name.

use std::path::Path;
use std::sync::Arc;

use jackdaw_storage::LogDir;
use jackdaw_storage::discard::{Limits, Reason, Undeleted};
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
    assert_eq!(values(&log), expected, "[DATA_LOSS]");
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
        assert!(!next.logs().is_empty() || (!is_done && undelete(&next)), "[DATA_LOSS] after {operations} operations");
        assert_intact(&next, &expected);
        if !disk.is_off() {
            assert_eq!(only_log(&dir).topic(), "renamed");
            return assert_intact(&dir, &expected);
        }
    }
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
fn evicted_log_returns_empty_at_its_end_offset() {
    let temp = fast_temp();
    let end = leave_log(temp.path()).len() as i64 + 1;
    let dir = open(temp.path(), &tiny());
    assert!(delete(&dir));
    dir.set_discard_limits(Limits { disk_percent: 0, ..Limits::default() });
    dir.expire_discarded(0).unwrap();
    assert!(undelete(&dir));
    assert_intact(&dir, &[]);
    assert_eq!((only_log(&dir).log_start_offset(), only_log(&dir).log_end_offset()), (end, end));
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
    assert_eq!(dir.discarded_bytes(|_| true), 0);
    dir.hold_soft_deleted(ID, false);
    assert!(!dir.discarded()[0].entry.has_records());
}

#[test]
fn crash_after_a_soft_deletion_is_not_taken_for_a_lost_log() {
    let temp = fast_temp();
    leave_log(temp.path());
    assert!(delete(&open(temp.path(), &tiny())));
    assert!(!open(temp.path(), &tiny()).has_lost_log(TOPIC, 0));
}

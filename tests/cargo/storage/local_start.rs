//! The local start offset of a log whose first records are only in tiered storage.

use std::sync::Arc;

use jackdaw_storage::{Hold, Log, LogConfig, LogDir, ReadError};
use rand::SeedableRng;
use rand::rngs::StdRng;

use crate::support::faulty::Faulty;
use crate::support::*;

/// Appends 40 batches of producer 7, ten in each leader epoch, and commits them.
pub(crate) fn filled(dir: &LogDir) -> Arc<Log> {
    let log = create(dir, &tiny());
    for offset in 0..40 {
        append_all(&log, &[sequenced(7, 0, offset, &[&"v".repeat(100)])], offset / 10, NOW).remove(0).unwrap();
    }
    log.set_high_watermark(40);
    log
}

fn assert_remote_part(log: &Log, start: i64, local_start: i64) {
    assert_eq!((log.log_start_offset(), log.local_start_offset()), (start, local_start));
    for offset in start..local_start {
        assert!(matches!(log.read(offset, 1000, true, 40), Err(ReadError::NotLocal { .. })), "offset {offset}");
        assert_eq!(log.epoch_at(offset), Some(offset as i32 / 10));
    }
    assert!(matches!(log.read(start - 1, 1000, true, 40), Err(ReadError::OutOfRange { .. })));
    assert_eq!(log.producers()[0].last_sequence, log.log_end_offset() as i32 - 1);
}

#[test]
fn a_restart_keeps_the_log_start_below_the_local_start() {
    for is_clean in [true, false] {
        let temp = fast_temp();
        let dir = open(temp.path(), &tiny());
        let log = filled(&dir);
        let local_start = log.delete_local_before(27).unwrap();
        assert_eq!(local_start, 25);
        assert_remote_part(&log, 0, 25);
        if is_clean {
            dir.close().unwrap();
        }
        drop((log, dir));
        if !is_clean {
            std::fs::remove_file(partition_path(temp.path()).join("leader-epoch-checkpoint")).unwrap();
        }
        let dir = open(temp.path(), &tiny());
        assert_remote_part(&only_log(&dir), 0, 25);
        assert_eq!(only_log(&dir).read(25, 1000, true, 40).unwrap().first_offset, 25);
    }
}

#[test]
fn a_corrupt_local_start_file_does_not_raise_the_log_start() {
    let temp = fast_temp();
    let dir = open(temp.path(), &tiny());
    filled(&dir).delete_local_before(25).unwrap();
    dir.close().unwrap();
    drop(dir);
    std::fs::write(partition_path(temp.path()).join("local-start"), b"\0\x01garbage").unwrap();
    assert_remote_part(&only_log(&open(temp.path(), &tiny())), 0, 25);
}

#[test]
fn a_full_disk_does_not_keep_tiered_segments() {
    let temp = fast_temp();
    let disk = Arc::new(Faulty::new(temp.path()));
    let dir = open_with(temp.path(), &tiny(), |options| options.faults = Some(disk.clone()));
    let log = filled(&dir);
    log.flush().unwrap();
    disk.set_room(Some(0));
    assert_eq!(log.delete_local_before(25).unwrap(), 25);
    disk.cut_power_after(0);
    drop((log, dir));
    let after = fast_temp();
    disk.materialize(after.path(), &mut StdRng::seed_from_u64(1));
    let dir = open(after.path(), &tiny());
    assert_eq!(only_log(&dir).log_start_offset(), 0);
    assert_eq!(only_log(&dir).epoch_at(0), Some(0));
}

#[test]
fn only_deleting_records_moves_the_log_start_through_the_remote_part() {
    let temp = fast_temp();
    let dir = open(temp.path(), &tiny());
    let log = filled(&dir);
    log.delete_local_before(25).unwrap();
    log.update_config(LogConfig { retention_bytes: 0, ..tiny() });
    assert_eq!(log.retain(NOW, Hold::NONE).unwrap().dropped, []);
    log.delete_records_before(12).unwrap();
    assert_remote_part(&log, 12, 25);
    log.delete_records_before(25).unwrap();
    assert_remote_part(&log, 25, 25);
    assert!(!partition_path(temp.path()).join("local-start").exists());
}

#[test]
fn truncation_keeps_the_log_start() {
    let temp = fast_temp();
    let dir = open(temp.path(), &tiny());
    let log = filled(&dir);
    log.delete_local_before(25).unwrap();
    log.truncate(25).unwrap();
    assert_eq!(log.log_end_offset(), 25);
    assert_remote_part(&log, 0, 25);
    log.truncate(20).unwrap();
    assert_eq!((log.log_start_offset(), log.local_start_offset(), log.log_end_offset()), (0, 0, 0));
}

#[test]
fn a_move_keeps_both_starts_even_if_segments_are_deleted_during_the_copy() {
    let temp = fast_temp();
    let (from, to) = (open(&temp.path().join("from"), &tiny()), open(&temp.path().join("to"), &tiny()));
    let log = filled(&from);
    log.delete_local_before(10).unwrap();
    let future = to.begin_move(&log).unwrap();
    future.copy(200).unwrap();
    log.delete_local_before(25).unwrap();
    assert_remote_part(&future.take_over(|_| {}).unwrap(), 0, 25);
    drop((future, to));
    assert_remote_part(&only_log(&open(&temp.path().join("to"), &tiny())), 0, 25);
}

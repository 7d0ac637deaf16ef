//! A log start offset counts as durable only if it survives a power failure.

use std::io::ErrorKind;
use std::path::Path;
use std::sync::Arc;

use jackdaw_storage::{Append, AppendOptions, Log, LogConfig, LogDir, LogDirOptions, Operation, Origin};
use rand::SeedableRng;
use rand::rngs::StdRng;

use crate::support::faulty::Faulty;
use crate::support::*;

/// The base offset of the second segment that [`fill`] writes.
const SECOND: i64 = 13;

fn fill(log: &Log) {
    while log.segment_count() < 4 {
        append(log, &batch(&["record"])).unwrap();
    }
    log.set_high_watermark(log.log_end_offset());
    log.flush().unwrap();
}

#[test]
fn durable_start_survives_a_power_failure_even_on_a_full_disk() {
    let temp = fast_temp();
    let disk = Arc::new(Faulty::new(temp.path()));
    let dir = open_with(temp.path(), &tiny(), |options| options.faults = Some(disk.clone()));
    let log = create(&dir, &tiny());
    fill(&log);
    let assert_durable = |start: i64| {
        assert_eq!(log.durable_log_start(), start);
        for seed in 0..8 {
            let after = fast_temp();
            disk.materialize(after.path(), &mut StdRng::seed_from_u64(seed));
            assert!(only_log(&open(after.path(), &tiny())).log_start_offset() >= start);
        }
    };
    log.delete_records_before(2).unwrap();
    assert_durable(0);
    dir.checkpoint().unwrap();
    assert_durable(2);

    disk.set_room(Some(0));
    log.delete_records_before(SECOND).unwrap();
    log.sync_log_start().unwrap();
    assert_durable(SECOND);
    log.delete_records_before(SECOND + 1).unwrap();
    assert!(log.sync_log_start().unwrap_err().is_full_disk());
    assert!(dir.checkpoint().is_err());
    assert_durable(SECOND);
    disk.set_room(None);
    log.sync_log_start().unwrap();
    assert_durable(SECOND + 1);
}

#[test]
fn deleted_segments_free_the_space_for_the_start() {
    let temp = fast_temp();
    let full_until_removal = |_: Operation, path: &Path| {
        let is_full = path.ends_with("log-start.tmp") && path.with_file_name(format!("{:020}.log.deleted", 0)).exists();
        if is_full { Err(std::io::Error::from(ErrorKind::StorageFull)) } else { Ok(()) }
    };
    let mut config: LogConfig = tiny();
    config.file_delete_delay_ms = 60_000;
    let dir = open_with(temp.path(), &config, |options| options.faults = Some(Arc::new(full_until_removal)));
    let log = create(&dir, &config);
    fill(&log);
    log.delete_records_before(SECOND + 1).unwrap();
    assert!(!partition_path(temp.path()).join("log-start.tmp").exists());
    log.sync_log_start().unwrap();
    drop(dir);
    assert_eq!(only_log(&open(temp.path(), &config)).log_start_offset(), SECOND + 1);
}

#[test]
fn start_beyond_the_recovered_end_survives_a_power_failure_during_recovery() {
    for operations in 0..40 {
        let temp = fast_temp();
        let dir = open(temp.path(), &tiny());
        let log = create(&dir, &tiny());
        append(&log, &batch(&["synced"; 3])).unwrap();
        log.flush().unwrap();
        dir.checkpoint().unwrap();
        let segment = partition_path(temp.path()).join(format!("{:020}.log", 0));
        let synced = std::fs::read(&segment).unwrap();
        append(&log, &batch(&["unsynced"; 3])).unwrap();
        log.set_high_watermark(6);
        log.delete_records_before(5).unwrap();
        drop((log, dir));
        std::fs::write(&segment, synced).unwrap();

        let disk = Arc::new(Faulty::new(temp.path()));
        disk.cut_power_after(operations);
        let mut options = LogDirOptions::new(1);
        options.faults = Some(disk.clone());
        drop(LogDir::open(temp.path(), options, &|_| tiny(), &|_| {}));
        for seed in 0..8 {
            let after = fast_temp();
            disk.materialize(after.path(), &mut StdRng::seed_from_u64(seed));
            let dir = open(after.path(), &tiny());
            let log = only_log(&dir);
            assert!(log.quarantine().is_none(), "after {operations} operations: {:?}", log.quarantine());
            assert_eq!((log.log_start_offset(), log.log_end_offset()), (5, 5), "after {operations} operations");
        }
    }
}

#[test]
fn deleted_segment_that_a_power_failure_brings_back_reopens_no_transaction() {
    let mut returns = 0;
    for operations in 0..40 {
        let temp = fast_temp();
        let dir = open(temp.path(), &tiny());
        let log = create(&dir, &tiny());
        append(&log, &transactional(7, 0, 0, &["synced"; 3])).unwrap();
        log.flush().unwrap();
        dir.checkpoint().unwrap();
        let segment = |root: &Path| partition_path(root).join(format!("{:020}.log", 0));
        let synced = std::fs::read(segment(temp.path())).unwrap();
        let commit = Append { batch: &marker(7, 0, true), leader_epoch: 0, origin: Origin::Coordinator };
        log.append(&[commit], AppendOptions::default(), NOW, &mut Vec::new());
        assert!(log.producers()[0].txn_start_offset.is_none());
        append(&log, &batch(&["unsynced"; 2])).unwrap();
        log.set_high_watermark(6);
        log.delete_records_before(5).unwrap();
        drop((log, dir));
        std::fs::write(segment(temp.path()), synced).unwrap();

        let disk = Arc::new(Faulty::new(temp.path()));
        disk.cut_power_after(operations);
        let mut options = LogDirOptions::new(1);
        options.faults = Some(disk.clone());
        drop(LogDir::open(temp.path(), options, &|_| tiny(), &|_| {}));
        let after = fast_temp();
        disk.materialize(after.path(), &mut StdRng::seed_from_u64(operations));
        let dir = open(after.path(), &tiny());
        let log = only_log(&dir);
        returns += usize::from(segment(after.path()).exists());
        append(&log, &batch(&["later"; 3])).unwrap();
        log.set_high_watermark(8);
        log.delete_records_before(6).unwrap();
        drop((log, dir));

        let dir = open(after.path(), &tiny());
        let log = only_log(&dir);
        log.set_high_watermark(8);
        assert_eq!((log.last_stable_offset(), log.producers().len()), (8, 0), "after {operations} operations");
    }
    assert!(returns > 0, "no power failure has brought the segment back");
}

#[test]
fn restart_at_a_lower_offset_lowers_the_durable_start() {
    let temp = fast_temp();
    let dir = open(temp.path(), &tiny());
    let log = create(&dir, &tiny());
    fill(&log);
    log.delete_records_before(20).unwrap();
    log.sync_log_start().unwrap();
    dir.checkpoint().unwrap();
    log.restart(3, 3).unwrap();
    fill(&log);
    log.delete_records_before(5).unwrap();
    assert_eq!(log.durable_log_start(), 3);
}

#[test]
fn lost_snapshot_is_rebuilt_with_its_producers_after_a_restart_at_a_lower_offset() {
    let temp = fast_temp();
    let dir = open(temp.path(), &tiny());
    create(&dir, &tiny()).restart(100, 100).unwrap();
    drop(dir);

    let dir = open(temp.path(), &tiny());
    let log = only_log(&dir);
    log.restart(0, 0).unwrap();
    append(&log, &transactional(7, 0, 0, &["record"])).unwrap();
    let commit = Append { batch: &marker(7, 0, true), leader_epoch: 0, origin: Origin::Coordinator };
    log.append(&[commit], AppendOptions::default(), NOW, &mut Vec::new());
    fill(&log);
    for snapshot in files_with(&partition_path(temp.path()), "snapshot") {
        std::fs::remove_file(snapshot).unwrap();
    }
    log.delete_records_before(20).unwrap();
    drop((log, dir));

    let dir = open(temp.path(), &tiny());
    assert_eq!(only_log(&dir).producers().len(), 1);
}

#[test]
fn new_replica_keeps_its_start_and_synced_records_without_a_checkpoint() {
    for (operations, is_checkpointed) in (0..).flat_map(|operations| [(operations, false), (operations, true)]) {
        let temp = fast_temp();
        let disk = Arc::new(Faulty::new(temp.path()));
        let dir = open_with(temp.path(), &tiny(), |options| options.faults = Some(disk.clone()));
        let log = create(&dir, &tiny());
        if is_checkpointed {
            log.flush().unwrap();
            dir.create("other", log.topic_id(), 0, tiny()).and_then(|other| dir.delete(&other)).unwrap();
            dir.checkpoint().unwrap();
        }
        disk.cut_power_after(operations);
        let has_started = log.restart(100, 100).is_ok();
        let is_synced = has_started && append(&log, &batch(&["record"])).is_ok() && log.flush().is_ok();
        for seed in 0..6 {
            let after = fast_temp();
            disk.materialize(after.path(), &mut StdRng::seed_from_u64(seed));
            let logs = open(after.path(), &tiny()).logs();
            assert!(logs.iter().all(|log| log.quarantine().is_none()), "after {operations} operations");
            match logs.first().map(|log| (log.log_start_offset(), log.log_end_offset())) {
                Some((100, 101)) => {}
                Some((100, 100)) if !is_synced => {}
                None | Some((0, 0)) if !has_started => {}
                found => panic!("{found:?} after {operations} operations"),
            }
        }
        if is_synced && !is_checkpointed {
            assert_eq!(log.durable_log_start(), 0, "a checkpoint was written");
            return;
        }
    }
}

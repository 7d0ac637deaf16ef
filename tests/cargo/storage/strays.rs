//! A stray partition can be taken back, until a later log of its partition supersedes it.

use std::path::Path;
use std::sync::Arc;

use jackdaw_storage::LogDir;
use rand::SeedableRng;
use rand::rngs::StdRng;
use uuid::Uuid;

use crate::support::faulty::Faulty;
use crate::support::*;

const ID: Uuid = Uuid::from_u128(7);

/// Leaves a stray with a gap between two segments, as compaction does, and returns its values.
fn leave_stray(root: &Path) -> Vec<String> {
    let dir = open(root, &tiny());
    let log = create(&dir, &tiny());
    while log.segment_count() < 4 {
        append(&log, &batch(&[&log.log_end_offset().to_string()])).unwrap();
    }
    dir.close().unwrap();
    drop((log, dir));
    std::fs::remove_file(&data_files(&partition_path(root))[1]).unwrap();
    std::fs::remove_file(partition_path(root).join("segment-list.tmp")).unwrap();
    let dir = open(root, &tiny());
    let expected = values(&only_log(&dir));
    dir.set_aside(&only_log(&dir)).unwrap();
    dir.close().unwrap();
    expected
}

/// Whether there was a stray, and it was taken back.
fn take_back(dir: &LogDir) -> bool {
    let Some((_, path)) = dir.strays_of(ID, 0).unwrap().pop() else { return false };
    dir.take_back(&[(path, TOPIC.into(), 0)], &Arc::new(tiny())).is_ok()
}

#[test]
fn stray_is_taken_back_whole_and_suspect_despite_a_power_failure_at_any_step() {
    for operations in 0.. {
        let temp = fast_temp();
        let expected = leave_stray(temp.path());
        let disk = Arc::new(Faulty::new(temp.path()));
        let dir = open_with(temp.path(), &tiny(), |options| options.faults = Some(disk.clone()));
        disk.cut_power_after(operations);
        let is_done = take_back(&dir);
        let left = fast_temp();
        disk.materialize(left.path(), &mut StdRng::seed_from_u64(operations));
        let next = open(left.path(), &tiny());
        assert!(!next.logs().is_empty() || (!is_done && take_back(&next)));
        assert_eq!(values(&only_log(&next)), expected, "after {operations} operations");
        assert!(next.is_suspect(TOPIC, 0));
        if !disk.is_off() {
            assert_eq!(values(&only_log(&dir)), expected);
            return;
        }
    }
}

#[test]
fn stray_of_another_topic_id_or_a_superseded_one_is_not_offered() {
    let temp = fast_temp();
    leave_stray(temp.path());
    let dir = open(temp.path(), &tiny());
    assert!(dir.strays_of(Uuid::from_u128(8), 0).unwrap().is_empty());
    let (_, path) = dir.strays_of(ID, 0).unwrap().pop().unwrap();
    dir.supersede_strays(ID, 0).unwrap();
    drop(dir);
    assert!(open(temp.path(), &tiny()).strays_of(ID, 0).unwrap().is_empty());
    assert_eq!(data_files(&path).len(), 3);
}

#[test]
fn records_that_were_deleted_from_a_stray_stay_deleted() {
    let temp = fast_temp();
    let dir = open(temp.path(), &tiny());
    let log = create(&dir, &tiny());
    for value in ["deleted", "kept"] {
        append(&log, &batch(&[value])).unwrap();
    }
    log.set_high_watermark(2);
    log.delete_records_before(1).unwrap();
    dir.set_aside(&log).unwrap();
    assert!(take_back(&dir));
    assert_eq!(values(&only_log(&dir)), ["kept"]);
    assert_eq!(only_log(&dir).high_watermark(), 2);
    assert!(!partition_path(temp.path()).join("discarded.properties").exists());
}

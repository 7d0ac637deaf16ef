//! An operator restores a backup of a partition in its original's place, after the log start offset has advanced.

use super::*;

fn copy(from: &Path, to: &Path) {
    std::fs::create_dir_all(to).unwrap();
    for file in std::fs::read_dir(from).unwrap().map(Result::unwrap) {
        std::fs::copy(file.path(), to.join(file.file_name())).unwrap();
    }
}

/// Restores a backup that has the offsets from `backup_start` to 19, after the log start offset has become `start`.
fn restore(root: &Path, backup_start: i64, start: i64) -> LogDir {
    restore_after(|partition| std::fs::remove_dir_all(partition).unwrap(), root, backup_start, start)
}

fn restore_after(prepare: fn(&Path), root: &Path, backup_start: i64, start: i64) -> LogDir {
    let (temp, partition) = (fast_temp(), partition_path(root));
    let (backup, dir) = (temp.path().join("backup"), open(root, &tiny()));
    filled(&dir, 0, 20).delete_records_before(backup_start).unwrap();
    copy(&partition, &backup);
    let log = only_log(&dir);
    if start > 20 {
        fill(&log);
        log.set_high_watermark(40);
    }
    log.delete_records_before(start).unwrap();
    dir.close().unwrap();
    drop((log, dir));
    prepare(&partition);
    copy(&backup, &partition);
    open(root, &tiny())
}

#[test]
fn records_below_the_log_start_offset_are_set_aside_once() {
    for (backup_start, start) in [(0, 10), (0, 12), (2, 17), (0, 30), (16, 30)] {
        let temp = fast_temp();
        let dir = restore(temp.path(), backup_start, start);
        let kept = only_entry(&dir);
        let (entry, end) = (&kept.entry, start.min(20));
        assert_eq!((entry.reason.name(), entry.kept_from, entry.end_offset), ("restored", backup_start, end));
        assert_eq!(in_files(&dir, &kept).split_off(&backup_start), expected(backup_start..end));
        let log = only_log(&dir);
        assert_eq!(log.quarantine().is_some(), start > 20, "whether it ends below its recovery point");
        assert_eq!((log.log_start_offset(), BTreeMap::from_iter(read_all(&log))), (end, expected(start..20)));
        dir.close().unwrap();
        drop((log, dir));
        assert_eq!(only_entry(&open(temp.path(), &tiny())), kept);
    }
}

#[test]
fn a_shutdown_corrects_the_start_in_the_partitions_directory() {
    let temp = fast_temp();
    let dir = restore(temp.path(), 6, 8);
    assert_eq!(dir.discarded(), []);
    dir.close().unwrap();
    drop(dir);
    let other = fast_temp();
    copy(&partition_path(temp.path()), &partition_path(other.path()));
    assert_eq!(only_log(&open(other.path(), &tiny())).log_start_offset(), 8);
}

#[test]
fn a_backup_that_is_copied_over_its_original_counts_too() {
    let temp = fast_temp();
    assert_eq!(all_kept(&restore_after(|_| {}, temp.path(), 0, 12)), expected(0..12));
}

#[test]
fn a_backup_that_becomes_a_stray_keeps_all_its_segments() {
    let temp = fast_temp();
    let dir = restore(temp.path(), 0, 12);
    let stray = dir.set_aside(&only_log(&dir)).unwrap();
    assert_eq!(data_files(&stray).len(), 4);
}

#[test]
fn a_deleted_segment_that_retention_has_not_removed_yet_is_no_backup() {
    for is_upgrade in [false, true] {
        let temp = fast_temp();
        let dir = open(temp.path(), &tiny());
        let log = filled(&dir, 0, 20);
        log.delete_records_before(20).unwrap();
        fill(&log);
        dir.close().unwrap();
        drop((log, dir));
        // Any change of the directory makes startup read its files.
        let start_file = partition_path(temp.path()).join("log-start.tmp");
        std::fs::write(start_file.with_file_name("other.tmp"), "").unwrap();
        if is_upgrade {
            [start_file, temp.path().join(".has-segment-lists")]
                .iter()
                .for_each(|it| std::fs::remove_file(it).unwrap());
        }
        assert_eq!(open(temp.path(), &tiny()).discarded(), []);
    }
}

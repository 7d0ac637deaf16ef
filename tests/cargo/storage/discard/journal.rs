//! After a crash, the journal has records of a segment that does not exist.

use std::ops::Range;

use jackdaw_storage::LogConfig;

use super::*;

/// Appends these records one by one, and makes each durable by the journal.
fn journal(dir: &LogDir, log: &Arc<Log>, offsets: Range<i64>) {
    for offset in offsets {
        append(log, &batch(&[std::str::from_utf8(&value(offset)).unwrap()])).unwrap();
        assert!(dir.journal(std::slice::from_ref(log)).left.is_empty());
    }
}

/// A directory whose journal has the records from 1 to 3 and from 5 to 7 of its only log.
fn journaled(root: &Path) -> (LogDir, Arc<Log>) {
    journaled_in(open(root, &LogConfig::default()))
}

fn journaled_in(dir: LogDir) -> (LogDir, Arc<Log>) {
    dir.tend_journal().unwrap();
    let log = create(&dir, &LogConfig::default());
    for flushed in [0, 4] {
        append(&log, &batch(&["flushed"])).unwrap();
        log.flush().unwrap();
        if flushed == 0 {
            dir.checkpoint().unwrap();
        }
        journal(&dir, &log, flushed + 1..flushed + 4);
    }
    (dir, log)
}

const JOURNALED: [i64; 6] = [1, 2, 3, 5, 6, 7];

#[test]
fn records_of_a_lost_directory_or_segment_are_set_aside() {
    let directory: fn(&Path) = |partition| std::fs::remove_dir_all(partition).unwrap();
    let segment: fn(&Path) = |partition| std::fs::remove_file(&data_files(partition)[0]).unwrap();
    for (lose, topic_id) in [(directory, Uuid::nil()), (segment, Uuid::from_u128(7))] {
        let temp = fast_temp();
        drop(journaled(temp.path()));
        lose(&partition_path(temp.path()));
        let dir = open(temp.path(), &LogConfig::default());
        assert_eq!(all_kept(&dir), expected(JOURNALED));
        let mut entries = dir.discarded();
        entries.sort_by_key(|kept| kept.entry.first_offset);
        let ranges = Vec::from_iter(entries.iter().map(|kept| kept.entry.kept_from..kept.entry.end_offset));
        assert_eq!(ranges, [1..4, 5..8], "no entry claims the record that only the segment had");
        let entry = &entries[0].entry;
        assert_eq!((entry.reason.name(), entry.severity, entry.topic_id), ("journal", Severity::Unconfirmed, topic_id));
    }
}

#[test]
fn a_power_failure_during_that_startup_loses_neither_the_records_nor_the_report() {
    for operations in 0.. {
        let temp = fast_temp();
        drop(journaled(temp.path()));
        std::fs::remove_dir_all(partition_path(temp.path())).unwrap();
        let disk = Arc::new(Faulty::new(temp.path()));
        disk.cut_power_after(operations);
        let mut options = jackdaw_storage::LogDirOptions::new(1);
        options.faults = Some(disk.clone());
        drop(LogDir::open(temp.path(), options, &|_| LogConfig::default(), &|_| {}));
        for seed in 0..3 {
            let after = fast_temp();
            disk.materialize(after.path(), &mut StdRng::seed_from_u64(seed));
            let dir = open(after.path(), &LogConfig::default());
            assert_eq!(all_kept(&dir), expected(JOURNALED), "after {operations} operations");
            assert!(dir.has_lost_log(TOPIC, 0), "not reported after {operations} operations");
        }
        if !disk.is_off() {
            break;
        }
    }
}

#[test]
fn records_that_a_user_has_deleted_are_not_kept() {
    let topic: fn(&LogDir, &Arc<Log>) = |dir, log| dir.delete(log).unwrap();
    let records: fn(&LogDir, &Arc<Log>) = |_, log| {
        log.update_config(tiny());
        append(log, &batch(&["in the next segment"])).unwrap();
        log.set_high_watermark(9);
        log.delete_records_before(8).unwrap();
        assert_eq!(log.segment_count(), 1);
    };
    let purged: fn(&LogDir, &Arc<Log>) = |dir, log| {
        dir.delete(log).unwrap();
        assert_eq!(dir.purge(NOW) + dir.purge(NOW + DAY_MS), 1);
    };
    let lost_later: fn(&LogDir, &Arc<Log>) = |dir, log| {
        log.set_high_watermark(8);
        log.delete_records_before(8).unwrap();
        dir.checkpoint().unwrap();
        std::fs::remove_dir_all(log.path()).unwrap();
    };
    for delete in [topic, records, purged, lost_later] {
        let temp = fast_temp();
        let (dir, log) = journaled(temp.path());
        delete(&dir, &log);
        drop((log, dir));
        assert_eq!(open(temp.path(), &LogConfig::default()).discarded(), []);
    }
}

#[test]
fn a_deleted_log_does_not_hide_the_loss_of_its_successor() {
    let temp = fast_temp();
    let dir = open(temp.path(), &LogConfig::default());
    dir.delete(&create(&dir, &LogConfig::default())).unwrap();
    drop(journaled_in(dir));
    std::fs::remove_dir_all(partition_path(temp.path())).unwrap();
    let dir = open(temp.path(), &LogConfig::default());
    assert_eq!(all_kept(&dir), expected(JOURNALED));
    assert!(dir.has_lost_log(TOPIC, 0), "it is not reported");
}

#[test]
fn a_deleted_log_with_a_long_name_is_not_lost() {
    let (temp, topic) = (fast_temp(), "t".repeat(249));
    let dir = open(temp.path(), &LogConfig::default());
    let log = dir.create(&topic, Uuid::from_u128(7), 0, LogConfig::default()).unwrap();
    fill(&log);
    dir.checkpoint().unwrap();
    dir.delete(&log).unwrap();
    drop((log, dir));
    assert!(!open(temp.path(), &LogConfig::default()).has_lost_log(&topic, 0));
}

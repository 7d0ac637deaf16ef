//! How far a log was compacted is remembered of that log only, whatever fails.

use std::io;
use std::path::Path;
use std::sync::Arc;
use std::sync::atomic::{AtomicBool, Ordering};

use jackdaw_storage::{LogDir, Operation};
use rustix::io::Errno;

use super::*;

/// A directory in which one operation on paths of one file stem fails while `fails` says so.
fn open_failing(path: &Path, fails: &Arc<AtomicBool>, failure: (Operation, &'static str, Errno)) -> LogDir {
    let fails = Arc::clone(fails);
    let (operation, name, errno) = failure;
    let faults = move |asked: Operation, path: &Path| -> io::Result<()> {
        let is_it = asked == operation && path.file_stem().is_some_and(|stem| stem == name);
        if is_it && fails.load(Ordering::SeqCst) { Err(errno.into()) } else { Ok(()) }
    };
    open_with(path, &compacted(), |options| options.faults = Some(Arc::new(faults)))
}

#[test]
fn a_cut_that_found_no_room_for_the_cleaned_offset_lowers_it_at_the_next_try() {
    let temp = fast_temp();
    let is_full = Arc::new(AtomicBool::new(false));
    // As on a copy-on-write file system, overwriting the file fails too.
    let dir = open_failing(temp.path(), &is_full, (Operation::Write, "cleaner-offset-checkpoint", Errno::NOSPC));
    let log = create(&dir, &compacted());
    put(&log, "a", "1");
    seal(&log);
    let until = compact_once(&log, NOW).unwrap().clean_until;
    is_full.store(true, Ordering::SeqCst);
    log.truncate(until - 1).unwrap_err();
    is_full.store(false, Ordering::SeqCst);
    assert!(dir.probe_space());
    log.truncate(until - 1).unwrap();
    let file = temp.path().join("cleaner-offset-checkpoint");
    assert_eq!(bytes_of(&file), format!("0\n1\n{TOPIC} 0 {}\n", until - 1).as_bytes());
}

#[test]
fn a_new_log_is_not_taken_for_cleaned_because_a_deleted_one_of_its_name_was() {
    let temp = fast_temp();
    let dir = open(temp.path(), &compacted());
    let log = create(&dir, &compacted());
    log.set_cleaned_offset(5).unwrap();
    drop((log, dir));
    // A crash came between the deletion of the log and that of its line.
    std::fs::remove_dir_all(partition_path(temp.path())).unwrap();
    let dir = open(temp.path(), &compacted());
    drop(create(&dir, &compacted()));
    drop(dir);
    let dir = open(temp.path(), &compacted());
    assert_eq!(only_log(&dir).cleaned_offset(), None);
}

#[test]
fn a_log_that_was_deleted_without_a_descriptor_left_leaves_no_cleaned_offset() {
    let temp = fast_temp();
    let has_none = Arc::new(AtomicBool::new(false));
    let dir = open_failing(&temp.path().join("logs"), &has_none, (Operation::Sync, "logs", Errno::MFILE));
    let log = create(&dir, &compacted());
    log.set_cleaned_offset(5).unwrap();
    has_none.store(true, Ordering::SeqCst);
    dir.delete(&log).unwrap_err();
    has_none.store(false, Ordering::SeqCst);
    assert_eq!(create(&dir, &compacted()).cleaned_offset(), None);
}

#[test]
fn a_restored_tombstone_below_the_cleaned_offset_does_not_expire_before_its_key() {
    let (temp, config) = (fast_temp(), LogConfig { delete_retention_ms: 0, ..compacted() });
    let dir = open(temp.path(), &config);
    let log = create(&dir, &config);
    put(&log, "deleted", "1");
    seal(&log);
    let cleaned = append(&log, &keyed(Codec::None, &[("deleted", None)])).unwrap().base_offset + 1;
    // The checkpoint of the original, beside the segments of its backup.
    log.set_cleaned_offset(cleaned).unwrap();
    seal(&log);
    assert!(matches!(compact_once(&log, NOW), Err(CompactError::Interrupted)));
    for round in 1..3 {
        seal(&log);
        compact_once(&log, NOW + round).unwrap();
    }
    assert_eq!(short(&log), []);
}

#[test]
fn a_batch_stores_a_higher_cleaned_offset_at_its_end_and_a_lower_one_at_once() {
    let temp = fast_temp();
    let dir = open(temp.path(), &compacted());
    let log = create(&dir, &compacted());
    let stored = || std::fs::read_to_string(temp.path().join("cleaner-offset-checkpoint")).ok();
    let line = |offset: i64| Some(format!("0\n1\n{TOPIC} 0 {offset}\n"));
    let compact = || {
        put(&log, "a", "1");
        seal(&log);
        dir.begin_compactions(std::slice::from_ref(&log), &|_| false).unwrap();
        let dirty = log.compaction_candidate(NOW, None).unwrap().unwrap();
        log.compact(&dirty, None, &mut memory(), &mut Free, NOW).unwrap().clean_until
    };
    let first = compact();
    assert_eq!((log.cleaned_offset(), stored()), (Some(first), None));
    dir.end_compactions().unwrap();
    assert_eq!(stored(), line(first));
    assert!(compact() > first);
    log.truncate(first - 1).unwrap();
    assert_eq!(stored(), line(first - 1));
}

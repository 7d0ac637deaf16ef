//! A removal of a log's first segments fails for lack of a file descriptor, and leaves no gap.

use std::io;
use std::path::Path;
use std::sync::atomic::{AtomicBool, Ordering};
use std::sync::{Arc, OnceLock, Weak};

use jackdaw_storage::{FileSystem, Hold, Log, LogConfig, LogDir, Tiering};

use crate::local_start::filled;
use crate::support::*;

/// Fails one read of a producer snapshot, once the log has dropped its first segment.
#[derive(Default)]
struct FailsOnce {
    log: OnceLock<Weak<Log>>,
    has_failed: AtomicBool,
}

impl FileSystem for FailsOnce {
    fn read_file(&self, path: &Path) -> io::Result<Vec<u8>> {
        let has_dropped = self.log.get().and_then(Weak::upgrade).is_some_and(|log| log.local_start_offset() > 0);
        if has_dropped && path.extension().unwrap() == "snapshot" && !self.has_failed.swap(true, Ordering::SeqCst) {
            return Err(rustix::io::Errno::MFILE.into());
        }
        std::fs::read(path)
    }
}

/// Removes the segments below an offset, and returns whether that succeeded.
type Removal = fn(&Log, i64) -> bool;

const DELETE_RECORDS: Removal = |log, offset| log.delete_records_before(offset).is_ok();
const RETENTION: Removal = |log, offset| {
    log.update_config(LogConfig {
        retention_bytes: log.size_bytes() as i64 / (40 - log.log_start_offset()) * (40 - offset),
        ..tiny()
    });
    log.retain(NOW, Hold::NONE).is_ok()
};
const LOCAL_RETENTION: Removal = |log, tiered_end| {
    log.set_tiering(Some(Tiering { tiered_end, local_retention_ms: -1, local_retention_bytes: 0, upload_age_ms: -1 }));
    log.retain(NOW, Hold::NONE).is_ok()
};

/// A log of 40 records, five to a segment, whose removal of the first ten has failed.
fn after_a_failure(root: &Path, remove: Removal) -> (LogDir, Arc<Log>) {
    let disk = Arc::new(FailsOnce::default());
    let dir = open_with(root, &tiny(), |options| options.faults = Some(disk.clone()));
    let log = filled(&dir);
    log.flush().unwrap();
    disk.log.set(Arc::downgrade(&log)).unwrap();
    assert!(!remove(&log, 10));
    assert_eq!((log.local_start_offset(), bases(root)[0]), (10, 0));
    (dir, log)
}

/// Of the segment files.
fn bases(root: &Path) -> Vec<i64> {
    let files = data_files(&partition_path(root));
    files.iter().map(|file| file.file_stem().unwrap().to_str().unwrap().parse().unwrap()).collect()
}

#[test]
fn later_segments_are_not_removed_without_the_earlier_ones() {
    for remove in [DELETE_RECORDS, RETENTION, LOCAL_RETENTION] {
        let temp = fast_temp();
        let (_dir, log) = after_a_failure(temp.path(), remove);
        assert!(remove(&log, 20));
        assert_eq!(bases(temp.path()), [20, 25, 30, 35], "after a crash, fetches would skip the gap");
    }
}

#[test]
fn the_next_retention_check_finishes_the_removal() {
    for remove in [DELETE_RECORDS, RETENTION, LOCAL_RETENTION] {
        let temp = fast_temp();
        let (dir, _log) = after_a_failure(temp.path(), remove);
        for (log, _) in dir.retention_candidates(NOW) {
            log.retain(NOW, Hold::NONE).unwrap();
        }
        assert_eq!(bases(temp.path())[0], 10);
    }
}

#[test]
fn records_stay_deleted_after_a_crash_once_a_retry_or_a_sync_has_succeeded() {
    for confirm in [|log: &Log| assert!(DELETE_RECORDS(log, 10)), |log: &Log| log.sync_log_start().unwrap()] {
        let temp = fast_temp();
        let (dir, log) = after_a_failure(temp.path(), DELETE_RECORDS);
        confirm(&log);
        drop((log, dir));
        assert_eq!(only_log(&open(temp.path(), &tiny())).log_start_offset(), 10);
    }
}

#[test]
fn the_next_startup_takes_over_the_removal() {
    let temp = fast_temp();
    let (dir, log) = after_a_failure(temp.path(), DELETE_RECORDS);
    dir.close().unwrap();
    drop((log, dir));
    let dir = open(temp.path(), &tiny());
    only_log(&dir).retain(NOW, Hold::NONE).unwrap();
    assert_eq!((bases(temp.path())[0], dir.discarded().len()), (10, 0));
}

#[test]
fn a_log_that_restarts_leaves_no_segment_behind() {
    for offset in [3, 100] {
        let temp = fast_temp();
        let (_dir, log) = after_a_failure(temp.path(), DELETE_RECORDS);
        log.restart(offset, offset).unwrap();
        assert_eq!(bases(temp.path()), [offset]);
    }
}

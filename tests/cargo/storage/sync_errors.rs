//! Write-back errors as Linux reports them: once per open file, and with the failed pages left in the cache as clean.

use std::fs::File;
use std::io::{self, IoSlice};
use std::os::fd::{AsRawFd as _, RawFd};
use std::os::unix::fs::FileExt as _;
use std::path::Path;
use std::sync::Arc;
use std::sync::atomic::{AtomicBool, AtomicU64, AtomicUsize, Ordering};
use std::time::Duration;

use jackdaw_storage::{FileSystem, LogConfig};
use parking_lot::{Condvar, Mutex};
use rustix::io::Errno;
use uuid::Uuid;

use crate::support::faulty::System;
use crate::support::*;

/// The first `syncfs` gets the error; a concurrent one succeeds, and returns earlier.
#[derive(Default)]
struct ErrorReportedOnce {
    calls: AtomicUsize,
    has_flush_returned: Mutex<bool>,
    returned: Condvar,
}

impl FileSystem for ErrorReportedOnce {
    fn sync_all_tells(&self, _: &File) -> bool {
        true
    }

    fn sync_all(&self, _: &File, _: &Path) -> io::Result<()> {
        if self.calls.fetch_add(1, Ordering::SeqCst) > 0 {
            return Ok(());
        }
        // With correct code the other flush is blocked, so this wait has to time out.
        self.returned.wait_while_for(&mut self.has_flush_returned.lock(), |done| !*done, Duration::from_secs(1));
        Err(Errno::IO.into())
    }
}

#[test]
fn no_flush_succeeds_concurrently_with_a_failing_sync_of_the_file_system() {
    let (temp, disk, config) = (fast_temp(), Arc::new(ErrorReportedOnce::default()), LogConfig::default());
    let dir = open_with(temp.path(), &config, |options| options.faults = Some(disk.clone()));
    let create = |partition| dir.create(TOPIC, Uuid::from_u128(7), partition, config.clone()).unwrap();
    let logs: Vec<_> = (0..40).map(create).collect();
    for log in &logs {
        append(log, &batch(&["not on the disk"])).unwrap();
    }
    std::thread::scope(|scope| {
        for half in logs.chunks(20) {
            let (dir, disk) = (&dir, &disk);
            scope.spawn(move || {
                dir.flush_many(half);
                *disk.has_flush_returned.lock() = true;
                disk.returned.notify_all();
            });
        }
    });
    assert!(logs.iter().all(|log| log.durable_offset() == 0));
    assert_eq!((disk.calls.load(Ordering::SeqCst), dir.is_online()), (1, false));
}

/// After a failed sync of a segment, its file shows the page cache until that is dropped.
#[derive(Default)]
struct FailedWriteBack {
    is_failing: AtomicBool,
    synced_len: AtomicU64,
}

impl FileSystem for FailedWriteBack {
    fn sync(&self, file: &File, path: &Path) -> io::Result<()> {
        if path.extension().is_some_and(|extension| extension == "log") {
            if self.is_failing.load(Ordering::SeqCst) {
                return Err(Errno::IO.into());
            }
            self.synced_len.store(file.metadata()?.len(), Ordering::SeqCst);
        }
        Ok(())
    }

    fn evict(&self, file: &File, _: &Path, position: u64) -> io::Result<()> {
        // As in Linux, a page that is only partly in the range stays.
        let lost_from = position.next_multiple_of(4096).max(self.synced_len.load(Ordering::SeqCst));
        file.write_all_at(&vec![0; file.metadata()?.len().saturating_sub(lost_from) as usize], lost_from)
    }
}

#[test]
fn recovery_after_a_failed_sync_keeps_no_records_that_are_only_in_the_page_cache() {
    let (temp, disk, config) = (fast_temp(), Arc::new(FailedWriteBack::default()), LogConfig::default());
    let open = || open_with(temp.path(), &config, |options| options.faults = Some(disk.clone()));
    let dir = open();
    let log = create(&dir, &config);
    append(&log, &sequenced(1, 0, 0, &["synced"])).unwrap();
    log.flush().unwrap();
    dir.checkpoint().unwrap();
    let failed = sequenced(1, 0, 1, &["failed"]);
    append(&log, &failed).unwrap();
    disk.is_failing.store(true, Ordering::SeqCst);
    log.flush().unwrap_err();
    drop((log, dir));
    disk.is_failing.store(false, Ordering::SeqCst);
    let dir = open();
    let log = only_log(&dir);
    assert_eq!(values(&log), ["synced"]);
    append(&log, &failed).unwrap();
    assert_eq!(values(&log), ["synced", "failed"], "the retry is appended, not acknowledged as a duplicate");
}

/// The descriptors through which the first segment was last written and last synced.
#[derive(Default)]
struct Descriptors {
    written: Mutex<Option<RawFd>>,
    synced: Mutex<Option<RawFd>>,
}

const FIRST_SEGMENT: &str = "00000000000000000000.log";

impl FileSystem for Descriptors {
    fn write_at(&self, file: &File, path: &Path, parts: &[IoSlice<'_>], position: u64) -> io::Result<usize> {
        if path.ends_with(FIRST_SEGMENT) {
            *self.written.lock() = Some(file.as_raw_fd());
        }
        System.write_at(file, path, parts, position)
    }

    fn sync(&self, file: &File, path: &Path) -> io::Result<()> {
        if path.ends_with(FIRST_SEGMENT) {
            *self.synced.lock() = Some(file.as_raw_fd());
        }
        Ok(())
    }
}

#[test]
fn truncation_syncs_a_rolled_segment_through_the_descriptor_that_wrote_it() {
    let (temp, disk) = (fast_temp(), Arc::new(Descriptors::default()));
    let config = LogConfig { segment_bytes: 1024, ..LogConfig::default() };
    let dir = open_with(temp.path(), &config, |options| options.faults = Some(disk.clone()));
    let log = create(&dir, &config);
    // Two batches fit into a segment.
    for _ in 0..3 {
        append(&log, &batch(&[&"v".repeat(350)])).unwrap();
    }
    assert_eq!(data_files(&partition_path(temp.path())).len(), 2);
    log.truncate(1).unwrap();
    let written = disk.written.lock().unwrap();
    assert_eq!(*disk.synced.lock(), Some(written));
}

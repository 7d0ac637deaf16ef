//! Paced IO on a real file system: a writeback that fails once, the sync of a segment's front, and deletion on a disk that is short of space.

use std::fs::File;
use std::io;
use std::ops::Range;
use std::os::unix::fs::FileExt as _;
use std::path::Path;
use std::sync::atomic::{AtomicUsize, Ordering};
use std::sync::{Arc, Mutex};

use jackdaw_protocol::records::{Batch, BatchBuilder, Codec};
use jackdaw_storage::{
    Append, AppendOptions, FileSystem, Log, LogConfig, LogDir, LogDirOptions, Origin, Pacer, Permit, Work, WrittenGroup,
};
use jackdaw_test_support::volume::{self, Volume};
use uuid::Uuid;

const EIO: Option<i32> = Some(5);
const NOW: i64 = 1_700_000_000_000;

struct System;

impl FileSystem for System {}

/// Admits every request at once, and counts those of deletions.
#[derive(Default)]
struct Unlimited(AtomicUsize);

struct Admitted(u64);

impl Pacer for Unlimited {
    fn request(&self, work: Work, _: &str, bytes: u64) -> Box<dyn Permit> {
        self.0.fetch_add(usize::from(work == Work::Deletion), Ordering::Relaxed);
        Box::new(Admitted(bytes))
    }

    fn window(&self) -> u64 {
        16 << 20
    }

    fn burst_bytes(&self) -> u64 {
        128 << 20
    }

    fn resume_writers(&self) {}
}

impl Permit for Admitted {
    fn is_admitted(&self) -> bool {
        true
    }

    fn wait(&self) -> u64 {
        self.0
    }
}

fn open(volume: &Volume, faults: Option<Arc<dyn FileSystem>>, pacer: Arc<Unlimited>) -> LogDir {
    let options = LogDirOptions { faults, ..LogDirOptions::new(1) };
    let dir = LogDir::open(&volume.path().join("data"), options, &|_| LogConfig::default(), &|_| {}).unwrap();
    dir.set_pacer(pacer);
    dir
}

fn create(dir: &LogDir, partition: i32) -> Arc<Log> {
    dir.create("t", Uuid::from_u128(7), partition, LogConfig::default()).unwrap()
}

fn append(log: &Log) {
    let mut builder = BatchBuilder::new(Codec::None);
    builder.push(NOW, None, Some(&vec![7; 50_000]), &[]);
    let (batch, mut results) = (Batch::check(builder.build()).unwrap(), Vec::new());
    let appends = [Append { batch: &batch, leader_epoch: 0, origin: Origin::Client }];
    log.append(&appends, AppendOptions::default(), NOW, &mut results);
    results.remove(0).unwrap();
}

fn ext4() -> Volume {
    let volume = Volume::new(volume::FileSystem::Ext4, 64);
    volume.delay_commits();
    volume
}

/// The kernel's behavior that the next two tests guard against.
#[test]
fn waiting_for_a_writeback_hides_its_error_from_the_next_sync_of_that_descriptor() {
    let volume = ext4();
    let path = volume.path().join("file");
    let (file, other) = (File::create(&path).unwrap(), File::open(&path).unwrap());
    file.write_all_at(&[1; 8192], 0).and_then(|()| file.sync_all()).unwrap();
    file.write_all_at(&[2; 8192], 0).unwrap();
    volume.set_failing(true);
    let waited = System.await_writeback(&file, &path, 0..8192);
    volume.set_failing(false);
    assert_eq!(waited.unwrap_err().raw_os_error(), EIO);
    file.sync_data().expect("the wait has consumed the error");
    assert_eq!(other.sync_data().unwrap_err().raw_os_error(), EIO);
    drop((file, other));
    volume.mount_again();
    assert!(std::fs::read(&path).unwrap() == [1; 8192], "the sync has succeeded, but the bytes are lost");
}

/// A device that fails from the start of a writeback to the end of the wait for it, and works again for the sync.
struct FailingWriteback {
    volume: Volume,
    hides_errors: bool,
    errors: Mutex<Vec<Option<i32>>>,
}

impl FileSystem for FailingWriteback {
    fn start_writeback(&self, file: &File, path: &Path, range: Range<u64>) {
        self.volume.set_failing(path.extension().is_some_and(|extension| extension == "log"));
        System.start_writeback(file, path, range);
    }

    fn await_writeback(&self, file: &File, path: &Path, range: Range<u64>) -> io::Result<()> {
        let waited = System.await_writeback(file, path, range);
        self.volume.set_failing(false);
        self.errors.lock().unwrap().extend(waited.as_ref().err().map(io::Error::raw_os_error));
        if self.hides_errors { Ok(()) } else { waited }
    }
}

fn flush_fails_after_a_failed_writeback(hides_errors: bool) {
    let disk = Arc::new(FailingWriteback { volume: ext4(), hides_errors, errors: Mutex::default() });
    let dir = open(&disk.volume, Some(disk.clone()), Arc::default());
    let log = create(&dir, 0);
    append(&log);
    log.flush().unwrap();
    append(&log);
    let (_, flushed) = dir.flush_in_groups(std::slice::from_ref(&log)).remove(0);
    assert_eq!(*disk.errors.lock().unwrap(), [EIO]);
    assert!(flushed.is_err() && log.flush().is_err(), "a flush succeeds after a failed writeback");
    assert_eq!((log.durable_offset(), dir.is_online()), (1, false));
}

#[test]
fn writeback_error_takes_the_directory_offline_and_fails_the_flush() {
    flush_fails_after_a_failed_writeback(false);
}

#[test]
fn wait_for_a_writeback_leaves_its_error_for_the_sync_too() {
    flush_fails_after_a_failed_writeback(true);
}

/// Appends ten batches, writes them back, and appends more than the sync after that may write.
fn outrun_writeback(dir: &LogDir, log: &Arc<Log>) -> WrittenGroup {
    (0..10).for_each(|_| append(log));
    let written = dir.write_back(vec![log.clone()], || ());
    (0..100).for_each(|_| append(log));
    written
}

#[test]
fn front_of_a_segment_survives_a_power_failure_after_its_sync_which_leaves_out_the_rest() {
    for mut volume in [ext4(), Volume::new(volume::FileSystem::Xfs, 320)] {
        for _ in 0..3 {
            let dir = open(&volume, None, Arc::default());
            let log = dir.logs().pop().unwrap_or_else(|| create(&dir, 0));
            log.flush().unwrap();
            let front = log.log_end_offset() + 10;
            let written = outrun_writeback(&dir, &log);
            assert_eq!(dir.flush_written(&written).remove(0).1.unwrap(), front);
            volume.cut_power();
            drop((written, log, dir));
            volume.mount_again();
            let end = open(&volume, None, Arc::default()).logs()[0].log_end_offset();
            assert!((front..front + 100).contains(&end), "the log ends at {end} after a sync up to {front}");
        }
    }
}

#[test]
fn failed_sync_of_the_front_of_a_segment_takes_the_directory_offline() {
    let volume = ext4();
    let dir = open(&volume, None, Arc::default());
    let log = create(&dir, 0);
    append(&log);
    log.flush().unwrap();
    let written = outrun_writeback(&dir, &log);
    volume.set_failing(true);
    let (_, flushed) = dir.flush_written(&written).remove(0);
    volume.set_failing(false);
    assert_eq!((flushed.is_err(), log.durable_offset(), dir.is_online()), (true, 1, false));
}

#[test]
fn deletion_takes_no_permit_while_the_disk_is_short_of_space() {
    let (volume, pacer) = (ext4(), Arc::new(Unlimited::default()));
    let dir = open(&volume, None, pacer.clone());
    let permits_to_delete = |log: Arc<Log>| {
        dir.delete(&log).unwrap();
        assert_eq!(dir.purge(NOW) + dir.purge(2 * NOW), 1);
        pacer.0.swap(0, Ordering::Relaxed)
    };
    assert!(permits_to_delete(create(&dir, 0)) > 0);
    let (log, ballast, mut len) = (create(&dir, 1), File::create(volume.path().join("ballast")).unwrap(), 0);
    while !dir.is_short_of_space().unwrap() {
        ballast.write_all_at(&vec![7; 1 << 20], len).unwrap();
        len += 1 << 20;
    }
    assert_eq!(permits_to_delete(log), 0);
}

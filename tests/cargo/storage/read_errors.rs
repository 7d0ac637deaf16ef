//! Pages of a map that cannot be read. A truncation by another program causes the same fault as a failing disk.

use std::io::IoSlice;
use std::path::Path;
use std::sync::atomic::{AtomicBool, Ordering};
use std::sync::{Arc, mpsc};
use std::task::Poll;
use std::time::Duration;

use jackdaw_storage::{Log, LogConfig, LogDir, ReadError, StorageError, check_records, copy_records, write_records};

use crate::support::{append, batch, create, data_files, fast_temp, files_with, open, partition_path};

const PAGE: u64 = 4096;

/// Two sealed segments and an active one, with batches of about 1,000 bytes.
fn filled(path: &Path) -> (LogDir, Arc<Log>) {
    let config = LogConfig { segment_bytes: 40_000, index_interval_bytes: 100, ..LogConfig::default() };
    let dir = open(path, &config);
    let log = create(&dir, &config);
    for number in 0..100 {
        append(&log, &batch(&[&format!("{number:x>1000}")])).unwrap();
    }
    log.flush().unwrap();
    (dir, log)
}

fn truncate(file: &Path, len: u64) {
    std::fs::File::options().write(true).open(file).unwrap().set_len(len).unwrap();
}

fn first_segment(path: &Path) -> std::path::PathBuf {
    data_files(&partition_path(path)).remove(0)
}

fn assert_read_error(dir: &LogDir, log: &Log, offset: i64, file: &Path) {
    match log.read(offset, 1000, true, 100) {
        Err(ReadError::Storage(StorageError::Io { path, .. })) => assert_eq!(&*path, file),
        other => panic!("not a read error: {other:?}"),
    }
    assert!(!dir.is_online());
}

#[test]
fn an_unreadable_header_is_a_read_error_and_not_corruption_or_the_end_of_a_segment() {
    let (temp, other) = (fast_temp(), fast_temp());
    let ((dir, log), (other_dir, other_log)) = (filled(temp.path()), filled(other.path()));
    log.read(0, 1000, true, 100).unwrap();
    let file = first_segment(temp.path());
    truncate(&file, PAGE);
    assert_read_error(&dir, &log, 20, &file);
    assert!(!temp.path().join(jackdaw_storage::DAMAGE_REPORT).exists());
    assert_eq!(other_log.read(20, 1000, true, 100).unwrap().first_offset, 20);
    assert!(other_dir.is_online());
}

#[test]
fn an_unreadable_index_takes_the_directory_offline() {
    let temp = fast_temp();
    let (dir, log) = filled(temp.path());
    log.read(0, 1000, true, 100).unwrap();
    let index = files_with(&partition_path(temp.path()), "index").remove(0);
    truncate(&index, 0);
    assert_read_error(&dir, &log, 20, &index);
}

#[test]
fn a_failed_load_takes_the_directory_offline() {
    let temp = fast_temp();
    let (dir, log) = filled(temp.path());
    let slice = log.read(0, 1 << 20, true, 100).unwrap();
    truncate(&first_segment(temp.path()), PAGE);
    slice.populate();
    assert!(!dir.is_online());
}

#[test]
fn records_that_become_unreadable_after_their_read_are_neither_copied_nor_written() {
    let temp = fast_temp();
    let (dir, log) = filled(temp.path());
    let [records, intact] = [0, 50].map(|offset| log.read(offset, 1 << 20, true, 100).unwrap().bytes);
    truncate(&first_segment(temp.path()), PAGE);
    assert!(copy_records(&records).is_err(), "zeros were copied as records");
    assert!(!dir.is_online());
    // All pages of the map are zeros now, including those that the file still has.
    let written = write_records(&[IoSlice::new(&records[..100])], || Poll::Ready(Ok(100)));
    assert!(matches!(written, Poll::Ready(Err(_))), "zeros were sent as records");
    check_records(&intact).unwrap();
}

#[test]
fn a_socket_write_in_flight_never_sees_zeros() {
    let temp = fast_temp();
    let (_dir, log) = filled(temp.path());
    let records = log.read(0, 1 << 20, true, 100).unwrap().bytes;
    let expected = records[..100].to_vec();
    truncate(&first_segment(temp.path()), PAGE);
    let ((begun, has_begun), has_copied) = (mpsc::channel(), AtomicBool::new(false));
    std::thread::scope(|scope| {
        scope.spawn(|| {
            let write = || {
                begun.send(()).unwrap();
                while check_records(&records).is_ok() {
                    std::thread::yield_now();
                }
                // The handler has begun. A slow machine can only hide a defect here.
                std::thread::sleep(Duration::from_millis(50));
                assert!(!has_copied.load(Ordering::SeqCst) && records[..100] == expected, "zeros were sent");
                Poll::Ready(Ok(100))
            };
            assert!(write_records(&[IoSlice::new(&records[..100])], write).is_ready());
        });
        has_begun.recv().unwrap();
        assert!(copy_records(&records).is_err());
        has_copied.store(true, Ordering::SeqCst);
    });
}

#[test]
fn an_offline_directory_returns_the_same_batches_without_its_maps() {
    let temp = fast_temp();
    let (dir, log) = filled(temp.path());
    let reads = || {
        let limits = [(0, false, 100), (0, true, 100), (2500, false, 100), (1 << 20, true, 100), (1 << 20, true, 52)];
        let read = |offset, (max_bytes, at_least_one, bound)| {
            let slice = log.read(offset, max_bytes, at_least_one, bound).unwrap();
            (slice.first_offset, slice.bytes.to_vec())
        };
        (40..=100).flat_map(|offset| limits.map(|limit| read(offset, limit))).collect::<Vec<_>>()
    };
    let online = reads();
    let slice = log.read(0, 1 << 20, true, 100).unwrap();
    truncate(&first_segment(temp.path()), PAGE);
    slice.populate();
    assert!(!dir.is_online());
    assert!(reads() == online);
    // The failed map is not used: the batches that remain are intact, and the others are an error.
    assert_eq!(log.read(0, 1 << 20, true, 100).unwrap().bytes.len(), 3 * online[1].1.len());
    assert!(log.read(20, 1000, true, 100).is_err());
}

/// Holds the first `pread` after it was armed between two waits at its barrier.
struct HangingRead {
    is_armed: AtomicBool,
    barrier: std::sync::Barrier,
}

impl jackdaw_storage::FileSystem for HangingRead {
    fn read_at(&self, file: &std::fs::File, _: &Path, buffer: &mut [u8], position: u64) -> std::io::Result<usize> {
        if self.is_armed.swap(false, Ordering::SeqCst) {
            self.barrier.wait();
            self.barrier.wait();
        }
        std::os::unix::fs::FileExt::read_at(file, buffer, position)
    }
}

#[test]
fn read_that_hangs_counts_as_an_operation_in_flight() {
    let (temp, config) = (fast_temp(), LogConfig::default());
    let disk = Arc::new(HangingRead { is_armed: AtomicBool::new(false), barrier: std::sync::Barrier::new(2) });
    let dir = crate::support::open_with(temp.path(), &config, |options| options.faults = Some(disk.clone()));
    let log = create(&dir, &config);
    append(&log, &batch(&["record"])).unwrap();
    disk.is_armed.store(true, Ordering::SeqCst);
    let reader = std::thread::spawn(move || log.first_record_from(0).unwrap());
    disk.barrier.wait();
    let polls = [dir.poll_operations(), dir.poll_operations()];
    disk.barrier.wait();
    reader.join().unwrap();
    assert_eq!((polls, dir.poll_operations()), ([true, false], true));
}

//! Retention on real files: what is dropped, what becomes of readers, files and the start after the next opening.

use std::fs::File;
use std::io;
use std::path::Path;
use std::sync::{Arc, Mutex, OnceLock, Weak, mpsc};
use std::thread::JoinHandle;
use std::time::Duration;

use jackdaw_protocol::records::{Codec, Header};
use jackdaw_storage::{FileSystem, Hold, Log, LogConfig, LogDir, OpenMode, Reason, StorageError};

use crate::support::*;

const DELAY_MS: i64 = 60_000;

fn config() -> LogConfig {
    LogConfig { retention_ms: 1000, segment_bytes: 100, file_delete_delay_ms: DELAY_MS, ..LogConfig::default() }
}

/// A log of one record for each timestamp, each in a segment of its own.
fn log_of(temp: &Path, timestamps: &[i64]) -> (LogDir, Arc<Log>) {
    let dir = open(temp, &config());
    let log = create(&dir, &config());
    for timestamp in timestamps {
        append(&log, &batch_of(Codec::None, &[(*timestamp, b"a value of thirty bytes, or so")])).unwrap();
    }
    log.set_high_watermark(log.log_end_offset());
    (dir, log)
}

fn deleted(temp: &Path) -> Vec<std::path::PathBuf> {
    files_with(&partition_path(temp), "deleted")
}

#[test]
fn what_is_past_its_time_goes_and_its_files_after_their_delay() {
    let temp = fast_temp();
    let (dir, log) = log_of(temp.path(), &[NOW - 3000, NOW - 2000, NOW, NOW - 5000]);
    let held = log.read(1, 1000, true, 4).unwrap();
    let outlook = log.retention_outlook(NOW).unwrap();
    assert_eq!((outlook.is_due, outlook.near_until, outlook.goes_at_ms), (true, 2, Some(NOW - 2000)));
    let retained = log.retain(NOW, Hold::NONE).unwrap();
    let dropped: Vec<_> = retained.dropped.iter().map(|d| (d.base_offset, d.end_offset, d.reason)).collect();
    assert_eq!(dropped, [(0, 1, Reason::Time), (1, 2, Reason::Time)]);
    assert_eq!((log.log_start_offset(), log.segment_count()), (2, 2));
    assert_eq!(Header::parse(&held.bytes).unwrap().base_offset(), 1); // still readable
    assert!(log.read(1, 1, true, 4).is_err());
    assert!(log.retain(NOW, Hold::NONE).unwrap().dropped.is_empty());

    assert!(deleted(temp.path()).len() >= 2 && dir.has_deleted());
    assert_eq!(dir.purge(NOW), 0); // its time begins here
    assert_eq!(dir.purge(NOW + DELAY_MS - 1), 0);
    assert!(deleted(temp.path()).len() >= 2);
    assert_eq!(dir.purge(NOW + DELAY_MS), 2);
    assert!(deleted(temp.path()).is_empty() && !dir.has_deleted());

    dir.checkpoint().unwrap();
    drop((dir, log)); // a crash
    let log = only_log(&open(temp.path(), &config()));
    assert_eq!((log.log_start_offset(), log.log_end_offset()), (2, 4));
}

#[test]
fn when_everything_is_due_a_new_segment_takes_its_place_at_the_same_offset() {
    let temp = fast_temp();
    let (dir, log) = log_of(temp.path(), &[NOW - 3000, NOW - 2000]);
    assert_eq!(log.retain(NOW, Hold::NONE).unwrap().dropped.len(), 2);
    assert_eq!((log.log_start_offset(), log.log_end_offset(), log.size_bytes()), (2, 2, 0));
    assert_eq!(log.segment_count(), 1);
    append(&log, &batch(&["next"])).unwrap();
    assert_eq!(values(&log), ["next"]);
    drop((dir, log)); // a crash, before any checkpoint
    let log = only_log(&open(temp.path(), &config()));
    assert_eq!((log.log_start_offset(), log.log_end_offset()), (2, 3));
}

#[test]
fn an_active_segment_below_the_leaders_log_start_is_deleted_without_any_retention() {
    let temp = fast_temp();
    let (dir, log) = log_of(temp.path(), &[NOW, NOW]);
    log.update_config(LogConfig { retention_ms: -1, ..config() });
    assert_eq!(log.follow_log_start(2).unwrap(), 2);
    assert_eq!(candidates(&dir, NOW), [0]);
    let dropped = log.retain_below(i64::MIN, NOW, Hold::NONE).unwrap().dropped;
    assert_eq!(Vec::from_iter(dropped.iter().map(|it| (it.base_offset, it.reason))), [(1, Reason::LogStart)]);
    assert_eq!((log.log_start_offset(), log.log_end_offset(), log.size_bytes()), (2, 2, 0));
    assert!(candidates(&dir, NOW).is_empty());
}

#[test]
fn a_deleted_partition_waits_for_its_delay_too() {
    let temp = fast_temp();
    let (dir, log) = log_of(temp.path(), &[NOW]);
    dir.delete(&log).unwrap();
    let waiting =
        || std::fs::read_dir(temp.path()).unwrap().flatten().any(|e| e.path().to_string_lossy().ends_with("-delete"));
    assert_eq!((dir.purge(NOW), waiting()), (0, true));
    assert_eq!((dir.purge(NOW + DELAY_MS), waiting()), (1, false));
    // A full disk does not wait, nor does a stop.
    let log = create(&dir, &config());
    dir.delete(&log).unwrap();
    assert_eq!((dir.purge_all(), waiting()), (1, false));
    let log = create(&dir, &config());
    dir.delete(&log).unwrap();
    dir.close().unwrap();
    assert!(!waiting());
}

#[test]
fn the_age_of_a_segment_is_known_after_a_start_and_by_its_file_where_records_have_no_time() {
    let temp = fast_temp();
    let (dir, log) = log_of(temp.path(), &[NOW - 3000, NOW - 500, -1, -1]);
    dir.close().unwrap();
    drop((dir, log));
    let dir = open(temp.path(), &config());
    let log = only_log(&dir);
    log.set_high_watermark(4);
    assert_eq!(log.retain(NOW, Hold::NONE).unwrap().dropped.len(), 1);
    // Written just now, long after the time that the others claim.
    let written_ms = i64::try_from(
        data_files(&partition_path(temp.path()))[1]
            .metadata()
            .unwrap()
            .modified()
            .unwrap()
            .duration_since(std::time::UNIX_EPOCH)
            .unwrap()
            .as_millis(),
    )
    .unwrap();
    assert_eq!(log.retain(written_ms, Hold::NONE).unwrap().dropped.len(), 1);
    assert_eq!(log.retain(written_ms + 60_000, Hold::NONE).unwrap().dropped.len(), 2);
}

#[test]
fn a_time_index_that_cannot_be_the_segments_own_does_not_make_records_go() {
    let temp = fast_temp();
    let (dir, log) = log_of(temp.path(), &[NOW - 500, NOW - 400, NOW]);
    dir.close().unwrap();
    drop((dir, log));
    let index = files_with(&partition_path(temp.path()), "timeindex").remove(0);
    std::fs::write(&index, [0, 0, 0, 0, 0, 0, 0, 9, 0, 0, 0, 0]).unwrap();
    let dir = open(temp.path(), &config());
    let log = only_log(&dir);
    log.set_high_watermark(3);
    assert!(log.retain(NOW, Hold::NONE).unwrap().dropped.is_empty());
    assert_eq!(log.retain(NOW + 501, Hold::NONE).unwrap().dropped.len(), 1);
}

#[test]
fn a_damaged_segment_without_its_time_index_does_not_end_retention() {
    let temp = fast_temp();
    let config = LogConfig { segment_bytes: 300, ..config() };
    let dir = open(temp.path(), &config);
    let log = create(&dir, &config);
    for _ in 0..6 {
        append(&log, &batch_of(Codec::None, &[(NOW, b"a value of thirty bytes, or so")])).unwrap();
    }
    dir.close().unwrap();
    drop((log, dir));
    let partition = partition_path(temp.path());
    std::fs::remove_file(&files_with(&partition, "timeindex")[0]).unwrap();
    let data = &data_files(&partition)[0];
    let mut bytes = bytes_of(data).to_vec();
    bytes[100..].fill(0xff); // all batches but the first
    std::fs::write(data, bytes).unwrap();
    let written = data.metadata().unwrap().modified().unwrap();
    let written_ms = written.duration_since(std::time::UNIX_EPOCH).unwrap().as_millis() as i64;
    let dir = open(temp.path(), &config);
    let log = only_log(&dir);
    log.set_high_watermark(6);
    let count = log.segment_count();
    assert!(count > 1 && log.quarantine().is_none());
    assert!(log.retain(written_ms, Hold::NONE).unwrap().dropped.is_empty());
    assert_eq!(log.retain(written_ms + 100_000, Hold::NONE).unwrap().dropped.len(), count);
}

#[test]
fn a_hold_keeps_and_tells_how_much() {
    let temp = fast_temp();
    let (_dir, log) = log_of(temp.path(), &[NOW - 3000, NOW - 2000, NOW]);
    let hold = Hold { keep_from: 1, max_ms: i64::MAX, max_bytes: u64::MAX };
    let retained = log.retain(NOW, hold).unwrap();
    assert_eq!((retained.dropped.len(), log.log_start_offset()), (1, 1));
    assert_eq!(retained.held_bytes * 2, log.size_bytes());
}

/// The partitions in which something is due or near.
fn candidates(dir: &LogDir, now_ms: i64) -> Vec<i32> {
    let mut found: Vec<_> = dir.retention_candidates(now_ms).iter().map(|(log, _)| log.partition()).collect();
    found.sort_unstable();
    found
}

#[test]
fn a_log_comes_up_when_its_time_has_come_and_stays_until_nothing_is_near() {
    let temp = fast_temp();
    let (dir, log) = log_of(temp.path(), &[NOW, NOW + 10, NOW + 500]);
    assert!(candidates(&dir, NOW).is_empty());
    assert!(candidates(&dir, NOW + 799).is_empty());
    assert_eq!(candidates(&dir, NOW + 800), [0]);
    assert_eq!(candidates(&dir, NOW + 801), [0], "as long as it is near");
    assert_eq!(log.retain(NOW + 1200, Hold::NONE).unwrap().dropped.len(), 2);
    assert!(candidates(&dir, NOW + 1200).is_empty());
    assert!(candidates(&dir, NOW + 1299).is_empty());
    assert_eq!(candidates(&dir, NOW + 1300), [0]);
}

#[test]
fn whatever_brings_records_nearer_to_their_end_makes_retention_look() {
    let temp = fast_temp();
    let (dir, log) = log_of(temp.path(), &[NOW]);
    assert!(candidates(&dir, NOW).is_empty());
    // A record that is older: its segment waits behind the first one.
    append(&log, &batch_of(Codec::None, &[(NOW - 5000, b"a value of thirty bytes, or so")])).unwrap();
    log.set_high_watermark(2);
    assert!(candidates(&dir, NOW).is_empty());
    log.update_config(LogConfig { retention_bytes: 80, ..config() });
    assert_eq!(candidates(&dir, NOW), [0], "the policy changed");
    log.update_config(config());
    assert!(candidates(&dir, NOW).is_empty());
    log.set_high_watermark(log.log_end_offset());
    log.delete_records_before(1).unwrap();
    log.update_config(LogConfig { retention_ms: 2000, ..config() });
    assert_eq!(candidates(&dir, NOW), [0], "only the old one is left");
    log.truncate(1).unwrap();
    assert!(candidates(&dir, NOW).is_empty(), "nothing is left");
    // Unseen below the high watermark, and seen when that rises.
    append(&log, &batch_of(Codec::None, &[(NOW - 5000, b"a value of thirty bytes, or so")])).unwrap();
    assert!(candidates(&dir, NOW).is_empty());
    log.set_high_watermark(log.log_end_offset());
    assert_eq!(candidates(&dir, NOW), [0]);
}

#[test]
fn retention_looks_at_what_waited_behind_records_that_a_client_has_deleted() {
    let temp = fast_temp();
    let (dir, log) = log_of(temp.path(), &[NOW + 60_000, NOW - 5000, NOW - 5000]);
    assert!(candidates(&dir, NOW).is_empty(), "the first one is of the future");
    log.delete_records_before(1).unwrap();
    assert_eq!(candidates(&dir, NOW), [0]);
}

#[test]
fn after_a_start_every_log_is_looked_at_once() {
    let temp = fast_temp();
    let (dir, log) = log_of(temp.path(), &[NOW - 3000, NOW]);
    dir.close().unwrap();
    drop((dir, log));
    let dir = open(temp.path(), &config());
    let log = only_log(&dir);
    log.set_high_watermark(2);
    assert_eq!(candidates(&dir, NOW), [0]);
    assert_eq!(log.retain(NOW, Hold::NONE).unwrap().dropped.len(), 1);
    assert!(candidates(&dir, NOW).is_empty());
}

/// The files as earlier versions left them: their time index knew no batch whose header names no time.
fn forget_time(temp: &Path, base: i64, known: &[(i64, u32)]) {
    let entries: Vec<u8> =
        known.iter().flat_map(|(time, offset)| [&time.to_be_bytes()[..], &offset.to_be_bytes()].concat()).collect();
    std::fs::write(partition_path(temp).join(format!("{base:020}.timeindex")), entries).unwrap();
    forget_known_times(temp);
}

#[test]
fn records_of_now_stay_though_the_header_of_their_batch_names_no_time() {
    let config = LogConfig { retention_ms: 1000, segment_bytes: 300, index_interval_bytes: 0, ..LogConfig::default() };
    let old = batch_of(Codec::None, &[(NOW - 5000, b"old")]);
    let fresh = batch_of(Codec::Lz4, &[(NOW - 5000, b"first"), (NOW, b"fresh")]).with_max_timestamp(-1);
    // The fresh one last, and hidden between others; in a segment that is sealed, and in the active one.
    for batches in [vec![&old, &fresh], vec![&old, &fresh, &old]] {
        for is_sealed in [false, true] {
            let temp = fast_temp();
            let dir = open(temp.path(), &config);
            let log = create(&dir, &config);
            for batch in &batches {
                append(&log, batch).unwrap();
            }
            if is_sealed {
                append(&log, &batch_of(Codec::None, &[(NOW, &[b'x'; 200])])).unwrap();
                assert_eq!(log.segment_count(), 2);
            }
            log.set_high_watermark(log.log_end_offset());
            let check = |log: &Log, when: &str| {
                let retained = log.retain(NOW, Hold::NONE).unwrap();
                assert!(retained.dropped.is_empty(), "{when}, sealed: {is_sealed}: {retained:?}");
                let found = log.offset_for_timestamp(NOW).unwrap().map(|found| (found.offset, found.timestamp));
                assert_eq!(found, Some((2, NOW)), "{when}, sealed: {is_sealed}");
            };
            check(&log, "appended");
            dir.close().unwrap();
            drop((log, dir));
            forget_time(temp.path(), 0, &[(NOW - 5000, 0)]);
            let dir = open(temp.path(), &config);
            let log = only_log(&dir);
            check(&log, "from an earlier version");
            let later = NOW + 1001;
            // By the clock of the disk, it was all written just now: that counts for nothing once the batches were seen.
            assert!(!log.retain(later, Hold::NONE).unwrap().dropped.is_empty());
        }
    }
}

/// A disk on which a lookup by time begins between a read of a time index and its reader, once.
#[derive(Default)]
struct LookupBetween {
    log: Mutex<Option<Arc<Log>>>,
    looking: Mutex<Option<JoinHandle<Option<i64>>>>,
}

impl FileSystem for LookupBetween {
    fn read_at(&self, file: &File, path: &Path, buffer: &mut [u8], position: u64) -> io::Result<usize> {
        let read = faulty::System.read_at(file, path, buffer, position);
        if path.extension().is_some_and(|extension| extension == "timeindex") {
            let log = self.log.lock().unwrap().take();
            if let Some(log) = log {
                let (done, is_done) = mpsc::channel::<()>();
                let look = move || {
                    let found = log.offset_for_timestamp(NOW).unwrap();
                    drop(done);
                    found.map(|found| found.offset)
                };
                *self.looking.lock().unwrap() = Some(std::thread::spawn(look));
                // It may have to wait for the reader.
                let _ = is_done.recv_timeout(Duration::from_millis(200));
            }
        }
        read
    }
}

#[test]
fn records_of_now_stay_though_a_lookup_completes_the_time_index_while_their_age_is_read() {
    let config = LogConfig { retention_ms: 1000, segment_bytes: 300, index_interval_bytes: 0, ..LogConfig::default() };
    let old = batch_of(Codec::None, &[(NOW - 5000, b"old")]);
    let fresh = batch_of(Codec::None, &[(NOW, b"fresh")]).with_max_timestamp(-1);
    let temp = fast_temp();
    let dir = open(temp.path(), &config);
    let log = create(&dir, &config);
    for batch in [&old, &fresh, &old, &batch_of(Codec::None, &[(NOW, &[b'x'; 200])])] {
        append(&log, batch).unwrap();
    }
    assert_eq!(log.segment_count(), 2);
    log.set_high_watermark(log.log_end_offset());
    dir.close().unwrap();
    drop((log, dir));
    forget_time(temp.path(), 0, &[(NOW - 5000, 0)]);
    let disk = Arc::new(LookupBetween::default());
    let dir = open_with(temp.path(), &config, |options| options.faults = Some(disk.clone()));
    let log = only_log(&dir);
    *disk.log.lock().unwrap() = Some(Arc::clone(&log));
    let retained = log.retain(NOW, Hold::NONE).unwrap();
    let looking = disk.looking.lock().unwrap().take().expect("nobody read the time index");
    assert_eq!(looking.join().unwrap(), Some(1));
    assert!(retained.dropped.is_empty(), "{retained:?}");
}

#[test]
fn a_read_is_never_answered_with_later_records_while_the_front_of_the_log_goes() {
    let temp = fast_temp();
    let (_dir, log) = log_of(temp.path(), &[NOW; 300]);
    let done = std::sync::atomic::AtomicBool::new(false);
    std::thread::scope(|scope| {
        let _done = Done(&done);
        // More of them than processors: some are always held up in the middle of a read.
        for _reader in 0..12 {
            scope.spawn(|| {
                while !done.load(std::sync::atomic::Ordering::SeqCst) {
                    let offset = log.log_start_offset();
                    if let Ok(slice) = log.read(offset, 1000, true, 300) {
                        assert!(slice.first_offset <= offset, "{offset} was asked for, {} came", slice.first_offset);
                    }
                }
            });
        }
        (1..300).for_each(|offset| assert_eq!(log.delete_records_before(offset).unwrap(), offset));
    });
}

/// Has its directory closed just when the first snapshot is about to be written.
#[derive(Default)]
struct Closing {
    dir: OnceLock<Weak<LogDir>>,
    closed: Mutex<Option<JoinHandle<Result<(), StorageError>>>>,
}

impl FileSystem for Closing {
    fn open(&self, path: &Path, mode: OpenMode) -> io::Result<File> {
        let dir = self.dir.get().and_then(Weak::upgrade).filter(|dir| !dir.is_closing());
        if let Some(dir) = dir.filter(|_| path.extension().is_some_and(|extension| extension == "snapshot")) {
            let closing = dir.clone();
            *self.closed.lock().unwrap() = Some(std::thread::spawn(move || closing.close()));
            while !dir.is_closing() {
                std::thread::yield_now();
            }
            (0..1000).for_each(|_| std::thread::yield_now());
        }
        crate::support::faulty::System.open(path, mode)
    }
}

#[test]
fn a_directory_closes_in_order_while_retention_ends_the_last_segment_of_a_log() {
    let (temp, disk) = (fast_temp(), Arc::new(Closing::default()));
    let faults = disk.clone();
    let dir = Arc::new(open_with(temp.path(), &config(), |options| options.faults = Some(faults)));
    let log = create(&dir, &config());
    append(&log, &batch_of(Codec::None, &[(NOW - 5000, b"old")])).unwrap();
    log.set_high_watermark(1);
    disk.dir.set(Arc::downgrade(&dir)).unwrap();
    assert_eq!(log.retain(NOW, Hold::NONE).unwrap().dropped.len(), 1);
    let closed = disk.closed.lock().unwrap().take().unwrap();
    closed.join().unwrap().unwrap();
}

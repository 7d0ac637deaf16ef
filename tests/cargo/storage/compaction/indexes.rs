//! Index files that are made again at the moment when their names become another segment's, or nobody's, or when
//! retention reads them.

use std::fs::File;
use std::io::{self, IoSlice};
use std::os::unix::fs::FileExt;
use std::path::Path;
use std::sync::{Arc, mpsc};
use std::thread::JoinHandle;
use std::time::Duration;

use jackdaw_storage::{FileSystem, Hold, LogDir, Operation};
use parking_lot::Mutex;

use super::*;

/// A disk on which something else begins between the decision to write an offset index and the write, once.
#[derive(Default)]
struct Between {
    act: Mutex<Option<Box<dyn FnOnce() + Send>>>,
    acting: Mutex<Option<JoinHandle<()>>>,
}

impl Between {
    fn begin(&self, act: impl FnOnce() + Send + 'static) {
        *self.act.lock() = Some(Box::new(act));
    }

    fn end(&self) {
        let acting = self.acting.lock().take();
        acting.expect("no index was written").join().unwrap();
    }
}

impl FileSystem for Between {
    fn before(&self, operation: Operation, path: &Path) -> io::Result<()> {
        let is_index = path.extension().is_some_and(|extension| extension == "index");
        let act = if operation == Operation::Write && is_index { self.act.lock().take() } else { None };
        if let Some(act) = act {
            let (tell, told) = mpsc::channel::<()>();
            let acting = std::thread::spawn(move || {
                act();
                drop(tell);
            });
            // It comes to its end, or waits for the write.
            let _ = told.recv_timeout(Duration::from_millis(200));
            *self.acting.lock() = Some(acting);
        }
        Ok(())
    }
}

/// A log of three segments with a record each. The first record is older than the others, and its segment has a corrupt
/// offset index: the first read rebuilds it.
fn without_first_index(temp: &Path, config: &LogConfig, disk: &Arc<Between>) -> (LogDir, Arc<Log>) {
    let one_each = LogConfig { segment_bytes: 100, ..config.clone() };
    let dir = open(temp, &one_each);
    let log = create(&dir, &one_each);
    for (key, time) in [("a", NOW - 5000), ("b", NOW), ("c", NOW)] {
        let mut builder = BatchBuilder::new(Codec::None);
        builder.push(time, Some(key.as_bytes()), Some(b"a value of thirty bytes, or so"), &[]);
        append(&log, &Batch::check(builder.build()).unwrap()).unwrap();
    }
    assert_eq!(log.segment_count(), 3);
    dir.close().unwrap();
    drop((log, dir));
    std::fs::write(&files_with(&partition_path(temp), "index")[0], b"bad").unwrap();
    let dir = open_with(temp, config, |options| options.faults = Some(disk.clone()));
    let log = only_log(&dir);
    log.set_high_watermark(3);
    (dir, log)
}

#[test]
fn records_of_now_stay_though_their_segment_takes_the_place_of_one_whose_index_is_made_again() {
    let config = LogConfig { delete: true, retention_ms: 1000, ..compacted() };
    let (temp, disk) = (fast_temp(), Arc::new(Between::default()));
    let (_dir, log) = without_first_index(temp.path(), &config, &disk);
    log.set_cleaned_offset(1).unwrap(); // no key is learned from the first segment, and its index not asked for
    let same = Arc::clone(&log);
    disk.begin(move || assert_eq!(compact_once(&same, NOW).unwrap().segments_in, 2));
    log.read(0, 1000, true, 3).unwrap();
    disk.end();
    assert_eq!(log.segment_count(), 2);
    let retained = log.retain(NOW, Hold::NONE).unwrap();
    assert!(retained.dropped.is_empty(), "{retained:?}");
}

#[test]
fn a_log_that_is_deleted_while_an_index_is_made_again_takes_no_directory_offline() {
    let (temp, disk) = (fast_temp(), Arc::new(Between::default()));
    let (dir, log) = without_first_index(temp.path(), &compacted(), &disk);
    let dir = Arc::new(dir);
    let (same_dir, same) = (Arc::clone(&dir), Arc::clone(&log));
    disk.begin(move || same_dir.delete(&same).unwrap());
    let _ = log.read(0, 1000, true, 3); // either answer is right
    disk.end();
    assert!(dir.is_online(), "{:?}", dir.checkpoint());
}

/// A disk on which something else begins with the next read of a segment's data. If it writes a time index, the reader
/// goes on when half of that is there, and the rest follows once that half was read.
#[derive(Default)]
struct Halves {
    act: Mutex<Option<Box<dyn FnOnce() + Send>>>,
    acting: Mutex<Option<JoinHandle<()>>>,
    /// Dropped when half of the index is written; the other end of `reading`.
    half: Mutex<Option<(mpsc::Sender<()>, mpsc::Receiver<()>)>>,
    /// Dropped when a time index was read.
    reading: Mutex<Option<mpsc::Sender<()>>>,
}

const LONG_ENOUGH: Duration = Duration::from_millis(200);

fn is_time_index(path: &Path) -> bool {
    path.extension().is_some_and(|extension| extension == "timeindex")
}

impl FileSystem for Halves {
    fn read_at(&self, file: &File, path: &Path, buffer: &mut [u8], position: u64) -> io::Result<usize> {
        if is_time_index(path) {
            let read = file.read_at(buffer, position);
            drop(self.reading.lock().take());
            return read;
        }
        let act = self.act.lock().take();
        if let Some(act) = act {
            let ((half, is_half), (reading, has_read)) = (mpsc::channel(), mpsc::channel());
            *self.half.lock() = Some((half, has_read));
            *self.reading.lock() = Some(reading);
            *self.acting.lock() = Some(std::thread::spawn(act));
            // Half of the index is there, or its writer waits for the reader.
            let _ = is_half.recv_timeout(LONG_ENOUGH);
        }
        file.read_at(buffer, position)
    }

    fn write_at(&self, file: &File, path: &Path, parts: &[IoSlice<'_>], position: u64) -> io::Result<usize> {
        let half = if is_time_index(path) { self.half.lock().take() } else { None };
        let Some((half, has_read)) = half else { return file.write_at(&parts[0], position) };
        let written = file.write_at(&parts[0][..parts[0].len() / 2], position);
        drop(half);
        let _ = has_read.recv_timeout(LONG_ENOUGH);
        written
    }
}

#[test]
fn records_of_now_stay_though_the_time_index_is_made_again_while_retention_reads_it() {
    let (temp, disk) = (fast_temp(), Arc::new(Halves::default()));
    let config = LogConfig { segment_bytes: 20_000, retention_ms: 1000, ..tiny() };
    let dir = open(temp.path(), &config);
    let log = create(&dir, &config);
    // Three to the first segment. All but the first one of them get an entry in the new index.
    for time in [NOW - 9000, NOW - 5000, NOW, NOW] {
        append(&log, &batch_of(Codec::None, &[(time, &[b'v'; 5000][..])])).unwrap();
    }
    assert_eq!(log.segment_count(), 2);
    dir.close().unwrap();
    drop((log, dir));
    std::fs::remove_file(&files_with(&partition_path(temp.path()), "index")[0]).unwrap();
    let dir = open_with(temp.path(), &config, |options| options.faults = Some(disk.clone()));
    let log = only_log(&dir);
    log.set_high_watermark(4);
    let same = Arc::clone(&log);
    *disk.act.lock() = Some(Box::new(move || drop(same.read(0, 1000, true, 4))));
    let retained = log.retain(NOW, Hold::NONE).unwrap();
    let reader = disk.acting.lock().take();
    reader.expect("retention read nothing").join().unwrap();
    assert!(retained.dropped.is_empty(), "{retained:?}");
}

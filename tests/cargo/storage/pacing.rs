//! Bulk IO takes permits and stays within them, and only a heavy topic is held back.

use std::collections::HashMap;
use std::fs::File;
use std::io::{self, IoSlice, Read};
use std::ops::Range;
use std::os::unix::fs::MetadataExt as _;
use std::path::Path;
use std::sync::Arc;

use jackdaw_protocol::records::{Batch, BatchBuilder, Codec};
use jackdaw_storage::{Buffering, CleanerMemory, CompactionHooks, FileSystem, Log, LogConfig, LogDir, Pace, Work};
use parking_lot::Mutex;
use rand::SeedableRng;
use rand::rngs::StdRng;
use rustix::io::Errno;
use uuid::Uuid;

use crate::cache::disk_temp;
use crate::support::faulty::{Faulty, System};
use crate::support::pacer::{BURST_BYTES, PIECE, SmallPacer, WINDOW};
use crate::support::*;

const MIB: u64 = 1 << 20;
const VALUE_BYTES: u64 = 32 << 10;

/// What was done to the data files of segments.
#[derive(Default)]
struct Seen {
    /// By inode.
    dirty: HashMap<u64, u64>,
    in_flight: u64,
    /// The bytes that a sync had to write, or whose writeback exceeded the permits.
    unpaced: u64,
    largest_write: usize,
    removals_without_permit: usize,
    is_full: bool,
}

/// A disk that compares its IO with the permits of its pacer.
#[derive(Default)]
struct Device {
    pacer: Arc<SmallPacer>,
    seen: Mutex<Seen>,
    /// A log that receives a batch after each completed piece, and how many more.
    writer: Mutex<Option<(Arc<Log>, u64)>>,
}

fn is_data(path: &Path) -> bool {
    path.file_name().unwrap().to_string_lossy().contains(".log")
}

impl FileSystem for Device {
    fn write_at(&self, file: &File, path: &Path, parts: &[IoSlice<'_>], position: u64) -> io::Result<usize> {
        let mut seen = self.seen.lock();
        if seen.is_full {
            return Err(Errno::NOSPC.into());
        }
        let written = System.write_at(file, path, parts, position)?;
        if is_data(path) {
            *seen.dirty.entry(file.metadata()?.ino()).or_default() += written as u64;
            seen.largest_write = seen.largest_write.max(written);
        }
        Ok(written)
    }

    fn start_writeback(&self, file: &File, path: &Path, range: Range<u64>) {
        if is_data(path) {
            let (mut seen, len) = (self.seen.lock(), range.end - range.start);
            seen.dirty.entry(file.metadata().unwrap().ino()).and_modify(|dirty| *dirty = dirty.saturating_sub(len));
            seen.in_flight += len;
            seen.unpaced += seen.in_flight.saturating_sub(self.pacer.0.lock().held_bytes);
        }
    }

    fn await_writeback(&self, _: &File, path: &Path, range: Range<u64>) -> io::Result<()> {
        if is_data(path) {
            self.seen.lock().in_flight -= range.end - range.start;
            if let Some((log, left)) = self.writer.lock().as_mut().filter(|(_, left)| *left > 0) {
                *left -= 1;
                fill(log, VALUE_BYTES);
            }
        }
        Ok(())
    }

    fn sync(&self, file: &File, _: &Path) -> io::Result<()> {
        let mut seen = self.seen.lock();
        seen.unpaced += seen.dirty.remove(&file.metadata()?.ino()).unwrap_or(0);
        Ok(())
    }

    fn sync_front(&self, file: &File, _: &Path, len: u64) -> io::Result<()> {
        let metadata = file.metadata()?;
        let mut seen = self.seen.lock();
        let dirty = seen.dirty.remove(&metadata.ino()).unwrap_or(0);
        let left = dirty.min(metadata.len() - len);
        seen.unpaced += dirty - left;
        seen.dirty.insert(metadata.ino(), left);
        Ok(())
    }

    fn remove_file(&self, path: &Path) -> io::Result<()> {
        self.seen.lock().removals_without_permit += usize::from(is_data(path) && self.pacer.0.lock().held == 0);
        System.remove_file(path)
    }

    fn remove_dir_all(&self, path: &Path) -> io::Result<()> {
        self.seen.lock().removals_without_permit += data_files(path).len();
        System.remove_dir_all(path)
    }
}

impl Device {
    fn open(root: &Path, config: &LogConfig) -> (Arc<Device>, LogDir) {
        let device = Arc::new(Device::default());
        let dir = open_with(root, config, |options| options.faults = Some(device.clone()));
        dir.set_pacer(device.pacer.clone());
        (device, dir)
    }

    /// Asserts that `work` had permits for at least `bytes`, that no write lacked one, and that all are returned.
    #[track_caller]
    fn assert_paced(&self, work: Work, bytes: u64) {
        let (seen, admitted) = (self.seen.lock(), self.pacer.bytes_of(work));
        assert!(admitted >= bytes, "{work:?} had permits for {admitted} of {bytes} bytes");
        assert_eq!((seen.unpaced, seen.in_flight, self.pacer.0.lock().held), (0, 0, 0));
    }
}

fn segments_of(bytes: u64) -> LogConfig {
    LogConfig { segment_bytes: bytes as u32, ..LogConfig::default() }
}

/// Appends values of this size in all. Only the first two records have the same key.
fn fill(log: &Log, bytes: u64) {
    for _ in 0..bytes / VALUE_BYTES {
        let mut builder = BatchBuilder::new(Codec::None);
        builder.push(NOW, Some(&log.log_end_offset().max(1).to_be_bytes()), Some(&[7; VALUE_BYTES as usize]), &[]);
        append(log, &Batch::check(builder.build()).unwrap()).unwrap();
    }
}

fn log_of(dir: &LogDir, topic: &str, partition: i32, bytes: u64) -> Arc<Log> {
    let log = dir.create(topic, Uuid::from_u128(7), partition, segments_of(MIB)).unwrap();
    fill(&log, bytes);
    log
}

#[test]
fn flush_writes_rolled_and_active_segments_within_its_permits() {
    let temp = fast_temp();
    let (device, dir) = Device::open(temp.path(), &segments_of(MIB));
    let logs = [0, 1].map(|partition| log_of(&dir, TOPIC, partition, 5 * MIB / 2));
    for (at, flushed) in dir.flush_in_groups(&logs) {
        assert_eq!(flushed.unwrap(), logs[at].log_end_offset());
    }
    device.assert_paced(Work::Flush, 5 * MIB);
}

#[test]
fn checkpointer_writes_within_its_permits_and_is_urgent_only_near_the_backlog_limit() {
    for (bytes, work) in [(BURST_BYTES / 4, Work::Checkpoint), (BURST_BYTES * 3 / 4, Work::Flush)] {
        let temp = fast_temp();
        let (device, dir) = Device::open(temp.path(), &segments_of(MIB));
        let log = log_of(&dir, TOPIC, 0, bytes);
        dir.run_checkpointer().unwrap();
        assert_eq!(log.flushed_offset(), log.log_end_offset());
        device.assert_paced(work, bytes);
    }
}

#[test]
fn sync_leaves_out_what_a_fast_writer_has_appended_during_the_writeback_and_includes_a_little() {
    for appended in [MIB, 0] {
        let (temp, config) = (fast_temp(), LogConfig::default());
        let (device, dir) = Device::open(temp.path(), &config);
        let log = create(&dir, &config);
        fill(&log, 2 * MIB);
        *device.writer.lock() = Some((log.clone(), appended / VALUE_BYTES));
        let written = dir.write_back(vec![log.clone()], || ());
        append(&log, &batch(&["small"])).unwrap();
        let expected = 2 * MIB / VALUE_BYTES + u64::from(appended == 0);
        assert_eq!(dir.flush_written(&written).remove(0).1.unwrap() as u64, expected);
        assert_eq!(log.durable_offset() as u64, expected);
        assert!(device.seen.lock().unpaced < 100);
    }
}

#[test]
fn sync_covers_the_right_records_whatever_has_happened_since_the_writeback() {
    type Change = fn(&Log);
    let changes: [(Change, i64); 4] = [
        (|_| (), 32),
        (|log| _ = log.flush().unwrap(), 48),
        (|log| fill(log, 2 * MIB), 120),
        (|log| log.truncate(20).unwrap(), 28),
    ];
    for (seed, (change, flushed)) in changes.into_iter().enumerate() {
        let (temp, crashed, config) = (fast_temp(), fast_temp(), segments_of(3 * MIB));
        let disk = Arc::new(Faulty::new(temp.path()));
        let dir = open_with(temp.path(), &config, |options| options.faults = Some(disk.clone()));
        dir.set_pacer(Arc::new(SmallPacer::default()));
        let log = create(&dir, &config);
        fill(&log, MIB);
        let written = dir.write_back(vec![log.clone()], || ());
        fill(&log, MIB / 2);
        change(&log);
        fill(&log, MIB / 4);
        assert_eq!((dir.flush_written(&written).remove(0).1.unwrap(), log.flushed_offset()), (flushed, flushed));
        disk.materialize(crashed.path(), &mut StdRng::seed_from_u64(seed as u64));
        assert!(only_log(&open(crashed.path(), &config)).log_end_offset() >= flushed);
    }
}

#[test]
fn writer_that_is_held_back_continues_with_the_writeback_and_not_only_after_the_sync() {
    let temp = fast_temp();
    let (_, dir) = Device::open(temp.path(), &segments_of(MIB));
    let log = log_of(&dir, TOPIC, 0, BURST_BYTES + MIB);
    assert!(log.is_held_back());
    let _written = dir.write_back(vec![log.clone()], || ());
    assert_eq!((log.is_held_back(), log.flushed_offset()), (false, 0));
}

#[test]
fn large_append_is_written_in_parts_that_fit_a_piece() {
    let (temp, config) = (fast_temp(), LogConfig::default());
    let (device, dir) = Device::open(temp.path(), &config);
    let log = create(&dir, &config);
    let expected = [1, 30_000, 7, 50_000].map(|count| (0..count).map(|at| format!("{at:07}")).collect::<String>());
    append(&log, &batch(&[&expected[0]])).unwrap();
    let batches = Vec::from_iter(expected[1..].iter().map(|value| batch(&[value])));
    assert!(append_all(&log, &batches, 0, NOW).iter().all(Result::is_ok));
    assert_eq!(device.seen.lock().largest_write as u64, PIECE);
    assert!(values(&log) == expected);
}

/// A directory on a real disk, with one log whose first segment is rolled, and is not in the page cache.
struct ColdLog {
    log: Arc<Log>,
    device: Arc<Device>,
    _dir: LogDir,
    _temp: tempfile::TempDir,
}

const COLD_BYTES: u64 = 6 * MIB;

impl ColdLog {
    fn new(compact: bool) -> ColdLog {
        let config = LogConfig { compact, min_cleanable_dirty_ratio: 0.0, ..segments_of(COLD_BYTES + VALUE_BYTES) };
        let temp = disk_temp();
        let dir = open(temp.path(), &config);
        fill(&create(&dir, &config), COLD_BYTES + VALUE_BYTES);
        dir.close().unwrap();
        drop(dir);
        let (device, dir) = Device::open(temp.path(), &config);
        let log = only_log(&dir);
        log.set_high_watermark(log.log_end_offset());
        assert_eq!(log.segment_count(), 2);
        let first = File::open(&data_files(log.path())[0]).unwrap();
        rustix::fs::fadvise(&first, 0, None, rustix::fs::Advice::DontNeed).unwrap();
        ColdLog { log, device, _dir: dir, _temp: temp }
    }

    /// Asserts that `read` takes at least `bytes` from the disk, and no more than its permits for `work` allow.
    #[track_caller]
    fn assert_paced_reads(&self, work: Work, bytes: u64, read: impl FnOnce()) {
        let before = bytes_read_from_disk();
        read();
        let (read, admitted) = (bytes_read_from_disk() - before, self.device.pacer.bytes_of(work));
        // The rest is for indexes, the file system's metadata, and this program's own pages.
        assert!((bytes..admitted + MIB / 2).contains(&read), "{work:?} read {read} bytes, with permits for {admitted}");
        self.device.assert_paced(work, 0);
    }
}

/// Includes the readahead that this thread has started.
fn bytes_read_from_disk() -> u64 {
    let counters = std::fs::read_to_string("/proc/thread-self/io").unwrap();
    counters.lines().find_map(|line| line.strip_prefix("read_bytes: ")).unwrap().parse().unwrap()
}

#[test]
fn cold_read_loads_only_what_its_permits_allow_and_a_cached_one_needs_none() {
    let cold = ColdLog::new(false);
    let (log, max_bytes) = (&cold.log, MIB as usize);
    cold.assert_paced_reads(Work::ConsumerRead, MIB, || {
        log.load(10, max_bytes, Work::ConsumerRead);
        log.read(10, max_bytes, true, i64::MAX).unwrap().populate();
    });
    assert!(cold.device.pacer.bytes_of(Work::ConsumerRead) < 2 * MIB);
    log.load(10, max_bytes, Work::ReplicaRead);
    assert_eq!(cold.device.pacer.bytes_of(Work::ReplicaRead), 0);
}

#[test]
fn replay_is_read_ahead_within_its_permits_and_a_single_read_is_not() {
    let cold = ColdLog::new(false);
    let max_bytes = MIB as usize / 4;
    let read = |offset| {
        cold.log.load(offset, max_bytes, Work::ConsumerRead);
        cold.log.read_ahead(offset, max_bytes, Work::ConsumerRead);
    };
    read(80);
    assert!(cold.device.pacer.bytes_of(Work::ConsumerRead) < MIB / 2);
    cold.assert_paced_reads(Work::ConsumerRead, 2 * MIB, || read(88));
    assert!(!cold.log.probably_cold(130, max_bytes));
    assert!(cold.log.probably_cold(180, max_bytes));
}

#[test]
fn upload_reads_within_its_permits() {
    let cold = ColdLog::new(false);
    cold.assert_paced_reads(Work::Upload, COLD_BYTES - PIECE, || {
        let mut upload = cold.log.next_upload(0).unwrap().unwrap();
        let mut part = vec![0; WINDOW as usize];
        while upload.read(&mut part).unwrap() > 0 {}
    });
}

#[test]
fn compaction_reads_and_writes_within_its_permits() {
    struct Unthrottled;
    impl CompactionHooks for Unthrottled {
        fn throttle(&mut self, _: u64) -> Pace {
            Pace::Go
        }
    }
    let cold = ColdLog::new(true);
    let (dirty, mut written) = (cold.log.compaction_candidate(NOW, None).unwrap().unwrap(), 0);
    cold.assert_paced_reads(Work::Compaction, COLD_BYTES - PIECE, || {
        let mut memory = CleanerMemory::new(1 << 20, 0.9, 512 << 10);
        written = cold.log.compact(&dirty, None, &mut memory, &mut Unthrottled, NOW).unwrap().bytes_out;
    });
    assert!((COLD_BYTES - PIECE..COLD_BYTES).contains(&written), "{written}");
    cold.device.assert_paced(Work::Compaction, written + COLD_BYTES - MIB / 2);
}

#[test]
fn move_reads_and_writes_within_the_permits_of_each_device() {
    let (cold, temp) = (ColdLog::new(false), fast_temp());
    let (target, dir) = Device::open(temp.path(), &LogConfig::default());
    let future = dir.begin_move(&cold.log).unwrap();
    cold.assert_paced_reads(Work::Move, COLD_BYTES - PIECE, || {
        while future.lag() > 0 {
            future.copy(MIB as usize).unwrap();
        }
    });
    future.sync().unwrap();
    target.assert_paced(Work::Move, COLD_BYTES);
}

/// A directory with three deleted segments, and a deleted log of four.
fn with_deleted_files(root: &Path) -> (Arc<Device>, LogDir, Arc<Log>) {
    let (device, dir) = Device::open(root, &segments_of(MIB));
    let [kept, deleted] = [0, 1].map(|partition| log_of(&dir, TOPIC, partition, 3 * MIB));
    kept.set_high_watermark(kept.log_end_offset());
    kept.delete_records_before(kept.log_end_offset() - 1).unwrap();
    dir.delete(&deleted).unwrap();
    (device, dir, kept)
}

#[test]
fn deletion_takes_a_permit_for_each_segment() {
    let temp = fast_temp();
    let (device, dir, _) = with_deleted_files(temp.path());
    assert_eq!(dir.purge_all(), 4);
    assert!(device.pacer.bytes_of(Work::Deletion) >= 7);
    assert_eq!(device.seen.lock().removals_without_permit, 0);
}

#[test]
fn deletion_takes_no_permit_while_the_disk_is_full() {
    let temp = fast_temp();
    let (device, dir, log) = with_deleted_files(temp.path());
    device.seen.lock().is_full = true;
    append(&log, &batch(&["rejected"])).unwrap_err();
    dir.purge_all();
    assert_eq!((device.pacer.bytes_of(Work::Deletion), device.seen.lock().removals_without_permit), (0, 7));
}

#[test]
fn only_the_heavy_topic_is_held_back_until_it_is_flushed_or_deleted() {
    let releases: [fn(&LogDir, &Arc<Log>); 3] = [
        |_, log| _ = log.flush().unwrap(),
        |dir, _| _ = dir.run_checkpointer().unwrap(),
        |dir, log| dir.delete(log).unwrap(),
    ];
    for release in releases {
        let temp = fast_temp();
        let (device, dir) = Device::open(temp.path(), &segments_of(MIB));
        let logs = [("import", 0, BURST_BYTES - MIB), ("import", 1, WINDOW), ("import", 2, 0), (TOPIC, 0, MIB / 2)]
            .map(|(topic, partition, bytes)| log_of(&dir, topic, partition, bytes));
        let held_back = || logs.each_ref().map(|log| log.is_held_back());
        assert_eq!(held_back(), [false; 4], "a burst goes to memory");
        fill(&logs[0], MIB);
        assert_eq!((held_back(), device.pacer.0.lock().resumes), ([true, true, false, false], 0));
        release(&dir, &logs[0]);
        assert_eq!(held_back(), [false; 4]);
        assert!(device.pacer.0.lock().resumes > 0);
    }
}

#[test]
fn records_that_a_follower_is_about_to_sync_hold_back_no_producer() {
    for (buffering, is_held_back) in [(Buffering::Deferred, false), (Buffering::Off, true)] {
        let temp = fast_temp();
        let (_, dir) = Device::open(temp.path(), &segments_of(MIB));
        let leading = log_of(&dir, TOPIC, 0, MIB);
        let following = log_of(&dir, TOPIC, 1, 0);
        for offset in 0..BURST_BYTES / VALUE_BYTES {
            let mut builder = BatchBuilder::new(Codec::None).base_offset(offset as i64).leader_epoch(0);
            builder.push(NOW, None, Some(&[7; VALUE_BYTES as usize]), &[]);
            following.append_as_follower(0, &[Batch::check(builder.build()).unwrap()], buffering, NOW).unwrap();
        }
        assert_eq!(leading.is_held_back(), is_held_back);
    }
}

//! The data file of a large new segment: when it is synced, and what a failed write or sync leaves behind.

use std::fs::File;
use std::io::{self, IoSlice};
use std::ops::Range;
use std::path::Path;
use std::sync::Arc;

use jackdaw_storage::{FileSystem, LogDir};
use parking_lot::Mutex;

use super::*;
use crate::support::faulty::System;
use crate::support::pacer::SmallPacer;

const MIB: u64 = 1 << 20;

/// What was done to the data of the new segment.
#[derive(Default)]
struct Seen {
    written: u64,
    /// What had been written when the last sync began that has ended.
    synced: u64,
    written_back: u64,
    most_dirty: u64,
    syncs: usize,
    /// Of the moment at which it was given up for whole.
    synced_at_rename: Option<u64>,
}

#[derive(Clone, Copy, Debug, PartialEq)]
enum Trouble {
    /// The write of this byte finds no room. The next one does.
    NoRoomAt(u64),
    /// The first sync fails. The next one does not: the kernel tells once.
    FailedSync,
    /// The wait for the first piece of writeback fails, and no sync reports that again.
    FailedWriteback,
    None,
}

struct Watched {
    trouble: Trouble,
    seen: Mutex<Seen>,
}

fn is_new_data(path: &Path) -> bool {
    path.to_string_lossy().ends_with(".log.cleaned")
}

impl FileSystem for Watched {
    fn write_at(&self, file: &File, path: &Path, parts: &[IoSlice<'_>], position: u64) -> io::Result<usize> {
        if !is_new_data(path) {
            return System.write_at(file, path, parts, position);
        }
        let bytes = position..position + parts.iter().map(|part| part.len() as u64).sum::<u64>();
        let mut seen = self.seen.lock();
        if matches!(self.trouble, Trouble::NoRoomAt(byte) if bytes.contains(&byte)) {
            return Err(rustix::io::Errno::NOSPC.into());
        }
        let written = System.write_at(file, path, parts, position)?;
        seen.written += written as u64;
        seen.most_dirty = seen.most_dirty.max(seen.written - seen.written_back);
        Ok(written)
    }

    fn await_writeback(&self, _: &File, path: &Path, range: Range<u64>) -> io::Result<()> {
        if !is_new_data(path) {
            return Ok(());
        }
        if range.start == 0 && self.trouble == Trouble::FailedWriteback {
            return Err(rustix::io::Errno::IO.into());
        }
        self.seen.lock().written_back += range.end - range.start;
        Ok(())
    }

    fn sync(&self, _: &File, path: &Path) -> io::Result<()> {
        if !is_new_data(path) {
            return Ok(());
        }
        let mut seen = self.seen.lock();
        seen.syncs += 1;
        if seen.syncs == 1 && self.trouble == Trouble::FailedSync {
            return Err(rustix::io::Errno::IO.into());
        }
        seen.synced = seen.written;
        Ok(())
    }

    fn rename(&self, from: &Path, to: &Path) -> io::Result<()> {
        if is_new_data(from) {
            let mut seen = self.seen.lock();
            seen.synced_at_rename = Some(seen.synced);
        }
        System.rename(from, to)
    }
}

/// A log with one sealed segment, of which the first batch goes and `kept` stays.
struct Case {
    log: Arc<Log>,
    dir: LogDir,
    disk: Arc<Watched>,
    before: bytes::Bytes,
    kept: bytes::Bytes,
    temp: tempfile::TempDir,
}

impl Case {
    /// With batches of 64 KiB, two to a buffer and one left for the last write; `trouble` is told how many bytes stay.
    fn new(mib: u64, trouble: impl Fn(u64) -> Trouble) -> Case {
        let value = "v".repeat(64 << 10);
        let batch = |i: u64| keyed(Codec::None, &[(&format!("{i:04}"), Some(&value))]);
        let (size, count) = (batch(0).bytes().len(), mib * 16 + 1);
        let (trouble, seen) = (trouble(count * size as u64), Mutex::default());
        let (temp, disk) = (fast_temp(), Arc::new(Watched { trouble, seen }));
        let config = LogConfig { segment_bytes: (count as u32 + 1) * size as u32, ..compacted() };
        let dir = open_with(temp.path(), &config, |options| options.faults = Some(disk.clone()));
        dir.set_pacer(Arc::new(SmallPacer::default()));
        let log = create(&dir, &config);
        for i in [0].into_iter().chain(0..=count) {
            append(&log, &batch(i)).unwrap();
        }
        log.set_high_watermark(i64::MAX);
        assert_eq!(log.segment_count(), 2);
        let before = bytes_of(&data_files(&partition_path(temp.path()))[0]);
        Case { log, dir, disk, kept: before.slice(size..), before, temp }
    }

    fn compact(&self, hooks: &mut dyn CompactionHooks) -> Result<Compacted, CompactError> {
        let dirty = self.log.compaction_candidate(NOW, None).unwrap().unwrap();
        self.log.compact(&dirty, None, &mut CleanerMemory::new(1 << 20, 0.9, 512 << 10), hooks, NOW)
    }

    fn holds(&self, bytes: &[u8]) -> bool {
        bytes_of(&data_files(&partition_path(self.temp.path()))[0]) == bytes
    }

    fn has_leftovers(&self) -> bool {
        !files_with(&partition_path(self.temp.path()), "cleaned").is_empty()
    }
}

#[test]
fn a_segment_is_swapped_in_only_after_a_sync_that_began_when_its_last_write_had_ended() {
    let case = Case::new(6, |_| Trouble::None);
    case.compact(&mut Free).unwrap();
    let seen = case.disk.seen.lock();
    assert_eq!(seen.synced_at_rename, Some(case.kept.len() as u64));
    assert!(case.holds(&case.kept));
}

#[test]
fn dirty_bytes_are_bounded() {
    let case = Case::new(12, |_| Trouble::None);
    case.compact(&mut Free).unwrap();
    let seen = case.disk.seen.lock();
    assert!(seen.most_dirty < 5 * MIB, "{}", seen.most_dirty);
    assert!(case.holds(&case.kept));
}

#[test]
fn a_write_that_finds_no_room_ends_the_round_though_the_later_ones_would_fit() {
    let places: [fn(u64) -> u64; 3] = [|_| 0, |kept| kept / 2, |kept| kept - 1];
    for place in places {
        let case = Case::new(3, |kept| Trouble::NoRoomAt(place(kept)));
        let error = case.compact(&mut Free).unwrap_err();
        assert!(matches!(error, CompactError::Storage(_)), "{error}");
        assert!(case.holds(&case.before) && !case.has_leftovers() && case.dir.is_online());
    }
}

#[test]
fn a_failed_sync_or_writeback_takes_the_directory_offline_and_replaces_nothing() {
    // The first writeback is the final one of the smaller file, and an intermediate one of the larger.
    for (mib, trouble) in [(6, Trouble::FailedSync), (3, Trouble::FailedWriteback), (6, Trouble::FailedWriteback)] {
        let case = Case::new(mib, |_| trouble);
        assert!(case.compact(&mut Free).is_err());
        assert!(case.holds(&case.before) && !case.dir.is_online());
    }
}

#[test]
fn an_interrupted_compaction_removes_its_partly_written_file() {
    struct StopHalfway<'a>(&'a Watched);
    impl CompactionHooks for StopHalfway<'_> {
        fn throttle(&mut self, _: u64) -> Pace {
            if self.0.seen.lock().written > 3 * MIB / 2 { Pace::Stop } else { Pace::Go }
        }
    }
    let case = Case::new(3, |_| Trouble::None);
    assert!(matches!(case.compact(&mut StopHalfway(&case.disk)), Err(CompactError::Interrupted)));
    assert!(case.holds(&case.before) && !case.has_leftovers());
}

#[test]
fn the_throttle_hears_of_the_batch_that_fills_a_buffer_too() {
    struct Count(u64);
    impl CompactionHooks for Count {
        fn throttle(&mut self, bytes: u64) -> Pace {
            self.0 += bytes;
            Pace::Go
        }
    }
    let (case, mut told) = (Case::new(3, |_| Trouble::None), Count(0));
    let done = case.compact(&mut told).unwrap();
    let all = done.map_bytes + done.bytes_in + done.bytes_out;
    assert!((all - (128 << 10)..=all).contains(&told.0), "{} of {all}", told.0);
}

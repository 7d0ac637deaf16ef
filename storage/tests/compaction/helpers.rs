//! New segments that are large enough for the threads that write and sync them beside the compaction.

use std::fs::File;
use std::io::{self, IoSlice};
use std::path::Path;
use std::sync::Arc;
use std::thread::ThreadId;
use std::time::Duration;

use jackdaw_storage::{FileSystem, LogDir};
use parking_lot::{Condvar, Mutex};

use super::*;
use crate::support::faulty::System;

const MIB: u64 = 1 << 20;
/// Long enough for a compaction that does not wait for a held call to show that.
const HELD: Duration = Duration::from_millis(200);

/// What was done to the data of the new segment.
#[derive(Default)]
struct Seen {
    written: u64,
    /// What had been written when the last sync began that has ended.
    synced: u64,
    most_unsynced: u64,
    syncs: usize,
    written_during_first_sync: u64,
    /// Writes that have begun and not ended.
    writing: usize,
    writers: Vec<ThreadId>,
    /// Of the moment at which it was given up for whole.
    synced_at_rename: Option<u64>,
}

#[derive(Clone, Copy, Debug, PartialEq)]
enum Trouble {
    /// The write of this byte finds no room. The next one does.
    NoRoomAt(u64),
    /// The write of this byte takes long.
    SlowAt(u64),
    /// The first sync fails. The next one does not: the kernel tells once.
    FailedSync,
    /// The first sync lasts until the writes stand still.
    SlowSync,
}

struct Watched {
    trouble: Trouble,
    seen: Mutex<Seen>,
    changed: Condvar,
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
        match self.trouble {
            Trouble::NoRoomAt(byte) if bytes.contains(&byte) => return Err(rustix::io::Errno::NOSPC.into()),
            Trouble::SlowAt(byte) if bytes.contains(&byte) => {
                seen.writing += 1;
                self.changed.notify_all();
                self.changed.wait_while_for(&mut seen, |seen| seen.synced_at_rename.is_none(), HELD);
                seen.writing -= 1;
            }
            _ => {}
        }
        let written = System.write_at(file, path, parts, position)?;
        seen.written += written as u64;
        seen.most_unsynced = seen.most_unsynced.max(seen.written - seen.synced);
        seen.writers.push(std::thread::current().id());
        self.changed.notify_all();
        Ok(written)
    }

    fn sync(&self, _: &File, path: &Path) -> io::Result<()> {
        if !is_new_data(path) {
            return Ok(());
        }
        let mut seen = self.seen.lock();
        let covered = seen.written;
        seen.syncs += 1;
        if seen.syncs == 1 && self.trouble == Trouble::FailedSync {
            return Err(rustix::io::Errno::IO.into());
        }
        if seen.syncs == 1 && self.trouble == Trouble::SlowSync {
            self.changed.wait_while_for(&mut seen, |seen| seen.written < 32 * MIB, Duration::from_secs(20));
            while !self.changed.wait_for(&mut seen, HELD).timed_out() {}
            seen.written_during_first_sync = seen.written - covered;
        }
        seen.synced = seen.synced.max(covered);
        Ok(())
    }

    fn rename(&self, from: &Path, to: &Path) -> io::Result<()> {
        if is_new_data(from) {
            let mut seen = self.seen.lock();
            seen.synced_at_rename = Some(seen.synced);
            self.changed.notify_all();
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
        let (trouble, seen, changed) = (trouble(count * size as u64), Mutex::default(), Condvar::new());
        let (temp, disk) = (fast_temp(), Arc::new(Watched { trouble, seen, changed }));
        let config = LogConfig { segment_bytes: (count as u32 + 1) * size as u32, ..compacted() };
        let dir = open_with(temp.path(), &config, |options| options.faults = Some(disk.clone()));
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
        let dirty = self.log.compaction_candidate(NOW).unwrap().unwrap();
        self.log.compact(&dirty, &mut CleanerMemory::new(1 << 20, 0.9, 512 << 10), hooks, NOW)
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
    let case = Case::new(6, |kept| Trouble::SlowAt(kept - 1));
    case.compact(&mut Free).unwrap();
    let seen = case.disk.seen.lock();
    assert_ne!(seen.writers.last(), Some(&std::thread::current().id()));
    assert_eq!(seen.synced_at_rename, Some(case.kept.len() as u64));
    assert!(case.holds(&case.kept));
}

#[test]
fn writing_goes_on_during_a_sync_but_not_without_bound() {
    let case = Case::new(36, |_| Trouble::SlowSync);
    case.compact(&mut Free).unwrap();
    let seen = case.disk.seen.lock();
    assert!(seen.written_during_first_sync > 0);
    assert!(seen.most_unsynced < 33 * MIB, "{}", seen.most_unsynced);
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
fn a_sync_that_fails_beside_the_round_takes_the_directory_offline_and_replaces_nothing() {
    let case = Case::new(6, |_| Trouble::FailedSync);
    assert!(case.compact(&mut Free).is_err());
    assert!(case.holds(&case.before) && !case.dir.is_online());
}

#[test]
fn a_round_that_gives_up_waits_for_the_write_that_is_under_way() {
    /// Stops as soon as a write is held.
    struct StopWhileWriting<'a>(&'a Watched);
    impl CompactionHooks for StopWhileWriting<'_> {
        fn throttle(&mut self, _: u64) -> Pace {
            let mut seen = self.0.seen.lock();
            if seen.written > MIB {
                self.0.changed.wait_while_for(&mut seen, |seen| seen.writing == 0, HELD / 10);
            }
            if seen.writing > 0 || seen.written > 2 * MIB { Pace::Stop } else { Pace::Go }
        }
    }
    let case = Case::new(3, |_| Trouble::SlowAt(3 * MIB / 2));
    assert!(matches!(case.compact(&mut StopWhileWriting(&case.disk)), Err(CompactError::Interrupted)));
    assert_eq!(case.disk.seen.lock().writing, 0);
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
    let (case, mut told) = (Case::new(3, |_| Trouble::SlowAt(u64::MAX)), Count(0));
    let done = case.compact(&mut told).unwrap();
    let all = done.map_bytes + done.bytes_in + done.bytes_out;
    assert!((all - (128 << 10)..=all).contains(&told.0), "{} of {all}", told.0);
}

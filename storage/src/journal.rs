//! The journal of a log directory: one sync makes small appends to many logs durable.
//!
//! A frame has the new bytes of all waiting logs, each with its segment and position. Its sync overwrites existing blocks of one
//! file. The segments are written and synced later, many appends at once, and then the file is *emptied*. Two files alternate,
//! so that frames continue meanwhile. After a crash, startup writes the bytes to their segments (`replay`), which are then as if
//! each had been synced.
//!
//! That is correct only as long as the segment of that name is the one that they belong to. So a log *leaves* the journal
//! before it is truncated or compacted, and before another log takes its name: the files with its frames are emptied.
//!
//! The files are created at their first use, grow just ahead of their frames, and are removed by a clean shutdown. Without space
//! in them, each log is synced by itself.

mod file;
mod frame;
pub mod fuzzing;
mod orphans;
mod policy;
mod replay;
mod restored;
mod scan;

use std::collections::HashMap;
use std::path::PathBuf;
use std::sync::Arc;
use std::sync::atomic::{AtomicBool, AtomicU64, AtomicUsize, Ordering};
use std::time::Duration;

use parking_lot::{Mutex, MutexGuard};
use uuid::Uuid;

use crate::disk::{Disk, unless_full};
use crate::error::StorageError;

use file::JournalFile;
use frame::{BLOCK, FRAME_HEAD, encode_head};
pub(crate) use frame::{Frame, Place};
use policy::Load;
pub(crate) use policy::{TailSize, Urgency, is_worth_journaling};
pub(crate) use replay::replay;
pub use scan::JournalFlaw;
pub(crate) use scan::{Scanned, scan};

/// The names of the files.
#[doc(hidden)]
pub const JOURNAL_FILES: [&str; 2] = ["journal-a", "journal-b"];
/// An empty file of such a name exists while that journal file may hold frames, so that startup can tell a deleted journal
/// from one that was never created.
pub(crate) const JOURNAL_MARKS: [&str; 2] = [".has-journal-a", ".has-journal-b"];
/// The names under which replay keeps a file with a corrupt frame.
pub(crate) const CORRUPT_JOURNALS: [&str; 2] = ["journal-a.corrupt", "journal-b.corrupt"];
/// The names under which replay keeps a file with a frame that may only be torn by a crash.
pub(crate) const TORN_JOURNALS: [&str; 2] = ["journal-a.torn", "journal-b.torn"];

/// A file grows by this many zeros. Only the sync of such a step changes the file system's metadata.
const GROWTH_STEP: u64 = 256 << 10;
/// A file takes no more than this share of the space that is free.
const SPACE_SHARE: u64 = 64;
/// The largest frame.
const FRAME_MAX: u64 = 4 << 20;
/// A file takes frames for this many periods of 2 s. Its logs are then flushed before their pages are 30 s old, when Linux
/// would write them all in one burst.
const PERIODS_MAX: u32 = 8;
/// How often a caller that waits for a paced emptying checks whether it is still patient.
const PATIENCE_CHECK: Duration = Duration::from_millis(10);

/// Topic and partition.
pub(crate) type Key = (Arc<str>, i32);
/// Syncs these logs by their own files, those that are still there.
pub(crate) type SyncLogs<'a> = &'a dyn Fn(&[Key]) -> Result<(), StorageError>;

/// The most that one frame may have.
pub(crate) struct Room {
    /// Of entries.
    pub(crate) bytes: usize,
    pub(crate) logs: usize,
}

/// One of the two files, and what is in it.
#[derive(Default)]
struct Half {
    /// `None` until it is made, and where the disk had no room for it.
    file: Option<Arc<JournalFile>>,
    len: u64,
    /// The length that it may grow to.
    limit: u64,
    salt: u64,
    /// Where the next frame begins.
    position: u64,
    /// The logs of which it may hold something, each with the base offset of the first such segment.
    logs: HashMap<Key, i64>,
    /// The period of its first frame.
    first_period: Option<u32>,
    /// It takes no frames before it is emptied.
    is_closed: bool,
}

impl Half {
    fn is_open(&self) -> bool {
        self.file.is_some() && !self.is_closed
    }

    /// Whether a start might find a file.
    fn has_traces(&self) -> bool {
        self.file.is_some() || !self.logs.is_empty()
    }

    /// Writes a frame, and returns the number of the last write.
    fn append(&mut self, disk: &Disk, file: &JournalFile, frame: &[u8]) -> Result<u64, StorageError> {
        self.first_period.get_or_insert_with(|| disk.period.load(Ordering::Relaxed));
        let start = self.position;
        self.position += frame.len() as u64;
        let mut write = file.write(disk, frame, start)?;
        if self.position > self.len {
            let len = self.position.next_multiple_of(GROWTH_STEP).min(self.limit);
            write = file.write_zeros(disk, self.position..len)?;
            self.len = len;
        }
        Ok(write)
    }
}

#[derive(Default)]
struct State {
    halves: [Half; 2],
    /// Which of them takes frames.
    current: usize,
    /// A frame came since [`Journal::is_idle`] was asked.
    is_used: bool,
}

pub(crate) struct Journal {
    /// Of each file; less than two blocks where there is to be no journal.
    max_len: u64,
    /// In each file: a log keeps a descriptor until it is synced.
    max_logs: usize,
    /// Held while a frame is written, not while it is synced.
    state: Mutex<State>,
    /// Held while files are made, emptied or removed.
    tending: Mutex<()>,
    /// The callers that cannot wait for a paced emptying.
    waiting: AtomicUsize,
    frames: AtomicU64,
    untended: AtomicBool,
    pub(crate) load: Load,
}

impl Journal {
    /// One without files yet, whose files take at most `max_bytes` together, and speak of at most `max_logs`.
    pub(crate) fn new(max_bytes: u64, max_logs: usize) -> Journal {
        Journal {
            max_len: whole_blocks(max_bytes / 2),
            max_logs: (max_logs / 2).max(1),
            state: Mutex::default(),
            tending: Mutex::new(()),
            waiting: AtomicUsize::new(0),
            frames: AtomicU64::new(0),
            untended: AtomicBool::new(false),
            load: Load::default(),
        }
    }

    /// What a frame may have now. Asks for the files that are missing.
    pub(crate) fn room(&self) -> Room {
        let state = self.state.lock();
        if self.max_len > BLOCK as u64 && !state.halves.iter().all(Half::is_open) {
            self.untended.store(true, Ordering::Release);
        }
        let len = state.halves.iter().filter(|half| half.is_open()).map(|half| half.limit).min();
        let bytes = len.map_or(0, |len| (len - BLOCK as u64).min(FRAME_MAX) as usize - FRAME_HEAD);
        Room { bytes, logs: self.max_logs }
    }

    /// Brings a frame with entries of these logs and base offsets to the disk; `false` if there is no room for it.
    pub(crate) fn commit(&self, disk: &Disk, frame: Frame, logs: &[(Key, i64)]) -> Result<bool, StorageError> {
        let mut frame = frame.finish();
        let mut state = self.state.lock();
        let Some(half) = self.half_for(&mut state, frame.len() as u64, logs) else { return Ok(false) };
        let Some(file) = half.file.clone() else { return Ok(false) };
        // Before the write: one that fails may leave the whole frame.
        for (key, base) in logs {
            half.logs.entry(key.clone()).or_insert(*base);
        }
        let written = half.append(disk, &file, frame.salted(half.salt));
        // Replay would report the gap as corruption.
        half.is_closed = written.is_err();
        drop(state);
        match written {
            Ok(write) => file.sync(disk, write).map(|()| true),
            // Some file systems need new blocks for each write.
            Err(error) if error.is_full_disk() => Ok(false),
            Err(error) => Err(error),
        }
    }

    /// The half that takes such a frame. One that does not is closed, and the other one has its turn.
    fn half_for<'a>(&self, state: &'a mut State, len: u64, logs: &[(Key, i64)]) -> Option<&'a mut Half> {
        state.is_used = true;
        for at in [state.current, 1 - state.current] {
            let half = &mut state.halves[at];
            if !half.is_open() {
                continue;
            }
            let is_full = half.position + len > half.limit;
            let new_logs = || logs.iter().filter(|(key, _)| !half.logs.contains_key(key)).count();
            let is_crowded =
                half.logs.len() + logs.len() > self.max_logs && half.logs.len() + new_logs() > self.max_logs;
            if !is_full && !is_crowded {
                state.current = at;
                self.frames.fetch_add(1, Ordering::Relaxed);
                return Some(&mut state.halves[at]);
            }
            half.is_closed = true;
            self.untended.store(true, Ordering::Release);
        }
        None
    }

    /// Whether [`Journal::tend`] has something to do; `true` once for each reason.
    pub(crate) fn needs_tending(&self) -> bool {
        self.untended.load(Ordering::Relaxed) && self.untended.swap(false, Ordering::AcqRel)
    }

    /// Whether it holds something, and nothing has come since the last call.
    pub(crate) fn is_idle(&self) -> bool {
        let mut state = self.state.lock();
        !std::mem::take(&mut state.is_used) && state.halves.iter().any(|half| !half.logs.is_empty())
    }

    /// Whether a file has taken frames for long enough.
    pub(crate) fn is_old(&self, period: u32) -> bool {
        let is_old = |first: u32| period.wrapping_sub(first) >= PERIODS_MAX;
        self.state.lock().halves.iter().any(|half| half.is_open() && half.first_period.is_some_and(is_old))
    }

    /// The number of frames so far.
    pub(crate) fn frames(&self) -> u64 {
        self.frames.load(Ordering::Relaxed)
    }

    /// Whether it holds no frame.
    pub(crate) fn is_empty(&self) -> bool {
        self.state.lock().halves.iter().all(|half| half.logs.is_empty())
    }

    /// The urgency of emptying a file, of whose `count` logs `done` are flushed.
    pub(crate) fn urgency(&self, done: usize, count: usize) -> Urgency {
        // The same logs will crowd the other file at once.
        let is_crowded = count >= self.max_logs - self.max_logs / 8;
        match self.state.lock().halves.iter().find(|half| half.is_open()) {
            Some(other) if !is_crowded && self.waiting.load(Ordering::Relaxed) == 0 => {
                Urgency::of_emptying(done as f64 / count as f64, other.position as f64 / other.limit as f64)
            }
            _ => Urgency::Awaited,
        }
    }

    /// No emptying is paced from now on.
    pub(crate) fn stop_pacing(&self) {
        self.waiting.fetch_add(1, Ordering::Relaxed);
    }

    /// Closes the file that has frames, unless the other one is still being emptied. [`Journal::tend`] then empties it.
    pub(crate) fn rotate(&self) {
        let [a, b] = &mut self.state.lock().halves;
        match (a.logs.is_empty(), b.logs.is_empty()) {
            (true, true) => return,
            (false, true) => a.is_closed = true,
            (true, false) => b.is_closed = true,
            (false, false) => {}
        }
        self.untended.store(true, Ordering::Release);
    }

    /// Makes the files that are missing, and empties those that take no more frames.
    pub(crate) fn tend(&self, disk: &Disk, sync_logs: SyncLogs<'_>) -> Result<(), StorageError> {
        self.empty_where(disk, sync_logs, &|| false, |half| !half.is_open())
    }

    /// Empties the files that hold anything.
    pub(crate) fn empty(&self, disk: &Disk, sync_logs: SyncLogs<'_>) -> Result<(), StorageError> {
        self.empty_where(disk, sync_logs, &|| true, |half| !half.logs.is_empty())
    }

    /// Empties the files that hold a segment of this log that begins below the offset. Costs nothing if none does.
    pub(crate) fn leave(
        &self,
        disk: &Disk,
        sync_logs: SyncLogs<'_>,
        (log, below): (&Key, i64),
        is_awaited: &dyn Fn() -> bool,
    ) -> Result<(), StorageError> {
        self.empty_where(disk, sync_logs, is_awaited, |half| half.logs.get(log).is_some_and(|base| *base < below))
    }

    /// Syncs what they hold, and removes the files. None is made while the directory is being closed.
    pub(crate) fn close(&self, disk: &Disk, sync_logs: SyncLogs<'_>) -> Result<(), StorageError> {
        // A file that is being made is there afterwards.
        drop(self.lock_tending(&|| true));
        self.empty_where(disk, sync_logs, &|| true, Half::has_traces)
    }

    /// Waits for an emptying in progress, which keeps its pace until `is_awaited`.
    fn lock_tending(&self, is_awaited: &dyn Fn() -> bool) -> MutexGuard<'_, ()> {
        while !is_awaited() {
            if let Some(tending) = self.tending.try_lock_for(PATIENCE_CHECK) {
                return tending;
            }
        }
        self.waiting.fetch_add(1, Ordering::Relaxed);
        let tending = self.tending.lock();
        self.waiting.fetch_sub(1, Ordering::Relaxed);
        tending
    }

    fn empty_where(
        &self,
        disk: &Disk,
        sync_logs: SyncLogs<'_>,
        is_awaited: &dyn Fn() -> bool,
        is_meant: impl Fn(&Half) -> bool,
    ) -> Result<(), StorageError> {
        if !self.state.lock().halves.iter().any(&is_meant) {
            return Ok(());
        }
        let _tending = self.lock_tending(is_awaited);
        // The current one last: the other one is ready for its frames by then.
        let current = self.state.lock().current;
        [1 - current, current].into_iter().try_for_each(|at| {
            let state = self.state.lock();
            if is_meant(&state.halves[at]) { self.renew(disk, sync_logs, state, at) } else { Ok(()) }
        })
    }

    /// Syncs the logs of one half, and lets it begin again. After an error it stays closed, with all it holds.
    fn renew(
        &self,
        disk: &Disk,
        sync_logs: SyncLogs<'_>,
        mut state: MutexGuard<'_, State>,
        at: usize,
    ) -> Result<(), StorageError> {
        let half = &mut state.halves[at];
        half.is_closed = true;
        let (len, logs) = (half.len, Vec::from_iter(half.logs.keys().cloned()));
        drop(state);
        sync_logs(&logs)?;
        let (_, usable) = disk.total_and_usable()?;
        let limit = self.max_len.min(whole_blocks(usable / SPACE_SHARE)).max(len);
        let is_wanted = limit > BLOCK as u64 && !disk.is_full() && disk.check_open().is_ok();
        if is_wanted && unless_full(self.begin(disk, at, len, limit))? { Ok(()) } else { self.remove(disk, at) }
    }

    /// Gives a file of `len` bytes, none if it is new, another salt, on the disk.
    fn begin(&self, disk: &Disk, at: usize, len: u64, limit: u64) -> Result<(), StorageError> {
        let there = self.state.lock().halves[at].file.clone();
        let file = there.map_or_else(|| JournalFile::create(disk, &path(disk, at)).map(Arc::new), Ok)?;
        self.state.lock().halves[at].file = Some(Arc::clone(&file));
        let salt = Uuid::new_v4().as_u64_pair().1;
        file.sync(disk, file.write(disk, &encode_head(salt), 0)?)?;
        let new_len = if len == 0 { GROWTH_STEP.min(limit) } else { len };
        if len == 0 {
            file.sync(disk, file.write_zeros(disk, BLOCK as u64..new_len)?)?;
            disk.write_file(&disk.root().join(JOURNAL_MARKS[at]), &[])?;
            disk.sync_dir(disk.root())?;
        }
        self.state.lock().halves[at] =
            Half { file: Some(file), len: new_len, limit, salt, position: BLOCK as u64, ..Half::default() };
        Ok(())
    }

    /// Its logs count as being in it until the removal is on the disk.
    fn remove(&self, disk: &Disk, at: usize) -> Result<(), StorageError> {
        if self.state.lock().halves[at].has_traces() {
            disk.remove_file(&disk.root().join(JOURNAL_MARKS[at]))?;
            let file = self.state.lock().halves[at].file.clone();
            file.map_or_else(|| disk.remove_file(&path(disk, at)), |file| file.remove(disk))?;
            let mut state = self.state.lock();
            (state.halves[at].file, state.halves[at].len) = (None, 0);
            drop(state);
            disk.sync_dir(disk.root())?;
        }
        self.state.lock().halves[at] = Half::default();
        Ok(())
    }
}

fn path(disk: &Disk, at: usize) -> PathBuf {
    disk.root().join(JOURNAL_FILES[at])
}

fn whole_blocks(bytes: u64) -> u64 {
    bytes - bytes % BLOCK as u64
}

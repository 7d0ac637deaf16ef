//! The journal of a log directory: one sync makes small appends to many logs durable.
//!
//! The journal is written in *frames*. A frame holds the new bytes of all logs that wait for a sync, as *entries* that each name
//! a segment and a position. Frames overwrite existing blocks of one file, so they are cheap to sync. Two files alternate: one
//! receives frames, while the [checkpointer](crate::checkpointer) flushes the logs of the other, which is then reused. After a
//! crash, startup writes the bytes to their segments (`replay`), with the same result as if each segment had been synced.
//!
//! Entries identify a segment by its file name, so replay is correct only while that name refers to the same file. So a log
//! *leaves* the journal before it is truncated or compacted, and before another log takes its name: it is flushed, and a `Forget`
//! entry voids (invalidates) its earlier entries.
//!
//! The checkpointer creates the files at startup, and a clean shutdown removes them. They grow just ahead of their frames, and shrink
//! at reuse to the size that suits their logs (`policy`). A reused file keeps its old bytes, unless a log was deleted. When the files
//! have no space, each log is synced separately.
//!
//! # Invariants
//!
//! - One frame is in flight at a time, so a crash can tear only the last one.
//! - Frames go to the open file with the lower sequence number, and files are reused or removed in that order. So a `Forget`
//!   entry outlasts the entries that it voids.
//! - All entries for a segment file are void before another file gets the same name.
//! - Replay never deletes a file with a corrupt frame (`scan`).

mod file;
mod frame;
pub mod fuzzing;
mod orphans;
mod policy;
mod replay;
mod restored;
mod rule;
mod scan;
mod selection;

use std::collections::HashMap;
use std::ops::Range;
use std::path::PathBuf;
use std::sync::Arc;
use std::sync::atomic::{AtomicBool, AtomicU64, Ordering};

use parking_lot::{Mutex, MutexGuard};
use uuid::Uuid;

use crate::disk::{Disk, unless_full};
use crate::error::StorageError;

use file::JournalFile;
use frame::{BLOCK, FRAME_HEAD, encode_head};
pub(crate) use frame::{Creation, Entry, Frame, Location};
use policy::{Load, suitable_len};
pub(crate) use policy::{TailSize, Urgency};
pub(crate) use replay::replay;
pub(crate) use rule::ReplayRule;
pub use scan::JournalFlaw;
pub(crate) use scan::{FrameId, ScanOutcome, scan};
pub(crate) use selection::{Candidate, Choice, select};

/// The names of the two journal files.
pub const JOURNAL_FILES: [&str; 2] = ["journal-a", "journal-b"];
/// Empty marker files. Each exists while its journal file may hold frames, so that startup can distinguish a deleted journal from
/// one that was never created.
pub(crate) const JOURNAL_MARKS: [&str; 2] = [".has-journal-a", ".has-journal-b"];
/// The names under which replay keeps a file with a corrupt frame.
pub(crate) const CORRUPT_JOURNALS: [&str; 2] = ["journal-a.corrupt", "journal-b.corrupt"];
/// The names under which replay keeps a file with a frame that may only be torn by a crash.
pub(crate) const TORN_JOURNALS: [&str; 2] = ["journal-a.torn", "journal-b.torn"];

/// A journal file grows in steps of this many zero bytes. Only the sync of such a step changes the file system's metadata.
const GROWTH_STEP: u64 = 256 << 10;
/// A journal file takes at most 1/`SPACE_SHARE` of the free disk space.
const SPACE_SHARE: u64 = 64;
/// The maximum size of a frame in bytes.
const FRAME_MAX: u64 = 4 << 20;
/// The most `Forget` entries in one frame.
const FORGETS_MAX: usize = 4096;

/// Topic and partition.
pub(crate) type Key = (Arc<str>, i32);
/// A callback that flushes each listed log, if it still exists and its recovery point is below the offset listed with it.
pub(crate) type FlushLogs<'a> = &'a dyn Fn(&[(Key, i64)]) -> Result<(), StorageError>;

/// The range of one log that a journal file holds, and the number of the log's last frame.
struct JournaledRange {
    /// From the base offset of the first journaled segment to the offset after the last journaled record.
    offsets: Range<i64>,
    last_frame: u64,
}

/// The state of one of the two journal files.
#[derive(Default)]
struct FileState {
    /// `None` until the file is created, and if the disk had no space for it.
    file: Option<Arc<JournalFile>>,
    len: u64,
    /// The maximum length of the file.
    limit: u64,
    salt: u64,
    sequence: u64,
    /// Where the next frame begins.
    position: u64,
    /// The logs that may have valid entries in this file.
    logs: HashMap<Key, JournaledRange>,
    /// The 2-second period (`Disk::period`) in which the file got its first frame; `None` if it has no frames.
    first_period: Option<u32>,
    /// The file accepts no more frames until it is reused.
    is_closed: bool,
    /// The file has bytes of frames, including those before its reuse.
    has_bytes: bool,
    /// Those may be records of a deleted log, so its reuse erases them.
    must_erase: bool,
}

impl FileState {
    fn is_open(&self) -> bool {
        self.file.is_some() && !self.is_closed
    }

    fn has_frames(&self) -> bool {
        self.first_period.is_some()
    }

    /// Whether startup might find this file.
    fn has_traces(&self) -> bool {
        self.file.is_some() || self.has_frames()
    }

    fn used_share(&self) -> f64 {
        self.position as f64 / self.limit as f64
    }

    fn is_large(&self) -> bool {
        self.position >= suitable_len(self.logs.len())
    }

    /// Writes a frame, and returns the write number to pass to `JournalFile::sync`.
    fn append(&mut self, disk: &Disk, file: &JournalFile, frame: &[u8]) -> Result<u64, StorageError> {
        debug_assert!(self.is_open(), "a frame is written to a closed file");
        debug_assert!(self.position + frame.len() as u64 <= self.limit, "a frame exceeds its file");
        self.first_period.get_or_insert_with(|| disk.period.load(Ordering::Relaxed));
        let start = self.position;
        (self.position, self.has_bytes) = (start + frame.len() as u64, true);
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
    halves: [FileState; 2],
    /// The highest sequence number so far.
    sequence: u64,
}

impl State {
    /// The index of the file with the lowest sequence number among those that `matches` accepts.
    fn earliest(&self, matches: impl Fn(&FileState) -> bool) -> Option<usize> {
        (0..2).filter(|at| matches(&self.halves[*at])).min_by_key(|at| self.halves[*at].sequence)
    }

    fn held<'a>(&'a self, log: &'a Key) -> impl Iterator<Item = &'a JournaledRange> {
        self.halves.iter().filter_map(|half| half.logs.get(log))
    }
}

pub(crate) struct Journal {
    /// The maximum length of each file. A value below two blocks disables the journal.
    max_len: u64,
    /// Held from the write of a frame to the end of its sync.
    in_flight: Mutex<()>,
    /// Held while a frame is written, not while it is synced.
    state: Mutex<State>,
    /// Held while files are created, reused or removed.
    tending: Mutex<()>,
    /// The number of frames written. Changes only under the `state` lock.
    frames: AtomicU64,
    untended: AtomicBool,
    pub(crate) load: Load,
}

impl Journal {
    /// Creates a journal without files. Its two files will take at most `max_bytes` together.
    pub(crate) fn new(max_bytes: u64) -> Journal {
        Journal {
            max_len: whole_blocks(max_bytes / 2),
            in_flight: Mutex::new(()),
            state: Mutex::default(),
            tending: Mutex::new(()),
            frames: AtomicU64::new(0),
            untended: AtomicBool::new(max_bytes / 2 >= 2 * BLOCK as u64),
            load: Load::default(),
        }
    }

    /// The most bytes of entries that the next frame may have. Also requests the creation or reuse of the files that are not
    /// open.
    pub(crate) fn frame_capacity(&self) -> usize {
        let state = self.state.lock();
        if self.max_len > BLOCK as u64 && !state.halves.iter().all(FileState::is_open) {
            self.untended.store(true, Ordering::Release);
        }
        let len = state.halves.iter().filter(|half| half.is_open()).map(|half| half.limit).min();
        len.map_or(0, |len| (len - BLOCK as u64).min(FRAME_MAX) as usize - FRAME_HEAD)
    }

    /// Writes and syncs a frame; `logs` lists the offsets that it holds of each log. Returns false if no file has space for it.
    pub(crate) fn commit(
        &self,
        disk: &Disk,
        frame: Frame,
        logs: impl Iterator<Item = (Key, Range<i64>)>,
    ) -> Result<bool, StorageError> {
        self.write_and_sync(&self.in_flight.lock(), disk, frame, logs)
    }

    fn write_and_sync(
        &self,
        _in_flight: &MutexGuard<'_, ()>,
        disk: &Disk,
        frame: Frame,
        logs: impl Iterator<Item = (Key, Range<i64>)>,
    ) -> Result<bool, StorageError> {
        let mut frame = frame.finish();
        let mut state = self.state.lock();
        let Some(half) = self.half_for(&mut state, frame.len() as u64) else { return Ok(false) };
        let Some(file) = half.file.clone() else { return Ok(false) };
        let last_frame = self.frames.fetch_add(1, Ordering::Relaxed) + 1;
        // Record the logs before the write, because even a failed write may leave the whole frame in the file.
        for (key, offsets) in logs {
            let held = half.logs.entry(key).or_insert(JournaledRange { offsets: offsets.clone(), last_frame });
            (held.offsets.end, held.last_frame) = (offsets.end, last_frame);
        }
        let written = half.append(disk, &file, frame.salted(half.salt));
        // No frame may follow a failed write, because replay would report the gap as corruption.
        half.is_closed = written.is_err();
        if half.is_large() {
            self.untended.store(true, Ordering::Release);
        }
        drop(state);
        match written {
            Ok(write) => file.sync(disk, write).map(|()| true),
            // The disk can be full even for an overwrite, because copy-on-write file systems allocate new blocks for each write.
            Err(error) if error.is_full_disk() => Ok(false),
            Err(error) => Err(error),
        }
    }

    /// Selects the file for a frame of `len` bytes, and closes each file that has no space for it.
    fn half_for<'a>(&self, state: &'a mut State, len: u64) -> Option<&'a mut FileState> {
        loop {
            let at = state.earliest(FileState::is_open)?;
            if state.halves[at].position + len <= state.halves[at].limit {
                return Some(&mut state.halves[at]);
            }
            state.halves[at].is_closed = true;
            self.untended.store(true, Ordering::Release);
        }
    }

    /// Flushes each of `logs` that has entries for a segment with a base offset less than `below`, and voids all of its entries.
    /// A log is skipped if a frame is written under its name meanwhile: that frame belongs to a new log of the same name, whose
    /// creation has already voided the old entries.
    pub(crate) fn forget(
        &self,
        disk: &Disk,
        logs: &[Key],
        below: i64,
        flush: FlushLogs<'_>,
    ) -> Result<(), StorageError> {
        let (state, mut leaving) = (self.state.lock(), Vec::new());
        let is_held = |log: &&Key| state.held(log).any(|held| held.offsets.start < below);
        leaving.extend(logs.iter().filter(is_held).map(|log| (log.clone(), i64::MAX)));
        let last_frame = self.frames();
        drop(state);
        for leaving in leaving.chunks(FORGETS_MAX) {
            flush(leaving)?;
            if !self.commit_forgets(disk, leaving, last_frame)? {
                return self.empty(disk, flush);
            }
        }
        Ok(())
    }

    /// Writes and syncs `Forget` entries for the logs without a frame after `last_frame`. Returns false if no file has space.
    fn commit_forgets(&self, disk: &Disk, logs: &[(Key, i64)], last_frame: u64) -> Result<bool, StorageError> {
        let (in_flight, state) = (self.in_flight.lock(), self.state.lock());
        let is_unchanged =
            |log: &&Key| state.held(log).map(|held| held.last_frame).max().is_some_and(|it| it <= last_frame);
        let logs = Vec::from_iter(logs.iter().map(|(log, _)| log).filter(is_unchanged));
        drop(state);
        if logs.is_empty() {
            return Ok(true);
        }
        let mut frame = Frame::with_capacity(0);
        logs.iter().for_each(|(topic, partition)| frame.push(Entry::Forget(&format!("{topic}-{partition}"))));
        let is_durable = self.write_and_sync(&in_flight, disk, frame, std::iter::empty())?;
        if is_durable {
            for half in &mut self.state.lock().halves {
                logs.iter().for_each(|log| _ = half.logs.remove_entry(*log));
            }
        }
        Ok(is_durable)
    }

    /// Whether [`Journal::tend`] has work.
    pub(crate) fn is_untended(&self) -> bool {
        self.untended.load(Ordering::Relaxed)
    }

    /// Like `is_untended`, but clears the flag, so it returns true only once each time that the flag is set.
    pub(crate) fn needs_tending(&self) -> bool {
        self.is_untended() && self.untended.swap(false, Ordering::AcqRel)
    }

    /// The number of frames so far.
    pub(crate) fn frames(&self) -> u64 {
        self.frames.load(Ordering::Relaxed)
    }

    /// The total size of the journal's frames, and that of its files.
    pub(crate) fn used_and_total_bytes(&self) -> (u64, u64) {
        let halves = &self.state.lock().halves;
        let used = halves.iter().map(|half| half.position.saturating_sub(BLOCK as u64)).sum();
        (used, halves.iter().map(|half| half.len).sum())
    }

    /// Closes a file to new frames if it is the only one with frames, and it is large or `is_due` returns true for its
    /// `first_period`.
    pub(crate) fn close_file_if(&self, is_due: impl FnOnce(u32) -> bool) {
        let [a, b] = &mut self.state.lock().halves;
        let (half, first_period) = match (a.first_period, b.first_period) {
            (Some(period), None) => (a, period),
            (None, Some(period)) => (b, period),
            _ => return,
        };
        if !half.is_closed && (half.is_large() || is_due(first_period)) {
            half.is_closed = true;
            self.untended.store(true, Ordering::Release);
        }
    }

    /// How soon the logs of a closed file must be flushed; `None` if no closed file has frames.
    pub(crate) fn urgency(&self) -> Option<Urgency> {
        let state = self.state.lock();
        let at = state.earliest(|half| half.is_closed && half.has_frames())?;
        let (closed, other) = (&state.halves[at], &state.halves[1 - at]);
        let closed_share = if closed.is_large() || other.is_large() { 1.0 } else { closed.used_share() };
        Some(Urgency::of(closed_share, if other.is_open() { other.used_share() } else { 1.0 }))
    }

    /// Has the bytes that the files have now erased when they are next reused. Returns whether there are any.
    pub(crate) fn request_erasure(&self) -> bool {
        let halves = &mut self.state.lock().halves;
        halves.iter_mut().for_each(|half| half.must_erase = half.has_bytes);
        halves.iter().any(|half| half.must_erase)
    }

    /// Erases the files that [must be erased](Journal::request_erasure) and have no frames, which nothing would reuse.
    pub(crate) fn erase_unused(&self, disk: &Disk) -> Result<(), StorageError> {
        self.renew_where(disk, &|_| Ok(()), |half| half.must_erase && half.is_open() && !half.has_frames())
    }

    /// Creates the files that are missing, and reuses those that are closed.
    pub(crate) fn tend(&self, disk: &Disk, flush: FlushLogs<'_>) -> Result<(), StorageError> {
        self.renew_where(disk, flush, |half| !half.is_open())
    }

    /// Flushes the logs of every file that has frames, and resets those files for reuse.
    pub(crate) fn empty(&self, disk: &Disk, flush: FlushLogs<'_>) -> Result<(), StorageError> {
        self.renew_where(disk, flush, FileState::has_frames)
    }

    /// Flushes the journaled logs and removes the files. No file is created while the directory is closing.
    pub(crate) fn close(&self, disk: &Disk, flush: FlushLogs<'_>) -> Result<(), StorageError> {
        self.renew_where(disk, flush, FileState::has_traces)
    }

    /// Runs `renew` on the files that `matches` accepts, in the order of their sequence numbers. If both files have frames,
    /// `matches` must not accept only the later one, whose `Forget` entries may void entries of the earlier one.
    fn renew_where(
        &self,
        disk: &Disk,
        flush: FlushLogs<'_>,
        matches: fn(&FileState) -> bool,
    ) -> Result<(), StorageError> {
        let (_tending, state) = (self.tending.lock(), self.state.lock());
        let Some(at) = state.earliest(matches) else { return Ok(()) };
        self.renew(disk, flush, state, at)?;
        let state = self.state.lock();
        if matches(&state.halves[1 - at]) { self.renew(disk, flush, state, 1 - at) } else { Ok(()) }
    }

    /// Flushes the logs of one file, and reopens it without frames. After an error it stays closed, with all of its frames.
    fn renew(
        &self,
        disk: &Disk,
        flush: FlushLogs<'_>,
        mut state: MutexGuard<'_, State>,
        at: usize,
    ) -> Result<(), StorageError> {
        debug_assert!(
            !state.halves[at].has_frames() || state.earliest(FileState::has_frames) == Some(at),
            "a file is reused before the one whose entries it may void"
        );
        let half = &mut state.halves[at];
        half.is_closed = true;
        let (len, logs) =
            (half.len, Vec::from_iter(half.logs.iter().map(|(log, held)| (log.clone(), held.offsets.end))));
        drop(state);
        flush(&logs)?;
        let (_, usable) = disk.total_and_usable()?;
        let len = len.min(suitable_len(logs.len()) + GROWTH_STEP);
        let limit = self.max_len.min(whole_blocks(usable / SPACE_SHARE)).max(len);
        let is_wanted = limit > BLOCK as u64 && !disk.is_full() && disk.check_open().is_ok();
        if is_wanted && unless_full(self.begin(disk, at, len, limit))? { Ok(()) } else { self.remove(disk, at) }
    }

    /// Durably gives a file a new salt and sequence number. `len` is the length that it keeps, or 0 if it is new.
    fn begin(&self, disk: &Disk, at: usize, len: u64, limit: u64) -> Result<(), StorageError> {
        let existing = self.state.lock().halves[at].file.clone();
        let file = existing.map_or_else(|| JournalFile::create(disk, &path(disk, at)).map(Arc::new), Ok)?;
        let mut state = self.state.lock();
        debug_assert!(state.halves[at].is_closed, "a file accepts frames while it is reset");
        state.halves[at].file = Some(Arc::clone(&file));
        state.sequence += 1;
        let (salt, sequence) = (Uuid::new_v4().as_u64_pair().1, state.sequence);
        let FileState { len: old_len, must_erase, has_bytes, .. } = state.halves[at];
        drop(state);
        file.sync(disk, file.write(disk, &encode_head(salt, sequence), 0)?)?;
        let new_len = if len == 0 {
            GROWTH_STEP.min(limit)
        } else if must_erase {
            GROWTH_STEP.min(len)
        } else {
            len
        };
        if new_len < old_len {
            file.shorten(disk, new_len)?;
        }
        if len == 0 || must_erase {
            file.sync(disk, file.write_zeros(disk, BLOCK as u64..new_len)?)?;
        }
        if len == 0 {
            disk.write_file(&disk.root().join(JOURNAL_MARKS[at]), &[])?;
            disk.sync_dir(disk.root())?;
        }
        let half = &mut self.state.lock().halves[at];
        *half = FileState {
            has_bytes: has_bytes && !must_erase,
            must_erase: half.must_erase && !must_erase,
            file: Some(file),
            len: new_len,
            limit,
            salt,
            sequence,
            position: BLOCK as u64,
            ..FileState::default()
        };
        Ok(())
    }

    /// Removes a journal file. Its logs count as journaled until the removal is durable.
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
        self.state.lock().halves[at] = FileState::default();
        Ok(())
    }
}

fn path(disk: &Disk, at: usize) -> PathBuf {
    disk.root().join(JOURNAL_FILES[at])
}

fn whole_blocks(bytes: u64) -> u64 {
    bytes - bytes % BLOCK as u64
}

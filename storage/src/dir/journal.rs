//! Makes appends durable through the journal, and decides which logs need a flush instead.

use std::cell::LazyCell;
use std::sync::Arc;
use std::sync::atomic::Ordering;

use super::LogDir;
use super::flush::{WrittenGroup, flush_in_groups, unless_gone};
use super::shared::Shared;
use crate::disk::Work;
use crate::error::StorageError;
use crate::journal::{Choice, Frame, Key, select};
use crate::log::{Log, Tail};
use crate::segment::BufferBudget;

/// The result of [`LogDir::journal`], by the index of each log.
#[derive(Debug, Default)]
pub struct Journaled {
    /// Each journaled log's index, with the offset below which it is durable.
    pub done: Vec<(usize, Result<i64, StorageError>)>,
    /// The indexes of the logs that need a flush instead: they have many unsynced bytes or were truncated, the journal is full or
    /// missing, or too many descriptors are open.
    pub left: Vec<usize>,
    /// The indexes of the logs that must wait for the next call, because their topics have more bytes than the device's window.
    pub postponed: Vec<usize>,
    /// The journaled bytes of the topics that have many.
    pub bulk_bytes: u64,
}

impl LogDir {
    /// Makes the appends to these logs durable by writing them to the journal, and returns which logs need a flush instead. This
    /// takes one sync, unless the appends exceed a frame. [`Log::durable_offset`] advances; the recovery point does not. Never
    /// waits for a flush.
    pub fn journal(&self, logs: &[Arc<Log>]) -> Journaled {
        let Shared { journal, disk, checkpointer, .. } = &*self.shared;
        let (mut journaled, mut tails) = (Journaled::default(), Vec::new());
        let was_untended = journal.is_untended();
        // Computed lazily, because `frame_capacity` requests the creation of the journal's files.
        let capacity = LazyCell::new(|| journal.frame_capacity());
        let period = disk.period.load(Ordering::Relaxed);
        let mut found = Vec::with_capacity(logs.len());
        for (at, log) in logs.iter().enumerate() {
            // If too many files are open, a flush frees the log's descriptor, and throttles the producers that keep files open.
            let frees_file = disk.files.is_over() && log.dirty_file().is_some();
            match if frees_file { None } else { log.tail() } {
                Some(tail) => found.push((at, tail)),
                None => journaled.left.push(at),
            }
        }
        let (is_busy, budget) = (journal.load.is_busy(period), disk.pacer().map_or(u64::MAX, |pacer| pacer.window()));
        let choices = select(&Vec::from_iter(found.iter().map(|(_, tail)| tail.candidate())), is_busy, budget);
        let (mut len, mut waiting) = (0, 0);
        for ((at, tail), choice) in found.into_iter().zip(choices) {
            if choice == Choice::Postpone {
                tail.postpone();
                journaled.postponed.push(at);
                continue;
            }
            let (bytes, entries_len) = (u64::from(tail.len()), tail.entries_len());
            waiting += bytes;
            if choice == Choice::Flush || (bytes > 0 && entries_len > *capacity) || tail.check_place().is_err() {
                journaled.left.push(at);
            } else if bytes == 0 {
                journaled.done.push((at, Ok(tail.finish())));
            } else {
                if len + entries_len > *capacity {
                    self.commit_frame(std::mem::take(&mut tails), std::mem::take(&mut len), &mut journaled);
                }
                len += entries_len;
                journaled.bulk_bytes += if choice == Choice::Bulk { bytes } else { 0 };
                tails.push((at, tail));
            }
        }
        journal.load.add(waiting, period);
        self.commit_frame(tails, len, &mut journaled);
        if !was_untended && journal.is_untended() {
            checkpointer.wake();
        }
        journaled
    }

    /// Writes and syncs one frame, whose entries have `len` bytes.
    fn commit_frame(&self, mut tails: Vec<(usize, Tail<'_>)>, len: usize, journaled: &mut Journaled) {
        let mut frame = Frame::with_capacity(len);
        let unread = tails.extract_if(.., |(_, tail)| tail.copy_into(&mut frame).is_err());
        journaled.left.extend(unread.map(|(at, _)| at));
        if tails.is_empty() {
            return;
        }
        let logs = tails.iter().map(|(_, tail)| tail.key_and_offsets());
        let committed = self.shared.journal.commit(&self.shared.disk, frame, logs);
        for (at, tail) in tails {
            match &committed {
                Ok(true) => journaled.done.push((at, Ok(tail.finish()))),
                Ok(false) => journaled.left.push(at),
                Err(error) => journaled.done.push((at, Err(error.clone()))),
            }
        }
    }

    /// Like [`LogDir::flush_many`], but never waits for the files of other logs.
    pub fn flush_in_groups(&self, logs: &[Arc<Log>]) -> Vec<(usize, Result<i64, StorageError>)> {
        flush_in_groups(&self.shared.disk, logs, Work::Flush)
    }

    /// The first step of [`LogDir::flush_in_groups`] for one group of at most 64 logs, which waits for its turns at the device.
    /// It calls `on_started` once its last piece is in flight.
    pub fn write_back(&self, logs: Vec<Arc<Log>>, on_started: impl FnOnce()) -> WrittenGroup {
        WrittenGroup::write_back(&self.shared.disk, logs, Work::Flush, on_started)
    }

    /// The second step, which waits only for the disk. It may leave out the records that were appended since the first step began.
    pub fn flush_written(&self, group: &WrittenGroup) -> Vec<(usize, Result<i64, StorageError>)> {
        group.sync_all(&self.shared.disk)
    }

    /// [`LogDir::flush_written`] on several threads, for logs whose next writeback may have begun.
    pub fn flush_written_concurrently(&self, group: &WrittenGroup) -> Vec<(usize, Result<i64, StorageError>)> {
        group.sync_concurrently(&self.shared.disk)
    }

    /// The number of the journal's syncs so far.
    pub fn journal_frames(&self) -> u64 {
        self.shared.journal.frames()
    }

    /// The size of the journal's frames, and that of its files. May wait for the disk.
    pub fn journal_used_and_total_bytes(&self) -> (u64, u64) {
        self.shared.journal.used_and_total_bytes()
    }

    /// The memory budget of the tail buffers, if it was set.
    pub fn buffer_budget(&self) -> Option<&BufferBudget> {
        self.shared.disk.buffer_budget.get().map(|budget| &**budget)
    }

    /// Whether [`LogDir::tend_journal`] must create or reuse a journal file. Cheap enough to call after every sync. Clears the
    /// flag, so it returns `true` only once each time that the flag is set.
    pub fn journal_needs_tending(&self) -> bool {
        self.shared.journal.needs_tending()
    }

    /// Creates the journal's files, and reuses a full one after flushing its logs. Blocks for the disk, but delays neither
    /// appends nor frames to the other file. If this is never called, every log is synced separately.
    pub fn tend_journal(&self) -> Result<(), StorageError> {
        self.shared.journal.tend(&self.shared.disk, &|logs| self.shared.flush_named(logs))
    }

    /// Flushes the logs that have records in the journal: their recovery points move, and their files may be closed.
    pub fn empty_journal(&self) -> Result<(), StorageError> {
        self.shared.journal.empty(&self.shared.disk, &|logs| self.shared.flush_named(logs))
    }
}

impl Shared {
    /// Implements [`FlushLogs`](crate::journal::FlushLogs): flushes each listed log whose recovery point is below the given
    /// offset.
    pub(super) fn flush_named(&self, logs: &[(Key, i64)]) -> Result<(), StorageError> {
        let all = self.logs.lock();
        let unflushed = |(key, end): &(Key, i64)| all.get(key).filter(|log| log.flushed_offset() < *end).cloned();
        let logs = Vec::from_iter(logs.iter().filter_map(unflushed));
        drop(all);
        flush_in_groups(&self.disk, &logs, Work::Flush).into_iter().try_for_each(|(_, result)| unless_gone(result))
    }
}

//! Which logs become durable by the journal, and how it is emptied behind them.

use std::cell::LazyCell;
use std::sync::Arc;
use std::sync::atomic::Ordering;

use super::LogDir;
use super::flush::{flush_in_background, flush_many, unless_gone};
use super::shared::Shared;
use crate::error::StorageError;
use crate::journal::{Frame, Key, Urgency, is_worth_journaling};
use crate::log::{Log, Tail};

/// What [`LogDir::journal`] has come to, by the index of each log.
#[derive(Debug, Default)]
pub struct Journaled {
    /// The offset below which that log is on the disk.
    pub done: Vec<(usize, Result<i64, StorageError>)>,
    /// These need a flush: they have much to sync, or are new or truncated, or the journal has no room.
    pub left: Vec<usize>,
}

impl LogDir {
    /// Makes what has been appended to these logs durable with one sync of the journal, as far as that takes it.
    /// [`Log::durable_offset`] moves; the recovery point does not. Never waits for a flush.
    pub fn journal(&self, logs: &[Arc<Log>]) -> Journaled {
        let Shared { journal, disk, .. } = &*self.shared;
        let mut journaled = Journaled::default();
        let mut tails: Vec<(usize, Tail<'_>)> = Vec::new();
        // Asked only where it is needed: that has the files made.
        let room = LazyCell::new(|| journal.room());
        let period = disk.period.load(Ordering::Relaxed);
        let is_busy = journal.load.is_busy(period);
        let (mut len, mut waiting) = (0, 0);
        for (at, log) in logs.iter().enumerate() {
            let tail = log.tail().inspect(|tail| waiting += u64::from(tail.len()));
            match tail.filter(|tail| is_worth_journaling(tail.size(), is_busy)) {
                Some(tail) if tail.len() == 0 => journaled.done.push((at, tail.finish())),
                Some(tail) if len + tail.entries_len() <= room.bytes && tails.len() < room.logs => {
                    len += tail.entries_len();
                    tails.push((at, tail));
                }
                _ => journaled.left.push(at),
            }
        }
        journal.load.add(waiting, period);
        let mut frame = Frame::with_capacity(len);
        let unread = tails.extract_if(.., |(_, tail)| tail.copy_into(&mut frame).is_err());
        journaled.left.extend(unread.map(|(at, _)| at));
        if tails.is_empty() {
            return journaled;
        }
        let segments: Vec<_> = tails.iter().map(|(at, tail)| (logs[*at].key(), tail.base())).collect();
        let committed = journal.commit(disk, frame, &segments);
        for (at, tail) in tails {
            match &committed {
                Ok(true) => journaled.done.push((at, tail.finish())),
                Ok(false) => journaled.left.push(at),
                Err(error) => journaled.done.push((at, Err(error.clone()))),
            }
        }
        journaled
    }

    /// [`LogDir::journal`], and [`LogDir::flush_many`] of what that leaves.
    pub fn make_durable(&self, logs: &[Arc<Log>]) -> Vec<(usize, Result<i64, StorageError>)> {
        let Journaled { mut done, left } = self.journal(logs);
        let rest: Vec<_> = left.iter().map(|at| Arc::clone(&logs[*at])).collect();
        done.extend(self.flush_many(&rest).into_iter().map(|(at, result)| (left[at], result)));
        done
    }

    /// The number of the journal's syncs so far. Internal to Jackdaw.
    #[doc(hidden)]
    pub fn journal_frames(&self) -> u64 {
        self.shared.journal.frames()
    }

    /// Whether [`LogDir::tend_journal`] has something to do. Free to ask after every sync; `true` once for each reason.
    pub fn journal_needs_tending(&self) -> bool {
        self.shared.journal.needs_tending()
    }

    /// Makes the journal's files, and empties one that is full by a flush of its logs. Blocks for the disk, and holds up
    /// neither appends nor the other file. If it is never called, every log is synced by itself.
    pub fn tend_journal(&self) -> Result<(), StorageError> {
        self.shared.journal.tend(&self.shared.disk, &|keys| self.shared.flush_named_in_background(keys, &|| false))
    }

    /// Whether the journal holds something, and has taken nothing since the last call.
    pub fn is_journal_idle(&self) -> bool {
        self.shared.journal.is_idle()
    }

    /// Flushes the logs that the journal holds something of: their recovery points move, and their files may be closed.
    pub fn empty_journal(&self) -> Result<(), StorageError> {
        self.shared.journal.empty(&self.shared.disk, &|keys| self.shared.flush_named_in_background(keys, &|| false))
    }

    /// Whether the journal should be emptied for its age. Internal to Jackdaw.
    #[doc(hidden)]
    pub fn is_journal_old(&self) -> bool {
        self.shared.journal.is_old(self.shared.disk.period.load(Ordering::Relaxed))
    }

    /// Leaves the work of [`LogDir::empty_journal`] to [`LogDir::tend_journal`]. Internal to Jackdaw.
    #[doc(hidden)]
    pub fn rotate_journal(&self) {
        self.shared.journal.rotate();
    }

    /// Before a shutdown: the journal is emptied at full speed from now on. Internal to Jackdaw.
    #[doc(hidden)]
    pub fn stop_pacing_journal(&self) {
        self.shared.journal.stop_pacing();
    }
}

impl Shared {
    /// Flushes the logs of these names that still exist.
    pub(super) fn flush_named(&self, keys: &[Key]) -> Result<(), StorageError> {
        flush_many(&self.disk, &self.named(keys)).into_iter().try_for_each(|(_, result)| unless_gone(result))
    }

    /// The same at the journal's pace, until `is_awaited`.
    pub(super) fn flush_named_in_background(
        &self,
        keys: &[Key],
        is_awaited: &dyn Fn() -> bool,
    ) -> Result<(), StorageError> {
        let logs = self.named(keys);
        let urgency = |done| if is_awaited() { Urgency::Awaited } else { self.journal.urgency(done, logs.len()) };
        flush_in_background(&self.disk, &self.journal, &logs, urgency)
    }

    pub(super) fn named<'a>(&self, keys: impl IntoIterator<Item = &'a Key>) -> Vec<Arc<Log>> {
        let all = self.logs.lock();
        keys.into_iter().filter_map(|key| all.get(key).cloned()).collect()
    }
}

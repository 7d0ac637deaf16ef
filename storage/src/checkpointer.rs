//! The checkpointer runs all background flushes of a log directory. This is its state: `queue` selects the logs, and
//! `dir/checkpointer` does the IO.
//!
//! | a log is due | why |
//! |---|---|
//! | 20 s after its first change | Frees its buffer, its descriptor and its part of the journal. |
//! | with 4 MiB of new bytes; the oldest, if all have 64 MiB | Recovery would read more, and writers would be held back (`backlog`). |
//! | when it has rolled | The flush seals the segment, and frees its descriptor and its indexes. |
//! | when the journal fills up, if it changed before a file was closed | That file can then be reused. |
//! | when descriptors are short, if it holds one | Only a flush lets it be closed, and writers that need another one are held back. |
//!
//! Logs are flushed in groups, as background work unless writers or the journal wait for them.
//!
//! In between, the changed logs are written back every two seconds, without a sync. Linux writes all dirty pages of a file at once
//! when it has been dirty for 30 s, and a sync does not restart that time, so a busy log must have few.

mod backlog;
mod queue;

use std::collections::HashMap;
use std::sync::atomic::Ordering;
use std::sync::{Arc, OnceLock};

use parking_lot::Mutex;

use crate::disk::Disk;
use crate::journal::Key;
use crate::log::Log;
use crate::log::writeback::{PendingSnapshots, Snapshot};
use backlog::Backlog;
use queue::Queue;
pub(crate) use queue::{GROUP_LOGS, Group};

#[derive(Default)]
pub(crate) struct Checkpointer {
    pub(crate) queue: Mutex<Queue>,
    backlog: Mutex<Backlog>,
    /// Held while the checkpointer runs.
    pub(crate) progress: Mutex<Progress>,
    pub(crate) waker: OnceLock<Box<dyn Fn() + Send + Sync>>,
}

#[derive(Default)]
pub(crate) struct Progress {
    /// The bytes that were flushed since the checkpoint files were written.
    pub(crate) since_checkpoint: u64,
    pub(crate) snapshots: HashMap<Key, (Arc<Log>, PendingSnapshots)>,
    /// The end of the queue when a file of the journal was found closed.
    pub(crate) journal_mark: Option<u64>,
    /// The period in which the changed logs were last written back.
    pub(crate) written_period: u32,
}

impl Progress {
    /// Captures a recovery snapshot if one is due. Call it before the log's buffer is written for a flush.
    pub(crate) fn capture_snapshot(&self, log: &Log) -> Option<Snapshot> {
        let is_pending = self.snapshots.get(&log.key()).is_some_and(|(_, pending)| pending.has_uncommitted());
        if is_pending { None } else { log.capture_snapshot() }
    }

    pub(crate) fn add_snapshot(&mut self, log: &Arc<Log>, snapshot: Option<Snapshot>) {
        if let Some(snapshot) = snapshot {
            let entry = self.snapshots.entry(log.key()).or_insert_with(|| (Arc::clone(log), Default::default()));
            entry.1.add(snapshot);
        }
    }

    /// Notes which snapshots are flushed and committed by now, and drops the logs without any.
    pub(crate) fn advance_snapshots(&mut self) {
        self.snapshots.values_mut().for_each(|(log, snapshots)| snapshots.note_commits(log));
        self.snapshots.retain(|_, (_, snapshots)| !snapshots.is_empty());
    }
}

impl Checkpointer {
    pub(crate) fn add_log(&self, log: Key, period: u32) {
        if self.queue.lock().add_log(log, period) {
            self.wake();
        }
    }

    pub(crate) fn add_roll(&self, log: Key) {
        self.queue.lock().add_roll(log);
        self.wake();
    }

    pub(crate) fn add_bytes(&self, disk: &Disk, log: Key, bytes: u64) {
        let (_, limit) = self.backlog_and_limit(disk);
        let mut queue = self.queue.lock();
        let is_due = queue.add_bytes(log, bytes, limit);
        let logs = queue.written_logs();
        drop(queue);
        self.backlog.lock().set_logs(logs);
        if is_due {
            self.wake();
        }
    }

    pub(crate) fn add_backlog(&self, disk: &Disk, topic: &Arc<str>, bytes: u64) {
        if self.change_backlog(disk, |backlog| backlog.add(topic, bytes)) == (false, true) {
            self.wake();
        }
    }

    pub(crate) fn remove_backlog(&self, disk: &Disk, topic: &str, bytes: u64) {
        if let (true, _) = self.change_backlog(disk, |backlog| backlog.subtract(topic, bytes)) {
            disk.pacer.get().inspect(|pacer| pacer.resume_writers());
        }
    }

    /// Returns whether any topic was held back before the change, and after it.
    fn change_backlog(&self, disk: &Disk, change: impl FnOnce(&mut Backlog)) -> (bool, bool) {
        let mut backlog = self.backlog.lock();
        change(&mut backlog);
        let holds_back = backlog.check(burst_bytes(disk), disk.period.load(Ordering::Relaxed));
        (disk.holds_back.swap(holds_back, Ordering::Relaxed), holds_back)
    }

    pub(crate) fn is_held_back(&self, topic: &str) -> bool {
        self.backlog.lock().is_held_back(topic)
    }

    pub(crate) fn backlog_and_limit(&self, disk: &Disk) -> (u64, u64) {
        let backlog = self.backlog.lock();
        (backlog.total(), backlog.limit(burst_bytes(disk), disk.period.load(Ordering::Relaxed)))
    }

    pub(crate) fn wake(&self) {
        self.waker.get().into_iter().for_each(|wake| wake());
    }
}

fn burst_bytes(disk: &Disk) -> u64 {
    disk.pacer.get().map_or(u64::MAX, |pacer| pacer.burst_bytes())
}

//! The checkpointer runs all background flushes of a log directory. This is its state: `queue` selects the logs, and
//! `dir/checkpointer` does the IO.
//!
//! | a log is due | why |
//! |---|---|
//! | 20 s after its first change | Linux would write its pages in one burst after 30 s. Frees its buffer and descriptor. |
//! | with 4 MiB of new bytes; the oldest, if all have 64 MiB | A larger sync would delay commits, and recovery would read more. |
//! | when the journal fills up, if it changed before a file was closed | That file can then be reused. |
//! | when descriptors are short, if it holds one | Only a flush lets it be closed. |
//!
//! Logs are flushed in groups. While producers use the journal, a pause follows each file, so the disk's queue stays short.

mod queue;

use std::collections::HashMap;
use std::sync::{Arc, OnceLock};

use parking_lot::Mutex;

use crate::journal::Key;
use crate::log::Log;
use crate::log::writeback::PendingSnapshots;
use queue::Queue;
pub(crate) use queue::{GROUP_LOGS, Group};

#[derive(Default)]
pub(crate) struct Checkpointer {
    pub(crate) queue: Mutex<Queue>,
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
    /// The number of the journal's frames before the last group.
    pub(crate) frames: u64,
}

impl Progress {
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

    pub(crate) fn add_bytes(&self, log: Key, bytes: u32) {
        if self.queue.lock().add_bytes(log, bytes.into()) {
            self.wake();
        }
    }

    pub(crate) fn wake(&self) {
        self.waker.get().into_iter().for_each(|wake| wake());
    }
}

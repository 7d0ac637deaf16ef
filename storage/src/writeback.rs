//! The state of a directory's writeback, which `dir/writeback` runs. `backlog` selects the logs.

mod backlog;

use std::collections::HashMap;
use std::sync::{Arc, OnceLock};

use parking_lot::Mutex;

use crate::journal::Key;
use crate::log::Log;
use crate::log::writeback::PendingSnapshots;
use backlog::Backlog;

#[derive(Default)]
pub(crate) struct Writeback {
    pub(crate) backlog: Mutex<Backlog>,
    /// Held during a round.
    pub(crate) progress: Mutex<Progress>,
    pub(crate) wake: OnceLock<Box<dyn Fn() + Send + Sync>>,
}

#[derive(Default)]
pub(crate) struct Progress {
    pub(crate) since_checkpoint: u64,
    pub(crate) snapshots: HashMap<Key, (Arc<Log>, PendingSnapshots)>,
}

impl Writeback {
    pub(crate) fn add(&self, log: Key, bytes: u32, period: u32) {
        let is_due = self.backlog.lock().add(log, bytes.into(), period);
        if let Some(wake) = self.wake.get().filter(|_| is_due) {
            wake();
        }
    }
}

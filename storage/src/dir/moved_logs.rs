//! The logs of a directory that may not be the current ones: a copy that is about to replace a log, and that log until it is removed.
//!
//! After a crash, startup finds both and keeps the later one. If the other disk is missing then, only [`MOVED_LOGS`] shows that the
//! log here is outdated.
//!
//! A move is the remedy for a full disk, which may have no space for another file. So startup creates the file, and emptying it needs none.

use std::collections::{BTreeMap, BTreeSet};

use parking_lot::Mutex;

use crate::checkpoint::{decode_offset_lines, encode_offsets};
use crate::disk::{Disk, unless_full};
use crate::error::StorageError;

/// The file, in the root of the directory, in the format of an offset checkpoint. If it is empty, as on a full disk, it stands for
/// all logs. Apache Kafka and earlier releases ignore it.
pub(crate) const MOVED_LOGS: &str = "moved-logs";

/// Topics and partitions.
type Names = BTreeSet<(String, i32)>;

#[derive(Default)]
struct State {
    /// What startup has found, if any log; the inner `None` stands for all logs.
    found: Option<Option<Names>>,
    /// Of the moves since, with their number: a cancelled move may end after the next one has begun.
    current: BTreeMap<(String, i32), usize>,
    /// Whether all logs are listed until the next startup.
    has_all: bool,
}

pub(crate) struct MovedLogs(Mutex<State>);

impl MovedLogs {
    /// Reads the file, or creates it if there is space.
    pub(crate) fn open(disk: &Disk) -> Result<MovedLogs, StorageError> {
        let names = |bytes: Vec<u8>| -> Option<Names> {
            Some(
                decode_offset_lines(&bytes).ok()?.into_iter().map(|(topic, partition, _)| (topic, partition)).collect(),
            )
        };
        let path = disk.root().join(MOVED_LOGS);
        let stored = disk.read_file(&path)?.map(names);
        if stored.is_none() {
            unless_full(disk.replace_file(&path, &State::default().encode()))?;
        }
        let found = stored.filter(|names| !names.as_ref().is_some_and(Names::is_empty));
        Ok(MovedLogs(Mutex::new(State { found, ..State::default() })))
    }

    /// Whether startup has found this log in the file.
    pub(crate) fn was_found(&self, topic: &str, partition: i32) -> bool {
        let has_log = |names: &Names| names.contains(&(topic.to_owned(), partition));
        self.0.lock().found.as_ref().is_some_and(|names| names.as_ref().is_none_or(has_log))
    }

    /// Adds a log durably, or not at all.
    pub(crate) fn add(&self, disk: &Disk, topic: &str, partition: i32) -> Result<(), StorageError> {
        let (mut state, name) = (self.0.lock(), (topic.to_owned(), partition));
        if let Some(moves) = state.current.get_mut(&name) {
            *moves += 1;
            return Ok(());
        }
        state.current.insert(name.clone(), 1);
        state.store(disk).inspect_err(|_| _ = state.current.remove(&name))
    }

    /// Undoes one [`MovedLogs::add`].
    pub(crate) fn remove(&self, disk: &Disk, topic: &str, partition: i32) -> Result<(), StorageError> {
        let (mut state, name) = (self.0.lock(), (topic.to_owned(), partition));
        let Some(moves) = state.current.get_mut(&name) else { return Ok(()) };
        *moves -= 1;
        if *moves > 0 {
            return Ok(());
        }
        state.current.remove(&name);
        state.store(disk)
    }

    /// Lists all logs durably, until the next startup has found them.
    pub(crate) fn add_all(&self, disk: &Disk) -> Result<(), StorageError> {
        let mut state = self.0.lock();
        state.has_all = true;
        state.store(disk)
    }

    /// Forgets what startup has found.
    pub(crate) fn clear_found(&self, disk: &Disk) -> Result<(), StorageError> {
        let mut state = self.0.lock();
        if state.found.take().is_some() { state.store(disk) } else { Ok(()) }
    }
}

impl State {
    fn encode(&self) -> Vec<u8> {
        let names = self.found.iter().flatten().flatten().chain(self.current.keys());
        encode_offsets(names.map(|(topic, partition)| (topic.as_str(), *partition, 0)))
    }

    fn store(&self, disk: &Disk) -> Result<(), StorageError> {
        let path = disk.root().join(MOVED_LOGS);
        if self.has_all || self.found == Some(None) {
            disk.empty_file(&path)?;
        } else if !unless_full(disk.replace_file(&path, &self.encode()))? {
            if self.found.is_none() && self.current.is_empty() {
                disk.remove_file(&path)?;
            } else {
                disk.empty_file(&path)?;
            }
        }
        disk.sync_dir(disk.root())
    }
}

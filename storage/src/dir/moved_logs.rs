//! The logs of a directory that copies in other directories have replaced, until they are removed.
//!
//! After a crash, startup finds both and keeps the later one. If the other disk is missing then, only [`MOVED_LOGS`] shows that the
//! log here is outdated.

use std::collections::BTreeSet;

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
    /// What startup has found; the inner `None` stands for all logs.
    found: Option<Option<Names>>,
    /// Of the moves since.
    current: Names,
}

pub(crate) struct MovedLogs(Mutex<State>);

impl MovedLogs {
    pub(crate) fn read(disk: &Disk) -> Result<MovedLogs, StorageError> {
        let names = |bytes: Vec<u8>| {
            Some(
                decode_offset_lines(&bytes).ok()?.into_iter().map(|(topic, partition, _)| (topic, partition)).collect(),
            )
        };
        let found = disk.read_file(&disk.root().join(MOVED_LOGS))?.map(names);
        Ok(MovedLogs(Mutex::new(State { found, current: Names::new() })))
    }

    /// Whether startup has found this log in the file.
    pub(crate) fn was_found(&self, topic: &str, partition: i32) -> bool {
        let has_log = |names: &Names| names.contains(&(topic.to_owned(), partition));
        self.0.lock().found.as_ref().is_some_and(|names| names.as_ref().is_none_or(has_log))
    }

    /// Adds or removes a log durably.
    pub(crate) fn set(&self, disk: &Disk, topic: &str, partition: i32, is_moved: bool) -> Result<(), StorageError> {
        let (mut state, name) = (self.0.lock(), (topic.to_owned(), partition));
        let has_changed = if is_moved { state.current.insert(name) } else { state.current.remove(&name) };
        if has_changed { state.store(disk) } else { Ok(()) }
    }

    /// Forgets what startup has found.
    pub(crate) fn clear_found(&self, disk: &Disk) -> Result<(), StorageError> {
        let mut state = self.0.lock();
        if state.found.take().is_some() { state.store(disk) } else { Ok(()) }
    }
}

impl State {
    fn store(&self, disk: &Disk) -> Result<(), StorageError> {
        let path = disk.root().join(MOVED_LOGS);
        let names = self.found.iter().flatten().flatten().chain(&self.current);
        let bytes = encode_offsets(names.map(|(topic, partition)| (topic.as_str(), *partition, 0)));
        if self.found.is_none() && self.current.is_empty() {
            disk.remove_file(&path)?;
        } else if self.found == Some(None) || !unless_full(disk.replace_file(&path, &bytes))? {
            disk.replace_file(&path, &[])?;
        }
        disk.sync_dir(disk.root())
    }
}

//! The list of the logs that a directory has synced, by which startup distinguishes a lost log from an interrupted creation.
//!
//! A log's first flush appends its name, after its files are durable. Before that, the journal has all of its durable records,
//! and replay can recreate it. Extra names are safe, and so is a missing list: then every log may have been synced, and a new one
//! is flushed before any of its records counts as durable.

use std::collections::HashSet;
use std::io::IoSlice;

use parking_lot::Mutex;

use crate::disk::{Disk, unless_full};
use crate::error::StorageError;
use crate::journal::Key;

/// The file, in the root of the directory. Apache Kafka and earlier releases ignore it.
pub(crate) const SYNCED_LOGS: &str = "synced-logs";
/// Its first line. A line feed precedes each name, so that a torn one does not affect the next.
const VERSION: &str = "0\n";

#[derive(Default)]
pub(crate) struct SyncedLogs(Mutex<State>);

#[derive(Default)]
enum State {
    /// Most startups miss no log, and need no names.
    #[default]
    Unread,
    Read(Option<HashSet<String>>),
    /// It has only the logs that startup has found, and later ones. These are their hashes, unless the list is missing.
    Rewritten(Option<HashSet<u32>>),
}

fn hash((topic, partition): &Key) -> u32 {
    let mut hasher = crc32fast::Hasher::new();
    hasher.update(topic.as_bytes());
    hasher.update(&partition.to_be_bytes());
    hasher.finalize()
}

fn lines(logs: &[Key]) -> String {
    logs.iter().map(|(topic, partition)| format!("\n{topic}-{partition}")).collect()
}

impl SyncedLogs {
    pub(crate) fn may_contain(&self, disk: &Disk, topic: &str, partition: i32) -> bool {
        let mut state = self.0.lock();
        if matches!(*state, State::Unread) {
            // A list that cannot be read proves nothing either.
            let bytes = disk.read_file(&disk.root().join(SYNCED_LOGS)).ok().flatten().unwrap_or_default();
            let text = String::from_utf8_lossy(&bytes);
            let names = |rest: &str| rest.split(['\n', '\0']).map(str::to_owned).collect();
            *state = State::Read(text.strip_prefix(VERSION).map(names));
        }
        !matches!(&*state, State::Read(Some(names)) if !names.contains(&format!("{topic}-{partition}")))
    }

    /// Whether the list exists, and is known to lack this name.
    pub(crate) fn lacks(&self, log: &Key) -> bool {
        matches!(&*self.0.lock(), State::Rewritten(Some(hashes)) if !hashes.contains(&hash(log)))
    }

    /// Adds these logs durably. On a full disk, removes the list instead.
    pub(crate) fn add(&self, disk: &Disk, logs: &[Key]) -> Result<(), StorageError> {
        let (path, mut state) = (disk.root().join(SYNCED_LOGS), self.0.lock());
        match &mut *state {
            State::Rewritten(Some(hashes)) => hashes.extend(logs.iter().map(hash)),
            State::Read(Some(names)) => {
                names.extend(logs.iter().map(|(topic, partition)| format!("{topic}-{partition}")))
            }
            _ => {}
        }
        if disk.exists(&path)? {
            let file = disk.open_data(&path, false)?;
            if unless_full(file.write_all_at(disk, &mut [IoSlice::new(lines(logs).as_bytes())], file.len()?))? {
                drop(state);
                return file.sync(disk);
            }
            disk.remove_file(&path)?;
            disk.sync_dir(disk.root())?;
        }
        if let State::Rewritten(hashes) = &mut *state {
            *hashes = None;
        }
        Ok(())
    }

    /// Creates or shortens the list, once after each startup, when nothing depends on the lost logs any more.
    pub(crate) fn rewrite(&self, disk: &Disk, logs: impl FnOnce() -> Vec<Key>) -> Result<(), StorageError> {
        let mut state = self.0.lock();
        if !matches!(*state, State::Rewritten(_)) {
            *state = State::Rewritten(None);
            let logs = logs();
            let text = VERSION.to_owned() + &lines(&logs);
            if unless_full(disk.replace_file(&disk.root().join(SYNCED_LOGS), text.as_bytes()))? {
                disk.sync_dir(disk.root())?;
                *state = State::Rewritten(Some(logs.iter().map(hash).collect()));
            }
        }
        Ok(())
    }
}

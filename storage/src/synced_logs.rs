//! The list of the logs that a directory has synced, by which startup distinguishes a lost log from an interrupted creation.
//!
//! A log's first flush appends its name, after its files are durable and before any record counts as durable. Extra names are safe,
//! and so is a missing list: then every log may have been synced.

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
    /// It has only the logs that startup has found, and later ones.
    Rewritten,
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

    /// Adds these logs durably. On a full disk, removes the list instead.
    pub(crate) fn add(&self, disk: &Disk, logs: &[Key]) -> Result<(), StorageError> {
        let (path, state) = (disk.root().join(SYNCED_LOGS), self.0.lock());
        if !disk.exists(&path)? {
            return Ok(());
        }
        let file = disk.open_data(&path, false)?;
        if unless_full(file.write_all_at(disk, &mut [IoSlice::new(lines(logs).as_bytes())], file.len()?))? {
            drop(state);
            return file.sync(disk);
        }
        disk.remove_file(&path)?;
        disk.sync_dir(disk.root())
    }

    /// Creates or shortens the list, once after each startup, when nothing counts on the lost logs any more.
    pub(crate) fn rewrite(&self, disk: &Disk, logs: impl FnOnce() -> Vec<Key>) -> Result<(), StorageError> {
        let mut state = self.0.lock();
        if !matches!(std::mem::replace(&mut *state, State::Rewritten), State::Rewritten) {
            let text = VERSION.to_owned() + &lines(&logs());
            if unless_full(disk.replace_file(&disk.root().join(SYNCED_LOGS), text.as_bytes()))? {
                disk.sync_dir(disk.root())?;
            }
        }
        Ok(())
    }
}

//! The suspect logs of a directory: those for which startup has found that they may lack records which were once durable.
//!
//! Recovery destroys the evidence: it renames a corrupt journal, creates a missing segment and rewrites the offset checkpoints.
//! So the file [`SUSPECT_LOGS`] is made durable first, and stays until the cluster no longer counts on those logs. It has the
//! format of an offset checkpoint, with the log end offsets. If it is empty or corrupt, every log of the directory is suspect.

use std::collections::BTreeSet;
use std::path::Path;

use parking_lot::Mutex;
use uuid::Uuid;

use crate::checkpoint::{decode_offset_lines, encode_offsets};
use crate::disk::{Disk, unless_full};
use crate::error::StorageError;

/// The file, in the root of the directory. Apache Kafka and earlier releases ignore it.
pub(crate) const SUSPECT_LOGS: &str = "suspect-logs";
/// The broker's report of records that it may have lost for good. Only the broker interprets it.
pub(crate) const POSSIBLE_LOSS: &str = "possible-loss.json";

/// A file in the root of the directory: another disk of the broker is missing, and its replicas have not all been copied. It has
/// a line for each missing directory id and for each affected partition, or is empty if they are unknown.
pub(crate) const MISSING_DISK: &str = "missing-disk";

/// A file in a partition's directory, with two lines: the id of this copy of the log in decimal, and the id of the log directory
/// in which the broker has written the file. Apache Kafka and earlier releases ignore it.
pub(crate) const COPY_ID: &str = "copy-id";

/// The offsets and sizes of the logs of all directories at the broker's last shutdown. Only the broker interprets it.
pub(crate) const LOG_ENDS: &str = "log-ends.json";

/// An operator creates this file in the root of the directory to give up the later copies of its logs.
pub(crate) const ACCEPT_OUTDATED_LOGS: &str = "accept-outdated-logs";

/// The replicas of the directory that wait after a crash for another one to confirm them. The broker defines its content.
pub(crate) const SUSPENDED_REPLICAS: &str = "suspended-replicas";

/// Higher numbers are not copy ids, so that a later id always exists.
const MAX_COPY_ID: i64 = i64::MAX / 2;

/// The two ids of the log in `directory`. A file that a crash has left incomplete counts as none.
pub(crate) fn read_copy_id(disk: &Disk, directory: &Path) -> Result<(i64, Option<Uuid>), StorageError> {
    let stored = disk.read_file(&directory.join(COPY_ID))?.unwrap_or_default();
    let text = String::from_utf8_lossy(&stored);
    let mut fields = text.split_whitespace();
    let id = fields.next().and_then(|id| id.parse().ok()).filter(|id| (0..=MAX_COPY_ID).contains(id));
    Ok(id.map_or((0, None), |id| (id, fields.next().and_then(|dir| dir.parse().ok()))))
}

pub(crate) fn encode_copy_id(disk: &Disk, id: i64) -> Vec<u8> {
    format!("{id}\n{}\n", disk.directory_id.get().copied().unwrap_or_default()).into_bytes()
}

#[derive(Default, Clone, Copy, PartialEq, Eq)]
enum Stored {
    #[default]
    Nothing,
    Listed,
    All,
}

#[derive(Default)]
struct State {
    stored: Stored,
    all: bool,
    logs: BTreeSet<(String, i32)>,
}

/// The content of the file, and what startup adds to it.
pub(crate) struct Suspects(Mutex<State>);

impl Suspects {
    pub(crate) fn read(disk: &Disk) -> Result<Suspects, StorageError> {
        let state = match disk.read_file(&disk.root().join(SUSPECT_LOGS))?.map(|bytes| decode_offset_lines(&bytes)) {
            None => State::default(),
            Some(Err(_)) => State { stored: Stored::All, all: true, logs: BTreeSet::new() },
            Some(Ok(lines)) => {
                let logs = lines.into_iter().map(|(topic, partition, _)| (topic, partition)).collect();
                State { stored: Stored::Listed, all: false, logs }
            }
        };
        if state.all {
            // An operator has marked the directory as an old copy, which no other replica may confirm.
            tracing::warn!(dir = %disk.root().display(), "the file suspect-logs marks every log of this directory as suspect");
            write_suspensions(disk, None)?;
        }
        Ok(Suspects(Mutex::new(state)))
    }

    /// Adds a log durably. Until [`Suspects::store`], the file covers all logs, so that any number of calls costs one write.
    pub(crate) fn add(&self, disk: &Disk, topic: &str, partition: i32, reason: &str) -> Result<(), StorageError> {
        let mut state = self.0.lock();
        state.store_all(disk)?;
        if state.logs.insert((topic.to_owned(), partition)) {
            let dir = disk.root().display();
            tracing::warn!(topic, partition, %dir, reason, "the log may have lost records");
        }
        Ok(())
    }

    /// Adds every log durably.
    pub(crate) fn add_all(&self, disk: &Disk) -> Result<(), StorageError> {
        let mut state = self.0.lock();
        state.all = true;
        state.store_all(disk)
    }

    /// Narrows the file to the suspect ones of `present`, which are all logs of the directory with their end offsets.
    pub(crate) fn store(
        &self,
        disk: &Disk,
        present: impl FnOnce() -> Vec<(String, i32, i64)>,
    ) -> Result<(), StorageError> {
        let mut state = self.0.lock();
        if state.stored == Stored::Nothing && !state.all && state.logs.is_empty() {
            return Ok(());
        }
        let mut lines = present();
        lines.retain(|(topic, partition, _)| state.all || state.logs.contains(&(topic.clone(), *partition)));
        state.logs = lines.iter().map(|(topic, partition, _)| (topic.clone(), *partition)).collect();
        state.all = false;
        let bytes = encode_offsets(lines.iter().map(|(topic, partition, end)| (topic.as_str(), *partition, *end)));
        // On a full disk the file stays as it is, which covers at least these logs.
        if state.stored == Stored::All && unless_full(disk.replace_file(&disk.root().join(SUSPECT_LOGS), &bytes))? {
            state.stored = Stored::Listed;
        }
        Ok(())
    }

    /// Whether anything in the directory is suspect, even if the file lists no log that is left.
    pub(crate) fn is_stored(&self) -> bool {
        self.0.lock().stored != Stored::Nothing
    }

    pub(crate) fn contains(&self, topic: &str, partition: i32) -> bool {
        let state = self.0.lock();
        state.all || (!state.logs.is_empty() && state.logs.contains(&(topic.to_owned(), partition)))
    }

    /// Removes the file. It needs no sync: a file that returns only makes intact replicas rejoin the ISR.
    pub(crate) fn clear(&self, disk: &Disk) -> Result<(), StorageError> {
        let stored = std::mem::take(&mut *self.0.lock()).stored;
        if stored == Stored::Nothing { Ok(()) } else { disk.remove_file(&disk.root().join(SUSPECT_LOGS)) }
    }
}

/// Replaces or removes [`POSSIBLE_LOSS`] durably, unless it has this content.
pub(crate) fn write_loss_report(disk: &Disk, content: Option<&[u8]>) -> Result<(), StorageError> {
    let path = disk.root().join(POSSIBLE_LOSS);
    if disk.read_file(&path)?.as_deref() == content {
        return Ok(());
    }
    content.map_or_else(|| disk.remove_file(&path), |bytes| disk.replace_file(&path, bytes))?;
    disk.sync_dir(disk.root())
}

/// Replaces or removes [`SUSPENDED_REPLICAS`] durably, unless it has this content. After a failed write, there is no file.
pub(crate) fn write_suspensions(disk: &Disk, content: Option<&[u8]>) -> Result<(), StorageError> {
    let path = disk.root().join(SUSPENDED_REPLICAS);
    if disk.read_file(&path)?.as_deref() == content {
        return Ok(());
    }
    let written = content.map(|bytes| disk.replace_file(&path, bytes));
    if !matches!(written, Some(Ok(()))) {
        disk.remove_file(&path)?;
    }
    disk.sync_dir(disk.root())?;
    written.unwrap_or(Ok(()))
}

impl State {
    /// An empty file needs no block. A disk that is too full even for that cannot rewrite a checkpoint or create a segment
    /// either, so the evidence stays, and startup continues.
    fn store_all(&mut self, disk: &Disk) -> Result<(), StorageError> {
        if self.stored != Stored::All && unless_full(disk.replace_file(&disk.root().join(SUSPECT_LOGS), &[]))? {
            disk.sync_dir(disk.root())?;
            self.stored = Stored::All;
        }
        Ok(())
    }
}

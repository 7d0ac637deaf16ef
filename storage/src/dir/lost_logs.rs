//! *Lost* logs, which a directory's checkpoint lists but startup did not find, and *gained* logs, which are found but not listed.
//!
//! A log that the metadata assigns to the broker is missing either because it was lost, or because it was never created. Only the
//! checkpoint distinguishes the two, and startup rewrites it. So the lost and gained logs are first stored in [`LOST_LOGS`], and
//! stay there until the broker has opened its replicas. A log that was moved to another directory just before a crash is also
//! listed.

use std::collections::{BTreeMap, BTreeSet};
use std::ops::Range;

use parking_lot::Mutex;

use super::LogDir;
use crate::checkpoint::{HIGH_WATERMARK, LOG_START, RECOVERY_POINT, decode_offset_lines, encode_offsets};
use crate::disk::{Disk, unless_full};
use crate::error::StorageError;
use crate::log::Log;
use crate::names::deleted_stem;

/// The file of lost and gained logs, in the root of the directory, in the format of an offset checkpoint. Apache Kafka and
/// earlier releases ignore it. A lost log has a line with its high watermark, and a `start:` line with its log start offset. A
/// gained log has a `copied:` or `gained:` line.
pub(crate) const LOST_LOGS: &str = "lost-logs";

/// Prefixes of the topic names in the file. They are unambiguous, because no topic name has a colon.
const START: &str = "start:";
const COPIED: &str = "copied:";
const UNKNOWN: &str = "gained:";

/// A topic and a partition.
type Name = (String, i32);

/// How a gained log has reached its directory.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum LogOrigin {
    /// An operator has copied or moved the log into the directory.
    Copied,
    /// Either an operator has copied the log, or the broker created it just before a crash.
    Unknown,
}

#[derive(Clone, Default, PartialEq, Eq)]
struct Changes {
    /// The lost logs, each with the range from its last checkpointed log start offset to its high watermark.
    lost: BTreeMap<Name, Range<i64>>,
    gained: BTreeMap<Name, LogOrigin>,
}

impl Changes {
    fn read(disk: &Disk) -> Result<Changes, StorageError> {
        let mut changes = Changes::default();
        for ((name, partition), offset) in offsets_of(disk, LOST_LOGS)? {
            if let Some(topic) = name.strip_prefix(COPIED) {
                changes.gained.insert((topic.to_owned(), partition), LogOrigin::Copied);
            } else if let Some(topic) = name.strip_prefix(UNKNOWN) {
                changes.gained.insert((topic.to_owned(), partition), LogOrigin::Unknown);
            } else if let Some(topic) = name.strip_prefix(START) {
                changes.lost.entry((topic.to_owned(), partition)).or_default().start = offset;
            } else {
                changes.lost.entry((name, partition)).or_default().end = offset;
            }
        }
        Ok(changes)
    }

    fn write(&self, disk: &Disk) -> Result<(), StorageError> {
        let gained = self.gained.iter().map(|((topic, partition), origin)| {
            let prefix = if *origin == LogOrigin::Copied { COPIED } else { UNKNOWN };
            (format!("{prefix}{topic}"), *partition, 0)
        });
        let lost = self.lost.iter().flat_map(|((topic, partition), offsets)| {
            [(topic.clone(), *partition, offsets.end), (format!("{START}{topic}"), *partition, offsets.start)]
        });
        let lines = Vec::from_iter(lost.chain(gained));
        let bytes = encode_offsets(lines.iter().map(|(name, partition, offset)| (name.as_str(), *partition, *offset)));
        disk.replace_file(&disk.root().join(LOST_LOGS), &bytes)?;
        disk.sync_dir(disk.root())
    }
}

/// Reads a checkpoint file. A corrupt one counts as empty; loading the logs has already reported it.
fn offsets_of(disk: &Disk, file: &str) -> Result<BTreeMap<Name, i64>, StorageError> {
    let bytes = disk.read_file(&disk.root().join(file))?;
    let lines = bytes.and_then(|bytes| decode_offset_lines(&bytes).ok()).unwrap_or_default();
    Ok(lines.into_iter().map(|(topic, partition, offset)| ((topic, partition), offset)).collect())
}

pub(crate) struct LostLogs(Mutex<Changes>);

impl LostLogs {
    /// Finds the lost and gained logs. Must precede the first checkpoint. `found` is `None` if the checkpoint lists exactly the
    /// logs that startup found.
    pub(crate) fn find(
        disk: &Disk,
        found: Option<BTreeSet<Name>>,
        is_fresh: bool,
        was_closed: bool,
    ) -> Result<LostLogs, StorageError> {
        let stored = Changes::read(disk)?;
        let Some(found) = found else { return Ok(LostLogs(Mutex::new(stored))) };
        let (mut changes, mut named) = (stored.clone(), offsets_of(disk, RECOVERY_POINT)?);
        if named.is_empty() {
            // An operator may have deleted the recovery point checkpoint.
            named = offsets_of(disk, HIGH_WATERMARK)?;
        }
        let mut missing: BTreeSet<&Name> = named.keys().filter(|name| !found.contains(*name)).collect();
        if !missing.is_empty() {
            // A log that was deleted since the checkpoint is not lost, even if the metadata has a new partition of the same name.
            let deleted = disk.deleted_stems()?;
            missing.retain(|(topic, partition)| !deleted.contains(&deleted_stem(topic, *partition)));
            let (starts, high_watermarks) = (offsets_of(disk, LOG_START)?, offsets_of(disk, HIGH_WATERMARK)?);
            for name in missing {
                let [start, end] = [&starts, &high_watermarks].map(|offsets| offsets.get(name).copied().unwrap_or(0));
                changes.lost.entry(name.clone()).or_insert(start..end);
            }
        }
        let origin = if is_fresh || was_closed { LogOrigin::Copied } else { LogOrigin::Unknown };
        // In a fresh directory, any checkpoint was copied along with the logs, so all of them count as gained.
        for name in found.into_iter().filter(|name| is_fresh || !named.contains_key(name)) {
            changes.gained.entry(name).or_insert(origin);
        }
        if changes != stored {
            unless_full(changes.write(disk))?;
        }
        Ok(LostLogs(Mutex::new(changes)))
    }

    /// Forgets all lost and gained logs. The file's removal is synced: if it reappeared after a crash, a log that it lists as
    /// gained could stay offline until a missing log directory returns.
    pub(crate) fn clear(&self, disk: &Disk) -> Result<(), StorageError> {
        if std::mem::take(&mut *self.0.lock()) == Changes::default() {
            return Ok(());
        }
        disk.remove_file(&disk.root().join(LOST_LOGS))?;
        disk.sync_dir(disk.root())
    }
}

impl LogDir {
    /// Whether the directory had a log of this name that startup did not find.
    pub fn has_lost_log(&self, topic: &str, partition: i32) -> bool {
        self.lost_offsets(topic, partition).is_some()
    }

    /// Whether a log of this name may have had durable records here before this startup.
    pub fn may_have_synced(&self, topic: &str, partition: i32) -> bool {
        self.has_lost_log(topic, partition)
            || self.shared.suspects.is_stored()
            || self.shared.synced_logs.may_contain(&self.shared.disk, topic, partition)
    }

    /// The checkpointed log start offset and high watermark of a lost log.
    pub fn lost_offsets(&self, topic: &str, partition: i32) -> Option<Range<i64>> {
        self.lost_logs.0.lock().lost.get(&(topic.to_owned(), partition)).cloned()
    }

    /// Whether startup has found a log that the directory is not known to have had.
    pub fn has_gained_logs(&self) -> bool {
        !self.lost_logs.0.lock().gained.is_empty()
    }

    /// The origin of `log`, if it is a gained log: one that startup found but the checkpoint did not list.
    pub fn origin_of(&self, log: &Log) -> Option<LogOrigin> {
        self.lost_logs.0.lock().gained.get(&(log.topic().to_owned(), log.partition())).copied()
    }
}

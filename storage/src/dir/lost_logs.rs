//! The logs that a directory's checkpoint names and startup did not find.
//!
//! A log that the metadata assigns to the broker is missing either because it was lost, or because it was never created. Only the
//! checkpoint shows which, and startup rewrites it. So the names are stored in [`LOST_LOGS`] first, until the broker has hosted its
//! logs. They include logs that were moved just before a crash. The file also keeps the opposite, the *gained* logs: an operator has
//! brought them here, or they were created since the checkpoint.

use std::collections::BTreeSet;
use std::sync::Arc;

use parking_lot::Mutex;

use super::startup::partition_of;
use crate::checkpoint::{RECOVERY_POINT, decode_offset_lines, encode_offsets};
use crate::disk::{Disk, unless_full};
use crate::error::StorageError;

/// The file, in the root of the directory, in the format of an offset checkpoint. Apache Kafka and earlier releases ignore it.
pub(crate) const LOST_LOGS: &str = "lost-logs";

/// In place of the offset in that file.
const LOST: i64 = 0;
const GAINED: i64 = 1;

/// Topics and partitions, each with [`LOST`] or [`GAINED`].
pub(crate) struct LostLogs(Mutex<BTreeSet<(String, i32, i64)>>);

impl LostLogs {
    /// Must precede the first checkpoint. Without `is_checkpoint_due`, the checkpoint names the logs that were `found`, and no others.
    pub(crate) fn find(
        disk: &Disk,
        is_checkpoint_due: bool,
        found: impl FnOnce() -> BTreeSet<(Arc<str>, i32)>,
    ) -> Result<LostLogs, StorageError> {
        let lines_of = |file| {
            // Loading the logs has reported a corrupt checkpoint.
            let bytes = disk.read_file(&disk.root().join(file))?;
            Ok::<_, StorageError>(bytes.and_then(|bytes| decode_offset_lines(&bytes).ok()).unwrap_or_default())
        };
        let mut changes: BTreeSet<_> = lines_of(LOST_LOGS)?.into_iter().collect();
        let stored = changes.len();
        if is_checkpoint_due {
            let mut gained = found();
            let named = lines_of(RECOVERY_POINT)?.into_iter().map(|(topic, partition, _)| (topic, partition, LOST));
            let mut missing: BTreeSet<_> =
                named.filter(|(topic, partition, _)| !gained.remove(&(Arc::from(&**topic), *partition))).collect();
            if !missing.is_empty() {
                // A log that was deleted since the checkpoint may have a successor of its name in the metadata.
                for name in disk.directories()? {
                    let deleted = name.strip_suffix("-delete").and_then(|it| partition_of(it.rsplit_once('.')?.0));
                    if let Some((topic, partition)) = deleted {
                        missing.remove(&(topic.to_owned(), partition, LOST));
                    }
                }
            }
            changes.append(&mut missing);
            changes.extend(gained.into_iter().map(|(topic, partition)| (topic.to_string(), partition, GAINED)));
        }
        let bytes =
            || encode_offsets(changes.iter().map(|(topic, partition, kind)| (topic.as_str(), *partition, *kind)));
        if changes.len() > stored && unless_full(disk.replace_file(&disk.root().join(LOST_LOGS), &bytes()))? {
            disk.sync_dir(disk.root())?;
        }
        Ok(LostLogs(Mutex::new(changes)))
    }

    pub(crate) fn contains(&self, topic: &str, partition: i32) -> bool {
        self.0.lock().contains(&(topic.to_owned(), partition, LOST))
    }

    pub(crate) fn has_gained(&self, topic: &str, partition: i32) -> bool {
        self.0.lock().contains(&(topic.to_owned(), partition, GAINED))
    }

    /// Removes the file. It needs no sync: a lost name that returns counts only for a log that is missing, and a gained one is harmless.
    pub(crate) fn clear(&self, disk: &Disk) -> Result<(), StorageError> {
        let names = std::mem::take(&mut *self.0.lock());
        if names.is_empty() { Ok(()) } else { disk.remove_file(&disk.root().join(LOST_LOGS)) }
    }
}

//! The logs that a directory's checkpoint names and startup did not find.
//!
//! A log that the metadata assigns to the broker is missing either because it was lost, or because it was never created. Only the
//! checkpoint shows which, and startup rewrites it. So the names are stored in [`LOST_LOGS`] first, until the broker has hosted its
//! logs. They include logs that were moved just before a crash.

use std::collections::BTreeSet;

use parking_lot::Mutex;

use super::startup::partition_of;
use crate::checkpoint::{RECOVERY_POINT, decode_offset_lines, encode_offsets};
use crate::disk::{Disk, unless_full};
use crate::error::StorageError;

/// The file, in the root of the directory, in the format of an offset checkpoint. Apache Kafka and earlier releases ignore it.
pub(crate) const LOST_LOGS: &str = "lost-logs";

/// Topics and partitions.
pub(crate) struct LostLogs(Mutex<BTreeSet<(String, i32)>>);

impl LostLogs {
    /// Must precede the first checkpoint. Without `is_checkpoint_due`, the checkpoint names only logs that were found.
    pub(crate) fn find(
        disk: &Disk,
        is_checkpoint_due: bool,
        is_found: impl Fn(&str, i32) -> bool,
    ) -> Result<LostLogs, StorageError> {
        let named_in = |file| {
            // Loading the logs has reported a corrupt checkpoint.
            let lines = disk.read_file(&disk.root().join(file))?.and_then(|bytes| decode_offset_lines(&bytes).ok());
            Ok::<_, StorageError>(lines.into_iter().flatten().map(|(topic, partition, _)| (topic, partition)))
        };
        let mut lost: BTreeSet<_> = named_in(LOST_LOGS)?.collect();
        let stored = lost.len();
        if is_checkpoint_due {
            let mut missing: BTreeSet<_> =
                named_in(RECOVERY_POINT)?.filter(|(topic, partition)| !is_found(topic, *partition)).collect();
            if !missing.is_empty() {
                // A log that was deleted since the checkpoint may have a successor of its name in the metadata.
                for name in disk.directories()? {
                    let deleted = name.strip_suffix("-delete").and_then(|it| partition_of(it.rsplit_once('.')?.0));
                    if let Some((topic, partition)) = deleted {
                        missing.remove(&(topic.to_owned(), partition));
                    }
                }
            }
            lost.append(&mut missing);
        }
        let bytes = || encode_offsets(lost.iter().map(|(topic, partition)| (topic.as_str(), *partition, 0)));
        if lost.len() > stored && unless_full(disk.replace_file(&disk.root().join(LOST_LOGS), &bytes()))? {
            disk.sync_dir(disk.root())?;
        }
        Ok(LostLogs(Mutex::new(lost)))
    }

    pub(crate) fn contains(&self, topic: &str, partition: i32) -> bool {
        self.0.lock().contains(&(topic.to_owned(), partition))
    }

    /// Removes the file. It needs no sync: a name that returns counts only for a log that is missing.
    pub(crate) fn clear(&self, disk: &Disk) -> Result<(), StorageError> {
        let names = std::mem::take(&mut *self.0.lock());
        if names.is_empty() { Ok(()) } else { disk.remove_file(&disk.root().join(LOST_LOGS)) }
    }
}

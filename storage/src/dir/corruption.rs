//! Reports the corrupt ranges of a log directory: each is logged once and listed in a report file for the operator.
//!
//! Corruption is found either at startup, which quarantines the log, or by a read of a segment that startup does not check
//! because it was synced long before.

use std::collections::BTreeMap;
use std::fmt::Write;
use std::path::Path;
use std::sync::Arc;

use parking_lot::Mutex;

use super::shared::Shared;
use crate::disk::unless_full;
use crate::error::StorageError;
use crate::journal::CORRUPT_JOURNALS;
use crate::log::Log;

/// The name of the corruption report, in the root of the log directory. The file exists only while corruption is known.
pub const DAMAGE_REPORT: &str = "damage-report.txt";
/// The maximum number of corrupt positions found by reads that are remembered.
const MAX_FOUND: usize = 1000;

/// Offsets of a partition that cannot be read.
#[derive(Debug, Clone)]
pub struct DamagedRange {
    /// The topic.
    pub topic: Arc<str>,
    /// The partition.
    pub partition: i32,
    /// The first unreadable offset.
    pub from: i64,
    /// The next readable offset, if it is known.
    pub to: Option<i64>,
    /// Whether the partition rejects appends because of this range.
    pub quarantined: bool,
    /// File, position and reason.
    pub error: StorageError,
}

/// The corruption that reads have found since startup.
#[derive(Default)]
pub(super) struct FoundDamage {
    /// The corrupt ranges, by file and position.
    ranges: Mutex<BTreeMap<(Arc<Path>, u64), DamagedRange>>,
    /// Held while the report is written. If two threads replaced the file concurrently, the second would find its temporary file
    /// missing, and the failed rename would take the directory offline.
    report: Mutex<()>,
}

impl Shared {
    /// Whether a read has found corruption since startup.
    pub(super) fn has_found_corruption(&self) -> bool {
        !self.found_damage.ranges.lock().is_empty()
    }

    /// All known corrupt ranges, sorted by topic, partition and offset.
    pub(super) fn damaged_ranges(&self) -> Vec<DamagedRange> {
        let mut ranges: Vec<_> = self.found_damage.ranges.lock().values().cloned().collect();
        let logs = self.logs.lock();
        ranges.retain(|range| logs.contains_key(&(Arc::clone(&range.topic), range.partition)));
        for log in logs.values() {
            for hole in log.holes() {
                ranges.push(DamagedRange {
                    topic: Arc::clone(log.topic_arc()),
                    partition: log.partition(),
                    from: hole.from,
                    to: Some(hole.to).filter(|&to| to < i64::MAX),
                    quarantined: true,
                    error: hole.error.clone(),
                });
            }
        }
        ranges.sort_by(|a, b| (&a.topic, a.partition, a.from).cmp(&(&b.topic, b.partition, b.from)));
        ranges
    }

    /// Writes the corruption report, or removes it if no corruption is known.
    pub(super) fn report_damage(&self) -> Result<(), StorageError> {
        let _one_by_one = self.found_damage.report.lock();
        let path = self.disk.root().join(DAMAGE_REPORT);
        let ranges = self.damaged_ranges();
        let mut text = if ranges.is_empty() { String::new() } else { report(&ranges) };
        for journal in CORRUPT_JOURNALS.map(|name| self.disk.root().join(name)) {
            if self.disk.exists(&journal)? {
                text.push_str(&journal_report(&journal));
            }
        }
        if text.is_empty() {
            return if self.disk.exists(&path)? { self.disk.remove_file(&path) } else { Ok(()) };
        }
        unless_full(self.disk.replace_file(&path, text.as_bytes())).map(drop)
    }

    /// Records corruption that a read has found. A new position is logged and added to the report.
    pub(super) fn add_damage(&self, log: &Log, offset: i64, error: &StorageError) {
        let StorageError::Corrupt { path, position, .. } = error else { return };
        {
            let mut found = self.found_damage.ranges.lock();
            let key = (Arc::clone(path), *position);
            if found.contains_key(&key) || found.len() >= MAX_FOUND {
                return;
            }
            let (topic, partition) = (Arc::clone(log.topic_arc()), log.partition());
            let range =
                DamagedRange { topic, partition, from: offset, to: None, quarantined: false, error: error.clone() };
            found.insert(key, range);
        }
        tracing::error!(
            topic = log.topic(), partition = log.partition(), offset, %error,
            "a read found corrupt data; the intact records around it are still served"
        );
        if self.disk.check_online().is_ok()
            && let Err(error) = self.report_damage()
        {
            tracing::warn!(dir = %self.disk.root().display(), %error, "cannot write {DAMAGE_REPORT}");
        }
    }
}

fn journal_report(path: &Path) -> String {
    format!(
        "\njournal {}\n  cause       it was corrupt when it was replayed after a crash; its intact frames were restored\n  \
         effect      partitions of this directory may have lost records that were acknowledged shortly before the crash\n  \
         action      check the disk, compare the partitions with their other replicas, then delete that file\n",
        path.display()
    )
}

fn report(ranges: &[DamagedRange]) -> String {
    let mut text = "Jackdaw has found corruption in this directory. All other data in it is served.

To repair a partition: stop the broker, replace the corrupt file with an intact copy, remove the partition's
.index, .timeindex, .txnindex and .snapshot files (they are rebuilt), and start the broker. Without a copy:
copy the intact records into a new topic, then delete the old topic. This file is rewritten at every startup.
"
    .to_owned();
    for range in ranges {
        let StorageError::Corrupt { path, position, reason } = &range.error else { continue };
        let last = range.to.map_or("on".to_owned(), |to| format!("to {}", to - 1));
        let takes = if range.quarantined { "rejected until the partition is repaired" } else { "accepted" };
        // Writing to a string does not fail.
        let _ = write!(
            text,
            "\npartition {}-{}\n  unreadable  offsets from {} {last}\n  file        {}, from byte {position} on\n  \
             cause       {reason}\n  appends     {takes}\n",
            range.topic,
            range.partition,
            range.from,
            path.display(),
        );
    }
    text
}

#[cfg(test)]
mod tests;

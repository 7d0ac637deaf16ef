//! What a file of a data directory is, by its name alone.

use crate::checkpoint::{
    CLEAN_SHUTDOWN, HIGH_WATERMARK, LEADER_EPOCHS, LOG_START, META_PROPERTIES, PARTITION_METADATA, PREVIOUS_EPOCH,
    RECOVERY_POINT, REMOVAL_OFFSETS,
};
use crate::closed::CLOSED_INDEX;
use crate::dir::{DAMAGE_REPORT, KNOWN_TIMES, LOST_LOGS, UNFINISHED_IMPORT};
use crate::journal::{CORRUPT_JOURNALS, JOURNAL_FILES, JOURNAL_MARKS, TORN_JOURNALS};
use crate::local_start::LOCAL_START;
use crate::log_start::LOG_START_FILE;
use crate::names::{ABORT_FLAG, base_of};
use crate::recovery::QUARANTINED;
use crate::segment::recovery_snapshot::RECOVERY_SNAPSHOT;
use crate::segment_list::{HAS_SEGMENT_LISTS, is_segment_list_file};
use crate::suspects::{
    ACCEPT_OUTDATED_LOGS, COPY_ID, LOG_ENDS, MISSING_DISK, POSSIBLE_LOSS, SUSPECT_LOGS, SUSPENDED_REPLICAS,
};
use crate::synced_logs::SYNCED_LOGS;
use crate::write_time::LAST_WRITE_TIME;

/// Kafka's cleaner keeps here how far each partition is compacted.
const CLEANER_OFFSETS: &str = "cleaner-offset-checkpoint";
/// Suffixes that mark a file as given up, or not yet taken into use.
const LEFTOVERS: [&str; 4] = ["deleted", "swap", "cleaned", "tmp"];

/// What a file holds.
#[derive(Debug, Clone, PartialEq, Eq)]
pub enum FileKind {
    /// Batches, from the base offset on.
    Segment {
        /// The smallest offset it may hold.
        base: i64,
    },
    /// Where batches of a segment begin.
    OffsetIndex {
        /// Base offset of the segment.
        base: i64,
    },
    /// From when on batches of a segment are.
    TimeIndex {
        /// Base offset of the segment.
        base: i64,
    },
    /// Aborted transactions of a segment.
    TxnIndex {
        /// Base offset of the segment.
        base: i64,
    },
    /// What was known of producers when the log ended at an offset.
    ProducerSnapshot {
        /// That offset.
        offset: i64,
    },
    /// A sketch of the distinct keys of a segment, which Kafka's directories do not have.
    KeySketch {
        /// Base offset of the segment.
        base: i64,
    },
    /// A snapshot of Kafka's metadata log (`<offset>-<epoch>.checkpoint`), or the records it starts from
    /// (`bootstrap.checkpoint`); batches like those of a segment.
    MetadataSnapshot {
        /// The offset after the last record that it stands for.
        end_offset: i64,
        /// That record's epoch.
        epoch: i32,
    },
    /// One offset for each partition: recovery points, high watermarks, starts, or how far the cleaner came.
    OffsetCheckpoint,
    /// Which leader epoch began where.
    LeaderEpochs,
    /// The state of a tiered log at its first local offset.
    LocalStart,
    /// The topic's id.
    PartitionMetadata,
    /// Whose data directory it is.
    MetaProperties,
    /// There after a clean stop.
    CleanShutdown,
    /// What a start after a clean stop needs of every partition, which Kafka's directories do not have.
    ClosedIndex,
    /// Acknowledged records that the segments may lack, there while a broker runs and after a crash.
    Journal,
    /// The mark of an import that did not end.
    UnfinishedImport,
    /// What starts found damaged, for people.
    DamageReport,
    /// Kafka's vote and leader of its metadata quorum, as JSON.
    QuorumState,
    /// The lock of a running broker.
    Lock,
    /// A file of another kind that is to be removed, or was being written.
    Leftover {
        /// What follows the last dot.
        suffix: String,
    },
    /// None of those.
    Unknown,
}

impl FileKind {
    /// The kind by a file's name, without its directory.
    #[must_use]
    pub fn of(name: &str) -> FileKind {
        match name {
            RECOVERY_POINT | HIGH_WATERMARK | LOG_START | CLEANER_OFFSETS | REMOVAL_OFFSETS => {
                return FileKind::OffsetCheckpoint;
            }
            LEADER_EPOCHS => return FileKind::LeaderEpochs,
            PARTITION_METADATA => return FileKind::PartitionMetadata,
            META_PROPERTIES => return FileKind::MetaProperties,
            CLEAN_SHUTDOWN => return FileKind::CleanShutdown,
            LOCAL_START => return FileKind::LocalStart,
            CLOSED_INDEX | KNOWN_TIMES => return FileKind::ClosedIndex,
            _ if is_segment_list_file(name) || [LOG_START_FILE, RECOVERY_SNAPSHOT].contains(&name) => {
                return FileKind::Unknown;
            } // no leftover, despite its suffix
            UNFINISHED_IMPORT => return FileKind::UnfinishedImport,
            DAMAGE_REPORT | QUARANTINED | SUSPECT_LOGS => return FileKind::DamageReport,
            "quorum-state" => return FileKind::QuorumState,
            ".lock" => return FileKind::Lock,
            "bootstrap.checkpoint" => return FileKind::MetadataSnapshot { end_offset: 0, epoch: 0 },
            _ if JOURNAL_FILES.contains(&name) => return FileKind::Journal,
            _ if CORRUPT_JOURNALS.contains(&name) || TORN_JOURNALS.contains(&name) => return FileKind::DamageReport,
            _ => {}
        }
        let Some((stem, suffix)) = name.rsplit_once('.') else { return FileKind::Unknown };
        if LEFTOVERS.contains(&suffix) {
            return FileKind::Leftover { suffix: suffix.to_owned() };
        }
        let base = offset_of(stem);
        match (suffix, base) {
            ("log", Some(base)) => FileKind::Segment { base },
            ("index", Some(base)) => FileKind::OffsetIndex { base },
            ("timeindex", Some(base)) => FileKind::TimeIndex { base },
            ("txnindex", Some(base)) => FileKind::TxnIndex { base },
            ("snapshot", Some(offset)) => FileKind::ProducerSnapshot { offset },
            ("keys", Some(base)) => FileKind::KeySketch { base },
            ("checkpoint", None) => metadata_snapshot(stem).unwrap_or(FileKind::Unknown),
            _ => FileKind::Unknown,
        }
    }
}

fn metadata_snapshot(stem: &str) -> Option<FileKind> {
    let (offset, epoch) = stem.split_once('-')?;
    let epoch = (epoch.len() == 10).then(|| epoch.parse().ok()).flatten()?;
    Some(FileKind::MetadataSnapshot { end_offset: offset_of(offset)?, epoch })
}

/// Twenty digits.
fn offset_of(stem: &str) -> Option<i64> {
    (stem.len() == 20 && stem.bytes().all(|b| b.is_ascii_digit())).then(|| stem.parse().ok()).flatten()
}

/// The name of a segment's file: twenty digits of its base offset, and what it holds (`log`, `index`, ...).
#[must_use]
pub fn segment_file_name(base: i64, suffix: &str) -> String {
    crate::names::file_name(base, suffix)
}

/// The name of the empty file that marks a segment as having aborted transactions, and so as needing a `.txnindex`.
#[must_use]
pub fn abort_flag_name(base: i64) -> String {
    segment_file_name(base, ABORT_FLAG)
}

/// The base offset in such a name; `None` for any other file. Its [`FileKind`] is `Unknown`, because it has no content.
#[must_use]
pub fn abort_flag_base(name: &str) -> Option<i64> {
    base_of(name, ABORT_FLAG)
}

/// The purpose of a file by which startup detects lost data, whose [`FileKind`] is `Unknown`.
#[must_use]
pub fn loss_check_purpose(name: &str) -> Option<&'static str> {
    match name {
        _ if is_segment_list_file(name) => Some("lets startup detect a lost segment"),
        HAS_SEGMENT_LISTS => Some("lets startup detect a lost segment"),
        RECOVERY_SNAPSHOT => Some("shortens the recovery after a crash"),
        LOG_START_FILE => Some("keeps deleted records unreadable after a crash"),
        MISSING_DISK => Some("records that empty logs may replace those of a missing disk"),
        SUSPENDED_REPLICAS => Some("lists the replicas that wait after a crash for another one"),
        PREVIOUS_EPOCH | LAST_WRITE_TIME => Some("lets the controller detect an old copy of this directory"),
        POSSIBLE_LOSS => Some("lists the partitions that may have lost records"),
        LOST_LOGS => Some("lists the logs that startup did not find, or did not expect"),
        SYNCED_LOGS => Some("lets startup distinguish a new log from a lost one"),
        COPY_ID => Some("lets startup detect an outdated copy of this log"),
        LOG_ENDS => Some("lets startup verify a log that was copied from another directory"),
        ACCEPT_OUTDATED_LOGS => Some("lets the next startup use outdated copies of logs"),
        _ => JOURNAL_MARKS.contains(&name).then_some("lets startup detect a deleted journal file"),
    }
}

/// Topic and partition of a partition's directory, by its name; `None` for any other directory, those set aside or
/// being deleted included.
#[must_use]
pub fn partition_dir(name: &str) -> Option<(&str, i32)> {
    let (topic, number) = name.rsplit_once('-')?;
    let partition = number.parse().ok().filter(|p: &i32| *p >= 0 && p.to_string() == number)?;
    (!topic.is_empty()).then_some((topic, partition))
}

#[cfg(test)]
mod tests;

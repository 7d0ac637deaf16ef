//! What a partition directory holds, before any segment is opened.

use std::collections::{BTreeMap, HashMap};
use std::path::Path;

use uuid::Uuid;

use super::LoadRequest;
use super::quarantine::QUARANTINED;
use crate::checkpoint::{LEADER_EPOCHS, PARTITION_METADATA, decode_epochs, decode_partition_metadata};
use crate::discard::{DESCRIPTION, DISCARDED, STRAY};
use crate::disk::Disk;
use crate::epochs::Epochs;
use crate::error::{OpenError, StorageError};
use crate::local_start::LOCAL_START;
use crate::log_start::{LOG_START_FILE, decode_log_start};
use crate::names::{ABORT_FLAG, base_of, file_name};
use crate::segment::recovery_snapshot::RECOVERY_SNAPSHOT;
use crate::segment_list::{COMPLETE_TIMES, ListedSegment, SEGMENT_LIST, decode_segment_list, start_marker_base};
use crate::swap::{CLEANED, SWAP, settle};

/// Files of a partition directory, by base offset.
#[derive(Default)]
pub(super) struct Listing {
    pub(super) logs: BTreeMap<i64, u64>,
    pub(super) indexes: HashMap<(i64, Kind), u64>,
    pub(super) snapshots: Vec<i64>,
    pub(super) sketches: Vec<i64>,
    /// The base offsets and sizes of deleted segments that still have their file.
    pub(super) deleted: BTreeMap<i64, u64>,
    /// The contents of the segment list.
    pub(super) expected: Vec<ListedSegment>,
    /// The base offset of the first segment, according to the start marker.
    pub(super) marked_base: Option<i64>,
    /// It has a second start marker, so a backup was copied over its files.
    pub(super) is_mixed: bool,
    /// The log start offset after the last deletion within a segment.
    pub(super) log_start: Option<i64>,
    /// The time indexes of the segments from this base offset on lack no batch.
    pub(super) complete_times_from: Option<i64>,
    /// A truncation has removed all segments, and was interrupted before it installed the empty one that it had prepared.
    pub(super) was_being_emptied: bool,
    /// The last start found it damaged.
    pub(super) was_quarantined: bool,
    pub(super) has_local_start: bool,
    pub(super) has_recovery_snapshot: bool,
}

#[derive(Debug, Clone, Copy, PartialEq, Eq, Hash)]
pub(super) enum Kind {
    Offset,
    Time,
    Txn,
    AbortFlag,
}

pub(super) fn file_size(request: &LoadRequest<'_>, base: i64, len: u64) -> Result<u32, OpenError> {
    u32::try_from(len).map_err(|_| OpenError::BadFile {
        path: request.path.join(file_name(base, "log")),
        reason: format!("{len} bytes exceed the maximum segment size"),
    })
}

/// Lists a partition directory, and removes what operations that were never finished left in it, except deleted segments.
pub(super) fn list(disk: &Disk, path: &Path) -> Result<Listing, OpenError> {
    let mut listing = Listing::default();
    let mut entries = disk.list(path)?;
    if entries.iter().any(|e| e.name.ends_with(SWAP)) {
        disk.remove_file(&path.join(SEGMENT_LIST))?; // the swap replaces segments
    }
    listing.was_being_emptied = entries.iter().any(|e| e.len == 0 && base_of(&e.name, "log.cleaned").is_some())
        && entries.iter().all(|e| base_of(&e.name, "log").is_none());
    if entries.iter().any(|e| e.name.ends_with(SWAP) || e.name.ends_with(CLEANED)) {
        settle(disk, path)?;
        entries = disk.list(path)?;
    }
    listing.marked_base = entries.iter().filter_map(|entry| start_marker_base(&entry.name)).max();
    // An entry that is being taken back keeps its description until it has its partition's name.
    let is_entry = [STRAY, DISCARDED].iter().any(|kind| path.to_string_lossy().ends_with(kind));
    for entry in entries.iter().filter(|e| !e.is_dir) {
        let name = entry.name.as_str();
        if name == SEGMENT_LIST {
            let bytes = disk.read_file(&path.join(name))?.unwrap_or_default();
            listing.expected = decode_segment_list(&bytes).unwrap_or_default();
        } else if name == LOG_START_FILE {
            listing.log_start = disk.read_file(&path.join(name))?.and_then(|bytes| decode_log_start(&bytes));
        } else if name == COMPLETE_TIMES {
            listing.complete_times_from = disk.read_file(&path.join(name))?.and_then(|bytes| decode_log_start(&bytes));
        } else if name == RECOVERY_SNAPSHOT {
            listing.has_recovery_snapshot = true;
        } else if let Some(base) = start_marker_base(name) {
            if Some(base) != listing.marked_base {
                listing.is_mixed = true;
                disk.remove_file(&path.join(name))?;
            }
        } else if let Some(base) = base_of(name, "log.deleted") {
            listing.deleted.insert(base, entry.len);
        } else if name.ends_with(".deleted") || name.ends_with(".tmp") || (name == DESCRIPTION && !is_entry) {
            disk.remove_file(&path.join(name))?;
        } else if let Some(base) = base_of(name, "log") {
            listing.logs.insert(base, entry.len);
        } else if let Some(base) = base_of(name, "index") {
            listing.indexes.insert((base, Kind::Offset), entry.len);
        } else if let Some(base) = base_of(name, "timeindex") {
            listing.indexes.insert((base, Kind::Time), entry.len);
        } else if let Some(base) = base_of(name, "txnindex") {
            listing.indexes.insert((base, Kind::Txn), entry.len);
        } else if let Some(base) = base_of(name, ABORT_FLAG) {
            listing.indexes.insert((base, Kind::AbortFlag), entry.len);
        } else if let Some(offset) = base_of(name, "snapshot") {
            listing.snapshots.push(offset);
        } else if let Some(base) = base_of(name, "keys") {
            listing.sketches.push(base);
        } else if name == QUARANTINED {
            listing.was_quarantined = true;
        } else if name == LOCAL_START {
            listing.has_local_start = true;
        }
    }
    // Segments may have been copied here by hand.
    if (listing.was_quarantined || listing.is_mixed) && listing.complete_times_from.take().is_some() {
        disk.remove_file(&path.join(COMPLETE_TIMES))?;
    }
    for base in listing.sketches.iter().filter(|base| !listing.logs.contains_key(base)) {
        disk.remove_file(&path.join(file_name(*base, "keys")))?;
    }
    let orphans = listing.indexes.keys().filter(|(base, _)| !listing.logs.contains_key(base));
    for (base, kind) in orphans {
        let suffix = match kind {
            Kind::Offset => "index",
            Kind::Time => "timeindex",
            Kind::Txn => "txnindex",
            Kind::AbortFlag => ABORT_FLAG,
        };
        disk.remove_file(&path.join(file_name(*base, suffix)))?;
    }
    Ok(listing)
}

/// Nil where the file is missing, or was being written when the machine stopped.
pub(super) fn read_topic_id(disk: &Disk, path: &Path) -> Result<Uuid, OpenError> {
    let name = path.join(PARTITION_METADATA);
    let Some(bytes) = disk.read_file(&name)? else { return Ok(Uuid::nil()) };
    Ok(decode_partition_metadata(&bytes).unwrap_or_else(|reason| {
        tracing::warn!(path = %name.display(), reason, "topic id is unknown");
        Uuid::nil()
    }))
}

/// `None` where they have to be rebuilt from the batches.
pub(super) fn read_epochs(disk: &Disk, path: &Path) -> Result<Option<Epochs>, OpenError> {
    let name = path.join(LEADER_EPOCHS);
    let Some(bytes) = disk.read_file(&name)? else { return Ok(None) };
    match decode_epochs(&bytes) {
        Ok(epochs) => Ok(Some(epochs)),
        Err(reason) => {
            tracing::warn!(path = %name.display(), reason, "rebuilding the leader epochs");
            Ok(None)
        }
    }
}

/// Bytes of the segments that a start after a crash has to walk.
pub(crate) fn unchecked_bytes(disk: &Disk, path: &Path, recovery_point: Option<i64>) -> Result<u64, StorageError> {
    let mut logs: Vec<(i64, u64)> =
        disk.list(path)?.iter().filter_map(|entry| Some((base_of(&entry.name, "log")?, entry.len))).collect();
    logs.sort_unstable();
    let first = logs.partition_point(|(base, _)| *base <= recovery_point.unwrap_or(0)).saturating_sub(1);
    Ok(logs[first..].iter().map(|(_, len)| len).sum())
}

//! Handles journal entries whose segment file is missing. If a power failure has undone the roll that created the segment, the
//! segment is recreated. Otherwise, unless the broker deleted the segment, the entries may be the only copy of acknowledged
//! records, so they are kept as [discarded records](crate::discard).

use std::collections::{BTreeMap, BTreeSet, HashSet};
use std::io::IoSlice;
use std::ops::Range;
use std::path::{Path, PathBuf};
use std::sync::Arc;

use jackdaw_protocol::records::Header;
use uuid::Uuid;

use super::frame::Location;
use crate::checkpoint::{LOG_START, Offsets, PARTITION_METADATA, decode_offsets, decode_partition_metadata};
use crate::discard::{Part, Reason, Records, Request, discard};
use crate::disk::{Disk, unless_full};
use crate::error::StorageError;
use crate::names::{base_of, deleted_stem, file_name, partition_of, temporary_name};
use crate::segment_list::{SEGMENT_LIST, decode_segment_list, start_marker_base};

/// Why a segment does not exist.
#[derive(Clone, Copy, PartialEq, Eq)]
enum Absence {
    /// Retention or a user has deleted the segment's records.
    Deleted,
    /// The segment is lost, and either its whole directory is missing or a later segment exists.
    Lost,
    /// The segment is lost and no later one exists, so the log ends too early.
    LostLast,
}

/// The byte range and the offsets of a run of adjacent journal entries.
struct Extent {
    bytes: Range<u64>,
    offsets: Range<i64>,
}

/// A missing segment, and the journal's entries for it.
struct Orphan {
    absence: Absence,
    /// A sparse file with the entries at their positions.
    copy: PathBuf,
    extents: Vec<Extent>,
    /// An entry could not be copied because the disk was full.
    is_incomplete: bool,
    /// The journal has an entry at position 0 of the segment.
    has_start: bool,
}

#[derive(Default)]
pub(super) struct Orphans {
    /// The missing segments, by partition directory and base offset.
    segments: BTreeMap<(String, i64), Orphan>,
    /// The name stems of deleted partition directories. Listed when the first missing directory is found.
    deleted_stems: Option<HashSet<String>>,
    /// The temporary directory that holds the sparse copies.
    temporary: Option<PathBuf>,
    deleted_entries: u64,
}

impl Orphans {
    /// Notes an entry whose segment does not exist.
    pub(super) fn add(&mut self, disk: &Disk, location: Location<'_>) -> Result<(), StorageError> {
        let key = (location.directory.to_owned(), location.base);
        if !self.segments.contains_key(&key) {
            let (absence, name) = (self.absence(disk, location)?, self.segments.len().to_string());
            let copy = self.temporary.get_or_insert_with(|| disk.root().join(temporary_name())).join(name);
            let orphan = Orphan { absence, copy, extents: Vec::new(), is_incomplete: false, has_start: false };
            self.segments.insert(key.clone(), orphan);
        }
        if let Some(orphan) = self.segments.get_mut(&key) {
            orphan.has_start |= location.position == 0;
            self.deleted_entries += u64::from(orphan.absence == Absence::Deleted);
        }
        Ok(())
    }

    /// Recreates, as empty files, the rolled segments whose directory entries never reached the disk. Returns them, and removes
    /// them from the orphans.
    pub(super) fn recreate_rolled(&mut self, disk: &Disk) -> Result<BTreeSet<(String, i64)>, StorageError> {
        let mut recreated = BTreeSet::new();
        for ((directory, base), orphan) in &self.segments {
            let partition = disk.root().join(directory);
            if orphan.has_start && orphan.absence != Absence::Deleted && is_undone_roll(disk, &partition, *base)? {
                disk.open_data(&partition.join(file_name(*base, "log")), true)?;
                recreated.insert((directory.clone(), *base));
            }
        }
        self.segments.retain(|key, _| !recreated.contains(key));
        Ok(recreated)
    }

    /// Whether any segment is lost.
    pub(super) fn has_lost(&self) -> bool {
        self.segments.values().any(|orphan| orphan.absence != Absence::Deleted)
    }

    /// Copies an entry if its segment is lost.
    pub(super) fn copy(&mut self, disk: &Disk, location: Location<'_>, bytes: &[u8]) -> Result<(), StorageError> {
        let orphan = self.segments.get_mut(&(location.directory.to_owned(), location.base));
        if let Some(orphan) = orphan.filter(|orphan| orphan.absence != Absence::Deleted) {
            orphan.is_incomplete |= !unless_full(orphan.write(disk, location, bytes))?;
        }
        Ok(())
    }

    fn absence(&mut self, disk: &Disk, location: Location<'_>) -> Result<Absence, StorageError> {
        let directory = disk.root().join(location.directory);
        if !disk.exists(&directory)? {
            if self.deleted_stems.is_none() {
                self.deleted_stems = Some(disk.deleted_stems()?);
            }
            // A deleted log's journal entries are voided only after its directory is renamed, so a crash in between leaves valid entries.
            let stem = partition_of(location.directory).map(|(topic, partition)| deleted_stem(topic, partition));
            let is_deleted = self.deleted_stems.as_ref().zip(stem).is_some_and(|(stems, stem)| stems.contains(&stem));
            return Ok(if is_deleted { Absence::Deleted } else { Absence::Lost });
        }
        let files = disk.list(&directory)?;
        // Without a later segment, the broker cannot have deleted this one: retention always leaves a later segment, and
        // truncation and compaction void the log's entries first.
        if files.iter().filter_map(|file| base_of(&file.name, "log")).all(|base| base < location.base) {
            return Ok(Absence::LostLast);
        }
        let mut starts = files.iter().filter_map(|file| base_of(&file.name, "log").or(start_marker_base(&file.name)));
        Ok(if starts.any(|start| start <= location.base) { Absence::Lost } else { Absence::Deleted })
    }

    /// The number of entries that were not copied, because their records are deleted.
    pub(super) fn deleted_entries(&self) -> u64 {
        self.deleted_entries
    }

    /// The partition directories that exist, but lack the last segment for which the journal has entries.
    pub(super) fn directories_without_last_segment(&self) -> impl Iterator<Item = &str> {
        let last = self.segments.iter().filter(|(_, orphan)| orphan.absence == Absence::LostLast);
        last.map(|((directory, _), _)| directory.as_str())
    }

    /// Stores the copies as discarded records. Startup deletes the temporary directory afterwards.
    pub(super) fn set_aside(self, disk: &Disk) -> Result<(), StorageError> {
        // A corrupt log start offset checkpoint is reported later, when the logs are loaded.
        let stored = disk.read_file(&disk.root().join(LOG_START))?;
        let starts = stored.and_then(|bytes| decode_offsets(&bytes).ok()).unwrap_or_default();
        self.segments.into_iter().try_for_each(|((directory, _), orphan)| orphan.set_aside(disk, &directory, &starts))
    }
}

impl Orphan {
    fn write(&mut self, disk: &Disk, location: Location<'_>, bytes: &[u8]) -> Result<(), StorageError> {
        if let Some(temporary) = self.copy.parent()
            && !disk.exists(temporary)?
        {
            disk.create_dir(temporary)?;
        }
        let position = u64::from(location.position);
        let copy = disk.open_data(&self.copy, !disk.exists(&self.copy)?)?;
        copy.write_all_at(disk, &mut [IoSlice::new(bytes)], position)?;
        let first_offset = Header::parse(bytes).map_or(location.base, |header| header.base_offset());
        let (bytes, offsets) = (position..position + bytes.len() as u64, first_offset..location.end_offset);
        self.extents.push(Extent { bytes, offsets });
        Ok(())
    }

    fn set_aside(self, disk: &Disk, directory: &str, log_starts: &Offsets) -> Result<(), StorageError> {
        let Some((topic, partition)) = partition_of(directory).filter(|_| self.absence != Absence::Deleted) else {
            return Ok(());
        };
        if self.is_incomplete {
            tracing::error!(topic, partition, cause = "the disk is full", "could not keep discarded records");
        }
        let start = log_starts.get(&(topic.to_owned(), partition)).copied().unwrap_or(0);
        let extents = merged(self.extents.into_iter().filter(|extent| extent.offsets.end > start).collect());
        let (topic, topic_id) = (Arc::from(topic), topic_id(disk, &disk.root().join(directory))?);
        // Store each extent separately: an entry of discarded records describes one offset range without gaps.
        for Extent { bytes, offsets } in extents {
            let request = Request {
                disk,
                topic: &topic,
                partition,
                topic_id,
                reason: Reason::Journal,
                offsets: offsets.start.max(start)..offsets.end,
                restart_offset: 0,
                high_watermark: 0,
                unconfirmed_end: i64::MAX,
            };
            let part = Part { path: self.copy.clone(), base: offsets.start, bytes, is_whole: false, is_settled: false };
            discard(None, &request, Records::Files(vec![part]), |permit| {
                permit.give_up();
                Ok(())
            })?;
        }
        disk.remove_file(&self.copy)
    }
}

/// Whether a crash has undone the roll that created a missing segment: an earlier segment exists, and the segment list ends
/// before the missing one. Changes to a directory become durable in order, so if the list has the segment, its file was durable
/// and was lost later.
fn is_undone_roll(disk: &Disk, partition: &Path, base: i64) -> Result<bool, StorageError> {
    if !disk.exists(partition)? {
        return Ok(false);
    }
    let listed = disk.read_file(&partition.join(SEGMENT_LIST))?.and_then(|bytes| decode_segment_list(&bytes));
    let is_listed = listed.is_some_and(|segments| segments.iter().any(|segment| segment.base >= base));
    Ok(!is_listed && disk.list(partition)?.iter().filter_map(|file| base_of(&file.name, "log")).any(|it| it < base))
}

/// Sorts and merges adjacent extents. Entries may overlap, and either journal file may have the earlier ones. A flush between two
/// entries leaves a gap.
fn merged(mut extents: Vec<Extent>) -> Vec<Extent> {
    extents.sort_by_key(|extent| extent.bytes.start);
    extents.dedup_by(|next, previous| {
        let is_adjacent = next.bytes.start <= previous.bytes.end;
        if is_adjacent && next.bytes.end > previous.bytes.end {
            (previous.bytes.end, previous.offsets.end) = (next.bytes.end, next.offsets.end);
        }
        is_adjacent
    });
    extents
}

/// Reads the topic id from `partition.metadata`; nil if that file is missing or corrupt.
fn topic_id(disk: &Disk, directory: &Path) -> Result<Uuid, StorageError> {
    let bytes = disk.read_file(&directory.join(PARTITION_METADATA))?;
    Ok(bytes.and_then(|bytes| decode_partition_metadata(&bytes).ok()).unwrap_or_default())
}

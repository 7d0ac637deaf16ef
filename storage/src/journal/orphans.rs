//! The journal entries whose segment does not exist. If a power failure has undone its roll, it is recreated. Otherwise, unless
//! the broker has deleted it, they may be the only copy of acknowledged records, so they are [set aside](crate::discard).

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
    /// Retention or a user has deleted its records.
    Deleted,
    /// It is lost, with its directory or before a later segment.
    Lost,
    /// It is lost, and its log ends early.
    LostLast,
}

/// Adjacent entries.
struct Extent {
    bytes: Range<u64>,
    offsets: Range<i64>,
}

/// A missing segment, and what the journal has of it.
struct Orphan {
    absence: Absence,
    /// A sparse file with the entries at their positions.
    copy: PathBuf,
    extents: Vec<Extent>,
    /// The disk was too full for an entry.
    is_incomplete: bool,
    /// The journal has its first byte.
    has_start: bool,
}

#[derive(Default)]
pub(super) struct Orphans {
    /// By partition directory and base offset.
    segments: BTreeMap<(String, i64), Orphan>,
    /// Read at the first missing directory.
    deleted_stems: Option<HashSet<String>>,
    /// The directory of the copies.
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

    /// Creates the empty files of the segments whose names never reached the disk, and returns those. They are orphans no longer.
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
            // A deleted log leaves the journal right after its directory is renamed.
            let stem = partition_of(location.directory).map(|(topic, partition)| deleted_stem(topic, partition));
            let is_deleted = self.deleted_stems.as_ref().zip(stem).is_some_and(|(stems, stem)| stems.contains(&stem));
            return Ok(if is_deleted { Absence::Deleted } else { Absence::Lost });
        }
        let files = disk.list(&directory)?;
        // Retention leaves a later segment, and a truncated or compacted log has left the journal.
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

    /// The partition directories that exist, and end before a segment of the journal.
    pub(super) fn directories_without_last_segment(&self) -> impl Iterator<Item = &str> {
        let last = self.segments.iter().filter(|(_, orphan)| orphan.absence == Absence::LostLast);
        last.map(|((directory, _), _)| directory.as_str())
    }

    /// Turns the copies into entries of discarded records. Startup deletes the temporary directory afterwards.
    pub(super) fn set_aside(self, disk: &Disk) -> Result<(), StorageError> {
        // A corrupt file is reported when the logs are loaded.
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
        // One entry each, because an entry claims all offsets of its range.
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

/// Whether a missing segment follows one that exists, and is not in the segment list. A crash keeps the changes of a directory in
/// order, so one that the list names was lost later.
fn is_undone_roll(disk: &Disk, partition: &Path, base: i64) -> Result<bool, StorageError> {
    if !disk.exists(partition)? {
        return Ok(false);
    }
    let listed = disk.read_file(&partition.join(SEGMENT_LIST))?.and_then(|bytes| decode_segment_list(&bytes));
    let is_listed = listed.is_some_and(|segments| segments.iter().any(|segment| segment.base >= base));
    Ok(!is_listed && disk.list(partition)?.iter().filter_map(|file| base_of(&file.name, "log")).any(|it| it < base))
}

/// Entries may overlap, and either journal file may have the earlier ones. A flush between two entries leaves a gap.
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

/// Nil if the directory or its file is lost too.
fn topic_id(disk: &Disk, directory: &Path) -> Result<Uuid, StorageError> {
    let bytes = disk.read_file(&directory.join(PARTITION_METADATA))?;
    Ok(bytes.and_then(|bytes| decode_partition_metadata(&bytes).ok()).unwrap_or_default())
}

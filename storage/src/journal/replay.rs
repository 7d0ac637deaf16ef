//! After a crash: what the journal holds goes to its places in the segments, before any log is loaded.

use std::collections::BTreeSet;
use std::io::IoSlice;
use std::path::{Path, PathBuf};

use super::frame::{BLOCK, FORMAT, Place};
use super::orphans::Orphans;
use super::scan::{JournalFlaw, Scanned, scan};
use super::{CORRUPT_JOURNALS, JOURNAL_FILES, JOURNAL_MARKS, TORN_JOURNALS};
use crate::disk::{DataFile, Disk, unless_full};
use crate::error::{OpenError, StorageError};
use crate::names::file_name;

/// From so many segments on, syncing the file system is cheaper, though a killed broker may have left much more in it.
const SYNC_TOGETHER_MIN: usize = 128;

/// What a replay has done so far.
#[derive(Default)]
struct Restored {
    segments: BTreeSet<PathBuf>,
    entries: u64,
    bytes: u64,
    orphans: Orphans,
}

/// Durably records that acknowledged records may be lost: in this partition directory, or with `None` in any.
type Lost<'a> = &'a dyn Fn(Option<&str>) -> Result<(), StorageError>;

/// Writes the entries whose place `is_wanted` to their segments, syncs these, and removes the journal. A file with an
/// unreadable frame is reported and renamed instead. After a crash or an error the journal still exists, and the next
/// startup writes the same bytes again. `lost` is called before the evidence is removed.
pub(crate) fn replay(disk: &Disk, lost: Lost<'_>, is_wanted: &dyn Fn(Place<'_>) -> bool) -> Result<(), OpenError> {
    let (mut restored, mut files) = (Restored::default(), Vec::new());
    for (at, name) in JOURNAL_FILES.iter().enumerate() {
        let path = disk.root().join(name);
        let file = disk.exists(&path)?.then(|| disk.open_read(&path)).transpose()?;
        let len = file.as_ref().map_or(Ok(0), DataFile::len)?;
        let mark = disk.root().join(JOURNAL_MARKS[at]);
        if len <= BLOCK as u64 && disk.exists(&mark)? {
            tracing::error!(path = %path.display(), "the journal file is missing or empty; acknowledged records may be lost");
            lost(None)?;
            disk.remove_file(&mark)?;
        }
        let Some(file) = file else { continue };
        let take =
            |place: Place<'_>, bytes: &[u8]| if is_wanted(place) { restored.add(disk, place, bytes) } else { Ok(()) };
        let flaw = match scan(len, |buffer, position| file.read_at(buffer, position), take)? {
            Scanned::Intact => None,
            Scanned::Flawed(flaw) => Some(flaw),
            Scanned::OtherFormat(found) => return Err(OpenError::OtherFormat { path, found, known: FORMAT }),
        };
        files.push((at, file, flaw));
    }
    if files.is_empty() {
        return Ok(());
    }
    sync(disk, &restored.segments)?;
    let Restored { segments, entries, bytes, mut orphans } = restored;
    let deleted_entries = orphans.deleted_entries();
    tracing::info!(
        dir = %disk.root().display(), entries, bytes, segments = segments.len(), deleted_entries, "replayed the journal"
    );
    orphans.directories_without_last_segment().try_for_each(|directory| lost(Some(directory)))?;
    // In a second pass, so that their copies cannot take the space that the segments need.
    if orphans.has_lost() {
        for (_, file, _) in &files {
            let copy = |place: Place<'_>, bytes: &[u8]| {
                if is_wanted(place) { orphans.copy(disk, place, bytes) } else { Ok(()) }
            };
            scan(file.len()?, |buffer, position| file.read_at(buffer, position), copy)?;
        }
        orphans.set_aside(disk)?;
    }
    for (at, file, flaw) in files {
        let path = file.path().to_owned();
        if flaw.is_some_and(|flaw| flaw.may_lose_records()) {
            lost(None)?;
        }
        let mark = disk.root().join(JOURNAL_MARKS[at]);
        if disk.exists(&mark)? {
            disk.remove_file(&mark)?;
        }
        match flaw {
            Some(flaw) => keep(disk, at, &path, flaw)?,
            None => disk.remove_file(&path)?,
        }
        // Before any log is cut or made: a file that came back would write into it.
        disk.sync_dir(disk.root())?;
    }
    Ok(())
}

impl Restored {
    fn add(&mut self, disk: &Disk, place: Place<'_>, bytes: &[u8]) -> Result<(), StorageError> {
        let partition = disk.root().join(place.directory);
        let segment = partition.join(file_name(place.base, "log"));
        if !self.segments.contains(&segment) && !disk.exists(&segment)? {
            disk.check_link(&partition)?;
            return self.orphans.add(disk, place);
        }
        restore(disk, &disk.open_data(&segment, false)?, place, bytes)?;
        self.segments.insert(segment);
        self.entries += 1;
        self.bytes += bytes.len() as u64;
        Ok(())
    }
}

/// Reports a file with an unreadable frame, and gives it a name that no startup replays.
fn keep(disk: &Disk, at: usize, path: &Path, flaw: JournalFlaw) -> Result<(), StorageError> {
    let kept = disk.root().join(if flaw.is_corrupt { CORRUPT_JOURNALS[at] } else { TORN_JOURNALS[at] });
    let (position, kept_as) = (flaw.position, kept.display());
    if flaw.is_corrupt {
        tracing::error!(path = %path.display(), position, %kept_as, "{flaw}");
        return disk.rename(path, &kept);
    }
    tracing::warn!(path = %path.display(), position, %kept_as, "{flaw}");
    if !unless_full(disk.rename(path, &kept))? {
        tracing::warn!(path = %path.display(), "removing the torn journal file, because the disk is full");
        disk.remove_file(path)?;
    }
    Ok(())
}

/// Writes also what seems to be there: Linux keeps pages that it has failed to write, and takes them for clean.
fn restore(disk: &Disk, segment: &DataFile, place: Place<'_>, bytes: &[u8]) -> Result<(), StorageError> {
    let position = u64::from(place.position);
    match segment.write_all_at(disk, &mut [IoSlice::new(bytes)], position) {
        // Some file systems need new blocks for each write, and a broker that was killed has left all in place.
        Err(error) if error.is_full_disk() => {
            let mut there = vec![0; bytes.len()];
            let read = segment.read_at(&mut there, position)?;
            if there[..read] == *bytes { Ok(()) } else { Err(error) }
        }
        written => written,
    }
}

fn sync(disk: &Disk, segments: &BTreeSet<PathBuf>) -> Result<(), StorageError> {
    if disk.syncs_together(segments.len(), SYNC_TOGETHER_MIN) {
        return disk.sync_file_system();
    }
    segments.iter().try_for_each(|segment| disk.sync_path(segment))
}

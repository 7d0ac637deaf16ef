//! After a crash: what the journal holds goes to its places in the segments, before any log is loaded.

use std::path::Path;

use super::frame::{BLOCK, FORMAT, Place};
use super::orphans::Orphans;
use super::restored::Restored;
use super::scan::{JournalFlaw, Scanned, scan};
use super::{CORRUPT_JOURNALS, JOURNAL_FILES, JOURNAL_MARKS, TORN_JOURNALS};
use crate::disk::{DataFile, Disk, unless_full};
use crate::error::{OpenError, StorageError};

/// Durably records that acknowledged records may be lost: in this partition directory, or with `None` in any.
type Lost<'a> = &'a dyn Fn(Option<&str>) -> Result<(), StorageError>;

/// Handles one entry.
type Take<'a> = &'a mut dyn FnMut(Place<'_>, &[u8]) -> Result<(), StorageError>;

/// Writes the entries whose place `is_wanted` to their segments, syncs these, and removes the journal. A file with an
/// unreadable frame is reported and renamed instead. After a crash or an error the journal still exists, and the next
/// startup writes the same bytes again. `lost` is called before the evidence is removed.
pub(crate) fn replay(disk: &Disk, lost: Lost<'_>, is_wanted: &dyn Fn(Place<'_>) -> bool) -> Result<(), OpenError> {
    let (mut restored, mut orphans, mut files) = (Restored::default(), Orphans::default(), Vec::new());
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
        let take = |place: Place<'_>, bytes: &[u8]| {
            if !is_wanted(place) || restored.add(disk, place, bytes)? { Ok(()) } else { orphans.add(disk, place) }
        };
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
    let scan_again = |take: Take<'_>| {
        files.iter().try_for_each(|(_, file, _)| {
            let take = |place: Place<'_>, bytes: &[u8]| if is_wanted(place) { take(place, bytes) } else { Ok(()) };
            scan(file.len()?, |buffer, position| file.read_at(buffer, position), take).map(drop)
        })
    };
    let recreated = orphans.recreate_rolled(disk)?;
    if !recreated.is_empty() {
        scan_again(&mut |place, bytes| {
            let is_recreated = recreated.contains(&(place.directory.to_owned(), place.base));
            if is_recreated { restored.add(disk, place, bytes).map(drop) } else { Ok(()) }
        })?;
    }
    let (entries, bytes, segments) = restored.sync(disk)?;
    let deleted_entries = orphans.deleted_entries();
    tracing::info!(
        dir = %disk.root().display(), entries, bytes, segments, deleted_entries, "replayed the journal"
    );
    orphans.directories_without_last_segment().try_for_each(|directory| lost(Some(directory)))?;
    // In a second pass, so that their copies cannot take the space that the segments need.
    if orphans.has_lost() {
        scan_again(&mut |place, bytes| orphans.copy(disk, place, bytes))?;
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

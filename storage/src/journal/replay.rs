//! After a crash, writes the journal's entries to their segments, before any log is loaded.

use std::path::Path;
use std::sync::Arc;

use super::frame::{BLOCK, Entry, FORMAT, Location};
use super::orphans::Orphans;
use super::restored::Restored;
use super::rule::ReplayRule;
use super::scan::{JournalFlaw, ScanOutcome, scan};
use super::{CORRUPT_JOURNALS, JOURNAL_FILES, JOURNAL_MARKS, Key, TORN_JOURNALS};
use crate::checkpoint::RECOVERY_POINT;
use crate::disk::{DataFile, Disk, unless_full};
use crate::error::{OpenError, StorageError};
use crate::names::partition_of;
use crate::suspects::Suspects;
use crate::synced_logs::SyncedLogs;

/// A callback that receives the location and the bytes of one `Records` entry.
type EntryVisitor<'a> = &'a mut dyn FnMut(Location<'_>, &[u8]) -> Result<(), StorageError>;

/// A journal file that startup has found.
struct ReplayFile {
    /// The file's index in [`JOURNAL_FILES`].
    at: usize,
    file: DataFile,
    /// The file's sequence number; 0 if it has no entries.
    sequence: u64,
    flaw: Option<JournalFlaw>,
}

/// Writes the entries to their segments, syncs the segments, and removes the journal. A file with an unreadable frame is reported
/// and renamed instead. After a crash or an error the journal still exists, and the next startup writes the same bytes again.
/// Logs that may have lost records are added to `suspects` before the files are removed. If the directory `is_clean`, its
/// segments are already synced, and no entry is replayed.
pub(crate) fn replay(disk: &Disk, is_clean: bool, suspects: &Suspects, synced: &SyncedLogs) -> Result<(), OpenError> {
    let mut files = Vec::new();
    let mut lacks_entries = false;
    for (at, name) in JOURNAL_FILES.iter().enumerate() {
        let path = disk.root().join(name);
        let file = disk.exists(&path)?.then(|| disk.open_read(&path)).transpose()?;
        let mark = disk.root().join(JOURNAL_MARKS[at]);
        if file.as_ref().map_or(Ok(0), DataFile::len)? <= BLOCK as u64 && disk.exists(&mark)? {
            tracing::error!(path = %path.display(), "the journal file is missing or empty; acknowledged records may be lost");
            lacks_entries = true;
            if !is_clean {
                suspects.add_all(disk)?;
            }
            disk.remove_file(&mark)?;
        }
        files.extend(file.map(|file| ReplayFile { at, file, sequence: 0, flaw: None }));
    }
    if files.is_empty() {
        return Ok(());
    }
    let rule = read_rule(disk, &mut files)?;
    if !is_clean {
        let has_flaw = files.iter().any(|found| found.flaw.is_some_and(|flaw| flaw.may_lose_records()));
        let mut journaled_ms = 0;
        for found in &files {
            journaled_ms = journaled_ms.max(disk.modified_ms(found.file.path())?);
        }
        restore(disk, &files, &rule, Restored::new(lacks_entries || has_flaw, journaled_ms), suspects, synced)?;
        if has_flaw {
            suspects.add_all(disk)?;
        }
    }
    // Remove the earlier file first, because the later one may have voided its entries.
    files.sort_by_key(|found| found.sequence);
    for ReplayFile { at, file, flaw, .. } in files {
        let mark = disk.root().join(JOURNAL_MARKS[at]);
        if disk.exists(&mark)? {
            disk.remove_file(&mark)?;
        }
        match flaw {
            Some(flaw) => keep(disk, at, file.path(), flaw)?,
            None => disk.remove_file(file.path())?,
        }
        // The removal must be durable before any log is truncated or created: a journal file that reappeared after a crash would
        // be replayed into that log.
        disk.sync_dir(disk.root())?;
    }
    Ok(())
}

/// The first pass over the files: builds the replay rule, and records each file's sequence number and flaw.
fn read_rule(disk: &Disk, files: &mut [ReplayFile]) -> Result<ReplayRule, OpenError> {
    let mut rule = ReplayRule::new(&disk.read_file(&disk.root().join(RECOVERY_POINT))?.unwrap_or_default());
    for ReplayFile { file, sequence, flaw, .. } in files {
        let scanned = scan(
            file.len()?,
            |buffer, position| file.read_at(buffer, position),
            |frame, entry| {
                *sequence = frame.sequence;
                rule.note(frame, entry);
                Ok(())
            },
        );
        *flaw = match scanned? {
            ScanOutcome::Intact => None,
            ScanOutcome::Flawed(flaw) => Some(flaw),
            ScanOutcome::OtherFormat(found) => {
                return Err(OpenError::OtherFormat { path: file.path().to_path_buf(), found, known: FORMAT });
            }
        };
    }
    Ok(rule)
}

/// Makes the records durable in their segments, or sets them aside.
fn restore(
    disk: &Disk,
    files: &[ReplayFile],
    rule: &ReplayRule,
    mut restored: Restored,
    suspects: &Suspects,
    synced: &SyncedLogs,
) -> Result<(), StorageError> {
    let for_each_entry = |take: EntryVisitor<'_>| {
        files.iter().try_for_each(|ReplayFile { file, .. }| {
            let take = |frame, entry: Entry<'_>| match entry {
                Entry::Records(location, bytes) if rule.applies(frame, location) => take(location, bytes),
                _ => Ok(()),
            };
            scan(file.len()?, |buffer, position| file.read_at(buffer, position), take).map(drop)
        })
    };
    // Recreate only logs that were never flushed. A flushed log may have had records that the journal lacks, so it must count as
    // lost if it is missing.
    let mut created =
        Vec::from_iter(rule.created().filter(|(topic, partition, _)| !synced.may_contain(disk, topic, *partition)));
    created.sort_unstable();
    for (topic, partition, ids) in &created {
        restored.recreate_log(disk, &format!("{topic}-{partition}"), *ids)?;
    }
    let mut orphans = Orphans::default();
    for_each_entry(&mut |location, bytes| {
        if restored.add(disk, location, bytes)? { Ok(()) } else { orphans.add(disk, location) }
    })?;
    let rolled = orphans.recreate_rolled(disk)?;
    if !rolled.is_empty() {
        for_each_entry(&mut |location, bytes| {
            let is_recreated = rolled.contains(&(location.directory.to_owned(), location.base));
            if is_recreated { restored.add(disk, location, bytes).map(drop) } else { Ok(()) }
        })?;
    }
    let (entries, bytes, segments) = restored.sync(disk)?;
    if !created.is_empty() {
        let keys: Vec<Key> = created.iter().map(|(topic, partition, _)| (Arc::from(*topic), *partition)).collect();
        synced.add(disk, &keys)?;
    }
    let deleted_entries = orphans.deleted_entries();
    tracing::info!(
        dir = %disk.root().display(), entries, bytes, segments, deleted_entries, "replayed the journal"
    );
    for (topic, partition) in orphans.directories_without_last_segment().filter_map(partition_of) {
        suspects.add(disk, topic, partition, "its last segment is missing")?;
    }
    // Copy the entries of lost segments in a separate pass, so that they cannot take the disk space that the segments need.
    if orphans.has_lost() {
        for_each_entry(&mut |location, bytes| orphans.copy(disk, location, bytes))?;
        orphans.set_aside(disk)?;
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

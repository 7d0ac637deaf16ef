//! After a crash: what the journal holds goes to its places in the segments, before any log is loaded.

use std::collections::BTreeSet;
use std::io::IoSlice;
use std::path::{Path, PathBuf};

use super::JOURNAL_FILES;
use super::frame::{BLOCK, FORMAT, FRAME_HEAD, Place, decode_entries, decode_frame_head, decode_head, frame_len};
use crate::disk::{DataFile, Disk};
use crate::error::{OpenError, StorageError};
use crate::names::file_name;

/// From so many segments on, syncing the file system is cheaper, though a killed broker may have left much more in it.
const SYNC_TOGETHER_MIN: usize = 128;

/// Writes the entries whose place `is_wanted` to their segments, syncs these, and removes the journal. A crash in between does no harm:
/// the next start writes the same bytes again.
pub(crate) fn replay(disk: &Disk, is_wanted: &dyn Fn(Place<'_>) -> bool) -> Result<(), OpenError> {
    let mut segments = BTreeSet::new();
    let journal: Vec<_> =
        JOURNAL_FILES.iter().map(|name| disk.root().join(name)).filter(|path| disk.exists(path)).collect();
    for path in &journal {
        each_entry(disk, path, |place, bytes| {
            if !is_wanted(place) {
                return Ok(());
            }
            let segment = disk.root().join(place.folder).join(file_name(place.base, "log"));
            // Else the partition or the segment was deleted.
            if segments.contains(&segment) || disk.exists(&segment) {
                restore(disk, &disk.open_data(&segment, false)?, place, bytes)?;
                segments.insert(segment);
            }
            Ok(())
        })?;
    }
    sync(disk, &segments)?;
    for path in &journal {
        disk.remove_file(path)?;
        // Before any log is cut or made: a file that came back would write into it.
        disk.sync_dir(disk.root())?;
    }
    Ok(())
}

/// In the order in which they were written, up to the first frame that is not whole: that one was never synced.
fn each_entry(
    disk: &Disk,
    path: &Path,
    mut take: impl FnMut(Place<'_>, &[u8]) -> Result<(), StorageError>,
) -> Result<(), OpenError> {
    let file = disk.open_read(path)?;
    let file_len = file.len()?;
    let mut head = [0; FRAME_HEAD];
    let read = file.read_at(&mut head, 0)?;
    let Some((format, salt)) = decode_head(&head[..read]) else { return Ok(()) };
    if format != FORMAT {
        return Err(OpenError::OtherFormat { path: path.to_owned(), found: format, known: FORMAT });
    }
    let (mut position, mut bytes) = (BLOCK as u64, Vec::new());
    loop {
        let read = file.read_at(&mut head, position)?;
        let is_within = |(len, _): &(usize, u32)| position + frame_len(*len) as u64 <= file_len;
        let Some((len, crc)) = decode_frame_head(&head[..read], salt).filter(is_within) else { return Ok(()) };
        bytes.resize(len, 0);
        file.read_at(&mut bytes, position + FRAME_HEAD as u64)?;
        let Some(entries) = decode_entries(&bytes, crc) else { return Ok(()) };
        entries.into_iter().try_for_each(|(place, bytes)| take(place, bytes))?;
        position += frame_len(len) as u64;
    }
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

//! Producer snapshots of a partition directory.

use std::path::Path;
use std::sync::Arc;

use super::Segment;
use super::scan::Replay;
use crate::disk::Disk;
use crate::error::StorageError;
use crate::names::{base_of, file_name};
use crate::producers::{Producers, decode_snapshot};
use crate::walk::{WalkError, Walker, Want};

/// The producer state at offset `end`: loads the newest usable snapshot at or below `end`, and replays the batches after it.
pub(crate) fn load_producers(
    disk: &Arc<Disk>,
    path: &Path,
    segments: &[Arc<Segment>],
    end: i64,
) -> Result<Producers, StorageError> {
    let mut from = segments.first().map_or(end, |s| s.base());
    // A rolled segment has a snapshot at its end offset. Try that first, so that an upload need not list the directory.
    if from <= end
        && let Some(Ok(stored)) = disk.read_file(&path.join(file_name(end, "snapshot")))?.map(|it| decode_snapshot(&it))
    {
        return Ok(stored);
    }
    // Ignore snapshots below the first segment, because the batches in between cannot be replayed. Forgetting a producer is
    // better than rejecting its next batch as out of order.
    let mut snapshots: Vec<i64> =
        snapshot_offsets(disk, path)?.into_iter().filter(|offset| (from..=end).contains(offset)).collect();
    snapshots.sort_unstable();
    let mut producers = Producers::default();
    for offset in snapshots.into_iter().rev() {
        if let Some(stored) = read_snapshot(disk, path, offset)? {
            producers = stored;
            from = from.max(offset);
            break;
        }
    }
    replay_producers(producers, segments, from, end)
}

/// The producers in a snapshot that was listed; `None`, with a warning, if it is corrupt or no longer exists.
pub(crate) fn read_snapshot(disk: &Disk, path: &Path, offset: i64) -> Result<Option<Producers>, StorageError> {
    let name = path.join(file_name(offset, "snapshot"));
    let decoded = decode_snapshot(&disk.read_file(&name)?.unwrap_or_default());
    Ok(decoded
        .inspect_err(|error| tracing::warn!(path = %name.display(), %error, "ignoring an unusable producer snapshot"))
        .ok())
}

/// Advances `producers` over the batches of `from..end`.
pub(crate) fn replay_producers(
    producers: Producers,
    segments: &[Arc<Segment>],
    from: i64,
    end: i64,
) -> Result<Producers, StorageError> {
    let mut replay = Replay { producers, ..Replay::default() };
    for segment in segments.iter().filter(|s| s.end().offset > from && s.base() < end && s.end().size > 0) {
        let file = segment.open_read()?;
        let start = segment.walk_start(from)?;
        let mut walker = Walker::new(&file, u64::from(start), u64::from(segment.end().size), segment.base());
        loop {
            let want =
                |h: &jackdaw_protocol::records::Header<'_>| if h.is_control() { Want::Whole } else { Want::Header };
            match walker.next(want) {
                Ok(Some(step)) if step.header.base_offset() >= end => break,
                Ok(Some(step)) if step.header.base_offset() >= from => replay.apply(&step),
                Ok(Some(_)) => {}
                Ok(None) => break,
                Err(WalkError::Bad { position, reason }) => {
                    // A fetch of this position gets the error. Continue with the next segment: partial producer state is better
                    // than none.
                    tracing::error!(path = %segment.path("log").display(), position, reason, "corrupt segment");
                    break;
                }
                Err(WalkError::Storage(error)) => return Err(error),
            }
        }
    }
    Ok(replay.producers)
}

fn snapshot_offsets(disk: &Disk, path: &Path) -> Result<Vec<i64>, StorageError> {
    Ok(disk.names(path)?.iter().filter_map(|name| base_of(name, "snapshot")).collect())
}

/// Removes the snapshots above the log end offset, which describe truncated records.
pub(crate) fn remove_snapshots_above(disk: &Disk, path: &Path, end: i64) -> Result<(), StorageError> {
    for offset in snapshot_offsets(disk, path)?.into_iter().filter(|&offset| offset > end) {
        disk.remove_file(&path.join(file_name(offset, "snapshot")))?;
    }
    Ok(())
}

/// Removes all snapshots except those at a segment's base offset and, after a clean shutdown, the newest. After a crash, the
/// newest may describe truncated records: a truncation removed it, the log grew past its offset again, and the crash undid the
/// removal.
pub(crate) fn remove_stray_snapshots(
    disk: &Disk,
    path: &Path,
    segments: &[Arc<Segment>],
    clean: bool,
) -> Result<(), StorageError> {
    let offsets = snapshot_offsets(disk, path)?;
    let newest = offsets.iter().max().copied().filter(|_| clean);
    for offset in offsets {
        if Some(offset) != newest && segments.binary_search_by_key(&offset, |segment| segment.base()).is_err() {
            disk.remove_file(&path.join(file_name(offset, "snapshot")))?;
        }
    }
    Ok(())
}

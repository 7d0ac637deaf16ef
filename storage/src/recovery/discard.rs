//! What recovery hands to [`crate::discard`]. The offsets of those records are not known from a loaded log.

use std::path::Path;
use std::sync::Arc;

use super::LoadRequest;
use super::listing::read_topic_id;
use super::resume::find_batches;
use crate::discard::{Part, Permit, Reason, Records, Request, Store, discard};
use crate::disk::Disk;
use crate::error::{OpenError, StorageError};
use crate::names::{base_of, file_name};
use crate::walk::{WalkError, Walker, Want};

/// The segment at `base`, whose file has `len` bytes.
pub(super) fn whole_part(partition: &Path, base: i64, len: u64) -> Part {
    Part { path: partition.join(file_name(base, "log")), base, bytes: 0..len, is_whole: true, is_settled: false }
}

/// Keeps the records of `parts` from `from` on, and calls `remove` to take them out of the log that is being loaded.
pub(super) fn discard_parts(
    load: &LoadRequest<'_>,
    reason: Reason,
    from: i64,
    mut parts: Vec<Part>,
    remove: impl FnOnce(&Permit<'_>) -> Result<(), StorageError>,
) -> Result<(), OpenError> {
    parts.retain(|part| !part.bytes.is_empty());
    let request = Request {
        disk: load.disk,
        topic: &load.topic,
        partition: load.partition,
        topic_id: read_topic_id(load.disk, &load.path)?,
        reason,
        offsets: parts.first().map_or(0, |first| first.base.max(from))..end_offset(load.disk, parts.last())?,
        restart_offset: 0,
        high_watermark: load.high_watermark,
        unconfirmed_end: i64::MAX,
    };
    let directory = load.shared.upgrade();
    Ok(discard(directory.as_deref().map(|directory| directory.discarded()), &request, Records::Files(parts), remove)?)
}

/// Discards the copy at `path` that a move between log directories has left. If the other disk has failed since, it may
/// be all that remains of the partition.
pub(crate) fn discard_unfinished_move(
    disk: &Disk,
    store: &Store,
    path: &Path,
    (topic, partition): (&str, i32),
) -> Result<(), OpenError> {
    let files = disk.list(path)?.into_iter().filter(|file| file.len > 0);
    let mut parts: Vec<Part> =
        files.filter_map(|file| Some(whole_part(path, base_of(&file.name, "log")?, file.len))).collect();
    parts.sort_by_key(|part| part.base);
    let request = Request {
        disk,
        topic: &Arc::from(topic),
        partition,
        topic_id: read_topic_id(disk, path)?,
        reason: Reason::UnfinishedMove,
        offsets: parts.first().map_or(0, |first| first.base)..end_offset(disk, parts.last())?,
        restart_offset: 0,
        high_watermark: 0,
        unconfirmed_end: 0,
    };
    discard(Some(store), &request, Records::Directory(path), |permit| permit.remove_directory(path, 0))?;
    Ok(())
}

/// The offset after the last intact batch of `part`. Bytes without any such batch count as one offset.
fn end_offset(disk: &Disk, part: Option<&Part>) -> Result<i64, StorageError> {
    let Some(part) = part else { return Ok(0) };
    let file = disk.open_read(&part.path)?;
    let (mut next, mut end) = (Some(part.bytes.start), part.base);
    while let Some(start) = next.take() {
        let mut walker = Walker::new(&file, start, part.bytes.end, end);
        let corrupt = loop {
            match walker.next(|_| Want::Checked) {
                Ok(Some(_)) => {}
                Ok(None) => break None,
                Err(WalkError::Bad { position, .. }) => break Some(position),
                Err(WalkError::Storage(error)) => return Err(error),
            }
        };
        end = walker.next_offset();
        if let Some(position) = corrupt {
            next = find_batches(&file, position, part.bytes.end, end)?;
        }
    }
    Ok(end.max(part.base + 1))
}

//! Compares a partition directory with its [segment list](crate::segment_list). Opens no segment unless they differ.

use std::ops::{Bound, Range};

use super::listing::Listing;
use super::{LoadRequest, Loader};
use crate::disk::{DataFile, unless_full};
use crate::epochs::Epochs;
use crate::error::StorageError;
use crate::log::Hole;
use crate::names::deleted_path;
use crate::segment::End;
use crate::segment_list::{ListedSegment, SEGMENT_LIST_FILES, start_marker_name};
use crate::walk::{WalkError, Walker, Want};

/// Gives a log of an earlier release its start marker, if the checkpoint and the leader epochs both begin before its first
/// segment. A quarantined log has had one, which the operator has deleted to accept the loss.
pub(super) fn infer_start_marker(
    request: &LoadRequest<'_>,
    listing: &mut Listing,
    epochs: Option<&Epochs>,
) -> Result<(), StorageError> {
    if !request.infers_start || listing.marked_base.is_some() || listing.was_quarantined || listing.has_local_start {
        return Ok(());
    }
    let Some(first_epoch) = epochs.and_then(|epochs| epochs.entries().first()) else { return Ok(()) };
    let stored = first_epoch.start_offset.max(request.log_start.unwrap_or(0));
    if let Some(&first) = listing.logs.keys().next().filter(|first| stored < **first) {
        // Also if nothing is lost, because the deleted segments that show this are removed next.
        let start = start_after_deletions(request, listing, stored..first)?;
        listing.marked_base = Some(start);
        unless_full(request.disk.write_file(&request.path.join(start_marker_name(start)), &[]))?;
    }
    Ok(())
}

/// How far the broker itself has deleted the `missing` offsets. After a crash the checkpoint is a few seconds old, but a deleted
/// segment keeps its file for `file.delete.delay.ms`.
fn start_after_deletions(
    request: &LoadRequest<'_>,
    listing: &Listing,
    missing: Range<i64>,
) -> Result<i64, StorageError> {
    let Some((&base, &len)) = listing.deleted.range(..missing.end).next_back() else { return Ok(missing.start) };
    let file = request.disk.open_read(&deleted_path(&request.path, base, "log"))?;
    Ok(match end_of_batches(&file, base, 0..len)? {
        Some(end) if base < missing.start && end <= missing.start => missing.start,
        // The last offsets of a compacted segment may have no batch.
        Some(end) if base >= request.cleaned && end > base => end.min(missing.end),
        _ => missing.end,
    })
}

/// The offset after the last batch; `None` if one is corrupt.
pub(super) fn end_of_batches(file: &DataFile, base: i64, bytes: Range<u64>) -> Result<Option<i64>, StorageError> {
    let mut walker = Walker::new(file, bytes.start, bytes.end, base);
    loop {
        match walker.next(|_| Want::Header) {
            Ok(Some(_)) => {}
            Ok(None) => return Ok(Some(walker.next_offset())),
            Err(WalkError::Bad { .. }) => return Ok(None),
            Err(WalkError::Storage(error)) => return Err(error),
        }
    }
}

impl Loader<'_> {
    /// Quarantines the log if records are missing before its last segment. Fetching from the leader would not restore them.
    pub(super) fn find_lost_segments(&mut self, listing: &Listing) -> Result<(), StorageError> {
        let start = self.request.log_start.unwrap_or(0);
        let mut checked_until = start;
        let marked = listing.marked_base.map(|base| ListedSegment { base, synced_bytes: 0 });
        let expected = if listing.expected.is_empty() { marked.as_slice() } else { &listing.expected };
        for &ListedSegment { base, synced_bytes } in expected {
            let len = listing.logs.get(&base).copied();
            if len.is_some_and(|len| len >= u64::from(synced_bytes)) {
                continue;
            }
            let Some((&to, _)) = listing.logs.range((Bound::Excluded(base), Bound::Unbounded)).next() else { break };
            if to <= checked_until {
                continue;
            }
            // Segments that were copied from another replica may have the same records under other names.
            let from = match self.end_of_segment_at(base, listing)? {
                Some(end) => end.max(base).max(start),
                None if len.is_some() => continue, // a corrupt batch, which recovery or a read reports
                None => base.max(start),
            };
            checked_until = to;
            if from < to {
                let finding = if len.is_some() { "has lost its end" } else { "is missing" };
                let reason = format!(
                    "the segment {finding}; restore it, or copy the partition from another replica or the bucket \
                     (docs/troubleshooting.md). If there is no other replica, you can accept the loss: stop the broker, \
                     delete {}, and start it again",
                    self.request.path.join(SEGMENT_LIST_FILES).display()
                );
                let error = self.segment_at(base, End { offset: base, size: 0 }).corrupt(len.unwrap_or(0), &reason);
                self.quarantine(Hole { from, to, error });
            }
        }
        Ok(())
    }

    /// The end offset of the last segment that begins at or below `offset`; `None` if there is none, or it is corrupt.
    pub(super) fn end_of_segment_at(&self, offset: i64, listing: &Listing) -> Result<Option<i64>, StorageError> {
        let Some((&base, &len)) = listing.logs.range(..=offset).next_back() else { return Ok(None) };
        let file = self.segment_at(base, End { offset: base, size: 0 }).open_read()?;
        end_of_batches(&file, base, 0..len)
    }
}

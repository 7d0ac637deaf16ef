//! A backup that an operator has restored in its original's place may begin below the checkpointed log start offset. That offset
//! still applies, so deleted records are not served again. But they are set aside, because the backup may be their only copy.

use std::sync::Arc;

use super::LoadRequest;
use super::discard::{discard_parts, whole_part};
use super::listing::{Listing, list};
use crate::discard::{Part, Reason};
use crate::error::{OpenError, StorageError};
use crate::segment::{End, Segment};
use crate::walk::{WalkError, Walker, Want};

/// Sets aside the records between the log's own start and the checkpoint's, and lists the directory again.
///
/// It does nothing if both are in one segment. Its records are hidden, not erased, and every log of an earlier release with a start
/// within a segment looks like that.
pub(super) fn set_aside_below_start(request: &LoadRequest<'_>, listing: &mut Listing) -> Result<(), OpenError> {
    let Some(&first) = listing.logs.keys().next() else { return Ok(()) };
    let (own_start, start) = (first.max(listing.log_start.unwrap_or(0)), request.log_start.unwrap_or(0));
    if own_start >= start {
        return Ok(());
    }
    let from = listing.logs.range(..=own_start).next_back().map_or(first, |(base, _)| *base);
    let mut parts: Vec<Part> =
        listing.logs.range(from..=start).map(|(base, len)| whole_part(&request.path, *base, *len)).collect();
    let is_last = listing.logs.keys().next_back() == Some(&from);
    let Some(mut containing) = parts.pop().filter(|_| is_last || !parts.is_empty()) else { return Ok(()) };
    let (size, end) = batches_below(request, &containing, start)?;
    if parts.is_empty() && end >= start {
        return Ok(());
    }
    (containing.bytes.end, containing.is_whole) = (size, false);
    parts.push(containing);
    let removed: Vec<i64> = listing.logs.range(..=start).map(|(base, _)| *base).rev().skip(1).collect();
    discard_parts(request, Reason::Restored, own_start, parts, |permit| {
        permit.give_up();
        removed.iter().rev().try_for_each(|base| {
            let (disk, path, end) =
                (Arc::clone(request.disk), Arc::clone(&request.path), End { offset: *base, size: 0 });
            permit.remove_segment(&Segment::sealed(disk, path, *base, end, false), 0)
        })
    })?;
    *listing = list(request.disk, &request.path)?;
    Ok(())
}

/// The size and the end offset of the batches that begin below `offset`. After a corrupt batch, that is the whole segment.
fn batches_below(request: &LoadRequest<'_>, segment: &Part, offset: i64) -> Result<(u64, i64), StorageError> {
    let file = request.disk.open_read(&segment.path)?;
    let mut walker = Walker::new(&file, 0, segment.bytes.end, segment.base);
    loop {
        match walker.next(|_| Want::Header) {
            Ok(Some(step)) if step.header.base_offset() >= offset => return Ok((step.position, offset)),
            Ok(Some(_)) => {}
            Ok(None) => return Ok((segment.bytes.end, walker.next_offset())),
            Err(WalkError::Bad { .. }) => return Ok((segment.bytes.end, offset)),
            Err(WalkError::Storage(error)) => return Err(error),
        }
    }
}

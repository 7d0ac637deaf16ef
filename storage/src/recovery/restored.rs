//! A backup that an operator has restored in its original's place may begin below the log start offset. That offset still applies, so
//! deleted records are not served again. But they are set aside, because the backup may be their only copy.
//!
//! The original may have such segments too, until retention removes them. But after a clean shutdown, its own file has that offset.

use super::LoadRequest;
use super::discard::{discard_parts, whole_part};
use super::listing::Listing;
use crate::discard::{Part, Reason};
use crate::error::{OpenError, StorageError};
use crate::walk::{WalkError, Walker, Want};

/// Sets aside the records below the log start offset. Their segments stay until retention removes them, because the backup may be of
/// another topic, and become a stray.
///
/// It does nothing if the first segment contains that offset, as in any log after DeleteRecords.
pub(super) fn set_aside_below_start(request: &LoadRequest<'_>, listing: &Listing) -> Result<(), OpenError> {
    let start = request.log_start.unwrap_or(0);
    let own_start = listing.log_start.filter(|_| !listing.is_mixed).unwrap_or(0);
    if own_start >= start {
        return Ok(());
    }
    let mut parts: Vec<Part> =
        listing.logs.range(..=start).map(|(base, len)| whole_part(&request.path, *base, *len)).collect();
    let Some(mut containing) = parts.pop() else { return Ok(()) };
    // With one segment, the backup may end below that offset.
    if parts.is_empty() && (listing.logs.len() > 1 || containing.base == start) {
        return Ok(());
    }
    let (size, end) = batches_below(request, &containing, start)?;
    if parts.is_empty() && end >= start {
        return Ok(());
    }
    (containing.bytes.end, containing.is_whole) = (size, false);
    parts.push(containing);
    discard_parts(request, Reason::Restored, own_start, parts, |permit| {
        permit.give_up();
        Ok(())
    })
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

//! Ends the open transactions whose markers the source's compaction may have removed.
//!
//! Without its marker, a transaction would stay open, or take the result of its producer's next one. A cleaner removes a
//! marker only after all batches of its transaction. So a response lacks no marker of a transaction that the source still has
//! a batch of afterwards. Otherwise the copied records were aborted or replaced there. Aborting them here is right in both
//! cases, and that marker takes an offset of the gap. If too few are free, it replaces the producer's next batch, unless
//! that has data.

use std::collections::HashMap;

use jackdaw_protocol::records::{
    Batch, ControlRecord, ControlType, EndTransactionMarker, PATCHED_LEN, patched_head, records,
};

/// The coordinator epoch of a marker that a mirror has put into a gap.
const NO_COORDINATOR: i32 = -1;
const MAX_MARKER_BYTES: usize = 1024;

/// A transaction without a marker in the local log.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct OpenTransaction {
    /// The id of its producer.
    pub producer_id: i64,
    /// The epoch of its producer.
    pub producer_epoch: i16,
    /// The offset of its first record.
    pub first_offset: i64,
}

impl OpenTransaction {
    /// Whether `batch` is its producer's, and from its first offset to `end`.
    pub fn has_batch(&self, batch: &Batch, end: i64) -> bool {
        let header = batch.header();
        header.producer_id() == self.producer_id && (self.first_offset..end).contains(&header.last_offset())
    }
}

/// Those of `open` whose marker may be missing from `batches`, for a log that ends at `end`. They are in the order of their
/// producers' next batches. The markers of `removed` may have been below `end`, so these are at risk without a gap.
pub fn at_risk(
    mut open: Vec<OpenTransaction>,
    mut end: i64,
    batches: &[Batch],
    removed: &[OpenTransaction],
) -> Vec<OpenTransaction> {
    let is_removed = |producer_id: i64| removed.iter().any(|it| it.producer_id == producer_id);
    // The index of each producer's next batch, and whether its transaction is at risk.
    let (mut next, mut follows_gap) = (HashMap::new(), false);
    for (index, batch) in batches.iter().enumerate() {
        let header = batch.header();
        // An empty batch without a producer may bridge a gap.
        follows_gap |= header.base_offset() > end || (header.record_count() == 0 && header.producer_id() < 0);
        let is_doubtful = follows_gap || is_removed(header.producer_id());
        next.entry(header.producer_id())
            .or_insert_with(|| (index, is_emptied_marker(batch) || (is_doubtful && abort_epoch(batch).is_none())));
        end = header.last_offset() + 1;
    }
    let next = |it: &OpenTransaction| {
        next.get(&it.producer_id).copied().unwrap_or((batches.len(), follows_gap || is_removed(it.producer_id)))
    };
    open.retain(|it| next(it).1);
    open.sort_by_key(|it| next(it).0);
    open
}

/// Adds an abort marker for each of `removed`, which are in the order of [`at_risk`], before its producer's next batch.
///
/// # Errors
/// A transaction for whose marker the gaps have no offset left.
pub fn abort(removed: &[OpenTransaction], end: i64, mut batches: Vec<Batch>) -> Result<Vec<Batch>, OpenTransaction> {
    if removed.is_empty() {
        return Ok(batches);
    }
    fill_gaps(removed, end, &batches).or_else(|_| {
        let (mut removed, mut rest) = (removed.iter().peekable(), Vec::new());
        for batch in &mut batches {
            let (producer_id, last_offset) = (batch.header().producer_id(), batch.header().last_offset());
            match removed.next_if(|it| it.producer_id == producer_id) {
                Some(it) if has_no_data(batch) => *batch = abort_marker(it, last_offset, batch),
                Some(it) => rest.push(*it),
                None => {}
            }
        }
        rest.extend(removed.copied());
        fill_gaps(&rest, end, &batches)
    })
}

/// Markers take the last offsets of a gap, so a log that ends among them still meets a gap.
fn fill_gaps(mut removed: &[OpenTransaction], mut end: i64, batches: &[Batch]) -> Result<Vec<Batch>, OpenTransaction> {
    let mut result = Vec::with_capacity(batches.len() + removed.len());
    for batch in batches {
        let base_offset = batch.header().base_offset();
        let free = usize::try_from(base_offset - end).unwrap_or(0);
        let (fitting, rest) = removed.split_at(free.min(removed.len()));
        let offsets = base_offset - fitting.len() as i64..;
        result.extend(fitting.iter().zip(offsets).map(|(it, offset)| abort_marker(it, offset, batch)));
        (removed, end) = (rest, batch.header().last_offset() + 1);
        if removed.first().is_some_and(|it| it.producer_id == batch.header().producer_id()) {
            break;
        }
        result.push(batch.clone());
    }
    removed.first().map_or(Ok(result), |it| Err(*it))
}

/// Whether it is a marker, or the header of an emptied batch.
fn has_no_data(batch: &Batch) -> bool {
    batch.header().is_control() || batch.header().record_count() == 0
}

/// Whether [`abort`] may have added this batch.
pub(crate) fn fills_gap(batch: &Batch) -> bool {
    abort_epoch(batch) == Some(NO_COORDINATOR)
}

/// It has the leader epoch of the `next` batch: an earlier one may end below `offset` at the source, which is a divergence.
fn abort_marker(transaction: &OpenTransaction, offset: i64, next: &Batch) -> Batch {
    let OpenTransaction { producer_id, producer_epoch, .. } = *transaction;
    let marker =
        EndTransactionMarker { committed: false, producer_id, producer_epoch, coordinator_epoch: NO_COORDINATOR };
    let marker = Batch::from_log(marker.to_batch(next.header().max_timestamp().max(0)));
    let marker = marker.expect("the builder creates valid batches");
    let head = patched_head(&marker.header(), offset, next.header().leader_epoch());
    Batch::from_log([&head[..], &marker.bytes()[PATCHED_LEN..]].concat().into()).expect("no checksum covers the head")
}

/// A cleaner may keep the header of a marker that it removes.
fn is_emptied_marker(batch: &Batch) -> bool {
    batch.header().is_control() && batch.header().record_count() == 0
}

/// The coordinator epoch, if the batch is an abort marker.
fn abort_epoch(batch: &Batch) -> Option<i32> {
    if !batch.header().is_control() {
        return None;
    }
    let decoded = records(batch, MAX_MARKER_BYTES).ok()?;
    let record = decoded.iter().next()?.ok()?;
    ControlRecord::parse(&record).ok().filter(|it| it.kind == Some(ControlType::Abort))?.coordinator_epoch().ok()
}

#[cfg(test)]
mod tests;

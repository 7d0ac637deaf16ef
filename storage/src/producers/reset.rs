//! The reset at the end of the mirrored part of a log. Without it, a local producer with the id of one of the source's would
//! have its batches acknowledged as duplicates, and not written.

use bytes::Bytes;
use jackdaw_protocol::records::{Batch, ResetScope, records};

use super::{Before, Producers};

/// A reset is much smaller.
const RESET_BYTES_MAX: usize = 1 << 10;

/// The scope of a whole control batch, if it is a [`producer_reset`](jackdaw_protocol::records::producer_reset).
pub(crate) fn reset_scope(batch: &[u8]) -> Option<ResetScope> {
    if batch.len() > RESET_BYTES_MAX {
        return None;
    }
    let batch = Batch::from_log(Bytes::copy_from_slice(batch)).ok()?;
    let decoded = records(&batch, RESET_BYTES_MAX).ok()?;
    ResetScope::of(&decoded.iter().next()?.ok()?)
}

impl Producers {
    /// Removes the producers of `scope`, and returns them for [`Producers::restore`]. One with an open transaction stays, because
    /// its marker needs the entry; a leader aborts those before the reset.
    pub(crate) fn reset(&mut self, scope: ResetScope) -> Vec<Before> {
        let removed = self.by_id.extract_if(|id, producer| scope.covers(*id) && producer.txn_first_offset.is_none());
        let removed = removed.map(|(producer_id, state)| Before { producer_id, state: Some(state) }).collect();
        self.by_id.shrink_to_fit();
        removed
    }
}

//! The reset at the end of the mirrored part of a log. Without it, a local producer with the id of one of the source's would
//! have its batches acknowledged as duplicates, and not written.

use bytes::Bytes;
use jackdaw_protocol::records::{Batch, ControlRecord, ControlType, records};

use super::{Before, Producers};

/// A reset is much smaller.
const RESET_BYTES_MAX: usize = 1 << 10;

/// Whether the bytes of a whole control batch are a [`producer_reset`](jackdaw_protocol::records::producer_reset).
pub(crate) fn is_producer_reset(batch: &[u8]) -> bool {
    let kind = || {
        let batch = Batch::from_log(Bytes::copy_from_slice(batch)).ok()?;
        let decoded = records(&batch, RESET_BYTES_MAX).ok()?;
        let record = decoded.iter().next()?.ok()?;
        ControlRecord::parse(&record).ok()?.kind
    };
    batch.len() <= RESET_BYTES_MAX && kind() == Some(ControlType::ProducerReset)
}

impl Producers {
    /// Removes the producers, and returns them for [`Producers::restore`]. One with an open transaction stays, because its
    /// marker needs the entry; a leader aborts those before the reset.
    pub(crate) fn reset(&mut self) -> Vec<Before> {
        let removed = self.by_id.extract_if(|_, producer| producer.txn_first_offset.is_none());
        let removed = removed.map(|(producer_id, state)| Before { producer_id, state: Some(state) }).collect();
        self.by_id.shrink_to_fit();
        removed
    }
}

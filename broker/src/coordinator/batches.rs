//! Records of a machine as batches of its partition.

use jackdaw_protocol::records::{Batch, BatchBuilder, BatchError};

use crate::partition::Partition;

/// What a record costs in a batch beside its key and value.
const RECORD_OVERHEAD: usize = 40;
/// What a batch of one record costs beside its key and value.
pub(crate) const BATCH_OVERHEAD: usize = 128;

/// The largest batch that a partition takes. No batch is larger than a segment, whatever `max.message.bytes` says.
pub(crate) fn max_bytes(partition: &Partition) -> usize {
    partition.with_config(|config| config.max_message_bytes.min(config.segment_bytes as usize))
}

/// Packs records, in order, into as few batches as `max_batch_bytes` allows. A record that is too large for any batch gets
/// one of its own, and the log refuses it.
///
/// `empty` is what each batch begins with: its codec, and whose transaction it belongs to.
pub(crate) fn pack(
    records: impl IntoIterator<Item = (Vec<u8>, Option<Vec<u8>>)>,
    now_ms: i64,
    empty: &BatchBuilder,
    max_batch_bytes: usize,
) -> Result<Vec<Batch>, BatchError> {
    let mut batches = Vec::with_capacity(1);
    let mut builder = empty.clone();
    for (key, value) in records {
        let size = RECORD_OVERHEAD + key.len() + value.as_ref().map_or(0, Vec::len);
        if !builder.is_empty() && builder.size() + size > max_batch_bytes {
            batches.push(Batch::check(std::mem::replace(&mut builder, empty.clone()).build())?);
        }
        builder.push(now_ms, Some(&key), value.as_deref(), &[]);
    }
    if !builder.is_empty() {
        batches.push(Batch::check(builder.build())?);
    }
    Ok(batches)
}

#[cfg(test)]
mod tests;

//! Lets another replica upload what is corrupt in the leader's log.

use std::ops::RangeInclusive;
use std::sync::Arc;

use jackdaw_storage::{Log, StorageError};

use crate::partition::Partition;

/// A batch that is to be uploaded is corrupt.
#[derive(Debug, thiserror::Error)]
#[error(
    "the leader's local log is corrupt: {0}. Another replica takes over if min.insync.replicas others are in the ISR; \
     otherwise see damage-report.txt in the log directory"
)]
pub(super) struct Corrupt(StorageError);

/// Fails if a local segment with these offsets is corrupt. The leader then steps down as it does for a full disk: only for a
/// replica in the ISR, and never so that writes stop.
pub(super) async fn verify(partition: &Arc<Partition>, offsets: RangeInclusive<i64>) -> Result<(), Corrupt> {
    let verified = partition.on_disk_thread(|| verify_segments(&partition.log(), offsets)).await;
    let corruption = verified.err().filter(|error| matches!(error, StorageError::Corrupt { .. }));
    partition.tier().get_or_init().lock().blocks_uploads = corruption.is_some();
    let Some(error) = corruption else { return Ok(()) };
    partition.tell_full();
    Err(Corrupt(error))
}

fn verify_segments(log: &Log, offsets: RangeInclusive<i64>) -> Result<(), StorageError> {
    let (first, last) = offsets.into_inner();
    log.verify_upload(first)?;
    if first == last {
        return Ok(());
    }
    let bases = log.local_segments()?.into_iter().map(|segment| segment.base_offset);
    bases.filter(|base| first < *base && *base <= last).try_for_each(|base| log.verify_upload(base))
}

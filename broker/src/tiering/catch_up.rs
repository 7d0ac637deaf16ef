//! Where a follower continues whose next records the leader has only in tiered storage.
//!
//! It gets every record that is on the leader's disk, because disabling tiering leaves each replica with its local records
//! only. A log can restart only at the end of an object, where the producers are known. If the leader's log starts within an
//! object, the follower copies the records before that start from the store.

use jackdaw_protocol::records::Batch;
use jackdaw_storage::{AbortedTxn, Boundary};
use jackdaw_tiered::{Error, SegmentRef, View};

use super::reader::BucketReader;

/// What a step of a replica needs from the store.
pub(crate) enum Downloaded {
    /// What an object records about its end.
    Footer { end: Boundary, aborted: Vec<AbortedTxn> },
    /// The batches that continue a log which ends at `from`.
    Batches { from: i64, batches: Vec<Batch> },
}

/// What brings a log that ends at `log_end` closer to `target`, which is above it and below the tiered end.
pub(crate) async fn towards(remote: &BucketReader, view: View, log_end: i64, target: i64) -> Result<Downloaded, Error> {
    let object = object_before(remote, view, target).await?;
    if object.end_offset == target {
        return footer_at(remote, view, target).await;
    }
    if log_end < object.base_offset {
        return footer_at(remote, view, object.base_offset).await;
    }
    let records = remote.read(view, log_end, usize::MAX, true).await?;
    let batches: Result<Vec<Batch>, _> = Batch::split_all(records.bytes).collect();
    let mut batches = batches.map_err(|error| Error::Invalid(format!("a tiered batch is invalid: {error}")))?;
    // After a gap that compaction once left, the first batch may begin at the target.
    batches.truncate(batches.partition_point(|batch| batch.header().base_offset() < target).max(1));
    if batches.is_empty() {
        return footer_at(remote, view, object.end_offset).await;
    }
    Ok(Downloaded::Batches { from: log_end, batches })
}

/// The footer of the object that ends at `offset`.
pub(crate) async fn footer_at(remote: &BucketReader, view: View, offset: i64) -> Result<Downloaded, Error> {
    let object = object_before(remote, view, offset).await?;
    if object.end_offset != offset {
        return Err(Error::Invalid(format!("no object of manifest {} ends at offset {offset}", view.manifest)));
    }
    let (state, aborted) =
        tokio::try_join!(remote.end_state(view.partition, &object), remote.aborted(view.partition, &object))?;
    let end = Boundary { offset, epochs: state.epochs, producers: state.producers.to_vec() };
    Ok(Downloaded::Footer { end, aborted })
}

/// The object that covers the offset before `offset`.
async fn object_before(remote: &BucketReader, view: View, offset: i64) -> Result<SegmentRef, Error> {
    let objects = remote.segments_page(View { start_offset: offset - 1, ..view }).await?;
    objects
        .first()
        .copied()
        .ok_or_else(|| Error::Invalid(format!("manifest {} ends before offset {offset}", view.manifest)))
}

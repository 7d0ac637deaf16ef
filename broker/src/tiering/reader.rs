//! The handle through which partitions read the object store. It is the only one that a restore drill has, so it must never get a
//! method that writes or deletes, or that returns the store.

use std::sync::Arc;

use jackdaw_storage::{AbortedTxn, TimestampOffset};
use jackdaw_tiered::{EndState, Manifest, ObjectId, PartitionId, Records, Remote, Result, SegmentRef, View};

/// The methods of [`Remote`] that only read.
#[derive(Clone)]
pub(crate) struct BucketReader(Remote);

impl BucketReader {
    pub(crate) fn new(remote: Remote) -> BucketReader {
        BucketReader(remote)
    }

    pub(crate) async fn read(&self, view: View, offset: i64, max_bytes: usize, at_least_one: bool) -> Result<Records> {
        self.0.read(view, offset, max_bytes, at_least_one).await
    }

    pub(crate) async fn manifest(&self, partition: PartitionId, id: ObjectId) -> Result<Arc<Manifest>> {
        self.0.manifest(partition, id).await
    }

    pub(crate) async fn segments(&self, view: View) -> Result<Vec<SegmentRef>> {
        self.0.segments(view).await
    }

    pub(crate) async fn segments_page(&self, view: View) -> Result<Vec<SegmentRef>> {
        self.0.segments_page(view).await
    }

    pub(crate) async fn end_state(&self, partition: PartitionId, segment: &SegmentRef) -> Result<EndState> {
        self.0.end_state(partition, segment).await
    }

    pub(crate) async fn aborted(&self, partition: PartitionId, segment: &SegmentRef) -> Result<Vec<AbortedTxn>> {
        self.0.aborted(partition, segment).await
    }

    pub(crate) async fn verify(&self, partition: PartitionId, segment: &SegmentRef, records: bool) -> Result<()> {
        self.0.verify(partition, segment, records).await
    }

    pub(crate) async fn offset_for_timestamp(&self, view: View, timestamp: i64) -> Result<Option<TimestampOffset>> {
        self.0.offset_for_timestamp(view, timestamp).await
    }

    pub(crate) async fn first_record_from(&self, view: View, offset: i64) -> Result<Option<TimestampOffset>> {
        self.0.first_record_from(view, offset).await
    }

    pub(crate) async fn max_timestamp(&self, view: View) -> Result<Option<TimestampOffset>> {
        self.0.max_timestamp(view).await
    }
}

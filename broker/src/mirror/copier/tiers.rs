//! What the copy of a tiered partition needs in addition: reads from both tiers, the limit of a rewind, and a wait for uploads.

use std::sync::Arc;

use bytes::Bytes;
use jackdaw_broker_core::metadata::tiered::Head;
use jackdaw_broker_core::mirroring::progress::Copied;
use jackdaw_protocol::records::Batch;
use jackdaw_storage::{AbortedTxn, ReadError};
use jackdaw_tiered::View;
use tokio::runtime::Handle;

use crate::mirror::led::Led;
use crate::tiering;
use crate::tiering::catch_up::{Downloaded, footer_at};
use crate::tiering::reader::BucketReader;

const SCAN_BYTES: usize = 1 << 20;
/// Only older records wait for uploads, so that an outage of the store does not stop a mirror that has caught up.
const HISTORY_AGE_MS: i64 = 3_600_000;
/// The segments that may await their upload.
const BACKLOG_SEGMENTS: u64 = 4;

impl Led {
    /// The batches of this cluster from `offset` on and below `end`, at least one if there is any. Those from the object store
    /// come with their aborted transactions. It waits for the disk or the store, so it needs a blocking thread.
    pub(super) fn read(
        &self,
        offset: i64,
        max_bytes: usize,
        end: i64,
    ) -> Result<(Vec<Batch>, Option<Vec<AbortedTxn>>), String> {
        let split = |bytes| Batch::split_all(bytes).collect::<Result<Vec<_>, _>>().map_err(|error| error.to_string());
        match Arc::clone(&self.partition.log()).read_copy(offset, max_bytes, end) {
            Err(ReadError::NotLocal { .. }) => {}
            local => return Ok((split(local.map_err(|error| error.to_string())?)?, None)),
        }
        let (remote, view) = self.objects(&self.partition.tier().head().unwrap_or_default())?;
        let read = Handle::current().block_on(remote.read(view, offset, max_bytes, true));
        let records = read.map_err(|error| error.to_string())?;
        if records.bytes.is_empty() && (offset + 1..end).contains(&records.next_offset) {
            return self.read(records.next_offset, max_bytes, end);
        }
        // A slice would keep its block in the cache, for whose budget the next read may wait.
        let mut batches = split(Bytes::copy_from_slice(&records.bytes))?;
        batches.retain(|batch| batch.header().base_offset() < end);
        Ok((batches, Some(records.aborted)))
    }

    fn objects(&self, head: &Head) -> Result<(BucketReader, View), &'static str> {
        let ((id, index), remote) =
            (self.key(), self.tiering.as_ref().map(|tiering| BucketReader::new(tiering.remote.clone())));
        remote.zip(tiering::view(id, index, head)).ok_or("the tiered records are unavailable")
    }

    /// Whether a truncation to `offset` may contradict an object. Objects also have the outcomes of their transactions, so the
    /// markers of those that are open at the tiered end have to stay too. It needs a blocking thread.
    pub(super) fn is_tiered_beyond(&self, offset: i64) -> Result<bool, String> {
        let head = self.partition.tier().head().unwrap_or_default();
        if offset < head.next_offset() || head.is_empty() || head.end <= self.partition.log().log_start_offset() {
            return Ok(offset < head.next_offset());
        }
        let (remote, view) = self.objects(&head)?;
        let footer =
            Handle::current().block_on(footer_at(&remote, view, head.end)).map_err(|error| error.to_string())?;
        let Downloaded::Footer { end: boundary, .. } = footer else { return Ok(true) };
        let Some(mut open) = boundary.producers_in_transaction() else { return Ok(true) };
        let mut next = head.end;
        while !open.is_empty() {
            let (batches, _) = self.read(next, SCAN_BYTES, offset)?;
            let Some(last) = batches.last() else { return Ok(true) };
            for marker in batches.iter().map(Batch::header).filter(|header| header.is_control()) {
                open.retain(|producer_id| *producer_id != marker.producer_id());
            }
            next = last.header().last_offset() + 1;
        }
        Ok(false)
    }

    /// Whether the copy of old records is ahead of their upload, and would fill the disk.
    pub(super) fn must_await_uploads(&self, copied: &Copied, now_ms: i64) -> bool {
        let is_history = copied.newest_ms.is_some_and(|newest_ms| newest_ms < now_ms - HISTORY_AGE_MS);
        is_history && copied.end_offset < copied.high_watermark && self.has_upload_backlog()
    }

    /// An open transaction is no backlog: nothing can be uploaded before its marker is copied.
    pub(super) fn has_upload_backlog(&self) -> bool {
        let (Some(tiering), (id, index)) = (&self.tiering, self.key()) else { return false };
        let limit = self.partition.with_config(|config| BACKLOG_SEGMENTS * u64::from(config.segment_bytes));
        tiering
            .progress
            .partition(id, index)
            .is_some_and(|pending| pending.lag_bytes > limit || pending.error.is_some())
    }
}

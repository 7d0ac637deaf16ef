//! A log's part in the work of the checkpointer: it reports its changes and its appended bytes, and takes recovery snapshots.

use std::sync::{Arc, Weak};

use super::{Log, Writer};
use crate::error::StorageError;
use crate::segment::Segment;
use crate::segment::recovery_snapshot::{Captured, RECOVERY_SNAPSHOT};

/// A log reports to its directory once in so many bytes. Fewer are not worth a sync.
const REPORTED_BYTES: u32 = 64 << 10;
/// The least number of appended bytes between two recovery snapshots.
const SNAPSHOT_INTERVAL: u64 = 4 << 20;
/// A snapshot is at most this fraction of the bytes since the last one.
const SNAPSHOT_SHARE: u64 = 32;
/// About the size of a producer in a snapshot.
const PRODUCER_BYTES: usize = 64;

/// A recovery snapshot that is not written yet.
struct Snapshot {
    segment: Weak<Segment>,
    captured: Captured,
}

/// The unwritten snapshots of a log. Recovery ignores one above the checkpointed high watermark or recovery point, so each waits
/// for both before it replaces the stored one.
#[derive(Default)]
pub(crate) struct PendingSnapshots {
    uncommitted: Option<Snapshot>,
    committed: Option<Snapshot>,
}

impl PendingSnapshots {
    pub(crate) fn is_empty(&self) -> bool {
        self.uncommitted.is_none() && self.committed.is_none()
    }

    /// Precedes the write of the log's buffer for a flush.
    pub(crate) fn capture(&mut self, log: &Log) {
        self.uncommitted = self.uncommitted.take().or_else(|| log.capture_snapshot());
    }

    /// Follows the flush, and precedes a checkpoint.
    pub(crate) fn note_commits(&mut self, log: &Log) {
        for snapshot in [&mut self.uncommitted, &mut self.committed] {
            // The log was truncated.
            snapshot.take_if(|it| it.captured.end.offset > log.flushed_offset() || log.check_writable().is_err());
        }
        if let Some(snapshot) = self.uncommitted.take_if(|it| it.captured.end.offset <= log.high_watermark()) {
            self.committed = Some(snapshot);
        }
    }

    /// Writes the snapshot that a checkpoint has covered, if there is one.
    pub(crate) fn store(&mut self, log: &Log) {
        let checkpointed = log.stored.snapshot_limit();
        let Some(snapshot) = self.committed.take_if(|it| it.captured.end.offset <= checkpointed) else { return };
        // Without it recovery only takes longer, and a failed disk reports itself.
        if let Err(error) = log.store_snapshot(&snapshot) {
            tracing::debug!(path = %log.path.display(), %error, "cannot write the recovery snapshot");
        }
    }
}

impl Log {
    /// Has the checkpointer flush the log, even if nothing is appended. Internal to Jackdaw.
    #[doc(hidden)]
    pub fn flush_in_background(&self) {
        self.queue_for_flush(&mut self.writer.lock());
    }

    #[inline]
    pub(super) fn queue_for_flush(&self, writer: &mut Writer) {
        if !std::mem::replace(&mut writer.is_queued, true)
            && let Some(shared) = self.shared.upgrade()
        {
            shared.queue_for_flush(self);
        }
    }

    /// The checkpointer has taken the log from its queue, so the next change must add it again.
    pub(crate) fn note_dequeued(&self) {
        self.writer.lock().is_queued = false;
    }

    /// The bytes of an append that `is_buffered` go to the journal, so they count only to keep the recovery snapshot current.
    #[inline]
    pub(super) fn count_for_writeback(&self, writer: &mut Writer, bytes: u32, is_buffered: bool) {
        self.queue_for_flush(writer);
        writer.unreported_bytes = writer.unreported_bytes.saturating_add(bytes);
        if writer.unreported_bytes >= if is_buffered { SNAPSHOT_INTERVAL as u32 } else { REPORTED_BYTES } {
            self.report_for_writeback(writer);
        }
    }

    #[cold]
    fn report_for_writeback(&self, writer: &mut Writer) {
        let bytes = std::mem::take(&mut writer.unreported_bytes);
        writer.bytes_since_snapshot = writer.bytes_since_snapshot.saturating_add(bytes);
        if let Some(shared) = self.shared.upgrade() {
            shared.count_unflushed(self, bytes);
        }
    }

    /// A snapshot at the log end, if enough was appended since the last one.
    fn capture_snapshot(&self) -> Option<Snapshot> {
        let mut writer = self.writer.lock();
        let size = (writer.active.index_bytes() + PRODUCER_BYTES * writer.producers.len()) as u64;
        let appended = u64::from(writer.bytes_since_snapshot.min(writer.end.size));
        if appended < SNAPSHOT_INTERVAL.max(SNAPSHOT_SHARE * size) {
            return None;
        }
        writer.bytes_since_snapshot = 0;
        let captured = writer.active.capture(writer.since_index, &writer.producers)?;
        Some(Snapshot { segment: Arc::downgrade(&writer.active), captured })
    }

    /// Replaces the stored snapshot, unless the segment of this one is no longer the active one.
    fn store_snapshot(&self, snapshot: &Snapshot) -> Result<(), StorageError> {
        // Truncations and removals hold this lock.
        let _flushing = self.flush_lock.lock();
        let (active, end) = (Arc::clone(&self.writer.lock().active), snapshot.captured.end.offset);
        if Arc::as_ptr(&active) != snapshot.segment.as_ptr() || end > self.flushed_offset() {
            return Ok(());
        }
        self.check_writable()?;
        let Some(bytes) = snapshot.captured.encode(&active)? else { return Ok(()) };
        // Its name becomes durable with a later sync. Until then, a power failure leaves the last snapshot.
        self.disk.replace_file(&self.path.join(RECOVERY_SNAPSHOT), &bytes)
    }
}

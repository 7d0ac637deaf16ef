//! Reports a log's changes and appended bytes to the background checkpointer, and takes the log's recovery snapshots. A recovery
//! snapshot stores the active segment's indexes and the producer state at some offset, so that recovery scans only from there.

use std::sync::atomic::Ordering;
use std::sync::{Arc, Weak};

use super::{Log, Writer};
use crate::error::StorageError;
use crate::segment::Segment;
use crate::segment::recovery_snapshot::{CapturedSnapshot, RECOVERY_SNAPSHOT};

/// A log reports its appended bytes to the checkpointer in steps of this size. Fewer bytes are not worth a sync.
const REPORTED_BYTES: u32 = 64 << 10;
/// The least number of appended bytes between two recovery snapshots.
const SNAPSHOT_INTERVAL: u64 = 4 << 20;
/// A recovery snapshot is taken only after this many times its own size has been appended since the last one.
const SNAPSHOT_SHARE: u64 = 32;
/// The approximate size of one producer's entry in a snapshot, in bytes.
const PRODUCER_BYTES: usize = 64;

/// A recovery snapshot that is not written yet.
pub(crate) struct Snapshot {
    segment: Weak<Segment>,
    captured: CapturedSnapshot,
}

/// The unwritten recovery snapshots of a log. Recovery ignores a snapshot above the checkpointed high watermark or recovery
/// point, so a snapshot replaces the stored one only after both have reached it.
#[derive(Default)]
pub(crate) struct PendingSnapshots {
    uncommitted: Option<Snapshot>,
    committed: Option<Snapshot>,
}

impl PendingSnapshots {
    pub(crate) fn is_empty(&self) -> bool {
        self.uncommitted.is_none() && self.committed.is_none()
    }

    /// Whether a snapshot waits for the high watermark. A newer one would wait longer.
    pub(crate) fn has_uncommitted(&self) -> bool {
        self.uncommitted.is_some()
    }

    /// Call it before the sync that covers the snapshot.
    pub(crate) fn add(&mut self, snapshot: Snapshot) {
        self.uncommitted.get_or_insert(snapshot);
    }

    /// Marks a snapshot as committed once the high watermark has reached it. Call it after the flush and before the offset
    /// checkpoint.
    pub(crate) fn note_commits(&mut self, log: &Log) {
        for snapshot in [&mut self.uncommitted, &mut self.committed] {
            // Drop the snapshot if the log was truncated below it, or is no longer writable.
            snapshot.take_if(|it| it.captured.end.offset > log.flushed_offset() || log.check_writable().is_err());
        }
        if let Some(snapshot) = self.uncommitted.take_if(|it| it.captured.end.offset <= log.high_watermark()) {
            self.committed = Some(snapshot);
        }
    }

    /// Writes the committed snapshot, if the checkpointed high watermark and recovery point have reached it.
    pub(crate) fn store(&mut self, log: &Log) {
        let checkpointed = log.stored.snapshot_limit();
        let Some(snapshot) = self.committed.take_if(|it| it.captured.end.offset <= checkpointed) else { return };
        // A missing snapshot only slows down recovery, and a disk failure is reported elsewhere.
        if let Err(error) = log.store_snapshot(&snapshot) {
            tracing::debug!(path = %log.path.display(), %error, "cannot write the recovery snapshot");
        }
    }
}

/// The part of a log's backlog that its directory knows.
fn reported(backlog: u64) -> u64 {
    backlog - backlog % u64::from(REPORTED_BYTES)
}

impl Log {
    /// Queues the log for a flush by the checkpointer, even if nothing was appended.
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

    pub(super) fn queue_roll_for_flush(&self, writer: &mut Writer) {
        self.queue_for_flush(writer);
        self.shared.upgrade().inspect(|shared| shared.count_roll(self));
    }

    /// Whether this log's writers must wait for the disk, until [`crate::Pacer::resume_writers`]. Appends themselves never wait for this.
    #[inline]
    pub fn is_held_back(&self) -> bool {
        self.is_ahead_of_disk() || (self.disk.files.is_exhausted() && self.awaits_descriptor())
    }

    /// Whether a write would keep one more file open. The checkpointer is then woken, to sync and close others.
    #[cold]
    fn awaits_descriptor(&self) -> bool {
        let awaits = self.dirty_file().is_none() && self.check_writable().is_ok();
        awaits && self.shared.upgrade().inspect(|shared| shared.wake_checkpointer()).is_some()
    }

    #[inline]
    fn is_ahead_of_disk(&self) -> bool {
        self.disk.holds_back.load(Ordering::Relaxed)
            && reported(self.backlog.load(Ordering::Relaxed)) > 0
            && self.check_writable().is_ok()
            && self.shared.upgrade().is_some_and(|shared| shared.is_held_back(self))
    }

    /// Lowers the log's backlog to at most `left`, and returns the bytes to pass to [`Log::reduce_backlog`] once they are written.
    pub(super) fn take_backlog(&self, _locked: &Writer, left: u64) -> u64 {
        let before = self.backlog.fetch_min(left, Ordering::Relaxed);
        reported(before) - reported(before.min(left))
    }

    /// Lets the writers that are held back append as much as the disk has taken, so that they run evenly at its speed.
    pub(crate) fn note_written_back(&self, bytes: u64) {
        let writer = self.writer.lock();
        let taken = self.take_backlog(&writer, self.backlog.load(Ordering::Relaxed).saturating_sub(bytes));
        drop(writer);
        self.reduce_backlog(taken);
    }

    pub(super) fn reduce_backlog(&self, bytes: u64) {
        if bytes > 0 {
            self.shared.upgrade().inspect(|shared| shared.remove_backlog(self, bytes));
        }
    }

    /// For a log that the checkpointer does not flush.
    pub(crate) fn clear_backlog(&self) {
        let bytes = self.take_backlog(&self.writer.lock(), 0);
        self.reduce_backlog(bytes);
    }

    /// The checkpointer has taken the log from its queue, so the next change must add it again.
    pub(crate) fn note_dequeued(&self) {
        self.writer.lock().is_queued = false;
    }

    /// Counts appended bytes for the checkpointer. Buffered appends are synced through the journal, so they are reported only
    /// often enough to keep the recovery snapshot current.
    #[inline]
    pub(super) fn count_for_writeback(&self, writer: &mut Writer, bytes: u32, is_buffered: bool) {
        self.queue_for_flush(writer);
        writer.unreported_bytes = writer.unreported_bytes.saturating_add(bytes);
        if writer.unreported_bytes >= if is_buffered { SNAPSHOT_INTERVAL as u32 } else { REPORTED_BYTES } {
            self.report_for_writeback(writer);
        }
    }

    #[inline]
    pub(super) fn add_to_backlog(&self, _locked: &Writer, bytes: u32) {
        let before = self.backlog.load(Ordering::Relaxed);
        self.backlog.store(before + u64::from(bytes), Ordering::Relaxed);
        if let added @ 1.. = reported(before + u64::from(bytes)) - reported(before) {
            self.shared.upgrade().inspect(|shared| shared.add_backlog(self, added));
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

    /// Captures a recovery snapshot at the log end, if enough bytes were appended since the last one.
    pub(crate) fn capture_snapshot(&self) -> Option<Snapshot> {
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

    /// Replaces the stored recovery snapshot, unless the new snapshot's segment is no longer the active segment.
    fn store_snapshot(&self, snapshot: &Snapshot) -> Result<(), StorageError> {
        // The flush lock excludes concurrent truncations and segment removals.
        let _flushing = self.flush_lock.lock();
        let (active, end) = (Arc::clone(&self.writer.lock().active), snapshot.captured.end.offset);
        if Arc::as_ptr(&active) != snapshot.segment.as_ptr() || end > self.flushed_offset() {
            return Ok(());
        }
        self.check_writable()?;
        let Some(bytes) = snapshot.captured.encode(&active)? else { return Ok(()) };
        // A later directory sync makes the rename durable. Until then, a power failure leaves the previous snapshot.
        self.disk.replace_file(&self.path.join(RECOVERY_SNAPSHOT), &bytes)
    }
}

//! Describes to [`crate::discard`] which offsets and files a log is about to remove, so that their records are first saved in the
//! log directory's store of discarded records.

use std::ops::Range;
use std::sync::Arc;

use super::Log;
use crate::discard::{Entry, Part, Permit, Reason, Records, Request, Store, discard, prepare};
use crate::error::StorageError;
use crate::segment::Segment;

impl Log {
    /// Saves the records from offset `from` on as discarded records, then calls `remove` to remove them from the log.
    /// `restart_offset` is the new log start offset if the log is emptied and restarts there, and 0 otherwise.
    pub(crate) fn discard_from<T>(
        &self,
        reason: Reason,
        (from, restart_offset): (i64, i64),
        records: Records<'_>,
        remove: impl FnOnce(&Permit<'_>) -> Result<T, StorageError>,
    ) -> Result<T, StorageError> {
        let (request, directory) = (self.discard_request(reason, from, restart_offset), self.shared.upgrade());
        discard(directory.as_deref().map(|directory| directory.discarded()), &request, records, remove)
    }

    pub(super) fn discard_request(&self, reason: Reason, from: i64, restart_offset: i64) -> Request<'_> {
        Request {
            disk: &self.disk,
            topic: &self.topic,
            partition: self.partition,
            topic_id: self.topic_id(),
            reason,
            offsets: from.max(self.local_start_offset())..self.log_end_offset(),
            restart_offset,
            high_watermark: self.high_watermark(),
            unconfirmed_end: self.offsets.loaded().end,
        }
    }

    /// Saves the whole directory of a log that is no longer in use as discarded records, then calls `remove`.
    pub(crate) fn discard_all<T>(
        &self,
        reason: Reason,
        remove: impl FnOnce(&Permit<'_>) -> Result<T, StorageError>,
    ) -> Result<T, StorageError> {
        self.discard_from(reason, (0, 0), Records::Directory(&self.path), remove)
    }

    /// The first step of a soft deletion of several logs that share their syncs; see [`prepare`].
    pub(crate) fn prepare_soft_deletion(&self, store: &Store) -> Option<Entry> {
        prepare(store, &self.discard_request(Reason::SoftDeleted, 0, 0), &self.path)
    }

    /// For a follower that empties its log and restarts it at `start`, returns the discard reason to record and the first offset
    /// to save.
    ///
    /// The leader has deleted its records below `start`, and with them the epochs that would show whether the follower's records
    /// there are the same. DeleteRecords and `retention.ms` would delete diverged records too, so those need not be saved. But
    /// `retention.bytes` may have counted only the leader's records, so with that setting all local records are saved.
    pub(super) fn kept_by_restart(&self, reason: Reason, start: i64) -> (Reason, i64) {
        let config = self.config.load();
        if reason != Reason::Diverged || !config.delete || config.retention_bytes < 0 {
            return (reason, start);
        }
        (if start >= self.log_end_offset() { Reason::Retention } else { reason }, 0)
    }

    /// Describes the `segments` that have records at or above `from` as whole files for the store of discarded records.
    pub(super) fn whole_parts(&self, segments: &[Arc<Segment>], from: i64) -> Vec<Part> {
        let from = from.max(self.local_start_offset());
        let wanted = segments.iter().filter(|segment| segment.end().size > 0 && segment.end().offset > from);
        let part = |segment: &Arc<Segment>| Part {
            is_whole: true,
            is_settled: segment.is_sealed() && segment.end().offset < self.flushed_offset(),
            ..tail_part(segment, segment.base(), 0..u64::from(segment.end().size))
        };
        wanted.map(part).collect()
    }
}

/// Describes `bytes` at the end of a segment for the store of discarded records. The segment's file stays in the log.
pub(super) fn tail_part(segment: &Segment, first_offset: i64, bytes: Range<u64>) -> Part {
    Part { path: segment.path("log"), base: first_offset, bytes, is_whole: false, is_settled: false }
}

//! Keeps the [segment list](crate::segment_list) of a log up to date. Callers hold the flush lock, or the only reference.

use std::sync::atomic::Ordering;

use super::Log;
use crate::error::StorageError;
use crate::segment_list::{ListedSegment, SEGMENT_LIST, encode_segment_list};

/// The list while it is written. Startup removes it.
const NEXT_LIST: &str = "next-segment-list.tmp";

impl Log {
    /// What the list should contain now.
    pub(crate) fn listed_segments(&self) -> Vec<ListedSegment> {
        let (segments, flushed) = (self.segments.load(), self.flushed_offset());
        let Some((active, rolled)) = segments.split_last().filter(|_| segments.len() > 1) else { return Vec::new() };
        let rolled = rolled.iter().map(|segment| {
            let end = segment.end();
            ListedSegment { base: segment.base(), synced_bytes: if end.offset <= flushed { end.size } else { 0 } }
        });
        rolled.chain([ListedSegment { base: active.base(), synced_bytes: 0 }]).collect()
    }

    /// Adds what the stored list lacks, if anything. After a failure that list is still valid, and the next call retries.
    pub(super) fn extend_segment_list(&self) {
        if self.is_list_due.load(Ordering::Acquire) {
            self.write_segment_list();
        }
    }

    /// Ensures that the stored list has no segment that has left the log. Needs no free space.
    pub(crate) fn replace_segment_list(&self) -> Result<(), StorageError> {
        if self.write_segment_list() { Ok(()) } else { self.disk.remove_file(&self.path.join(SEGMENT_LIST)) }
    }

    /// Removes the list until the next [`Log::extend_segment_list`], before segments are shortened or replaced.
    pub(super) fn remove_segment_list(&self) -> Result<(), StorageError> {
        self.is_list_due.store(true, Ordering::Release);
        self.disk.remove_file(&self.path.join(SEGMENT_LIST))
    }

    /// Returns whether a list was written.
    fn write_segment_list(&self) -> bool {
        self.is_list_due.swap(false, Ordering::AcqRel);
        let segments = self.listed_segments();
        if segments.is_empty() || self.is_deleted() {
            return false;
        }
        let (next, path) = (self.path.join(NEXT_LIST), self.path.join(SEGMENT_LIST));
        let written = self.disk.write_expendable(&next, &encode_segment_list(&segments));
        written.and_then(|()| self.disk.set_name(&next, &path)).unwrap_or_else(|error| {
            tracing::debug!(path = %path.display(), %error, "cannot write the segment list; the next flush retries");
            self.is_list_due.store(true, Ordering::Release);
            false
        })
    }
}

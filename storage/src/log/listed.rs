//! Keeps the [segment list](crate::segment_list) of a log up to date. Callers hold the flush lock, or the only reference.

use std::path::PathBuf;
use std::sync::atomic::Ordering;

use super::Log;
use crate::error::StorageError;
use crate::log_start::encode_log_start;
use crate::segment_list::{COMPLETE_TIMES, ListedSegment, SEGMENT_LIST, encode_segment_list, start_marker_name};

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
        if self.due.needs_segment_list() {
            self.write_segment_list();
        }
    }

    /// Ensures that the stored list has no segment that has left the log. Needs no free space.
    pub(crate) fn replace_segment_list(&self) -> Result<(), StorageError> {
        self.move_start_marker()?;
        if self.write_segment_list() { Ok(()) } else { self.disk.remove_file(&self.path.join(SEGMENT_LIST)) }
    }

    /// Removes the list until the next [`Log::extend_segment_list`], before segments are shortened or replaced.
    pub(super) fn remove_segment_list(&self) -> Result<(), StorageError> {
        self.due.request_segment_list();
        self.disk.remove_file(&self.path.join(SEGMENT_LIST))
    }

    /// Sets the base offset of the start marker that startup has found.
    pub(crate) fn adopt_start_marker(&self, base: i64) {
        self.marked_base.store(base, Ordering::Relaxed);
    }

    /// Precedes the removal of all segments.
    pub(super) fn remove_start_marker(&self) -> Result<(), StorageError> {
        self.disk.remove_file(&self.start_marker())
    }

    fn start_marker(&self) -> PathBuf {
        self.path.join(start_marker_name(self.marked_base.load(Ordering::Relaxed)))
    }

    /// Ensures that no start marker names a segment that has left the log.
    fn move_start_marker(&self) -> Result<(), StorageError> {
        let segments = self.segments.load();
        let (old, new) = (self.start_marker(), self.path.join(start_marker_name(segments[0].base())));
        if segments.len() == 1 || (old != new && self.disk.set_name(&old, &new).is_err()) {
            self.disk.remove_file(&old)?;
        }
        self.marked_base.store(segments[0].base(), Ordering::Relaxed);
        Ok(())
    }

    fn ensure_start_marker(&self) -> Result<(), StorageError> {
        self.move_start_marker()?;
        let path = self.start_marker();
        if self.disk.exists(&path)? { Ok(()) } else { self.disk.write_expendable(&path, &[]) }
    }

    /// Stores which time indexes are complete, once after each startup. Without the file, a crash only causes more reads.
    fn store_complete_times(&self) {
        if self.due.needs_complete_times()
            && let Some(offset) = self.times_known_from()
        {
            let written = self.disk.write_expendable(&self.path.join(COMPLETE_TIMES), &encode_log_start(offset));
            self.due.note_complete_times(written.is_ok());
        }
    }

    /// Returns whether a list was written.
    fn write_segment_list(&self) -> bool {
        self.due.begin_segment_list();
        let segments = self.listed_segments();
        if segments.is_empty() || self.is_deleted() {
            return false;
        }
        let (next, path) = (self.path.join(NEXT_LIST), self.path.join(SEGMENT_LIST));
        let written = self
            .ensure_start_marker()
            .and_then(|()| self.disk.write_expendable(&next, &encode_segment_list(&segments)));
        written.and_then(|()| self.disk.set_name(&next, &path)).inspect(|_| self.store_complete_times()).unwrap_or_else(|error| {
            tracing::debug!(path = %path.display(), %error, "cannot write the segment list; the next flush retries");
            self.due.request_segment_list();
            false
        })
    }
}

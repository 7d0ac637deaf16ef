//! Keeps the [segment list](crate::segment_list) of a log up to date. Callers hold the flush lock, or the only reference to the
//! log.

use std::path::PathBuf;
use std::sync::atomic::Ordering;

use super::Log;
use crate::error::StorageError;
use crate::log_start::encode_log_start;
use crate::segment_list::{COMPLETE_TIMES, ListedSegment, SEGMENT_LIST, encode_segment_list, start_marker_name};

/// The temporary name of the segment list file while it is written. Startup removes the file.
const NEXT_LIST: &str = "next-segment-list.tmp";

impl Log {
    /// The entries that the segment list file should contain for the log's current segments.
    pub(crate) fn listed_segments(&self) -> Vec<ListedSegment> {
        let (segments, flushed) = (self.segments.load(), self.flushed_offset());
        let Some((active, rolled)) = segments.split_last().filter(|_| segments.len() > 1) else { return Vec::new() };
        let rolled = rolled.iter().map(|segment| {
            let end = segment.end();
            ListedSegment { base: segment.base(), synced_bytes: if end.offset <= flushed { end.size } else { 0 } }
        });
        rolled.chain([ListedSegment { base: active.base(), synced_bytes: 0 }]).collect()
    }

    /// Rewrites the segment list file if it is incomplete. After a failure the old list is still valid, and the next call
    /// retries.
    pub(super) fn extend_segment_list(&self) {
        if self.due.needs_segment_list() {
            self.write_segment_list();
        }
    }

    /// Ensures that the segment list file names no segment that was removed from the log. Needs no free disk space.
    pub(crate) fn replace_segment_list(&self) -> Result<(), StorageError> {
        self.move_start_marker()?;
        if self.write_segment_list() { Ok(()) } else { self.disk.remove_file(&self.path.join(SEGMENT_LIST)) }
    }

    /// Removes the segment list file before segments are truncated or replaced. The next [`Log::extend_segment_list`] recreates
    /// it.
    pub(super) fn remove_segment_list(&self) -> Result<(), StorageError> {
        self.due.request_segment_list();
        self.disk.remove_file(&self.path.join(SEGMENT_LIST))
    }

    /// Records the base offset in the name of the start marker file that startup found.
    pub(crate) fn adopt_start_marker(&self, base: i64) {
        self.marked_base.store(base, Ordering::Relaxed);
    }

    /// Removes the start marker, the empty file that names the log's first segment. Call it before removing all segments.
    pub(super) fn remove_start_marker(&self) -> Result<(), StorageError> {
        self.disk.remove_file(&self.start_marker())
    }

    fn start_marker(&self) -> PathBuf {
        self.path.join(start_marker_name(self.marked_base.load(Ordering::Relaxed)))
    }

    /// Renames or removes the start marker file, so that it does not name a segment that was removed from the log.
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

    /// Stores the offset from which the time indexes are complete, once after each startup. If the file is missing after a crash,
    /// the only cost is more reads.
    fn store_complete_times(&self) {
        if self.due.needs_complete_times()
            && let Some(offset) = self.times_known_from()
        {
            let written = self.disk.write_expendable(&self.path.join(COMPLETE_TIMES), &encode_log_start(offset));
            self.due.note_complete_times(written.is_ok());
        }
    }

    /// Writes the segment list file, and returns whether it did. A deleted log, or one with a single segment, gets no list.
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

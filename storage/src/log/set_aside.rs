//! Keeps segments as discarded records before retention deletes them, so that a mistaken retention setting is not final.
//!
//! The entry gets hard links, and the log keeps its segments until retention deletes them as usual. So appends never wait for the
//! entry's syncs, and a tiered log, whose records are deleted through the metadata, needs no path of its own.

use std::ops::Range;

use super::Log;
use crate::discard::{Reason, Request, accepts_expired, keep_expired};
use crate::error::StorageError;

impl Log {
    /// Keeps the local segments that end within `offsets` as discarded records, unless the disk is over 80 % full or the limits
    /// of discarded records forbid it. The active segment is rolled if it is among them. Blocks.
    ///
    /// # Errors
    /// The disk fails, or no file can be opened. Nothing is kept then, and the caller must not delete the records yet.
    pub fn set_aside_expired(&self, offsets: Range<i64>) -> Result<(), StorageError> {
        // The flush lock keeps the names of the segments' files.
        let flushing = self.flush_lock.lock();
        let directory = self.directory()?;
        let from = offsets.start.max(self.local_start_offset());
        let is_expired = |end: i64| from < end && end <= offsets.end;
        let Some(end) = self.segments.load().iter().map(|segment| segment.end().offset).rfind(|end| is_expired(*end))
        else {
            return Ok(());
        };
        let request = Request { offsets: from..end, ..self.discard_request(Reason::Retention, from, 0) };
        if !accepts_expired(directory.discarded(), &request)? {
            return Ok(());
        }
        let mut writer = self.writer.lock();
        self.check_writable()?;
        if writer.active.base() < end {
            self.roll(&mut writer, &self.config.load())?;
        }
        drop(writer);
        self.seal_locked(&flushing)?;
        let segments = self.segments.load_full();
        let expired = &segments[..segments.partition_point(|segment| segment.base() < end)];
        keep_expired(directory.discarded(), &request, &self.whole_parts(expired, from))
    }
}

//! The fallback for a follower whose truncation needs a new file on a full disk: it truncates to a nearby offset that needs no
//! new file.
//!
//! The fallback removes no record that the exact truncation would keep, and the follower's next fetch shows whether it must
//! truncate further.

use std::sync::Arc;

use super::{REACH, TruncationPlan, below};
use crate::discard::{Permit, Reason, Records};
use crate::error::StorageError;
use crate::log::{Log, Writer};
use crate::segment::Segment;
use crate::segment::scan::as_storage;
use crate::swap::remove_leftovers;
use crate::walk::{Walker, Want};

impl Log {
    /// Does as much of [`Log::truncate_to`] (with `restarts`, of [`Log::restart_at`]) as needs no free disk space. Returns
    /// whether the log became shorter.
    ///
    /// The log is truncated after its last batch below `offset`. If all batches should be removed, the first one is kept, and
    /// removing the others frees the space for a new segment. A segment is kept whole if a reader holds the bytes to be
    /// truncated.
    pub fn truncate_in_place(&self, offset: i64, restarts: bool, reason: Reason) -> Result<bool, StorageError> {
        // Check the free space again: the failed segment copy marked the disk as full, but there may still be space to save the
        // truncated records.
        self.disk.probe_space();
        let _not_cleaning = self.pause_cleaning();
        let _not_journaled = self.leave_journal()?;
        let _flushing = self.flush_lock.lock();
        let mut writer = self.writer.lock();
        self.check_writable()?;
        // Do not truncate only part of a diverged log that reaches `offset`: the replica may be eligible to lead, and as leader
        // it would then reuse committed offsets.
        if restarts && reason == Reason::Diverged && offset <= writer.end.offset {
            return Ok(false);
        }
        let (segments, start) = (self.segments.load_full(), self.local_start_offset());
        let Some(first_end) = first_batch_end(&segments, start)? else { return Ok(false) };
        let nearest = if restarts || offset <= first_end { first_end } else { last_batch_end(&segments, offset)? };
        let segment_end = segments.iter().map(|segment| segment.end().offset).find(|end| *end >= nearest);
        for end in [nearest, last_batch_end(&segments, segment_end.unwrap_or(nearest))?] {
            let has_failed = !restarts && end == offset;
            if has_failed || !(first_end..writer.end.offset).contains(&end) {
                continue;
            }
            match self.keep_below(&mut writer, end, restarts.then_some(offset), reason) {
                Err(error) if error.is_full_disk() => {}
                result => return result.map(|()| true),
            }
        }
        Ok(false)
    }

    /// Truncates to `end`. If the log will then be emptied and continue at offset `restart`, the records below that offset count
    /// as deleted by the leader.
    fn keep_below(
        &self,
        writer: &mut Writer,
        end: i64,
        restart: Option<i64>,
        reason: Reason,
    ) -> Result<(), StorageError> {
        let Some(start) = restart else { return self.cut_end(writer, end, None, reason) };
        writer.active.release_buffer()?;
        remove_leftovers(&self.disk, &self.path)?;
        let (reason, from) = self.kept_by_restart(reason, start);
        let mut prefix = Box::new(self.prepare_prefix(writer, end)?);
        let tail = prefix.tail.take().filter(|_| prefix.old.end().offset > from);
        let parts = tail.into_iter().chain(self.whole_parts(&prefix.removed, from)).collect();
        let shorten = |permit: &Permit<'_>| self.shorten(permit, writer, TruncationPlan::Prefix(prefix), end, None);
        self.discard_from(reason, (from.max(end), start), Records::Files(parts), shorten)
    }
}

/// The offset after the first batch that ends above `start`.
fn first_batch_end(segments: &[Arc<Segment>], start: i64) -> Result<Option<i64>, StorageError> {
    for segment in segments.iter().filter(|segment| segment.end().offset > start && segment.end().size > 0) {
        let (file, position) = (segment.open_read()?, segment.walk_start(start.max(segment.base()))?);
        let mut walker = Walker::new(&file, position.into(), segment.end().size.into(), segment.base());
        while let Some(step) = walker.next(|_| Want::Header).map_err(|error| as_storage(segment, error))? {
            if step.header.last_offset() >= start {
                return Ok(Some(step.header.last_offset() + 1));
            }
        }
    }
    Ok(None)
}

/// The offset after the last batch that is entirely below `offset`; 0 if there is none.
fn last_batch_end(segments: &[Arc<Segment>], offset: i64) -> Result<i64, StorageError> {
    for segment in segments.iter().rev().filter(|segment| segment.base() < offset && segment.end().size > 0) {
        let reach = offset.min(segment.end().offset).min(segment.base() + REACH);
        let below = below(segment, &segment.open_read()?, reach)?;
        if below.size > 0 {
            return Ok(below.end);
        }
    }
    Ok(0)
}

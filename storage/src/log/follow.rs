//! The follower's side of a log: the leader's batches are appended unchanged, with their offsets and leader epochs.

use std::sync::atomic::Ordering;

use bytes::Bytes;
use jackdaw_protocol::records::{Batch, filler};
use parking_lot::MutexGuard;

use super::{Append, AppendOptions, Arrival, Buffering, Log, Writer};
use crate::discard::Reason;
use crate::error::{AppendError, StorageError};
use crate::producers::Origin;

/// The widest offset gap allowed between two batches. A wider gap might not fit a segment's 31-bit relative offsets.
const GAP_MAX: i64 = i32::MAX as i64 / 2;
/// The maximum number of filler batches (batches without records) that one append may use to bridge offset gaps.
const FILLERS_MAX: usize = 64;

impl Log {
    /// [`Log::append_copy`] of batches that have just reached the leader.
    pub fn append_as_follower(
        &self,
        epoch: i32,
        batches: &[Batch],
        buffering: Buffering,
        now_ms: i64,
    ) -> Result<i64, AppendError> {
        self.append_copy(epoch, batches, buffering, Arrival::Now, now_ms)
    }

    /// Appends batches from the leader of `epoch`, in order and unchanged, and returns the log end offset. An empty log accepts a
    /// first batch that begins below its end, because the leader's log may start within a batch.
    ///
    /// On return, the batches are in the page cache or, by `buffering`, in the log's buffer; [`Log::flush`] syncs them.
    ///
    /// # Errors
    /// No batch is appended if one overlaps the preceding offsets or has an older leader epoch than its predecessor, or if
    /// `epoch` is below the fence. Also fails if the disk fails.
    pub fn append_copy(
        &self,
        epoch: i32,
        batches: &[Batch],
        buffering: Buffering,
        arrival: Arrival,
        now_ms: i64,
    ) -> Result<i64, AppendError> {
        let (Some(first), true) = (batches.first(), self.log_end_offset() == self.log_start_offset()) else {
            return self.append_leaders(epoch, batches, buffering, arrival, now_ms);
        };
        let header = first.header();
        let start = self.log_start_offset();
        if header.base_offset() < start && header.last_offset() >= start {
            self.begin_below(epoch, header.base_offset(), start)?;
        }
        self.append_leaders(epoch, batches, buffering, arrival, now_ms)
    }

    /// Restarts an empty log at `offset`, with the higher log start offset `start`. The fence is checked under the same lock as
    /// the truncation, so a replica that has meanwhile become leader keeps the records that it has appended.
    fn begin_below(&self, epoch: i32, offset: i64, start: i64) -> Result<(), AppendError> {
        let _not_cleaning = self.pause_cleaning();
        let _not_journaled = self.leave_journal()?;
        let _flushing = self.flush_lock.lock();
        let mut writer = self.writer.lock();
        self.check_fence(&writer, epoch)?;
        self.check_writable()?;
        self.cut_end(&mut writer, offset, Some(start), Reason::Diverged)?;
        Ok(())
    }

    fn append_leaders(
        &self,
        epoch: i32,
        batches: &[Batch],
        buffering: Buffering,
        arrival: Arrival,
        now_ms: i64,
    ) -> Result<i64, AppendError> {
        let mut writer = self.writer.lock();
        self.check_fence(&writer, epoch)?;
        let fitting = fitting(&writer, batches);
        let batches = match &fitting {
            Ok(None) => batches,
            Ok(Some(filled)) => filled,
            Err(refused) => return Err(refused.clone()),
        };
        let as_append = |batch| Append { batch, leader_epoch: batch.header().leader_epoch(), origin: Origin::Leader };
        // Most fetch responses have one batch for a partition, and that case needs no allocation.
        let appends = match batches {
            [batch] => &[as_append(batch)][..],
            _ => &Vec::from_iter(batches.iter().map(as_append)),
        };
        let mut rejection = None;
        let report = &mut |result: Result<_, _>| rejection = rejection.take().or(result.err());
        let options = AppendOptions { buffering, ..AppendOptions::default() };
        let written = self.append_locked(&mut writer, appends, options, arrival, now_ms, report);
        let unsynced = writer.has_many_unsynced();
        // A mirror appends a large response in consecutive calls, and the waiters for the lock must get it between them.
        MutexGuard::unlock_fair(writer);
        written.map_err(|(_, error)| AppendError::Storage(error))?;
        rejection.map_or(Ok(()), Err)?;
        if unsynced {
            // The error can be ignored: a failed sync takes the log directory offline, and is reported there.
            let _ = self.flush();
        }
        Ok(self.log_end_offset())
    }

    /// Removes the leader epochs that start at the log end offset. They have no records, and would hide the epoch of the last
    /// record when this replica reconciles its log with a new leader (KAFKA-10706).
    pub fn forget_empty_epochs(&self) {
        let mut writer = self.writer.lock();
        let end = writer.end.offset;
        writer.epochs_dirty |= writer.epochs.truncate_end(end);
    }

    /// Fails if `epoch` is fenced. The result is valid for a change that the caller makes while it still holds the append lock.
    pub(super) fn check_fence(&self, _locked: &Writer, epoch: i32) -> Result<(), AppendError> {
        let current = self.fence.load(Ordering::Acquire);
        if epoch < current { Err(AppendError::Fenced { epoch, current }) } else { Ok(()) }
    }

    /// Raises the log start offset to the leader's, at most to the high watermark, and returns the new one.
    pub fn follow_log_start(&self, offset: i64) -> Result<i64, StorageError> {
        let wanted = offset.min(self.high_watermark());
        if wanted <= self.log_start_offset() {
            return Ok(self.log_start_offset());
        }
        match self.delete_records_before(wanted) {
            Ok(start) => Ok(start),
            Err(crate::DeleteRecordsError::Storage(error)) => Err(error),
            // The log was truncated meanwhile.
            Err(crate::DeleteRecordsError::OutOfRange { .. }) => Ok(self.log_start_offset()),
        }
    }

    /// The number of truncations since the log was opened.
    pub(crate) fn truncations(&self) -> u32 {
        self.truncations.load(Ordering::Acquire)
    }

    pub(crate) fn truncated_error(&self) -> StorageError {
        StorageError::Truncated { topic: self.topic.clone(), partition: self.partition }
    }
}

/// Checks that the batches' offsets and leader epochs continue the log in order. If an offset gap exceeds `GAP_MAX`, returns the
/// batches with empty filler batches inserted.
fn fitting(writer: &Writer, batches: &[Batch]) -> Result<Option<Vec<Batch>>, AppendError> {
    let (mut end, mut latest) = (writer.end.offset, writer.epochs.latest().unwrap_or(-1));
    let mut is_wide = false;
    for batch in batches {
        let header = batch.header();
        let (base_offset, epoch) = (header.base_offset(), header.leader_epoch());
        if base_offset < end || header.last_offset() < base_offset || header.last_offset() == i64::MAX {
            return Err(AppendError::NotNext { base_offset, end });
        }
        if (0..latest).contains(&epoch) {
            return Err(AppendError::EpochFalls { base_offset, epoch, latest });
        }
        is_wide |= base_offset - end > GAP_MAX;
        latest = latest.max(epoch);
        end = header.last_offset() + 1;
    }
    if is_wide { bridged(writer.end.offset, batches).map(Some) } else { Ok(None) }
}

fn bridged(mut end: i64, batches: &[Batch]) -> Result<Vec<Batch>, AppendError> {
    let mut filled = Vec::with_capacity(batches.len() + 1);
    let mut fillers = 0;
    for batch in batches {
        let base_offset = batch.header().base_offset();
        while base_offset - end > GAP_MAX {
            fillers += 1;
            let filler = filler(end, end + GAP_MAX - 1, batch.header().leader_epoch());
            let filler = Batch::from_log(Bytes::copy_from_slice(&filler));
            let (Ok(filler), true) = (filler, fillers <= FILLERS_MAX) else {
                return Err(AppendError::NotNext { base_offset, end });
            };
            filled.push(filler);
            end += GAP_MAX;
        }
        end = batch.header().last_offset() + 1;
        filled.push(batch.clone());
    }
    Ok(filled)
}

#[cfg(test)]
mod tests;

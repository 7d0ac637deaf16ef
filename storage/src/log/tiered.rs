//! The log's side of tiered storage: local retention, rolling by age, and restarting a log at the end of its tiered records.

use std::ops::Range;
use std::sync::Arc;

use jackdaw_protocol::records::{Batch, EndTransactionMarker};

use super::{Append, AppendOptions, Log, Outlook, Retained};
use crate::config::LogConfig;
use crate::discard::Reason;
use crate::disk::unless_full;
use crate::epochs::{Epoch, Epochs};
use crate::error::{AppendError, StorageError};
use crate::index::AbortedTxn;
use crate::local_start::LocalStart;
use crate::producers::{Origin, decode_snapshot};
use crate::retention::{Bounds, Facts, Hold, Plan, plan};
use crate::segment::Segment;
use crate::tiering::{Boundary, Tiering};

/// What local retention would do now.
struct LocalPlan {
    /// The segments that are past the local retention limits, whether or not they are uploaded.
    plan: Plan,
    /// The log's configuration, with the local retention limits in place of the total ones.
    config: LogConfig,
    /// The number of segments to delete.
    delete: usize,
    /// Whether to roll the active segment, because it is past the local retention limits and all other segments are deleted.
    rolls: bool,
}

impl Log {
    /// Turns tiering on or off, or updates it. While it is on, [`Log::retain`] applies only the local limits, and never
    /// moves the log start offset.
    pub fn set_tiering(&self, tiering: Option<Tiering>) {
        if self.tiering() != tiering {
            self.tiering.store(tiering.map(Arc::new));
            self.queue_for_retention();
            self.queue_for_upload();
        }
    }

    /// The value of the last [`Log::set_tiering`]. It is not stored on the disk.
    pub fn tiering(&self) -> Option<Tiering> {
        self.tiering.load().as_deref().copied()
    }

    /// Queues the log for [`crate::LogDir::upload_candidates`], if it is tiered.
    pub(super) fn queue_for_upload(&self) {
        if self.tiering.load().is_some()
            && let Some(shared) = self.shared.upgrade()
        {
            shared.queue_for_upload(self);
        }
    }

    /// Rolls the active segment if it has reached the upload age. Returns whether a later roll or upload is pending.
    pub(crate) fn roll_for_upload(&self, tiering: Tiering, now_ms: i64) -> Result<bool, StorageError> {
        let next = tiering.tiered_end.max(self.log_start_offset());
        if tiering.upload_age_ms < 0 {
            return Ok(self.segments.load().last().is_some_and(|active| active.base() > next));
        }
        // If the lock is busy, check again later: an append may be about to add the segment's first record.
        let Some(mut writer) = self.writer.try_lock() else { return Ok(true) };
        // Keep checking a non-empty active segment even if another replica has uploaded its records, because a later append to it
        // would not queue the log again.
        if writer.end.size > 0 {
            self.check_writable()?;
            let since_ms = self.first_append_ms(&mut writer, now_ms)?;
            if now_ms.saturating_sub(since_ms) >= tiering.upload_age_ms {
                self.roll(&mut writer, &self.config.load())?;
                drop(writer);
                return self.seal_rolled().map(|()| true);
            }
        }
        Ok(writer.end.size > 0 || writer.end.offset > next)
    }

    fn local_plan(&self, segments: &[Arc<Segment>], tiering: Tiering, now_ms: i64) -> Result<LocalPlan, StorageError> {
        let config = LogConfig {
            delete: true,
            retention_ms: tiering.local_retention_ms,
            retention_bytes: tiering.local_retention_bytes,
            ..LogConfig::clone(&self.config.load())
        };
        let bounds = Bounds { log_start: self.local_start_offset(), high_watermark: self.high_watermark(), now_ms };
        let facts = |i: usize| Facts { end: segments[i].end().offset, size: segments[i].end().size };
        let time_ms = |i: usize| self.local_age_from(&segments[i]);
        let plan = plan(segments.len(), facts, time_ms, |i| segments[i].arrival_ms(), &config, bounds, &Hold::NONE)?;
        let rolled = &segments[..plan.due.min(segments.len() - 1)];
        let tiered = rolled.partition_point(|segment| segment.end().offset <= tiering.tiered_end);
        let delete = tiered.max(plan.start).min(rolled.len());
        Ok(LocalPlan { plan, config, delete, rolls: plan.due == segments.len() && delete == rolled.len() })
    }

    /// The time from which `local.retention.ms` counts. Timestamps in the future do not keep a segment on the disk
    /// (KAFKA-20609). Nor does a recent arrival, because the records stay readable in tiered storage.
    fn local_age_from(&self, segment: &Segment) -> Result<i64, StorageError> {
        Ok(segment.newest_ms()?.min(segment.arrival_ms()?))
    }

    /// [`Log::retention_outlook`] of a tiered log. It reports no records as near deletion, because locally deleted records stay
    /// readable in tiered storage.
    pub(super) fn local_outlook(&self, tiering: Tiering, now_ms: i64) -> Result<Outlook, StorageError> {
        let segments = self.segments.load_full();
        let local = self.local_plan(&segments, tiering, now_ms)?;
        // Segments that are due but not yet uploaded need no timer: `set_tiering` queues a retention check after the upload.
        let next = segments.get(local.plan.due).filter(|next| next.end().size > 0 && tiering.local_retention_ms >= 0);
        let look_at_ms = match next {
            Some(next) => self.local_age_from(next)?.saturating_add(tiering.local_retention_ms),
            None => i64::MAX,
        };
        let is_due = local.delete > 0 || local.rolls || self.has_pending_removal();
        Ok(Outlook { is_due, near_until: self.log_start_offset(), goes_at_ms: None, look_at_ms })
    }

    /// [`Log::retain`] of a tiered log.
    pub(super) fn retain_local(&self, tiering: Tiering, now_ms: i64) -> Result<Retained, StorageError> {
        let segments = self.segments.load_full();
        let LocalPlan { plan, config, delete, rolls } = self.local_plan(&segments, tiering, now_ms)?;
        let mut dropped = self.describe(&segments[..delete], &segments, plan, &config, now_ms)?;
        if let Some(last) = dropped.last() {
            let local_start = self.delete_local_before(last.end_offset)?;
            dropped.retain(|segment| segment.end_offset <= local_start);
        } else {
            self.retry_removal()?;
        }
        if rolls {
            let mut writer = self.writer.lock();
            self.check_writable()?;
            if segments.last().is_some_and(|active| Arc::ptr_eq(active, &writer.active))
                && unless_full(self.roll(&mut writer, &config))?
            {
                drop(writer);
                self.queue_for_retention(); // another leader may have uploaded the rolled segment already
                unless_full(self.seal_rolled())?;
            }
        }
        Ok(Retained { dropped, held_bytes: 0 })
    }

    /// Drops all local records, and restarts the log at the end of the tiered records, with the leader epochs and producer state
    /// at that offset. The records from `log_start` up to there are then only in tiered storage.
    ///
    /// # Errors
    /// Fails without a change if a leader epoch above `leader_epoch` has begun ([`Log::raise_fence`]), or if the tiered producer
    /// snapshot is corrupt. Also fails if the disk fails or is full.
    pub fn restart_at_tiered(&self, leader_epoch: i32, log_start: i64, end: &Boundary) -> Result<(), AppendError> {
        let producers = decode_snapshot(&end.producers).map_err(|error| StorageError::CorruptTieredProducers {
            path: Arc::clone(&self.path),
            reason: error.to_string().into(),
        })?;
        let entries = end.epochs.iter().map(|entry| Epoch { epoch: entry.epoch, start_offset: entry.start_offset });
        let mut epochs = Epochs::from_entries(entries);
        epochs.truncate_end(end.offset);
        epochs.truncate_start(log_start);
        let _not_cleaning = self.pause_cleaning();
        let _not_journaled = self.leave_journal()?;
        let _flushing = self.flush_lock.lock();
        let mut writer = self.writer.lock();
        self.check_fence(&writer, leader_epoch)?;
        self.check_writable()?;
        let local = self.local_start_offset().max(log_start)..writer.end.offset;
        let is_tiered = local.end <= end.offset && has_same_epochs(&writer.epochs, &epochs, &local);
        let reason = if is_tiered { Reason::Tiered } else { Reason::Diverged };
        if log_start >= end.offset {
            return Ok(self.cut_end(&mut writer, log_start, Some(log_start), reason)?);
        }
        if writer.end.offset >= end.offset || self.log_start_offset() > log_start {
            // Empty the log first. Otherwise a crash could leave diverged local records after the tiered ones.
            self.cut_end(&mut writer, log_start, Some(log_start), reason)?;
        }
        Ok(self.restart_with(&mut writer, LocalStart { offset: end.offset, log_start, epochs, producers }, reason)?)
    }

    /// Whether a transaction that began below `offset` has no marker in this log.
    pub fn has_open_transaction_before(&self, offset: i64) -> bool {
        self.first_unstable_offset().is_some_and(|first| first < offset)
            && self.producers().iter().any(|producer| producer.txn_start_offset.is_some_and(|first| first < offset))
    }

    /// Appends markers for the transactions that began below `tiered_end` and are still open in this log. Only completed
    /// transactions are tiered, so their markers must have been lost. `aborted` lists the aborted transactions of the last tiered
    /// object; all others were committed.
    pub fn end_tiered_transactions(
        &self,
        tiered_end: i64,
        aborted: &[AbortedTxn],
        leader_epoch: i32,
        now_ms: i64,
    ) -> Result<(), AppendError> {
        for producer in self.producers() {
            if producer.txn_start_offset.is_none_or(|first| first >= tiered_end) {
                continue;
            }
            let was_aborted =
                |txn: &AbortedTxn| txn.producer_id == producer.producer_id && txn.last_offset >= tiered_end;
            let marker = EndTransactionMarker {
                committed: !aborted.iter().any(was_aborted),
                producer_id: producer.producer_id,
                producer_epoch: producer.epoch,
                coordinator_epoch: producer.coordinator_epoch.max(0),
            };
            let batch = Batch::from_log(marker.to_batch(now_ms)).map_err(|_| AppendError::InvalidRecord {
                reason: "the marker of a tiered transaction is malformed",
            })?;
            let mut results = Vec::new();
            self.append(
                &[Append { batch: &batch, leader_epoch, origin: Origin::Coordinator }],
                AppendOptions::default(),
                now_ms,
                &mut results,
            );
            results.into_iter().try_for_each(|result| result.map(drop))?;
        }
        Ok(())
    }
}

/// Whether two leader epoch histories agree at all `offsets`, which implies that their logs have the same records there.
fn has_same_epochs(one: &Epochs, other: &Epochs, offsets: &Range<i64>) -> bool {
    let starts = one.entries().iter().chain(other.entries()).map(|entry| entry.start_offset);
    starts
        .chain([offsets.start])
        .filter(|offset| offsets.contains(offset))
        .all(|offset| one.at(offset) == other.at(offset))
}

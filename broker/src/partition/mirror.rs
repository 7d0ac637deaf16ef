//! The leader of a mirror partition: it appends the source's batches as a follower would, and replicates them as a leader.
//!
//! Every operation names the leader epoch that its caller was started in. A change of the topic's state raises that epoch, so
//! the late work of a fetcher is rejected. All of them may wait for the disk.

use std::sync::Arc;

use jackdaw_broker_core::config::MirrorMode;
use jackdaw_broker_core::controller::mirrors::EPOCH_MARGIN;
use jackdaw_broker_core::fetch::session::Params;
use jackdaw_broker_core::mirroring::progress::{MirrorProgress, Tracker};
use jackdaw_protocol::records::{Batch, EndTransactionMarker, producer_reset};
use jackdaw_storage::discard::Reason;
use jackdaw_storage::{AppendError, Log, Origin, StorageError, TxnCheck};
use parking_lot::MutexGuard;

use super::blocking::tend;
use super::fetch_waiters::UNKNOWN_BYTES;
use super::leader::Leader;
use super::traffic::Flow;
use super::{Divergence, Partition};

/// Why an operation of a mirror did not happen.
#[derive(Clone, Debug, thiserror::Error)]
pub(crate) enum MirrorError {
    /// The leader epoch, the topic's state or the log end offset is no longer what the caller expected.
    #[error("the partition has changed")]
    Superseded,
    #[error(transparent)]
    Append(AppendError),
}

impl From<AppendError> for MirrorError {
    fn from(error: AppendError) -> MirrorError {
        match error {
            AppendError::Fenced { .. }
            | AppendError::Storage(StorageError::Moved { .. } | StorageError::Deleted { .. }) => {
                MirrorError::Superseded
            }
            error => MirrorError::Append(error),
        }
    }
}

impl From<StorageError> for MirrorError {
    fn from(error: StorageError) -> MirrorError {
        AppendError::Storage(error).into()
    }
}

impl Partition {
    /// Whether this is a partition of a mirror topic that accepts no local writes.
    pub(crate) fn is_mirror(&self) -> bool {
        !self.mirror.is(MirrorMode::Writable)
    }

    /// Whether a source may have records beyond the end of this log.
    fn follows_source(&self) -> bool {
        self.mirror.is(MirrorMode::Following)
    }

    /// Reads or changes what is known about the partition at its source.
    pub(crate) fn track_mirror<T>(&self, visit: impl FnOnce(&mut Tracker) -> T) -> T {
        visit(self.mirror.tracker.lock().get_or_insert_default())
    }

    /// The progress of a mirror partition that this broker leads.
    pub(crate) fn mirror_progress(&self, now_ms: i64) -> MirrorProgress {
        let log = self.log();
        let end_offset = self.acknowledged_offset().min(log.log_end_offset()).max(log.log_start_offset());
        self.track_mirror(|tracker| tracker.progress(end_offset, now_ms))
    }

    fn lead_mirror(&self, epoch: i32, mode: MirrorMode) -> Result<MutexGuard<'_, ()>, MirrorError> {
        let lock = self.mirror.lock.lock();
        let role = self.role.load();
        if role.leads() && role.epoch == epoch && self.mirror.is(mode) {
            Ok(lock)
        } else {
            Err(MirrorError::Superseded)
        }
    }

    /// Appends the batches that the source returned for offset `from`, unchanged, and has them synced and replicated. Returns
    /// the log end offset. The log must end at `from`: it accepts gaps, so a lost response would go unnoticed otherwise.
    pub(crate) fn append_mirrored(
        self: &Arc<Self>,
        epoch: i32,
        from: i64,
        batches: &[Batch],
        now_ms: i64,
    ) -> Result<i64, MirrorError> {
        let lock = self.lead_mirror(epoch, MirrorMode::Following)?;
        let location = self.location.load_full();
        let log = &location.log;
        if log.log_end_offset() != from {
            return Err(MirrorError::Superseded);
        }
        let appended = log.append_as_follower(epoch, batches, now_ms);
        // A first batch that begins below the log start offset has lowered the high watermark.
        log.set_high_watermark(log.log_start_offset());
        // An error may leave some of the batches appended.
        let end = log.log_end_offset();
        if end > from {
            let stored = || batches.iter().take_while(|batch| batch.header().last_offset() < end);
            let bytes: usize = stored().map(Batch::size_in_bytes).sum();
            let records = stored().map(|batch| u64::from(batch.header().record_count().unsigned_abs())).sum();
            self.traffic.add(Flow::MessagesIn, records);
            self.traffic.add(Flow::BytesIn, bytes as u64);
            self.require_sync_of_markers(batches, end);
            let has_marker = batches.iter().any(|batch| batch.header().is_control());
            self.publish_mirrored(end, bytes, if has_marker { UNKNOWN_BYTES } else { bytes });
        }
        drop(lock);
        if log.needs_tending() {
            tend(&location);
        }
        if matches!(&appended, Err(AppendError::Storage(error)) if error.is_full_disk()) {
            self.tell_full();
        }
        let end = appended?;
        self.flush_as_set(&location, false)?;
        Ok(end)
    }

    /// The leader's steps after an append of `bytes`, of which consumers can read `readable`.
    fn publish_mirrored(self: &Arc<Self>, end: i64, bytes: usize, readable: usize) {
        if self.on_disk() < end {
            self.ask_for_sync();
        }
        if self.role.load().leading().is_none() && self.raise_alone(&self.location.load_full(), end) {
            self.fetchers.appended(readable);
        } else {
            self.fetchers.appended_uncommitted(end, readable);
            self.replica_fetchers.appended(bytes);
            self.update_replicas();
        }
    }

    /// Advances the log start offset to the source's, as far as the high watermark allows.
    pub(crate) fn follow_source_start(&self, epoch: i32, source_start: i64) -> Result<(), MirrorError> {
        let _lock = self.lead_mirror(epoch, MirrorMode::Following)?;
        let log = self.log();
        let before = log.log_start_offset();
        if log.follow_log_start(source_start)? > before {
            self.wake_fetches();
        }
        Ok(())
    }

    /// Deletes all records and continues at `offset`, which is beyond the log end offset.
    pub(crate) fn restart_mirror_at(self: &Arc<Self>, epoch: i32, offset: i64) -> Result<(), MirrorError> {
        self.change_mirror_end(epoch, |log| {
            if offset > log.log_end_offset() { log.restart_at(offset, offset) } else { Ok(()) }
        })
    }

    /// Discards the records from `offset` on. The followers then diverge from this log, and truncate theirs.
    pub(crate) fn rewind_mirror(self: &Arc<Self>, epoch: i32, offset: i64) -> Result<(), MirrorError> {
        self.change_mirror_end(epoch, |log| log.truncate_for(offset, Reason::MirrorRewind))
    }

    /// Only a mirror truncates a log that it leads. No producer was acknowledged in this leader epoch, and the leader epochs in
    /// the log are the source's, so a follower detects the divergence whenever it returns.
    fn change_mirror_end(
        self: &Arc<Self>,
        epoch: i32,
        change: impl FnOnce(&Log) -> Result<(), StorageError>,
    ) -> Result<(), MirrorError> {
        let _lock = self.lead_mirror(epoch, MirrorMode::Following)?;
        let role_stays = self.changing_role.lock();
        self.check_leader(epoch).map_err(|_| MirrorError::Superseded)?;
        let log = Arc::clone(&self.log());
        let changed = change(&log);
        self.change_leader_state(|leader| leader.truncated_to(log.log_end_offset()));
        drop(role_stays);
        // A log that starts anew is acknowledged only after a sync.
        self.ask_for_sync();
        self.wake_fetches();
        self.update_replicas();
        Ok(changed?)
    }

    /// The log start offset, if a follower outside of the ISR has an empty log that starts above it. The follower may have
    /// skipped to a log start of the source that this log never had, and it has no leader epoch that would show that. It must
    /// not join the ISR without the records in between. Topics that were never mirrored have much lower leader epochs.
    pub(super) fn restart_of_empty_follower(&self, replica: i32, params: &Params) -> Option<i64> {
        let is_empty = params.last_fetched_epoch < 0 && params.log_start_offset >= params.fetch_offset;
        if !is_empty || self.leader_epoch() < EPOCH_MARGIN {
            return None;
        }
        let start = self.log().log_start_offset();
        (params.fetch_offset > start && !self.with_leader(|leader| leader.counts(replica))?).then_some(start)
    }

    /// Whether no replica in the ISR can have records that a rewind has deleted here.
    pub(crate) fn is_rewind_replicated(&self) -> bool {
        self.with_leader(Leader::has_isr_fetched).unwrap_or(true)
    }

    /// Aborts the open transactions and resets the producer state. Returns the offset that must be acknowledged before the
    /// topic becomes writable. The next leader repeats this if the controller has not learned of it; that is harmless.
    pub(crate) fn stop_mirror(self: &Arc<Self>, epoch: i32, now_ms: i64) -> Result<i64, MirrorError> {
        let _lock = self.lead_mirror(epoch, MirrorMode::Stopping)?;
        let location = self.location.load_full();
        if location.log.log_end_offset() == 0 {
            return Ok(0);
        }
        let open = location.log.producers().into_iter().filter(|producer| producer.txn_start_offset.is_some());
        let aborts = open.map(|producer| EndTransactionMarker {
            committed: false,
            producer_id: producer.producer_id,
            producer_epoch: producer.epoch,
            coordinator_epoch: producer.coordinator_epoch.max(0),
        });
        let batches: Vec<Batch> = aborts
            .map(|abort| abort.to_batch(now_ms))
            .chain([producer_reset(now_ms)])
            .map(|bytes| Batch::check(bytes).expect("the builder creates valid batches"))
            .collect();
        let mut results = Vec::with_capacity(batches.len());
        let records = super::Records { batches: &batches, origin: Origin::Coordinator, check: TxnCheck::None };
        self.append_to(&location, epoch, records, None, now_ms, &mut results);
        let end = location.log.log_end_offset();
        self.require_sync_of_markers(&batches, end);
        self.publish_mirrored(end, UNKNOWN_BYTES, UNKNOWN_BYTES);
        results.into_iter().try_for_each(|result| result.map(drop))?;
        Ok(end)
    }

    /// Whether an epoch that ends at `end_offset` in this log may go further at the source. A consumer that has read more there
    /// must not conclude that the log was truncated.
    pub(super) fn may_continue_at_source(&self, end_offset: i64) -> bool {
        self.follows_source() && end_offset == self.log().log_end_offset()
    }

    /// [`Partition::divergence`] for a consumer, which may be ahead of a mirror, or of a follower that is still copying.
    pub(super) fn consumer_divergence(&self, last_epoch: i32, offset: i64) -> Option<Divergence> {
        self.divergence(last_epoch, offset)?;
        // The log may grow meanwhile, so its end is read before the result that is compared with it.
        let log_end = self.log().log_end_offset();
        self.divergence(last_epoch, offset).filter(|found| {
            let is_behind = found.end_offset >= log_end && !self.knows_end();
            offset <= found.end_offset || !(is_behind || self.may_continue_at_source(found.end_offset))
        })
    }
}

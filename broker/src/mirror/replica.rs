//! The leader of a mirror partition: it appends the source's batches as a follower would, and replicates them as a leader.
//!
//! Every change of the log checks the leader epoch that its caller was started in. A change of the topic's state raises that
//! epoch, so the late work of a fetcher is rejected. All of them may wait for the disk.

use std::sync::Arc;

use jackdaw_broker_core::config::MirrorMode;
use jackdaw_broker_core::metadata::image::TopicImage;
use jackdaw_broker_core::metadata::mirrors::MirrorTopic;
use jackdaw_broker_core::mirroring::progress::MirrorProgress;
use jackdaw_protocol::records::{Batch, EndTransactionMarker, ResetScope, producer_reset};
use jackdaw_storage::discard::Reason;
use jackdaw_storage::{AppendError, Arrival, Buffering, Log, Origin, StorageError, TxnCheck};
use parking_lot::MutexGuard;

use crate::partition::leader::Leader;
use crate::partition::traffic::Flow;
use crate::partition::{Partition, Records, UNKNOWN_BYTES, tend};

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

/// The progress of a mirror partition that this broker leads.
pub(crate) fn mirror_progress(partition: &Partition, now_ms: i64) -> MirrorProgress {
    let log = partition.log();
    let end_offset = partition.acknowledged_offset().min(log.log_end_offset()).max(log.log_start_offset());
    partition.mirror().track(|tracker| tracker.progress(end_offset, now_ms))
}

/// The operations of a mirror on one partition, in one leader epoch.
pub(crate) struct MirrorLeader<'a> {
    partition: &'a Arc<Partition>,
    epoch: i32,
}

impl<'a> MirrorLeader<'a> {
    pub(crate) fn new(partition: &'a Arc<Partition>, epoch: i32) -> MirrorLeader<'a> {
        MirrorLeader { partition, epoch }
    }

    fn lock_in_mode(&self, mode: MirrorMode) -> Result<MutexGuard<'_, ()>, MirrorError> {
        let lock = self.partition.mirror().lock();
        if self.partition.leads_in(self.epoch) && self.partition.mirror().is(mode) {
            Ok(lock)
        } else {
            Err(MirrorError::Superseded)
        }
    }

    /// Appends the batches that the source returned for offset `from`, unchanged, and has them synced and replicated. Returns
    /// the log end offset. The log must end at `from`: it accepts gaps, so a lost response would go unnoticed otherwise.
    pub(crate) fn append(&self, from: i64, batches: &[Batch], now_ms: i64) -> Result<i64, MirrorError> {
        let lock = self.lock_in_mode(MirrorMode::Following)?;
        let location = self.partition.location();
        let log = &location.log;
        if log.log_end_offset() != from {
            return Err(MirrorError::Superseded);
        }
        // The source does not report arrival times, but it had none of these records when this log was last caught up.
        let arrival = self.partition.mirror().track(|it| it.caught_up_ms()).map_or(Arrival::Unknown, Arrival::After);
        let appended = log.append_copy(self.epoch, batches, Buffering::Off, arrival, now_ms);
        // A first batch that begins below the log start offset has lowered the high watermark.
        log.set_high_watermark(log.log_start_offset());
        // An error may leave some of the batches appended.
        let end = log.log_end_offset();
        if end > from {
            let stored = || batches.iter().take_while(|batch| batch.header().last_offset() < end);
            let bytes: usize = stored().map(Batch::size_in_bytes).sum();
            let records = stored().map(|batch| u64::from(batch.header().record_count().unsigned_abs())).sum();
            self.partition.traffic().add(Flow::MessagesIn, records);
            self.partition.count_produced(bytes as u64);
            self.partition.require_sync_of_markers(batches, end);
            let has_marker = batches.iter().any(|batch| batch.header().is_control());
            self.partition.sync_and_publish(end, bytes, if has_marker { UNKNOWN_BYTES } else { bytes });
        }
        // The caller may append again at once, and must not starve a change of the mode.
        MutexGuard::unlock_fair(lock);
        self.partition.mirror().notify();
        if log.needs_tending() {
            tend(&location);
        }
        if matches!(&appended, Err(AppendError::Storage(error)) if error.is_full_disk()) {
            self.partition.tell_full();
        }
        let end = appended?;
        self.partition.flush_as_set(&location, false)?;
        Ok(end)
    }

    /// Advances the log start offset to the source's, as far as the high watermark allows.
    pub(crate) fn follow_source_start(&self, source_start: i64) -> Result<(), MirrorError> {
        let _lock = self.lock_in_mode(MirrorMode::Following)?;
        let log = self.partition.log();
        let before = log.log_start_offset();
        if log.follow_log_start(source_start)? > before {
            self.partition.wake_fetches();
        }
        Ok(())
    }

    /// Deletes all records and continues at `offset`, which is beyond the log end offset.
    pub(crate) fn restart_at(&self, offset: i64) -> Result<(), MirrorError> {
        self.change_end(|log| {
            if offset > log.log_end_offset() { log.restart_at(offset, offset, Reason::Diverged) } else { Ok(()) }
        })
    }

    /// Discards the records from `offset` on. The followers then diverge from this log, and truncate theirs.
    pub(crate) fn rewind(&self, offset: i64) -> Result<(), MirrorError> {
        self.change_end(|log| log.truncate_to(offset, Reason::MirrorRewind))
    }

    /// Only a mirror truncates a log that it leads. No producer was acknowledged in this leader epoch, and the leader epochs in
    /// the log are the source's, so a follower detects the divergence whenever it returns.
    fn change_end(&self, change: impl FnOnce(&Log) -> Result<(), StorageError>) -> Result<(), MirrorError> {
        let _lock = self.lock_in_mode(MirrorMode::Following)?;
        let role_stays = self.partition.lock_role();
        self.partition.check_leader(self.epoch).map_err(|_| MirrorError::Superseded)?;
        let log = Arc::clone(&self.partition.log());
        let changed = change(&log);
        self.partition.change_leader_state(|leader| leader.truncated_to(log.log_end_offset()));
        drop(role_stays);
        // A log that starts anew is acknowledged only after a sync.
        self.partition.ask_for_sync();
        self.partition.wake_fetches();
        self.partition.update_replicas();
        Ok(changed?)
    }

    /// Whether no replica in the ISR can have records that a rewind has deleted here.
    pub(crate) fn is_rewind_replicated(&self) -> bool {
        self.partition.with_leader(Leader::has_isr_fetched).unwrap_or(true)
    }

    /// Aborts the open transactions and resets the producer state. Returns the offset that must be acknowledged before the
    /// topic becomes writable. The next leader repeats this if the controller has not learned of it; that is harmless.
    pub(crate) fn stop(&self, scope: ResetScope, now_ms: i64) -> Result<i64, MirrorError> {
        let _lock = self.lock_in_mode(MirrorMode::Stopping)?;
        let location = self.partition.location();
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
            .chain([producer_reset(scope, now_ms)])
            .map(|bytes| Batch::check(bytes).expect("the builder creates valid batches"))
            .collect();
        let mut results = Vec::with_capacity(batches.len());
        let records = Records::new(&batches, Origin::Coordinator, TxnCheck::None);
        self.partition.append_to(&location, (self.epoch, Buffering::Off), records, None, now_ms, &mut results);
        let end = location.log.log_end_offset();
        self.partition.require_sync_of_markers(&batches, end);
        self.partition.sync_and_publish(end, UNKNOWN_BYTES, UNKNOWN_BYTES);
        results.into_iter().try_for_each(|result| result.map(drop))?;
        Ok(end)
    }
}

/// The reason of a topic with a partition that [`is_unchecked`]. A promotion recognizes it in the responses of other brokers.
pub(crate) const UNCHECKED: &str = "the check for missing tombstones is pending: if the source has removed one before it \
                                    was copied, the deleted key is still visible here";

/// Records that this broker leads a partition of `topic` in `epoch`, before it appends in that epoch.
pub(crate) fn begin_leadership(partition: &Partition, topic: &TopicImage, state: &MirrorTopic, epoch: i32) {
    let end = end_if_may_have_gap(partition, topic, state);
    partition.mirror().track(|tracker| {
        tracker.unchecked.lead(epoch, end);
        tracker.writes.lead(epoch);
    });
}

fn end_if_may_have_gap(partition: &Partition, topic: &TopicImage, state: &MirrorTopic) -> Option<i64> {
    // This setting is stored with every topic whose settings the source has reported.
    let may_be_compacted =
        partition.with_config(|config| config.compact) || !topic.configs.contains_key("delete.retention.ms");
    let may_have_gap = may_be_compacted || state.partition(partition.index()).lost_offsets.is_some();
    let log = partition.log();
    Some(log.log_end_offset()).filter(|end| may_have_gap && log.log_start_offset() < *end)
}

/// Whether the log of a leader may have passed a gap, and was not compared with the source's since.
pub(crate) fn is_unchecked(partition: &Partition, topic: &TopicImage, state: &MirrorTopic) -> bool {
    // The mirror's own task may not have seen this leader epoch yet. Older metadata may lack the previous leader's gap.
    let epoch = partition.leader_epoch();
    let described = topic.partitions.get(partition.index().unsigned_abs() as usize);
    if partition.leads_in(epoch) && described.is_some_and(|it| it.leader_epoch == epoch) {
        begin_leadership(partition, topic, state, epoch);
    } else if end_if_may_have_gap(partition, topic, state).is_some() {
        return true;
    }
    partition.mirror().track(|tracker| tracker.unchecked.below().is_some())
}

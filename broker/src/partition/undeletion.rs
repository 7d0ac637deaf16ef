//! After a topic is undeleted, aborts the transactions that were open in its logs at the deletion. Their coordinators wrote no
//! markers to the deleted topic.
//!
//! The abort markers precede a leader's first append. Otherwise a producer's next transaction would continue the open one, and
//! both would be committed or aborted together. These transactions began in a leader epoch before the undeletion, so each new
//! leader can find and abort those whose markers its predecessor did not replicate. The coordinators abort the transactions that
//! are still running (`txn::Shard::abort_interrupted`).

use jackdaw_broker_core::budget::LogThrottle;
use jackdaw_protocol::records::{Batch, EndTransactionMarker};
use jackdaw_storage::{Buffering, Origin, TxnCheck};

use super::location::LogLocation;
use super::role::Role;
use super::{Partition, Records, View};

static FAILURE_LOG: LogThrottle = LogThrottle::new();

impl Partition {
    /// The leader epoch of the topic's undeletion, if a new leader with the previous role `before` may have to abort transactions.
    pub(super) fn unchecked_undeletion(&self, view: &View, before: &Role) -> Option<i32> {
        let epoch = view.undeletion_epoch(self.topic_id)?;
        let has_led = before.leads() && before.epoch > epoch;
        let is_writable = !self.mirror.is_read_only() && self.log().quarantine().is_none();
        (!has_led && is_writable).then_some(epoch)
    }

    /// Appends the abort markers in `leader_epoch`, to an idle log. Returns `None` on failure; the replica must then not lead
    /// yet.
    pub(super) fn abort_interrupted_transactions(
        &self,
        view: &View,
        location: &LogLocation,
        undeleted_in: i32,
        leader_epoch: i32,
    ) -> Option<()> {
        let (log, now_ms) = (&location.log, view.wall_ms());
        let is_interrupted = |first: i64| log.epoch_at(first.max(log.log_start_offset())) < Some(undeleted_in);
        let open = log.producers().into_iter().filter(|it| it.txn_start_offset.is_some_and(is_interrupted));
        let aborts = open.map(|producer| EndTransactionMarker {
            committed: false,
            producer_id: producer.producer_id,
            producer_epoch: producer.epoch,
            coordinator_epoch: producer.coordinator_epoch.max(0),
        });
        let batches: Vec<Batch> = aborts
            .map(|abort| Batch::check(abort.to_batch(now_ms)).expect("the builder creates valid batches"))
            .collect();
        if batches.is_empty() {
            return Some(());
        }
        if self.dir_handle().health.is_hung() {
            return None;
        }
        let (topic, partition, mut results) = (&*self.topic, self.index, Vec::new());
        let records = Records::new(&batches, Origin::Coordinator, TxnCheck::None);
        self.append_to(location, (leader_epoch, Buffering::Off), records, None, now_ms, &mut results);
        self.require_sync_of_markers(&batches, log.log_end_offset());
        if let Some(error) = results.into_iter().find_map(Result::err) {
            if FAILURE_LOG.is_due(view.now().as_millis() as u64) {
                tracing::warn!(topic, partition, %error, "cannot abort the open transactions of an undeleted topic; retrying");
            }
            return None;
        }
        tracing::info!(topic, partition, count = batches.len(), "aborted the open transactions of an undeleted topic");
        Some(())
    }
}

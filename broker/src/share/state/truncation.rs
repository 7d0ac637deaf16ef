//! Rewinds a share partition whose log has lost records, as in an unclean leader election.
//!
//! New records reuse the lost offsets, and would count as finished. The stored state names the last leader epoch that read it,
//! and that leader delivered only committed records. So state above the end of that epoch in this log is of lost records.

use std::sync::Arc;

use jackdaw_broker_core::share::coordinator::Command;
use jackdaw_broker_core::share::state::{DeliveryState, ShareKey, StateBatch, StateError, StateWrite};

use super::{call, read, write};
use crate::broker::Broker;
use crate::partition::Partition;

/// A read with this leader epoch leaves the stored one unchanged.
const NO_LEADER_EPOCH: i32 = -1;

/// The error that makes the leader load the share partition again.
fn concurrent_reset() -> StateError {
    StateError::NotAvailable("the group's offsets were reset while the share partition was loading".into())
}

/// Discards the state of offsets that `partition` has lost. A leader calls it before its first read, which replaces the stored
/// leader epoch.
pub(crate) async fn discard_lost_offsets(
    broker: &Arc<Broker>,
    key: &ShareKey,
    partition: &Partition,
    leader_epoch: i32,
) -> Result<(), StateError> {
    let summary = call(broker, key, Command::Summary).await?;
    let last_epoch = summary.leader_epoch;
    let Some((_, end)) = partition.epoch_end_offset(last_epoch).filter(|_| last_epoch < leader_epoch) else {
        return Ok(());
    };
    // Kafka stores epoch 0 when it resets the offsets, so imported state of that epoch may be of any later one.
    let end = if last_epoch == 0 { partition.log().log_end_offset() } else { end };
    let stored = read(broker, key, NO_LEADER_EPOCH).await?;
    if stored.state_epoch != summary.state_epoch {
        return Err(concurrent_reset());
    }
    let is_intact = stored.start_offset <= end && stored.batches.iter().all(|batch| batch.last_offset < end);
    // If this broker has become a follower, its log proves nothing.
    if is_intact || partition.check_leader(leader_epoch).is_err() {
        return Ok(());
    }
    let (group, topic, index) = (&key.group, partition.topic(), key.partition);
    tracing::warn!(
        ?group, %topic, partition = index, start_offset = stored.start_offset, first_lost_offset = end,
        "rewinding a share partition: its state covers offsets that the log has lost"
    );
    // Only a new state epoch can lower the start offset. If the write below fails, finished records are delivered again.
    let (state_epoch, start_offset) = (stored.state_epoch.saturating_add(1), stored.start_offset.min(end));
    call(broker, key, Command::Initialize { state_epoch, start_offset }).await?;
    // A concurrent reset can take the same state epoch, and then Initialize succeeds without effect. The response of a remote
    // coordinator has no state, so this needs another call.
    let current = call(broker, key, Command::Summary).await?;
    if (current.state_epoch, current.start_offset, current.leader_epoch) != (state_epoch, start_offset, NO_LEADER_EPOCH)
    {
        return Err(concurrent_reset());
    }
    let kept = stored.batches.into_iter().filter(|batch| batch.first_offset < end);
    let batches: Vec<_> =
        kept.map(|batch| StateBatch { last_offset: batch.last_offset.min(end - 1), ..batch }).collect();
    let finished =
        batches.iter().filter(|it| matches!(it.state, DeliveryState::Acknowledged | DeliveryState::Archived));
    let finished: i64 = finished.map(|batch| batch.last_offset - batch.first_offset + 1).sum();
    let delivery_complete_count = i32::try_from(finished).unwrap_or(i32::MAX);
    write(broker, key, StateWrite { state_epoch, leader_epoch, start_offset, delivery_complete_count, batches }).await
}

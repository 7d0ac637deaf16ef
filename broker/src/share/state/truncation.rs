//! Rewinds a share partition whose log has lost records: in an unclean leader election, a power loss or a mirror's rewind.
//!
//! New records reuse the lost offsets, and would count as finished. The state is stored with the leader epochs of its log,
//! and what it covers beyond their divergence from this log is lost. A mirror's records have the epochs of the source, so
//! its rewinds are taken from the metadata.

use std::sync::Arc;

use jackdaw_broker_core::metadata::rewinds;
use jackdaw_broker_core::share::coordinator::{Command, State};
use jackdaw_broker_core::share::history::EpochHistory;
use jackdaw_broker_core::share::state::{DeliveryState, ShareKey, StateBatch, StateError, StateWrite};

use super::{call, call_with_history, replace, write};
use crate::broker::Broker;
use crate::partition::Partition;

/// A read with this leader epoch leaves the stored one unchanged.
const NO_LEADER_EPOCH: i32 = -1;

/// The error that makes the leader load the share partition again.
fn concurrent_reset() -> StateError {
    StateError::NotAvailable("the group's offsets were reset while the share partition was loading".into())
}

/// The history that the leader of `partition` stores with the state.
pub(crate) fn history(partition: &Partition, leader_epoch: i32) -> Result<EpochHistory, StateError> {
    let history = if partition.mirror().is_read_only() {
        EpochHistory::ending_in(leader_epoch)
    } else {
        let log_start = partition.log().log_start_offset();
        EpochHistory::of_log(leader_epoch, log_start, &|epoch| partition.epoch_end_offset(epoch))
    };
    // A follower may already have replaced the records that it delivered as the leader.
    partition.check_leader(leader_epoch).map_err(|_| StateError::FencedLeaderEpoch)?;
    Ok(history)
}

/// Whether `state` covers no offset from `end` on.
fn is_below(state: &State, end: i64) -> bool {
    state.start_offset <= end && state.batches.iter().all(|batch| batch.last_offset < end)
}

/// The stored state, the leader epoch of its history, and the offset up to which its log agrees with `partition`.
async fn compare(
    broker: &Arc<Broker>,
    key: &ShareKey,
    partition: &Partition,
    leader_epoch: i32,
) -> Result<(State, i32, Option<i64>), StateError> {
    let read = |leader_epoch| call_with_history(broker, key, Command::Read { leader_epoch }.into());
    let mut stored = read(NO_LEADER_EPOCH).await?;
    if stored.history.as_ref().is_some_and(|history| history.leader_epoch < leader_epoch) {
        // Fences the former leader, which could otherwise finish lost offsets after the comparison.
        stored = read(leader_epoch).await?;
    }
    if let Some(history) = stored.history {
        let end = history.common_end(&|epoch| partition.epoch_end_offset(epoch));
        return Ok((stored.value, history.leader_epoch, end));
    }
    // The state of an earlier release has only the last leader epoch that read it.
    let summary = call(broker, key, Command::Summary).await?;
    if summary.state_epoch != stored.value.state_epoch {
        return Err(concurrent_reset());
    }
    let log_end = partition.log().log_end_offset();
    let end = match summary.leader_epoch {
        // Kafka stores epoch 0 when it resets the offsets, so imported state of that epoch may be of any later one.
        0 if is_below(&stored.value, log_end) => Some(log_end),
        epoch => partition.epoch_end_offset(epoch).map(|(_, end)| end),
    };
    Ok((stored.value, summary.leader_epoch, end))
}

/// Discards the state of offsets that `partition` has lost. A leader calls it before it reads or writes the state.
pub(crate) async fn discard_lost_offsets(
    broker: &Arc<Broker>,
    key: &ShareKey,
    partition: &Partition,
    leader_epoch: i32,
) -> Result<(), StateError> {
    let (stored, last_epoch, end) = compare(broker, key, partition, leader_epoch).await?;
    let Some(end) = end.filter(|_| last_epoch < leader_epoch) else { return Ok(()) };
    let image = broker.topics.image();
    let published = image.topic_by_id(key.topic_id).and_then(|topic| topic.partitions.get(key.partition as usize));
    if published.is_some_and(|published| published.leader_epoch < leader_epoch) {
        return Err(StateError::NotAvailable("the metadata of the leader epoch is not published yet".into()));
    }
    let rewound_to = rewinds::truncated_since_epoch(&image, key.topic_id, key.partition, last_epoch);
    let end = end.min(rewound_to.unwrap_or(end)).max(partition.log().log_start_offset());
    // If this broker has become a follower, its log proves nothing.
    if is_below(&stored, end) || partition.check_leader(leader_epoch).is_err() {
        return Ok(());
    }
    let (group, topic, index) = (&key.group, partition.topic(), key.partition);
    tracing::warn!(
        ?group, %topic, partition = index, start_offset = stored.start_offset, first_lost_offset = end,
        "rewinding a share partition: its state covers offsets that the log has lost"
    );
    // Only a new state epoch can lower the start offset. If the write below fails, finished records are delivered again.
    let (state_epoch, start_offset) = (stored.state_epoch.saturating_add(1), stored.start_offset.min(end));
    match replace(broker, key, state_epoch, start_offset, Some(history(partition, leader_epoch)?)).await {
        Err(StateError::FencedStateEpoch) => return Err(concurrent_reset()),
        result => result?,
    }
    // A concurrent reset by an earlier release takes the same state epoch, and then Initialize succeeds without effect.
    // The response of a remote coordinator has no state, so this needs another call.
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
    let rewound = StateWrite { state_epoch, leader_epoch, start_offset, delivery_complete_count, batches };
    write(broker, key, rewound).await
}

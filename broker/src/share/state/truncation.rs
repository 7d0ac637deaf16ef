//! Rewinds a share partition whose log has lost records: in an unclean leader election, a power loss or a mirror's rewind.
//!
//! New records reuse the lost offsets, and would count as finished. The state is stored with the leader epochs of its log,
//! and what it covers beyond their divergence from this log is lost. The metadata adds a mirror's rewinds, and the
//! possible losses for state that lacks those epochs. Records are delivered again where these leave a doubt.

use std::sync::Arc;

use jackdaw_broker_core::controller::mirrors::is_epoch_too_close;
use jackdaw_broker_core::metadata::image::Image;
use jackdaw_broker_core::metadata::{losses, rewinds};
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
    let log_start = partition.log().log_start_offset();
    let history = EpochHistory::of_log(leader_epoch, log_start, &|epoch| partition.epoch_end_offset(epoch));
    let history = if partition.mirror().is_read_only() { history.of_mirror() } else { history };
    // A follower may already have replaced the records that it delivered as the leader.
    partition.check_leader(leader_epoch).map_err(|_| StateError::FencedLeaderEpoch)?;
    Ok(history)
}

/// Whether `state` covers no offset from `end` on.
fn is_below(state: &State, end: i64) -> bool {
    state.start_offset <= end && state.batches.iter().all(|batch| batch.last_offset < end)
}

/// The stored state and its history. That of an earlier release's reset has [`NO_LEADER_EPOCH`].
async fn read_stored(
    broker: &Arc<Broker>,
    key: &ShareKey,
    leader_epoch: i32,
) -> Result<(State, EpochHistory), StateError> {
    let read = |leader_epoch| call_with_history(broker, key, Command::Read { leader_epoch }.into());
    let mut stored = read(NO_LEADER_EPOCH).await?;
    if stored.history.as_ref().is_some_and(|history| history.leader_epoch < leader_epoch) {
        // Fences the former leader, which could otherwise finish lost offsets after the comparison.
        stored = read(leader_epoch).await?;
    }
    if let Some(history) = stored.history {
        return Ok((stored.value, history));
    }
    // A coordinator of an earlier release has only the last leader epoch that read the state.
    let summary = call(broker, key, Command::Summary).await?;
    if summary.state_epoch != stored.value.state_epoch {
        return Err(concurrent_reset());
    }
    Ok((stored.value, EpochHistory::ending_in(summary.leader_epoch)))
}

/// Whether `history` is only the local epoch of a mirror, which is far above those of the records that it has copied.
fn lacks_source_epochs(history: &EpochHistory, partition: &Partition) -> bool {
    let local = history.leader_epoch;
    history.oldest_epoch() == local
        && partition.epoch_end_offset(local).is_some_and(|(found, _)| !is_epoch_too_close(local, found))
}

/// The offset below which `partition` has the records that `state` refers to. `None` if its log cannot be compared.
fn intact_end(
    image: &Image,
    key: &ShareKey,
    partition: &Partition,
    state: &State,
    history: &EpochHistory,
) -> Option<i64> {
    let losses = losses::of(image, key.topic_id, key.partition);
    let unclean_epoch = losses.and_then(|losses| losses.unclean_epoch);
    let epoch_end = |epoch| partition.epoch_end_offset(epoch);
    let common_end = |history: &EpochHistory| {
        let end = history.common_end(unclean_epoch, &epoch_end)?;
        let precedes_loss = losses.is_some_and(|losses| losses.last_after >= history.leader_epoch);
        if precedes_loss && lacks_source_epochs(history, partition) {
            // The source may have lost the same records, and replaced them in any epoch but its first.
            return Some(epoch_end(0).map_or(0, |(_, first_end)| first_end.min(end)));
        }
        Some(end)
    };
    let log_end = partition.log().log_end_offset();
    let end = match (history.leader_epoch, losses) {
        // A reset of an unknown epoch may precede every loss.
        (NO_LEADER_EPOCH, Some(losses)) => common_end(&EpochHistory::ending_in(losses.intact_through))?,
        (NO_LEADER_EPOCH, None) if is_below(state, log_end) => log_end,
        (NO_LEADER_EPOCH, None) => common_end(&EpochHistory::ending_in(0))?,
        _ => common_end(history)?,
    };
    let rewound_to = rewinds::truncated_since_epoch(image, key.topic_id, key.partition, history.leader_epoch);
    Some(end.min(rewound_to.unwrap_or(end)).max(partition.log().log_start_offset()))
}

/// Discards the state of offsets that `partition` has lost. A leader calls it before it reads or writes the state.
pub(crate) async fn discard_lost_offsets(
    broker: &Arc<Broker>,
    key: &ShareKey,
    partition: &Partition,
    leader_epoch: i32,
) -> Result<(), StateError> {
    let (stored, stored_history) = read_stored(broker, key, leader_epoch).await?;
    if stored_history.leader_epoch >= leader_epoch {
        return Ok(());
    }
    let image = broker.topics.image();
    let published = image.topic_by_id(key.topic_id).and_then(|topic| topic.partitions.get(key.partition as usize));
    if published.is_some_and(|published| published.leader_epoch < leader_epoch) {
        return Err(StateError::NotAvailable("the metadata of the leader epoch is not published yet".into()));
    }
    let Some(end) = intact_end(&image, key, partition, &stored, &stored_history) else { return Ok(()) };
    // If this broker has become a follower, its log proves nothing.
    if is_below(&stored, end) || partition.check_leader(leader_epoch).is_err() {
        return Ok(());
    }
    let (group, topic, index) = (&key.group, partition.topic(), key.partition);
    tracing::warn!(
        ?group, %topic, partition = index, start_offset = stored.start_offset, first_lost_offset = end,
        "rewinding a share partition: its state covers offsets that the log may have lost"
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

//! The start offsets and the lag of a share group.

use std::sync::Arc;
use std::time::Duration;

use jackdaw_broker_core::group::GroupId;
use jackdaw_broker_core::group::assignors::Assignment;
use jackdaw_broker_core::share::coordinator::{Command, State};
use jackdaw_broker_core::share::state::StateError;

use super::{call, call_each, keys};
use crate::broker::Broker;
use crate::cluster::channel::Channel;
use crate::replication::leader_offsets::{ByPartition, Leaders};

const TIMEOUT: Duration = Duration::from_secs(5);

/// The state of each of `partitions`, without its batches.
pub(crate) async fn summaries(
    broker: &Arc<Broker>,
    group: &GroupId,
    partitions: &Assignment,
) -> ByPartition<Result<State, StateError>> {
    let results = call_each(keys(group, partitions), |key| async move { call(broker, &key, Command::Summary).await });
    results.await.into_iter().map(|(key, result)| ((key.topic_id, key.partition), result)).collect()
}

/// The number of records below `high_watermark` that are not finished, if the state has the count for that.
pub(crate) fn lag(state: &State, high_watermark: i64) -> Option<i64> {
    let is_known = state.start_offset >= 0 && state.delivery_complete_count >= 0;
    let in_flight = high_watermark.saturating_sub(state.start_offset);
    is_known.then(|| in_flight.saturating_sub(state.delivery_complete_count.into()).max(0))
}

/// The high watermarks of `partitions`. Those whose leader does not respond are missing.
pub(crate) async fn high_watermarks(broker: &Broker, partitions: &Assignment) -> ByPartition<i64> {
    Leaders { broker, connection: Channel::broker, timeout: TIMEOUT }.high_watermarks(partitions).await
}

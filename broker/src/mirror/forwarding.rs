//! Forwards the batches of local producers to the source of a mirror, which orders all records until the promotion.
//!
//! # Invariants
//!
//! - Only batches without a producer id, or with one that no other cluster assigns, are forwarded. The source deduplicates
//!   them, and the copy rebuilds their producer state here. The stop keeps that state, so a retry across it is stored once.
//! - A batch is acknowledged only when the local ISR has its copy. So neither a promotion nor a failover loses it, and a
//!   deposed leader needs no lease.
//! - A promotion delays batches instead of rejecting them. The delay is not stored, because safety does not depend on it.

mod exchange;

use std::sync::Arc;
use std::time::Duration;

use jackdaw_broker_core::config::MirrorMode;
use jackdaw_broker_core::metadata::image::Image;
use jackdaw_broker_core::metadata::mirrors::{FIRST_SEPARATE_PRODUCER_ID, MirrorState};
use jackdaw_broker_core::mirroring::writes::InFlight;
use jackdaw_protocol::messages::ResponseError;
use jackdaw_protocol::records::{Batch, Header};
use jackdaw_storage::Appended;

use super::replica::mirror_progress;
use super::routes::{Address, Routes};
use crate::broker::Broker;
use crate::errors::{self, Failure};
use crate::partition::Partition;
pub(crate) use exchange::send_all;

/// Forwarding resumes this long after a promotion has delayed it, unless the topic stops.
const DELAY: Duration = Duration::from_secs(5);
/// Nothing is forwarded while the copy is further behind.
const MAX_LAG_MS: i64 = 5_000;

/// What happens to the next batches of a partition.
pub(crate) enum Turn {
    Forward(Forward),
    /// They wait for [`await_turn`] with this time.
    Delayed(Duration),
    /// The topic has been promoted.
    Local,
    Rejected(Failure),
}

/// Batches of one partition that go to the source together. A promotion waits until this is dropped.
pub(crate) struct Forward {
    partition: Arc<Partition>,
    mirror: String,
    routes: Arc<Routes>,
    leader: Address,
    in_flight: InFlight,
    /// The local log end offset before the batches were compared with the producer state.
    log_end: i64,
    /// The local leader epoch.
    pub(crate) epoch: i32,
    pub(crate) batches: Vec<Batch>,
    /// The source's result for each batch.
    results: Vec<Result<Appended, Failure>>,
}

/// Checks that a batch for a topic of a forwarding mirror can be forwarded.
pub(crate) fn check_batch(image: &Image, partition: &Partition, header: &Header<'_>) -> Result<(), Failure> {
    let (topic, id) = (partition.topic(), header.producer_id());
    let Some(mirrored) = image.mirrors.topic(partition.topic_id()).filter(|it| !it.state.is_final()) else {
        return Ok(());
    };
    let mirror = &mirrored.mirror;
    let reason = if header.is_transactional() {
        format!(
            "Mirror {mirror} forwards no transactions. Run this producer at the source, or make the topic writable with \
             `jackdaw mirror promote {mirror} {topic}`."
        )
    } else if (0..FIRST_SEPARATE_PRODUCER_ID).contains(&id) {
        format!(
            "Mirror {mirror} cannot forward the batches of producer {id}, because this id may be another producer's at the \
             source. Restart the producer."
        )
    } else {
        return Ok(());
    };
    Err(Failure::with(ResponseError::PolicyViolation, reason))
}

/// Decides where the next batches of a partition go.
pub(crate) fn begin(broker: &Broker, partition: &Arc<Partition>) -> Turn {
    let (state, now) = (partition.mirror(), broker.clock.monotonic());
    // Before anything else that a promotion changes, so that its first effects are not taken for a failure.
    let in_flight = state.track(|it| match it.writes.delayed_until {
        until if now < until => Err(until),
        _ => Ok(it.writes.begin()),
    });
    let turn = match in_flight {
        _ if !state.is_read_only() => Turn::Local,
        _ if state.is(MirrorMode::Stopping) => Turn::Delayed(Duration::MAX),
        Err(until) => Turn::Delayed(until),
        Ok(in_flight) => match route(broker, partition, in_flight) {
            Ok(forward) => return Turn::Forward(forward),
            Err(failure) => Turn::Rejected(failure),
        },
    };
    if let Ok(in_flight) = in_flight {
        state.track(|tracker| tracker.writes.end(in_flight, []));
        state.notify();
    }
    turn
}

fn route(broker: &Broker, partition: &Arc<Partition>, in_flight: InFlight) -> Result<Forward, Failure> {
    let epoch = partition.leader_epoch();
    partition.check_leader(-1).map_err(|error| Failure::from(errors::not_served(&error)))?;
    let image = broker.topics.image();
    let mirrored = image.mirrors.topic(partition.topic_id()).ok_or(ResponseError::NotLeaderOrFollower)?;
    let mirror = mirrored.mirror.clone();
    if mirrored.state != MirrorState::Mirroring {
        return Err(unavailable(&mirror, &format!("the topic is {}", mirrored.state.name())));
    }
    let progress = mirror_progress(partition, broker.clock.now_ms());
    let routes = broker.mirror_routes.of(&mirror);
    let leader = routes.as_ref().and_then(|routes| routes.leader((partition.topic_id(), partition.index())));
    // Without a response in this leader epoch, the local log may have diverged from the source's.
    let (Some(routes), Some(leader), Some(_), Some(..=MAX_LAG_MS)) = (routes, leader, progress.quiet, progress.lag_ms)
    else {
        return Err(unavailable(&mirror, progress.error.as_deref().unwrap_or("the copy has not caught up")));
    };
    let (partition, log_end) = (partition.clone(), partition.log().log_end_offset());
    let (batches, results) = (Vec::new(), Vec::new());
    Ok(Forward { partition, mirror, routes, leader, in_flight, log_end, epoch, batches, results })
}

/// An error that every client retries.
fn unavailable(mirror: &str, reason: &str) -> Failure {
    Failure::with(ResponseError::NotEnoughReplicas, format!("mirror {mirror} cannot forward the batch now: {reason}"))
}

/// Waits until a partition is writable, or until `deadline` on the monotonic clock.
pub(crate) async fn await_turn(broker: &Broker, partition: &Partition, deadline: Duration) {
    let state = partition.mirror();
    let patience = deadline.saturating_sub(broker.clock.monotonic());
    // The caller decides anew in either case.
    let _ = tokio::time::timeout(patience, state.wait_until(|| !state.is_read_only())).await;
}

/// Delays the forwarded writes of these topics for a promotion, and waits for those in flight.
pub(crate) async fn delay(broker: &Broker, topics: impl Iterator<Item = &str>) {
    let topics = Vec::from_iter(topics.filter_map(|name| broker.topics.topic(name)));
    let hosted = topics.iter().flat_map(|topic| topic.partitions());
    let led = Vec::from_iter(hosted.filter(|it| it.is_leader() && it.mirror().is_read_only()));
    let until = broker.clock.monotonic() + DELAY;
    led.iter().for_each(|partition| partition.mirror().track(|tracker| tracker.writes.delayed_until = until));
    for partition in led {
        let state = partition.mirror();
        state.wait_until(|| !state.track(|tracker| tracker.writes.is_forwarding())).await;
    }
}

impl Forward {
    /// Waits for the copy of the batches that the source has accepted, until `deadline` on the monotonic clock. Returns the
    /// result of each batch. One that succeeds is in the local log, and may not be replicated yet.
    pub(crate) async fn copied(self, broker: &Broker, deadline: Duration) -> Vec<Result<Appended, Failure>> {
        let (partition, state) = (&self.partition, self.partition.mirror());
        let last = self.results.iter().flatten().map(|appended| appended.last_offset).max().unwrap_or(-1);
        let is_copying = || partition.is_leader() && state.is(MirrorMode::Following);
        let patience = deadline.saturating_sub(broker.clock.monotonic());
        let arrived = state.wait_until(|| last < partition.log().log_end_offset() || !is_copying());
        let _ = tokio::time::timeout(patience, arrived).await;
        // In this order, because local writes take the same offsets after a stop.
        let end = partition.log().log_end_offset();
        let end = if is_copying() { end } else { 0 };
        let confirm = |appended: Appended| match appended.last_offset < end {
            true => Ok(appended),
            false if !partition.is_leader() => Err(ResponseError::NotLeaderOrFollower.into()),
            false => {
                let reason = format!("the source has the batch, but mirror {} has not copied it", self.mirror);
                Err(Failure::with(ResponseError::RequestTimedOut, reason))
            }
        };
        self.results.iter().cloned().map(|result| result.and_then(confirm)).collect()
    }
}

impl Drop for Forward {
    fn drop(&mut self) {
        let offsets = self.results.iter().flatten().map(|it| it.base_offset..it.last_offset + 1);
        self.partition.mirror().track(|tracker| tracker.writes.end(self.in_flight, offsets));
        self.partition.mirror().notify();
    }
}

//! Identifies the follower that sends a Fetch request, and the extensions that it supports.

use std::sync::atomic::Ordering;

use jackdaw_protocol::extensions::fields::{self, Extended};
use jackdaw_protocol::fetch::Request;
use jackdaw_protocol::messages::{FetchRequest, ResponseError};
use jackdaw_security::acl::Operation;
use jackdaw_tiered::diskless;

use crate::api::Context;
use crate::broker::Broker;
use crate::partition::fetch_set::{FollowerFlags, Round};
use crate::partition::{Partition, Wakeups};

/// The replica id of a tool that reads from every replica, such as `kafka-replica-verification.sh`.
pub(super) const DEBUGGING: i32 = -2;

/// The broker id and broker epoch of the follower that fetches; none for a consumer.
///
/// A follower's fetch offset decides what is committed (CVE-2018-1288). So a replica id is accepted only on the
/// inter-broker listener, and only with the epoch that the broker is registered with.
pub(super) fn of(request: &Request, ctx: &Context<'_>) -> Option<Result<(i32, i64), ResponseError>> {
    let (id, epoch) = (request.replica_id, request.replica_epoch);
    if id < 0 {
        return None;
    }
    if !is_between_brokers(id, ctx) {
        return Some(Err(ResponseError::ClusterAuthorizationFailed));
    }
    if ctx.check_cluster(Operation::ClusterAction).is_err() {
        return Some(Err(ResponseError::TopicAuthorizationFailed));
    }
    let brokers = ctx.broker.topics.view().brokers();
    match brokers.get(&id) {
        Some(known) if known.epoch == epoch => Some(Ok((id, epoch))),
        _ => Some(Err(ResponseError::StaleBrokerEpoch)),
    }
}

/// Whether the request arrived on the inter-broker listener. While a rolling restart changes that listener, the one that the
/// requesting broker has registered as its inter-broker listener also counts.
fn is_between_brokers(id: i32, ctx: &Context<'_>) -> bool {
    let (broker, listener) = (ctx.broker, &*ctx.connection.listener);
    if *listener == *broker.config().inter_broker_listener_name {
        return true;
    }
    let image = broker.topics.image();
    let its_own = image.brokers.get(&id).and_then(|asks| asks.registration.listeners.first());
    its_own.is_some_and(|own| own.name == *listener)
}

/// Whether the replica is in the ISR or the ELR, so that the controller may elect it. Such a replica must never discard its log.
pub(super) fn is_electable(broker: &Broker, partition: &Partition, replica: i32) -> bool {
    let image = broker.topics.image();
    let topic = image.topic_by_id(partition.topic_id());
    let state = topic.and_then(|topic| topic.partitions.get(usize::try_from(partition.index()).ok()?));
    state.is_none_or(|state| state.isr.contains(&replica) || state.elr().contains(&replica))
}

pub(super) fn flags(request: &FetchRequest) -> FollowerFlags {
    FollowerFlags {
        accepts_pointers: request.field(fields::POINTER_FORMAT) == Some(diskless::FORMAT),
        is_degraded: request.has_field(fields::IS_DEGRADED),
    }
}

/// Records the synced offsets of a sync report, and removes its partitions. The follower's next fetch repeats the offsets, so one
/// that does not count gets no error.
#[inline(never)]
pub(super) fn take_sync_report(request: &mut Request, ctx: &Context<'_>) {
    let topics = std::mem::take(&mut request.topics);
    let mut partitions = std::mem::take(&mut request.partitions).into_iter();
    let Some(Ok(replica)) = of(request, ctx) else { return };
    let registry = ctx.broker.topics.glance();
    let _wakeups = Wakeups::delay();
    for named in topics {
        let topic = registry.topic_by_id(named.id);
        for named in partitions.by_ref().take(named.partitions) {
            if let Some(partition) = topic.and_then(|topic| topic.partition(named.index).ok()) {
                partition.record_sync(replica, &super::params(&named));
            }
        }
    }
}

/// Counts the bytes of diskless partitions that a response carries as records instead of pointers.
#[inline(never)]
pub(super) fn count_fallback(broker: &Broker, round: &Round) {
    let reads = round.visits.iter().flat_map(|visit| &visit.result).filter(|read| read.is_fallback);
    let bytes: usize = reads.map(|read| read.records.len()).sum();
    let Some(tiering) = broker.tiering.as_ref().filter(|_| bytes > 0) else { return };
    tiering.diskless.stats.fallback_bytes.fetch_add(bytes as u64, Ordering::Relaxed);
}

//! The replica-specific parts of Fetch: requests from followers, and consumer fetches that a nearby replica can serve.

use std::sync::Arc;

use bytes::Bytes;
use jackdaw_broker_core::fetch::session::{self, Params};
use jackdaw_protocol::extensions::{REMOVAL_OFFSET_TAG, REPLICATED_OFFSET_TAG, START_OVER_TAG};
use jackdaw_protocol::messages::fetch_response::PartitionData;
use jackdaw_protocol::messages::{FetchRequest, ResponseError};
use jackdaw_security::acl::Operation;

use crate::api::{Context, errors};
use crate::broker::Broker;
use crate::partition::leader::{FetchRefused, Leader};
use crate::partition::{Divergence, Partition, ReplicaRefused};

const REPLICA_STATE_SINCE: i16 = 15;

/// Another broker that fetches: its id and broker epoch, and the session that it goes on in.
pub(crate) type Replica = Result<(i32, i64, Option<i32>), ResponseError>;

/// The replica that fetches; none for a consumer.
///
/// A client that may name a replica id may say how far that replica has come, and with it what is committed
/// (CVE-2018-1288). So that is taken on the listener between brokers only, and only with the epoch that the broker is
/// registered with.
pub(crate) fn of(request: &FetchRequest, version: i16, ctx: &Context<'_>) -> Option<Replica> {
    let (id, epoch) = if version >= REPLICA_STATE_SINCE {
        (request.replica_state.replica_id.0, request.replica_state.replica_epoch)
    } else {
        (request.replica_id.0, -1)
    };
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
        Some(known) if known.epoch == epoch => {
            let session = (request.session_epoch > session::INITIAL_EPOCH).then_some(request.session_id);
            Some(Ok((id, epoch, session)))
        }
        _ => Some(Err(ResponseError::StaleBrokerEpoch)),
    }
}

/// Whether this is the listener between brokers. While a cluster gets another one, broker after broker, it is also the one that the
/// broker which asks goes by.
fn is_between_brokers(id: i32, ctx: &Context<'_>) -> bool {
    let (broker, listener) = (ctx.broker, &*ctx.connection.listener);
    if *listener == *broker.config().inter_broker_listener_name {
        return true;
    }
    let image = broker.topics.image();
    let its_own = image.brokers.get(&id).and_then(|asks| asks.registration.listeners.first());
    its_own.is_some_and(|own| own.name == *listener)
}

/// Takes note of how far a replica has come, where its log agrees with this one.
pub(crate) fn note(replica: Replica, partition: &Arc<Partition>, params: &Params) -> Result<(), ResponseError> {
    let replica = replica?;
    partition.check_leader(params.current_leader_epoch).map_err(|error| errors::not_served(&error))?;
    if params.last_fetched_epoch > partition.leader_epoch() {
        // No leader of this partition has written that.
        return Err(ResponseError::UnknownLeaderEpoch);
    }
    let log = partition.log();
    let has_offset = (log.log_start_offset()..=log.log_end_offset()).contains(&params.fetch_offset);
    if !has_offset || log.quarantine().is_some() || divergence(partition, params).is_some() {
        return Ok(()); // it will be told, and nothing of what it has counts
    }
    let (offset, log_start) = (params.fetch_offset, params.log_start_offset);
    partition.replica_fetched(params.current_leader_epoch, replica, offset, log_start).map_err(|error| match error {
        ReplicaRefused::NotServed(error) => errors::not_served(&error),
        ReplicaRefused::Fetch(FetchRefused::NotAReplica(_)) => ResponseError::NotLeaderOrFollower,
        ReplicaRefused::Fetch(FetchRefused::StaleBroker { .. }) => ResponseError::StaleBrokerEpoch,
    })
}

/// Where a replica's log parts from this one. One that is empty and begins beyond the end of this log is told that end.
pub(crate) fn divergence(partition: &Partition, params: &Params) -> Option<Divergence> {
    let end_offset = partition.log().log_end_offset();
    if params.last_fetched_epoch < 0 && params.fetch_offset > end_offset {
        return Some(Divergence { epoch: partition.leader_epoch(), end_offset });
    }
    partition.divergence(params.last_fetched_epoch, params.fetch_offset)
}

/// Adds the tagged fields that coordinate compaction to a follower's response, after its records were read.
pub(crate) fn add_compaction_tags(
    broker: &Broker,
    partition: &Partition,
    replica: i32,
    params: &Params,
    data: &mut PartitionData,
) -> Result<(), ResponseError> {
    let encode = |offset: i64| Bytes::copy_from_slice(&offset.to_be_bytes());
    let tags = &mut data.unknown_tagged_fields;
    if partition.with_config(|config| config.compact)
        && let Some(offset) = partition.with_leader(Leader::replicated_offset)
    {
        tags.insert(REPLICATED_OFFSET_TAG, encode(offset));
    }
    let behind = partition.behind_removal(replica, params.fetch_offset);
    // That check is valid only with the state of the leader epoch that the follower fetches in.
    partition.check_leader(params.current_leader_epoch).map_err(|error| errors::not_served(&error))?;
    let Some(behind) = behind else { return Ok(()) };
    tags.insert(REMOVAL_OFFSET_TAG, encode(behind.removal_offset));
    let is_empty = params.log_start_offset >= params.fetch_offset;
    if behind.must_start_over && !is_empty && !is_electable(broker, partition, replica) {
        if partition.log().quarantine().is_some() {
            // The follower may have the only intact copy of records that are corrupt here.
            return Err(ResponseError::KafkaStorageError);
        }
        tags.insert(START_OVER_TAG, Bytes::new());
    }
    Ok(())
}

/// Whether the controller may elect this replica as one that has every acknowledged record. It must never discard its log.
fn is_electable(broker: &Broker, partition: &Partition, replica: i32) -> bool {
    let image = broker.topics.image();
    let topic = image.topic_by_id(partition.topic_id());
    let state = topic.and_then(|topic| topic.partitions.get(usize::try_from(partition.index()).ok()?));
    state.is_none_or(|state| state.isr.contains(&replica) || state.elr().contains(&replica))
}

/// The replica that a consumer in `rack` should rather read from (KIP-392), if it is not this one.
pub(crate) fn preferred(partition: &Partition, params: &Params, rack: &str) -> Option<i32> {
    let offset = params.fetch_offset;
    partition.near(rack, |follower| follower.log_start <= offset && follower.end.is_some_and(|end| end >= offset))
}

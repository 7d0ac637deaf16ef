//! Identifies the follower that sends a Fetch request.

use jackdaw_broker_core::fetch::session;
use jackdaw_protocol::messages::{FetchRequest, ResponseError};
use jackdaw_security::acl::Operation;

use crate::api::Context;
use crate::broker::Broker;
use crate::partition::Partition;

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

/// Whether the controller may elect this replica as one that has every acknowledged record. It must never discard its log.
pub(super) fn is_electable(broker: &Broker, partition: &Partition, replica: i32) -> bool {
    let image = broker.topics.image();
    let topic = image.topic_by_id(partition.topic_id());
    let state = topic.and_then(|topic| topic.partitions.get(usize::try_from(partition.index()).ok()?));
    state.is_none_or(|state| state.isr.contains(&replica) || state.elr().contains(&replica))
}

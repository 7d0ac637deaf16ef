//! Liveness between a follower and its leader, in both directions.
//!
//! A leader that sends no byte of a response is reported to the controller. A follower that cannot fetch, because a long response
//! is arriving or it waits for its disk, sends empty requests, so that the leader does not consider it stalled.

use std::convert::Infallible;
use std::time::Duration;

use jackdaw_broker_core::fetch::session::{FINAL_EPOCH, NO_SESSION};
use jackdaw_broker_core::health::{READ_WITHIN, SILENCE, TICK};
use jackdaw_broker_core::limits::FOLLOWERS_ASK_WITHIN;
use jackdaw_protocol::messages::fetch_request::ReplicaState;
use jackdaw_protocol::messages::{BrokerId, FetchRequest};

use super::FETCH_VERSION;
use crate::broker::Broker;
use crate::peer::Peer;
use crate::spawn;

/// A request without a session and without partitions: see `api/fetch.rs`.
pub(super) fn empty_request(broker: &Broker) -> FetchRequest {
    let replica = ReplicaState::default()
        .with_replica_id(BrokerId(broker.node_id()))
        .with_replica_epoch(broker.topics.view().node_epoch());
    FetchRequest::default().with_replica_state(replica).with_session_id(NO_SESSION).with_session_epoch(FINAL_EPOCH)
}

/// Sends an empty request to `leader`, without waiting for the response.
pub(crate) fn report_presence(broker: &Broker, leader: i32) {
    if let Some(peer) = broker.channel.broker_for_presence(&broker.topics.image(), leader) {
        // Use a long timeout, because a timeout closes the connection, which later empty requests share.
        let (request, timeout) =
            (empty_request(broker), Duration::from_millis(broker.config().broker_session_timeout_ms));
        spawn::task(async move { drop(peer.call(&request, FETCH_VERSION, timeout).await) });
    }
}

/// Reports the leader to the controller if it sends no response bytes for a Fetch request whose maximum wait is `wait`. The
/// leader is not reported while it may still treat this follower's last request as proof of its leadership
/// ([`FOLLOWERS_ASK_WITHIN`]). The controller determines whether the leader is only busy.
pub(super) async fn watch(broker: &Broker, leader: i32, peer: &Peer, wait: Duration) -> Infallible {
    // Delay the first check until a long poll without records would have ended.
    let (mut limit, mut interval) = ((wait + SILENCE).max(FOLLOWERS_ASK_WITHIN), 3 * TICK);
    let (mut progress, mut silence, mut is_reported) = (peer.progress(), Duration::ZERO, false);
    loop {
        let pause = if silence < limit { interval.min(limit - silence) } else { READ_WITHIN };
        tokio::time::sleep(pause).await;
        let before = std::mem::replace(&mut progress, peer.progress());
        if progress != before {
            (limit, interval, silence, is_reported) = (FOLLOWERS_ASK_WITHIN, TICK, Duration::ZERO, false);
            report(broker, leader, false);
            report_presence(broker, leader);
        } else if silence < limit {
            silence += pause;
        } else if !std::mem::replace(&mut is_reported, true) && report(broker, leader, true) {
            tracing::warn!(
                leader,
                "replica fetch from the leader failed: no response within {} ms; the leader may be paused, overloaded or \
                 unreachable",
                limit.as_millis()
            );
        }
    }
}

/// Sets whether the heartbeats report this leader as silent. Returns whether that has changed.
pub(super) fn report(broker: &Broker, leader: i32, is_silent: bool) -> bool {
    let has_changed = broker.topics.view().miss(leader, is_silent);
    if has_changed {
        broker.lifecycle.hurry();
    }
    has_changed
}

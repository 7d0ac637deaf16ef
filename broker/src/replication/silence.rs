//! Watches a follower's Fetch while its response is due. Bytes that arrive are progress, and the follower passes that on to the
//! leader, which cannot see them leave the buffers between the two. A leader that sends none is reported to the controller.

use std::convert::Infallible;
use std::time::Duration;

use jackdaw_broker_core::limits::FOLLOWERS_ASK_WITHIN;
use jackdaw_protocol::messages::FetchRequest;

use super::FETCH_VERSION;
use crate::broker::Broker;
use crate::peer::Peer;

/// A leader whose response is this late is reported, but not while it may still rely on the last request
/// ([`FOLLOWERS_ASK_WITHIN`]). The controller finds out whether it is only busy.
const SILENT_AFTER: Duration = Duration::from_millis(500);
/// If this process was paused, the bytes that have arrived meanwhile are read within this time.
const READ_WITHIN: Duration = Duration::from_millis(100);
/// Longer than an idle poll, and half of the default `replica.stall.time.max.ms`.
const FIRST_CHECK: Duration = Duration::from_millis(600);
/// The time between two checks once the response has begun.
const NEXT_CHECK: Duration = Duration::from_millis(200);

/// The leader may hold the request for `wait`. The progress is reported with an `empty_request` on another connection.
pub(super) async fn watch(
    broker: &Broker,
    leader: i32,
    peer: &Peer,
    wait: Duration,
    empty_request: impl Fn() -> FetchRequest,
) -> Infallible {
    let (mut limit, mut interval) = ((wait + SILENT_AFTER).max(FOLLOWERS_ASK_WITHIN), FIRST_CHECK);
    let (mut progress, mut silence, mut is_reported) = (peer.progress(), Duration::ZERO, false);
    loop {
        let pause = if silence < limit { interval.min(limit - silence) } else { READ_WITHIN };
        tokio::time::sleep(pause).await;
        let before = std::mem::replace(&mut progress, peer.progress());
        if progress != before {
            (limit, interval, silence, is_reported) = (FOLLOWERS_ASK_WITHIN, NEXT_CHECK, Duration::ZERO, false);
            report(broker, leader, false);
            if let Some(other) = broker.channel.broker(&broker.topics.image(), leader) {
                // The next check repeats it.
                let _ = other.call(&empty_request(), FETCH_VERSION, NEXT_CHECK).await;
            }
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

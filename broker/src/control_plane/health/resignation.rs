//! Lets another voter become the active controller, if this node's disk or its lack of CPU time would hold up the cluster.

use std::time::Duration;

use jackdaw_broker_core::health::node::ControllerState;
use jackdaw_quorum::Status;

use crate::broker::Broker;

pub(super) async fn resign_if_needed(broker: &Broker) {
    let Some(quorum) = broker.topics.quorum().as_voter().filter(|_| broker.cluster.is_active_controller()) else {
        return;
    };
    let timeout = Duration::from_millis(broker.config().controller_quorum_election_timeout_ms);
    let state = ControllerState {
        can_be_replaced: are_others_a_majority(&quorum.status(), timeout),
        needs_fenced_broker: needs_fenced_broker(broker),
    };
    let Some(reason) = broker.lifecycle.health.lock().reason_to_resign(state) else { return };
    let (now, own) = (broker.clock.monotonic(), (broker.node_id(), broker.lifecycle.epoch()));
    let may_resign = broker.members.liveness.lock().backoffs().may_resign(now, own, broker.topics.view().lag_max());
    if may_resign && quorum.resign() {
        broker.members.liveness.lock().backoffs().note_resignation(now, own);
        tracing::warn!(reason, "resigning as the active controller");
        // Until then, this node would handle its own next heartbeat, and wait for its disk.
        let mut leadership = broker.cluster.leadership();
        let _ = tokio::time::timeout(timeout, leadership.wait_for(|it| !it.ready)).await.map(drop);
    }
}

/// The leader has no contact with itself.
fn are_others_a_majority(status: &Status, timeout: Duration) -> bool {
    let voters = status.members.values().filter(|it| it.member.voter);
    let responding =
        voters.clone().filter(|it| it.last_error.is_none() && it.since_contact.is_some_and(|ago| ago < timeout));
    responding.count() > voters.count() / 2
}

fn needs_fenced_broker(broker: &Broker) -> bool {
    let topics = &broker.topics;
    let has_disk_fault = topics.may_miss_logs()
        || topics.has_suspects()
        || broker.dir_handles().iter().any(|it| !it.is_available() || it.dir().is_full());
    has_disk_fault && topics.image().brokers.iter().any(|(id, it)| *id != broker.node_id() && it.fenced)
}

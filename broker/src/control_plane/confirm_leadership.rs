//! Confirms with the controller that this broker still leads its partitions, and so still coordinates their groups and transactions.
//!
//! While this broker was paused or partitioned, another may have taken over. The proof is a heartbeat that the controller has
//! accepted or, if this node is the controller itself, a majority of the voters that has confirmed its leadership.

use std::sync::Arc;
use std::time::Duration;

use crate::broker::Broker;
use crate::partition::confirmation::TIMEOUT;

/// The pause between two requests for a proof, which bounds the load that clients can put on the controller.
const PAUSE: Duration = Duration::from_millis(10);

/// Requests proofs for as long as responses wait for one (`partition/confirmation.rs`).
pub(crate) async fn run(broker: Arc<Broker>) {
    let view = broker.topics.view();
    loop {
        view.confirmation_wanted().await;
        let requests = async {
            loop {
                request_proof(&broker).await;
            }
        };
        // The controller's response releases the waiting responses at once. This finds the followers' proofs and the timeouts.
        let checks = async {
            while view.settle_confirmations() {
                tokio::time::sleep(PAUSE).await;
            }
        };
        tokio::select! {
            biased;
            () = checks => {}
            () = requests => {}
        }
    }
}

/// Returns when this broker has recent evidence that it coordinates the group, when it knows that it does not, or after a timeout.
/// Another coordinator may have accepted newer commits, so OffsetFetch waits for this.
pub(crate) async fn coordinator(broker: &Arc<Broker>, group: &str) {
    let confirmed = async {
        while broker.groups.is_unconfirmed(group) {
            request_proof(broker).await;
        }
    };
    // The caller checks again, and returns a retriable error.
    let _ = tokio::time::timeout(TIMEOUT, confirmed).await;
}

/// Requests one proof, and pauses.
async fn request_proof(broker: &Arc<Broker>) {
    if broker.channel.is_active() {
        confirm_controller(broker).await;
    } else {
        broker.lifecycle.hurry();
    }
    tokio::time::sleep(PAUSE).await;
}

/// Confirms that this controller is the active one, and that this broker has applied all earlier metadata changes.
async fn confirm_controller(broker: &Arc<Broker>) {
    let at = broker.clock.monotonic();
    let quorum = broker.topics.quorum();
    if quorum.is_confirmed().await && broker.topics.image().version >= quorum.version() {
        broker.topics.view().heard(at);
    }
}

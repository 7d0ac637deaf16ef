//! Confirms with the cluster that this broker is still a group's coordinator, when there is no recent evidence of that.
//!
//! While this broker was paused or partitioned, another may have become the coordinator and accepted newer commits. So
//! this broker returns offsets only after the controller has accepted a heartbeat or, if it is the controller itself,
//! after a majority of the voters has confirmed its leadership.

use std::sync::Arc;
use std::time::Duration;

use crate::broker::Broker;

/// How long a client is kept waiting for it before it is told to ask again.
const PATIENCE: Duration = Duration::from_secs(2);
/// Between two looks: a heartbeat takes about as long.
const PAUSE: Duration = Duration::from_millis(10);

/// Returns when this broker has had a sign that it coordinates the group, when it knows that it does not, or when none came
/// in time.
pub(crate) async fn coordinator(broker: &Arc<Broker>, group: &str) {
    let asked = async {
        while broker.groups.is_unconfirmed(group) {
            if broker.channel.is_active() {
                controller(broker).await;
            } else {
                broker.lifecycle.hurry();
            }
            tokio::time::sleep(PAUSE).await;
        }
    };
    // The request that waits looks again, and tells the client then.
    let _ = tokio::time::timeout(PATIENCE, asked).await;
}

/// Confirms that this controller is the active one, and that this broker knows all that was decided before.
async fn controller(broker: &Arc<Broker>) {
    let at = broker.clock.monotonic();
    let quorum = broker.topics.quorum();
    if quorum.is_confirmed().await && broker.topics.image().version >= quorum.version() {
        broker.topics.view().heard(at);
    }
}

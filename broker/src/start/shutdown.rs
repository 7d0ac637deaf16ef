//! A shutdown that does not wait forever for a disk that hangs, or for a controller that is gone.

use std::path::PathBuf;
use std::time::Duration;

use futures_util::FutureExt;
use jackdaw_broker_core::limits;
use tokio::sync::oneshot;

use super::Running;
use crate::broker::Broker;
use crate::control_plane::{health, lifecycle};
use crate::spawn;

const CHECK_EVERY: Duration = Duration::from_millis(250);
/// A quorum that has no leader for this many election timeouts has probably lost its majority.
const ELECTIONS: u32 = 2;

/// Why a shutdown was left unfinished. The process must exit, and its next startup recovers as after a crash.
#[derive(Debug, thiserror::Error)]
pub(super) enum Abandoned {
    #[error("the shutdown is incomplete: a disk operation hangs in log directory {}; check that disk", .0.display())]
    HungDir(PathBuf),
    #[error("the shutdown is incomplete: this broker has stopped applying metadata")]
    StalledMetadata,
}

impl Running {
    /// [`Running::stop`] for a caller that exits the process afterwards.
    ///
    /// # Errors
    /// A thread of the broker is stuck, so the runtime must not be awaited.
    pub async fn stop_unless_stuck(self) -> Result<(), impl std::error::Error> {
        self.stop_within(limits::HANDOVER_DEADLINE + limits::STOP_DEADLINE).await
    }

    /// Moves this broker's leaderships to other brokers, as far as that is possible in time.
    pub(super) async fn hand_over(&self) {
        let broker = self.broker.clone();
        let (caught_up, has_caught_up) = oneshot::channel::<()>();
        // The time is measured outside of that task, which blocks while its own node waits for a majority.
        let mut leaving = self.liveness.spawn(async move {
            lifecycle::await_successors(&broker).await;
            drop(caught_up);
            lifecycle::leave(&broker).await
        });
        let deadline = has_caught_up.then(|_| tokio::time::sleep(limits::HANDOVER_DEADLINE));
        let reason = tokio::select! {
            // A panic has been reported by the panic hook.
            _ = &mut leaving => return,
            () = deadline => "controlled shutdown timed out",
            () = without_controller(&self.broker) => "controlled shutdown timed out without an active controller",
        };
        leaving.abort();
        tracing::warn!("{reason}: shutting down anyway; this broker's partitions get new leaders when it is fenced");
    }

    /// The steps that do not need the stuck thread get `grace`.
    pub(super) async fn stop_within(self, grace: Duration) -> Result<(), Abandoned> {
        let broker = self.broker.clone();
        tokio::select! {
            stopped = spawn::task(self.stop()) => match stopped {
                Err(error) if error.is_panic() => std::panic::resume_unwind(error.into_panic()),
                _ => Ok(()),
            },
            abandoned = stuck(&broker, grace) => Err(abandoned),
        }
    }
}

/// Returns when the cluster has had no active controller for some time, as when all nodes are stopped together.
async fn without_controller(broker: &Broker) {
    let patience = Duration::from_millis(broker.config().controller_quorum_election_timeout_ms) * ELECTIONS;
    let mut leadership = broker.cluster.leadership();
    loop {
        let _ = leadership.wait_for(|now| now.leader.is_none()).await.map(drop);
        let elected = tokio::time::timeout(patience, leadership.wait_for(|now| now.leader.is_some())).await;
        if !matches!(elected, Ok(Ok(_))) {
            return;
        }
    }
}

async fn stuck(broker: &Broker, grace: Duration) -> Abandoned {
    let stopwatch = broker.clock.stopwatch();
    loop {
        tokio::time::sleep(CHECK_EVERY).await;
        health::check_directories(broker);
        if stopwatch.elapsed() < grace {
            continue;
        }
        if let Some(handle) = broker.dir_handles().iter().find(|handle| handle.health.is_hung()) {
            return Abandoned::HungDir(handle.dir().path().to_owned());
        }
        if broker.topics.is_stalled() {
            return Abandoned::StalledMetadata;
        }
    }
}

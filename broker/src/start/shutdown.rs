//! A shutdown that does not wait forever for a disk that hangs.

use std::path::PathBuf;
use std::time::Duration;

use jackdaw_broker_core::limits;

use super::Running;
use crate::broker::Broker;
use crate::control_plane::lifecycle::stalls;
use crate::spawn;

const CHECK_EVERY: Duration = Duration::from_millis(250);

/// Why a shutdown was left unfinished. The process must exit, and its next startup recovers as after a crash.
#[derive(Debug, thiserror::Error)]
pub(super) enum Abandoned {
    #[error("the shutdown is incomplete: a disk operation hangs in log directory {}; check that disk", .0.display())]
    HungDir(PathBuf),
    #[error("the shutdown is incomplete: this broker has stopped applying metadata")]
    StalledMetadata,
}

impl Running {
    /// Internal to Jackdaw. [`Running::stop`] for a caller that exits the process afterwards.
    ///
    /// # Errors
    /// A thread of the broker is stuck, so the runtime must not be awaited.
    #[doc(hidden)]
    pub async fn stop_unless_stuck(self) -> Result<(), impl std::error::Error> {
        self.stop_within(limits::HANDOVER_DEADLINE + limits::STOP_DEADLINE).await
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

async fn stuck(broker: &Broker, grace: Duration) -> Abandoned {
    let stopwatch = broker.clock.stopwatch();
    loop {
        tokio::time::sleep(CHECK_EVERY).await;
        // The heartbeat task ends early in a shutdown.
        stalls::check_dirs(broker);
        if stopwatch.elapsed() < grace {
            continue;
        }
        if let Some(flusher) = broker.flushers().iter().find(|flusher| flusher.is_hung()) {
            return Abandoned::HungDir(flusher.dir().path().to_owned());
        }
        if broker.topics.is_stalled() {
            return Abandoned::StalledMetadata;
        }
    }
}

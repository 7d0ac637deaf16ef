//! Notices a log directory that hangs, and metadata that is no longer applied. The heartbeat task runs these checks, because
//! nothing blocks it, and reports their results: the partitions of the directory as offline, and a request to be fenced.
//!
//! Both states end by themselves. No operation has failed, so the logs are intact when the disk responds again, and their
//! replicas stay eligible.

use std::time::Duration;

use jackdaw_broker_core::health::stall::MetadataWatch;
use uuid::Uuid;

use crate::broker::Broker;

const DEFAULT_TIMEOUT_MS: u64 = 30_000;

fn timeout(broker: &Broker, setting: &str) -> Duration {
    Duration::from_millis(broker.config().get(setting).and_then(|ms| ms.parse().ok()).unwrap_or(DEFAULT_TIMEOUT_MS))
}

/// Takes the log directories offline that hang, and back online those that respond again. Never blocks.
pub(crate) fn check_dirs(broker: &Broker) {
    let timeout = timeout(broker, "log.dir.io.timeout.ms");
    broker.flushers().iter().for_each(|flusher| flusher.check_for_hang(timeout));
}

/// Those of the `offline` partitions for which nothing has failed. Never blocks.
pub(super) fn hung_among(broker: &Broker, offline: &[(Uuid, i32)]) -> Vec<(Uuid, i32)> {
    let registry = broker.topics.registry();
    let is_intact = |&(id, index): &(Uuid, i32)| {
        registry.topic_by_id(id).is_some_and(|topic| match topic.partition(index) {
            Ok(open) => open.flusher().dir().is_online() && open.log().quarantine().is_none(),
            Err(_) => topic.is_creating(index as usize),
        })
    };
    offline.iter().copied().filter(is_intact).collect()
}

/// Updates whether the broker's metadata is stalled, after a heartbeat that returned the controller's version or none.
pub(super) fn check_metadata(broker: &Broker, watch: &mut MetadataWatch, controller_version: Option<u64>) {
    let (timeout, progress) = (timeout(broker, "broker.metadata.stall.timeout.ms"), broker.topics.progress());
    let is_stalled = watch.check(broker.clock.monotonic(), progress, controller_version, timeout);
    if broker.topics.is_stalled() == is_stalled {
        return;
    }
    broker.topics.set_stalled(is_stalled);
    broker.lifecycle.hurry();
    let version = progress.version;
    if is_stalled {
        tracing::error!(
            version,
            controller_version,
            ?timeout,
            "this broker has stopped applying metadata (broker.metadata.stall.timeout.ms): fencing it, and closing client \
             connections until it has caught up"
        );
    } else {
        tracing::info!(version, "this broker has caught up with the metadata: serving clients again");
    }
}

#[cfg(test)]
mod tests;

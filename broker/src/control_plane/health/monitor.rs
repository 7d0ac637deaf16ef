//! Samples the log directories and the progress of the metadata, and acts on the verdicts.

use std::sync::atomic::Ordering;
use std::time::Duration;

use jackdaw_broker_core::health::TICK;
use jackdaw_broker_core::health::metadata::MetadataState;
use jackdaw_broker_core::health::node::Settings;
use tokio::sync::watch;

use super::{clients, leaving_replicas, replicas_that_can_leave, resignation, verdicts};
use crate::broker::Broker;
use crate::replication;

/// Sends whether this broker's metadata is in `doubt`. Never returns.
pub(super) async fn run(broker: &Broker, doubt: watch::Sender<bool>) {
    let mut has_disconnected = false;
    loop {
        let has_peers = broker.topics.image().brokers.len() > 1 || broker.lifecycle.health.lock().has_degraded();
        let scheduling = if has_peers {
            tick(broker).await
        } else {
            broker.pause(Duration::from_millis(broker.config().broker_heartbeat_interval_ms)).await;
            Duration::ZERO
        };
        sample(broker, scheduling);
        // First, because the controller must not write the change to a disk that hangs.
        resignation::resign_if_needed(broker).await;
        verdicts::publish(broker);
        let is_in_doubt = check_metadata(broker) != MetadataState::Advancing && has_peers;
        doubt.send_if_modified(|before| std::mem::replace(before, is_in_doubt) != is_in_doubt);
        release_blocked_producers(broker, &mut has_disconnected).await;
        if has_peers && broker.topics.is_changing_logs() {
            // It may have no fetcher for their leaders yet.
            let image = broker.topics.image();
            let others = image.brokers.keys().filter(|id| **id != broker.node_id() && image.is_active(**id));
            others.for_each(|id| replication::report_presence(broker, *id));
        }
    }
}

/// Sleeps until the next check, and returns how late the process has woken up.
async fn tick(broker: &Broker) -> Duration {
    // At a fixed interval, the wakeups could always fall between two periods in which a CPU limit throttles the process.
    let (began, interval) = (broker.clock.monotonic(), TICK.mul_f64(rand::random_range(0.75..1.25)));
    tokio::time::sleep(interval).await;
    broker.clock.monotonic().saturating_sub(began + interval)
}

/// One check of the log directories, for a shutdown, which ends the monitor early. Never blocks.
pub(crate) fn check_directories(broker: &Broker) {
    sample(broker, Duration::ZERO);
    verdicts::publish(broker);
}

fn sample(broker: &Broker, scheduling: Duration) {
    let (dir_handles, settings, peers) =
        (broker.dir_handles(), Settings::of(&broker.config()), broker.lifecycle.delays.lock().peers);
    broker.topics.view().set_stall_max(settings.stall_max);
    let mut health = broker.lifecycle.health.lock();
    let samples = Vec::from_iter(
        dir_handles.iter().map(|it| it.health.sample(scheduling, || broker.topics.view().is_outrun(it))),
    );
    let can_leave = |at: usize| !replicas_that_can_leave(broker, |it| std::ptr::eq(it, &*dir_handles[at])).is_empty();
    health.check_directories(broker.clock.monotonic(), &samples, (settings, peers), can_leave);
}

fn check_metadata(broker: &Broker) -> MetadataState {
    let (topics, lifecycle) = (&broker.topics, &broker.lifecycle);
    let controller_version =
        (!topics.view().is_unanswered()).then(|| lifecycle.controller_version.load(Ordering::Relaxed));
    let own = topics.progress();
    let state = lifecycle.health.lock().check_metadata(broker.clock.monotonic(), own, controller_version);
    let (is_stalled, version) = (state == MetadataState::Stalled, own.version);
    if topics.is_stalled() == is_stalled {
        return state;
    }
    topics.set_stalled(is_stalled);
    lifecycle.hurry();
    if is_stalled {
        tracing::error!(
            version,
            controller_version,
            timeout = ?lifecycle.health.lock().settings().metadata_timeout,
            "this broker has stopped applying metadata (broker.metadata.stall.timeout.ms): fencing it, and closing client \
             connections until it has caught up"
        );
    } else {
        tracing::info!(version, "this broker has caught up with the metadata: serving clients again");
    }
    state
}

/// A connection whose append is blocked cannot learn that its leader was replaced, so it is closed once after the handover.
async fn release_blocked_producers(broker: &Broker, has_disconnected: &mut bool) {
    let stall_max = broker.topics.view().stall_max();
    let is_blocked =
        broker.dir_handles().iter().any(|it| it.health.is_degraded() && it.queue().blocked_appends() >= stall_max);
    *has_disconnected &= is_blocked;
    if is_blocked && !*has_disconnected && !leaving_replicas(broker).iter().any(|it| it.is_leader()) {
        *has_disconnected = true;
        clients::disconnect(broker, "an append is blocked by a disk that hangs").await;
    }
}

#[cfg(test)]
mod tests;

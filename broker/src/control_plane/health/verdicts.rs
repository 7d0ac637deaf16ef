//! Passes the verdicts on this broker's log directories to the heartbeats, the fetchers, the log and `doctor`.

use std::time::Duration;

use jackdaw_broker_core::health::directory::Directory;
use jackdaw_protocol::delay_report::{DegradedDirectory, DelayReport};

use crate::broker::Broker;
use crate::cluster::state::Delays;
use crate::partition::DirHandle;
use crate::partition::traffic::Flow;

fn ms(time: Duration) -> u64 {
    u64::try_from(time.as_millis()).unwrap_or(u64::MAX)
}

pub(super) fn publish(broker: &Broker) {
    let (now, mut health) = (broker.clock.monotonic(), broker.lifecycle.health.lock());
    let delays = &mut *broker.lifecycle.delays.lock();
    let is_suspect = health.directories().iter().any(|it| !it.slow_time().is_zero());
    delays.slow_since = is_suspect.then(|| delays.slow_since.unwrap_or_else(|| (now, written_bytes(broker))));
    let (backoff, mut has_news, mut degraded) = (delays.peers.backoff(health.settings()), false, Vec::new());
    for (handle, directory) in broker.dir_handles().iter().zip(health.directories()) {
        has_news |= apply_hang(handle, directory.is_hung(), health.settings().hang_timeout);
        let report = describe(broker, delays, handle, directory, backoff);
        has_news |= apply_degradation(delays, now, handle, report.as_ref());
        degraded.extend(report);
    }
    let delay = health.recent_delay();
    delays.own = Some(DelayReport { delay_ms: Some(ms(delay)), degraded, verdicts: 0 });
    if health.take_news(delay) || has_news {
        broker.lifecycle.hurry();
    }
}

/// Visits every topic.
fn written_bytes(broker: &Broker) -> u64 {
    let traffic = broker.topics.registry().traffic();
    traffic[Flow::BytesIn] + traffic[Flow::ReplicationBytesIn]
}

/// `None` unless the directory is degraded. The load and the background work are those before its verdict.
fn describe(
    broker: &Broker,
    delays: &Delays,
    handle: &DirHandle,
    directory: &Directory,
    backoff: Duration,
) -> Option<DegradedDirectory> {
    let (evidence, now) = (directory.degraded()?, broker.clock.monotonic());
    let path = handle.dir().path().display().to_string();
    let at_verdict = delays.own_directory(&path).cloned().unwrap_or_else(|| {
        let (since, bytes) = delays.slow_since.unwrap_or_default();
        DegradedDirectory {
            broker: broker.node_id(),
            bytes_per_second: written_bytes(broker).saturating_sub(bytes) / ms(now.saturating_sub(since)).max(1) * 1000,
            background_work: handle.bulk_io.background_work_since(since).map(str::to_owned),
            path,
            ..DegradedDirectory::default()
        }
    });
    Some(DegradedDirectory {
        is_starved: evidence.is_starved,
        delay_ms: ms(evidence.delay),
        peers_delay_ms: ms(evidence.peers_delay),
        rejoins_in_ms: ms(directory.rejoins_in(now, backoff)),
        ..at_verdict
    })
}

/// Returns whether the verdict has changed.
fn apply_degradation(
    delays: &mut Delays,
    now: Duration,
    handle: &DirHandle,
    report: Option<&DegradedDirectory>,
) -> bool {
    if report.is_some() == handle.health.is_degraded() {
        return false;
    }
    let dir = handle.dir().path().display().to_string();
    delays.recovered.retain(|(_, it)| it.path != dir);
    if let Some(report) = report {
        tracing::warn!(
            %dir, delay_ms = report.delay_ms, others_ms = report.peers_delay_ms,
            cause = if report.is_starved { "lack of CPU time" } else { "slow disk" },
            bytes_per_second = report.bytes_per_second, background_work = report.background_work,
            "this log directory alone delays commits (replica.stall.time.max.ms): its replicas leave their ISRs, and its \
             leaders hand over"
        );
    } else {
        let last = delays.own_directory(&dir).cloned();
        delays.recovered.extend(last.map(|it| (now, it)));
        tracing::info!(%dir, "this log directory is no longer degraded: its replicas rejoin their ISRs");
    }
    handle.health.set_degraded(report.is_some());
    true
}

/// Returns whether the verdict has changed. No operation has failed, so the logs are intact when the disk responds again.
fn apply_hang(handle: &DirHandle, is_hung: bool, timeout: Duration) -> bool {
    if handle.health.is_hung() == is_hung {
        return false;
    }
    handle.health.set_hung(is_hung);
    let dir = handle.dir().path().display();
    if is_hung {
        tracing::error!(
            %dir, ?timeout,
            "a disk operation hangs (log.dir.io.timeout.ms): taking the log directory offline until it completes"
        );
    } else if handle.dir().is_online() {
        tracing::info!(%dir, "the disk responds again: the log directory is back online");
    }
    true
}

//! Samples the delay of each log directory and the progress of the metadata, and acts on the verdicts.

use std::sync::Arc;
use std::sync::atomic::Ordering;
use std::time::Duration;

use jackdaw_broker_core::health::detector::{self, Detector, SAMPLE_INTERVAL, Sample};
use jackdaw_broker_core::health::stall::DoubtWatch;
use jackdaw_protocol::delay_report::{DegradedDirectory, DelayReport};
use tokio::sync::watch;

use super::{clients, leaving_replicas};
use crate::broker::Broker;
use crate::partition::Flusher;

/// The least time between two resignations, each of which costs an election. It doubles while their cause lasts.
const RESIGNATION_PAUSE: Duration = Duration::from_secs(10);
const RESIGNATION_TIMEOUT: Duration = Duration::from_secs(1);

struct Directory {
    flusher: Arc<Flusher>,
    detector: Detector,
    /// Clients were disconnected since it became degraded.
    has_disconnected: bool,
}

struct Monitor<'a> {
    broker: &'a Broker,
    directories: Vec<Directory>,
    stall_max: Duration,
    /// The delay of the last heartbeat that was sent early.
    announced: Duration,
    may_resign_at: Duration,
    resignation_pause: Duration,
}

/// Sends whether this broker's metadata is in `doubt`. Never returns.
pub(super) async fn run(broker: &Broker, doubt: watch::Sender<bool>) {
    let (mut monitor, mut metadata) = (Monitor::new(broker), DoubtWatch::default());
    loop {
        if broker.topics.image().brokers.len() < 2 && !monitor.has_degraded() {
            doubt.send_replace(false);
            broker.pause(Duration::from_millis(broker.config().broker_heartbeat_interval_ms)).await;
            continue;
        }
        // At a fixed interval, the wakeups could always fall between two periods in which a CPU limit throttles the process.
        let (began, interval) = (broker.clock.monotonic(), SAMPLE_INTERVAL.mul_f64(rand::random_range(0.75..1.25)));
        tokio::time::sleep(interval).await;
        let now = broker.clock.monotonic();
        monitor.check(now, now.saturating_sub(began + interval)).await;
        let own = broker.topics.progress();
        let is_current = !broker.topics.view().is_unanswered()
            && own.version >= broker.lifecycle.controller_version.load(Ordering::Relaxed);
        let is_in_doubt = metadata.check(now, own, is_current, monitor.has_degraded());
        doubt.send_if_modified(|before| std::mem::replace(before, is_in_doubt) != is_in_doubt);
    }
}

impl<'a> Monitor<'a> {
    fn new(broker: &'a Broker) -> Monitor<'a> {
        let stall_max = Duration::from_millis(broker.config().replica_stall_time_max_ms);
        let detector = Detector::new(stall_max, broker.topics.view().lag_max());
        let directory = |flusher: &Arc<Flusher>| Directory {
            flusher: flusher.clone(),
            detector: detector.clone(),
            has_disconnected: false,
        };
        let directories = broker.flushers().iter().map(directory).collect();
        Monitor {
            broker,
            directories,
            stall_max,
            announced: Duration::ZERO,
            may_resign_at: Duration::ZERO,
            resignation_pause: RESIGNATION_PAUSE,
        }
    }

    fn has_degraded(&self) -> bool {
        self.directories.iter().any(|it| it.detector.degraded().is_some())
    }

    async fn check(&mut self, now: Duration, scheduling: Duration) {
        let (broker, peers) = (self.broker, self.broker.lifecycle.delays.lock().peers);
        // Without the rule there is no verdict, but the other brokers still need this one's delay.
        let peers = peers.filter(|_| broker.topics.view().removes_slow_replicas());
        for Directory { flusher, detector, .. } in &mut self.directories {
            detector.add(now, Sample { disk: flusher.sample_delay(), scheduling }, peers);
        }
        // First, because the controller must not write the change to a disk that hangs.
        self.resign_if_needed(now).await;
        let report = self.report(now);
        let delay = Duration::from_millis(report.delay_ms.unwrap_or(0));
        broker.lifecycle.delays.lock().own = Some(report);
        let mut has_news = detector::is_news(self.announced, delay);
        for directory in &mut self.directories {
            has_news |= directory.apply_verdict(broker);
            // The verdict needs the current delay of the others.
            has_news |= directory.detector.is_slow() && directory.detector.degraded().is_none();
            directory.release_blocked_producers(broker, self.stall_max).await;
        }
        if has_news {
            self.announced = delay;
            broker.lifecycle.hurry();
        }
    }

    async fn resign_if_needed(&mut self, now: Duration) {
        let Some(reason) = self.reason_to_resign() else {
            self.resignation_pause = RESIGNATION_PAUSE;
            return;
        };
        if now >= self.may_resign_at && self.broker.topics.quorum().as_voter().is_some_and(|it| it.resign()) {
            self.may_resign_at = now.saturating_add(self.resignation_pause);
            self.resignation_pause = self.resignation_pause.saturating_mul(2);
            tracing::warn!(reason, "resigning as the active controller");
            // Until then, this node would handle its own next heartbeat, and wait for its disk.
            let mut leadership = self.broker.cluster.leadership();
            let _ = tokio::time::timeout(RESIGNATION_TIMEOUT, leadership.wait_for(|it| !it.ready)).await.map(drop);
        }
    }

    fn reason_to_resign(&self) -> Option<&'static str> {
        if self.directories.iter().any(|it| it.detector.degraded().is_some() && it.detector.is_slow()) {
            return Some("this node is much slower than the others");
        }
        // Partitions then need the fenced broker, which may only lack its link to this node.
        let topics = &self.broker.topics;
        let has_disk_fault = topics.may_miss_logs()
            || topics.has_suspects()
            || self.directories.iter().any(|it| !it.flusher.is_available() || it.flusher.dir().is_full());
        let has_fenced = || topics.image().brokers.iter().any(|(id, it)| *id != self.broker.node_id() && it.fenced);
        (has_disk_fault && has_fenced())
            .then_some("a disk of this node is full, has failed or has lost logs, and another controller may reach the fenced brokers")
    }

    fn report(&self, now: Duration) -> DelayReport {
        let ms = |time: Duration| u64::try_from(time.as_millis()).unwrap_or(u64::MAX);
        let degraded = |Directory { flusher, detector, .. }: &Directory| {
            detector.degraded().map(|evidence| DegradedDirectory {
                broker: self.broker.node_id(),
                path: flusher.dir().path().display().to_string(),
                is_starved: evidence.is_starved,
                delay_ms: ms(evidence.delay),
                peers_delay_ms: ms(evidence.peers_delay),
                rejoins_in_ms: ms(detector.rejoins_in(now)),
            })
        };
        let others = self.directories.iter().map(|it| &it.detector).filter(|it| it.degraded().is_none());
        DelayReport {
            delay_ms: Some(ms(others.map(Detector::delay).max().unwrap_or_default())),
            degraded: self.directories.iter().filter_map(degraded).collect(),
        }
    }
}

impl Directory {
    /// Passes a new verdict to the heartbeats and the fetchers. Returns whether there was one.
    fn apply_verdict(&self, broker: &Broker) -> bool {
        let (verdict, dir) = (self.detector.degraded(), self.flusher.dir().path().display().to_string());
        if verdict.is_some() == self.flusher.is_degraded() {
            return false;
        }
        if let Some(evidence) = verdict {
            tracing::warn!(
                %dir, delay = ?evidence.delay, others = ?evidence.peers_delay,
                cause = if evidence.is_starved { "lack of CPU time" } else { "slow disk" },
                rejoins_after = ?self.detector.rejoins_in(broker.clock.monotonic()),
                "this log directory alone delays commits (replica.stall.time.max.ms): its replicas leave their ISRs, and its \
                 leaders hand over"
            );
        } else {
            tracing::info!(%dir, "this log directory is healthy again: its replicas rejoin their ISRs");
        }
        self.flusher.set_degraded(verdict.is_some());
        true
    }

    /// A connection whose append is blocked cannot learn that its leader was replaced, so it is closed after the handover.
    async fn release_blocked_producers(&mut self, broker: &Broker, stall_max: Duration) {
        let is_blocked = self.flusher.is_degraded() && self.flusher.queue().blocked_appends() >= stall_max;
        if is_blocked && !self.has_disconnected && !leaving_replicas(broker).iter().any(|it| it.is_leader()) {
            self.has_disconnected = true;
            clients::disconnect(broker, "an append is blocked by a disk that hangs").await;
        }
        self.has_disconnected &= self.flusher.is_degraded();
    }
}

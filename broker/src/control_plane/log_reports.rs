//! Reports this broker's logs of partitions without a leader to the active controller, which compares them
//! (`controller::log_election`). While every partition has a leader, it sends nothing.

use std::sync::Arc;
use std::time::Duration;

use jackdaw_broker_core::controller::log_election::{Leaderless, LogEnd, ReplicaState, Report, encode_reports};
use jackdaw_protocol::extensions::fields::{self, Extended};
use jackdaw_protocol::messages::{AlterPartitionRequest, BrokerId};
use tokio::sync::Notify;

use super::call::call_controller;
use crate::broker::Broker;
use crate::topics::{FindError, MissingLogs, Topic};

/// The time between two checks of the logs, and of whether the controller still has their reports.
const INTERVAL: Duration = Duration::from_secs(1);
/// The least time between two checks, however often the metadata changes.
const PAUSE: Duration = Duration::from_millis(20);
const TIMEOUT: Duration = Duration::from_secs(5);
/// ISR changes share the connection, so one request stays small.
const REPORTS_PER_REQUEST: usize = 2_000;

/// Runs until its task is dropped.
pub(crate) async fn run(broker: Arc<Broker>) {
    let published = Arc::new(Notify::new());
    let listener = published.clone();
    let _subscription = broker.topics.subscribe(Arc::new(move |_| listener.notify_one()));
    let mut reporter = Reporter { broker, sent: Leaderless::default(), session: None };
    loop {
        if reporter.round().await {
            let _ = tokio::time::timeout(INTERVAL, published.notified()).await;
        } else {
            published.notified().await;
        }
        tokio::time::sleep(PAUSE).await;
    }
}

struct Reporter {
    broker: Arc<Broker>,
    /// What the controller has accepted.
    sent: Leaderless<Option<ReplicaState>>,
    /// The broker epoch of those reports, and the number with which the controller has accepted them.
    session: Option<(i64, u64)>,
}

impl Reporter {
    /// Sends the reports that the controller lacks. Returns whether this broker has a replica without a leader.
    async fn round(&mut self) -> bool {
        let (registry, broker) = (self.broker.topics.registry(), self.broker.clone());
        self.sent.follow(&registry.image);
        let (node, epoch) = (broker.node_id(), broker.lifecycle.epoch());
        broker.topics.update_verdicts(&registry.image, epoch);
        if self.sent.is_empty() {
            return false;
        }
        let (mut has_replica, mut reports) = (false, Vec::new());
        broker.blocking(|| {
            for (id, sent) in self.sent.iter_mut() {
                let Some(topic) = registry.topic_by_id(id.0) else { continue };
                let partition = topic.image.partitions.get(id.1 as usize);
                let Some(partition) = partition.filter(|it| it.replicas.contains(&node)) else { continue };
                has_replica = true;
                if let Some(state) = state_of(topic, id.1, broker.topics.missing_logs()).filter(|it| Some(*it) != *sent)
                {
                    reports.push(Report { partition: id, leader_epoch: partition.leader_epoch, state });
                }
            }
        });
        // The registration can change which logs are hosted, so it has to be published first.
        if has_replica && registry.image.broker_of_epoch(node, epoch).is_some() {
            // Without reports, the request still shows whether another controller is active.
            for batch in reports.chunks(REPORTS_PER_REQUEST).chain(reports.is_empty().then_some(&[][..])) {
                if !self.send(epoch, batch).await {
                    break;
                }
            }
        }
        has_replica
    }

    /// Returns whether the controller has accepted the reports. One of an earlier release ignores them.
    async fn send(&mut self, epoch: i64, reports: &[Report]) -> bool {
        let request = AlterPartitionRequest::default()
            .with_broker_id(BrokerId(self.broker.node_id()))
            .with_broker_epoch(epoch)
            .with_field(fields::LOG_REPORTS, encode_reports(reports));
        let response = call_controller(&self.broker, &request, TIMEOUT).await;
        let Some(term) = response.ok().and_then(|it| it.field(fields::LOG_REPORTS_TERM)) else { return false };
        let session = Some((epoch, term));
        if self.session != session {
            self.session = session;
            self.sent.iter_mut().for_each(|(_, sent)| *sent = None);
        }
        for report in reports {
            if let Some(sent) = self.sent.in_epoch(report.partition, report.leader_epoch) {
                *sent = Some(report.state);
            }
        }
        true
    }
}

/// The state of this broker's log; none while it is unknown, because the log is being created or synced, or a write holds its lock.
fn state_of(topic: &Topic, index: i32, missing: &MissingLogs) -> Option<ReplicaState> {
    let partition = match topic.partition(index) {
        Ok(partition) if partition.dir_handle().dir().is_online() => partition,
        Ok(_) | Err(FindError::Offline) => return Some(ReplicaState::Offline),
        Err(_) => return None,
    };
    let log = partition.log();
    if !log.is_unlocked_within(Duration::ZERO) {
        return None;
    }
    let end_offset = log.log_end_offset();
    // If it led with unsynced records, a crash would lose them, and the replicas that have them would truncate.
    if log.quarantine().is_none() && log.durable_offset() < end_offset {
        partition.ask_for_sync();
        return None;
    }
    // Not the latest epoch, in which nothing may have been written.
    let end = LogEnd { last_epoch: log.epoch_at(end_offset - 1).filter(|epoch| *epoch >= 0), end_offset };
    Some(match log.quarantine() {
        Some(_) => ReplicaState::Corrupt(end),
        None if end_offset == 0 && missing.contains((topic.id(), index)) => ReplicaState::Recreated,
        None if missing.may_be_outdated((topic.id(), index)) => ReplicaState::Outdated(end),
        None => ReplicaState::Intact(end),
    })
}

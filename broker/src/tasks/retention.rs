//! Retention: every `log.retention.check.interval.ms`, deletes the segments that are past their policy, and reports the
//! groups that lose unconsumed records.
//!
//! `storage` schedules the checks: a log with nothing due or nearly due (80 % of its retention) is skipped until that
//! time, unless it changes. Committed offsets are fetched only for logs with something due or nearly due. Groups in
//! `retention.hold.groups` hold segments back; all other groups are reported in a warning and in the metrics, before
//! and after the deletion.
//!
//! Only the leader applies `retention.ms` and `retention.bytes`, and never to an internal topic. A follower's clock or default
//! may be wrong, and its log start offset would spread to all replicas once it leads. So a follower adopts the leader's log start
//! offset (`replication/round.rs`), and here it deletes only the segments below that.
//!
//! - `round`: the warnings and metrics of one round.
//! - `safeguards`: suspends a deletion that the other brokers would not make, and sets aside what a shortened retention deletes.
//! - `tiering/tasks/retention.rs`: retention over both tiers. Here, a tiered partition only loses local copies.
//! - `remote_offsets`: committed offsets from other coordinators.
//! - `share/retention.rs`: the start offsets of share groups, which count as their committed offsets.
//! - `unread_loss`: the records that each group loses.

pub(crate) mod remote_offsets;
pub(crate) mod round;
pub(crate) mod safeguards;
pub(crate) mod unread_loss;

use std::sync::Arc;
use std::time::Duration;

use jackdaw_broker_core::TopicPartition;
use jackdaw_broker_core::budget::LogThrottle;
use jackdaw_broker_core::config::TopicConfig;
use jackdaw_broker_core::config::remote::HOLD_NOT_STARTED;
use jackdaw_broker_core::limits;
use jackdaw_broker_core::metadata::names::is_internal;
use jackdaw_broker_core::retention::Policy;
use jackdaw_broker_core::retention::agreement::{Objection, OtherBrokers, Verdict};
use jackdaw_storage::{Dropped, Hold, Log, Outlook, Reason, Retained, StorageError};
use parking_lot::Mutex;

use super::disk_round;
use crate::broker::Broker;
use crate::coordinator::CommittedOffset;
use crate::partition::Partition;
use crate::tiering::tasks::retention as tiered;
use crate::topics::log_dirs::in_parallel;
use round::{Gauges, Round, committed_offsets, hold, next_local_record};
use unread_loss::{Warned, positions_in, skip_markers};

/// The gauges of the last local and the last tiered round.
#[derive(Default)]
struct Latest {
    local: Gauges,
    tiered: Gauges,
}

impl Latest {
    fn publish(&self, broker: &Broker) {
        let Latest { local, tiered } = self;
        let at_risk = [&local.at_risk[..], &tiered.at_risk[..]].concat();
        broker.metrics.retention_round(at_risk, [&local.held[..], &tiered.held[..]].concat());
    }
}

/// Runs until its task is dropped.
pub(crate) async fn run(broker: Arc<Broker>) {
    let interval = Duration::from_millis(broker.config().log_retention_check_interval_ms);
    // The first round waits for groups to be loaded, and for clients to commit what they have read.
    tokio::time::sleep(interval.min(limits::FIRST_RETENTION_CHECK)).await;
    let latest = Mutex::default();
    tokio::join!(run_local(&broker, interval, &latest), run_tiered(&broker, interval, &latest));
}

async fn run_local(broker: &Arc<Broker>, interval: Duration, latest: &Mutex<Latest>) {
    let mut warned = Warned::default();
    loop {
        let on_thread = broker.clone();
        let round = disk_round::run(broker.dir_handles(), move || {
            let gauges = Round::new(&on_thread, &mut warned).run();
            (gauges, warned)
        });
        // The warnings of an unfinished round are given again.
        let gauges;
        (gauges, warned) = round.await.unwrap_or_default();
        if let Some(gauges) = gauges {
            let mut latest = latest.lock();
            latest.local = gauges;
            latest.publish(broker);
        }
        if broker.bucket_reader.is_none() {
            warn_of_missing_store(broker);
        }
        tokio::time::sleep(interval).await;
    }
}

/// Only the controller's settings are checked when a topic is tiered.
fn warn_of_missing_store(broker: &Broker) {
    static LOG: LogThrottle = LogThrottle::new();
    let registry = broker.topics.registry();
    let topics = registry.image.tiered.topics().filter_map(|id| registry.topic_by_id(id));
    let mut replicas = topics.filter_map(|topic| topic.partitions().next());
    if let Some(partition) = replicas.find(|partition| partition.with_config(|config| config.remote.enabled))
        && LOG.is_due(broker.clock.coarse_ms())
    {
        tracing::error!(
            topic = %partition.topic(),
            "this broker hosts a tiered topic, but cannot upload, read or expire its records in the object store: set \
             remote.log.storage.url, and restart the broker"
        );
    }
}

async fn run_tiered(broker: &Arc<Broker>, interval: Duration, latest: &Mutex<Latest>) {
    let Some(tiering) = broker.tiering.as_ref() else { return };
    let (mut warned, mut idle) = (Warned::default(), tiered::Idle::default());
    loop {
        let mut round = Round::new(broker, &mut warned);
        if tiered::run(&mut round, tiering, &mut idle).await {
            let mut latest = latest.lock();
            latest.tiered = round.finish();
            latest.publish(broker);
        }
        tokio::time::sleep(interval).await;
    }
}

/// Whether this replica deletes records by their age and size. The coordinators need the old records of the internal topics,
/// whatever settings an earlier release or an import has stored for them.
fn applies_retention(partition: &Partition) -> bool {
    partition.is_leader() && !is_internal(partition.topic())
}

/// The outcome of retention in one log.
struct Enforced {
    start_before: i64,
    /// The offsets of the groups, after the markers that follow them.
    committed: Vec<CommittedOffset>,
    retained: Result<Retained, StorageError>,
    /// Why the leader has suspended a deletion, if it has.
    objection: Option<Objection>,
}

impl Round<'_> {
    /// Enforces the retention of local segments. Returns none if the groups are not loaded yet. Blocks.
    fn run(mut self) -> Option<Gauges> {
        let dirs: Vec<_> = self.broker.dir_handles().iter().filter(|handle| handle.is_available()).collect();
        // The scan may read from the disk, and deleting segments waits for syncs, so each directory gets a thread.
        let mut found = in_parallel(&dirs, |handle| self.look(&handle.dir().retention_candidates(self.now_ms)));
        found.retain(|of_dir| !of_dir.is_empty());
        // A replica that becomes the leader after this check finds no offsets, so its hold keeps everything for this round.
        let partitions = found.iter().flatten().map(|(partition, _)| partition);
        let partitions: Vec<_> = partitions.filter(|it| applies_retention(it)).cloned().collect();
        let is_due = found.iter().flatten().any(|(it, outlook)| outlook.is_due && applies_retention(it));
        let (committed, others) = tokio::runtime::Handle::current().block_on(async {
            tokio::join!(
                committed_offsets(self.broker, &partitions),
                safeguards::other_brokers(self.broker, self.now_ms, is_due)
            )
        });
        let committed = committed?;
        let others = is_due.then_some(&others);
        let committed_of = |it: &Partition| {
            committed.get(&TopicPartition::new(it.topic().clone(), it.index())).map_or(&[][..], Vec::as_slice)
        };
        let outcomes = in_parallel(&found, |of_dir| {
            Vec::from_iter(of_dir.iter().map(|(it, outlook)| self.enforce(it, *outlook, committed_of(it), others)))
        });
        for ((partition, outlook), outcome) in found.iter().flatten().zip(outcomes.into_iter().flatten()) {
            self.report(partition, *outlook, outcome);
        }
        Some(self.finish())
    }

    /// The untiered partitions among a directory's candidates. Enforces the local retention of the others.
    fn look(&self, candidates: &[(Arc<Log>, Result<Outlook, StorageError>)]) -> Vec<(Arc<Partition>, Outlook)> {
        let mut found = Vec::new();
        let registry = self.broker.topics.registry();
        let held_until_ms = self.broker.config().log_deletion_hold_until_ms;
        for (log, outlook) in candidates {
            let hosted = registry.topic(log.topic()).and_then(|topic| topic.partition(log.partition()).ok());
            let Some(partition) = hosted.filter(|hosted| Arc::ptr_eq(&hosted.log(), log)) else { continue };
            safeguards::note_check(self.broker, partition, self.now_ms);
            match outlook {
                Ok(_) if log.tiering().is_some() => self.enforce_local(partition),
                Ok(_) if self.now_ms < held_until_ms => {}
                Ok(_) if held_until_ms == HOLD_NOT_STARTED && partition.tier().has_backup() => {}
                Ok(outlook) => found.push((partition.clone(), *outlook)),
                Err(error) => self.failed(partition, error),
            }
        }
        found
    }

    /// Applies the local retention of a tiered partition. Its records stay readable, so no group loses or holds any.
    fn enforce_local(&self, partition: &Arc<Partition>) {
        let log = partition.log();
        // By default the local limits follow the total ones, so a mistyped retention reaches the local segments first.
        let config = partition.topic_config();
        let set_aside = || match applies_retention(partition) {
            true => {
                let end = log.expired_end(&config.shared_log(), self.now_ms, Hold::NONE)?;
                safeguards::set_aside(self.broker, partition, &config, end, self.now_ms)
            }
            false => Ok(()),
        };
        let dropped = match set_aside().and_then(|()| log.retain(self.now_ms, Hold::NONE)) {
            Ok(retained) => retained.dropped,
            Err(_) if log.is_deleted() || !self.is_online(partition) => return,
            Err(error) => return self.failed(partition, &error),
        };
        // Tiering may have been disabled meanwhile.
        partition.tiered_replica().check_log_start(self.broker.topics.view());
        if dropped.is_empty() {
            return;
        }
        for segment in &dropped {
            self.broker.metrics.segment_deleted(segment.reason, segment.bytes);
        }
        tracing::info!(
            topic = %partition.topic(), partition = partition.index(), segments = dropped.len(),
            local_start = log.local_start_offset(), "local retention deleted tiered segments"
        );
    }

    fn failed(&self, partition: &Partition, error: &StorageError) {
        let (topic, partition) = (partition.topic(), partition.index());
        tracing::warn!(%topic, partition, %error, "cannot enforce retention");
    }

    /// Without `others`, it deletes only the segments below the log start offset.
    fn enforce(
        &self,
        partition: &Arc<Partition>,
        outlook: Outlook,
        committed: &[CommittedOffset],
        others: Option<&OtherBrokers>,
    ) -> Enforced {
        let log = partition.log();
        let config = partition.topic_config();
        let start_before = log.log_start_offset();
        let positions = positions_in(committed, start_before..outlook.near_until).into_iter();
        let next_records = positions.filter_map(|offset| Some((offset, next_local_record(partition, offset)?)));
        let committed = skip_markers(committed, start_before, &next_records.collect());
        let hold = hold(&config, &committed, start_before);
        let verdict = match others.filter(|_| outlook.is_due && applies_retention(partition)) {
            Some(others) => self.prepare_deletion(partition, &config, hold, others),
            None => Ok(Verdict { end: i64::MIN, objection: None }),
        };
        let objection = verdict.as_ref().ok().and_then(|verdict| verdict.objection);
        let retained = verdict.and_then(|verdict| log.retain_below(verdict.end, self.now_ms, hold));
        if log.log_start_offset() != start_before {
            // Also after an error, which may follow the move of the log start offset.
            partition.wake_fetches();
            partition.notify_fetcher();
        }
        Enforced { start_before, committed, retained, objection }
    }

    /// Decides how far the leader deletes its log, and sets aside what a shortened retention has made expire.
    fn prepare_deletion(
        &self,
        partition: &Partition,
        config: &TopicConfig,
        hold: Hold,
        others: &OtherBrokers,
    ) -> Result<Verdict, StorageError> {
        let log = partition.log();
        let end = log.expired_end(&config.shared_log(), self.now_ms, hold)?;
        let expired_end = |policy: Policy, now_ms| log.expired_end(&policy.log_config(), now_ms, Hold::NONE);
        let verdict = others.judge(config, end, self.now_ms, expired_end)?;
        safeguards::set_aside(self.broker, partition, config, verdict.end, self.now_ms)?;
        Ok(verdict)
    }

    fn report(&mut self, partition: &Arc<Partition>, outlook: Outlook, enforced: Enforced) {
        let log = partition.log();
        let Enforced { start_before, committed, retained, objection } = enforced;
        match retained {
            Ok(retained) => {
                self.dropped(partition, &retained.dropped, start_before, &committed);
                if applies_retention(partition) {
                    self.note_held(partition, retained.held_bytes);
                }
            }
            // The directory told it once, when it went offline.
            Err(_) if log.is_deleted() || !self.is_online(partition) => return,
            Err(error) => self.failed(partition, &error),
        }
        if let Some(objection) = objection {
            self.note_suspended(partition, objection);
        } else if applies_retention(partition) {
            self.warn_ahead(partition, outlook, log.log_start_offset(), &committed);
        }
    }

    fn is_online(&self, partition: &Partition) -> bool {
        let dirs = self.broker.topics.dirs().iter();
        let mut dir = dirs.filter(|handle| partition.log().path().starts_with(handle.dir().path()));
        dir.next().is_none_or(|handle| handle.dir().is_online())
    }

    fn dropped(
        &mut self,
        partition: &Partition,
        dropped: &[Dropped],
        start_before: i64,
        committed: &[CommittedOffset],
    ) {
        let (Some(first), Some(last)) = (dropped.first(), dropped.last()) else { return };
        for segment in dropped {
            self.broker.metrics.segment_deleted(segment.reason, segment.bytes);
        }
        tracing::info!(
            topic = %partition.topic(), partition = partition.index(), segments = dropped.len(),
            from = first.base_offset, until = last.end_offset,
            bytes = dropped.iter().map(|segment| u64::from(segment.bytes)).sum::<u64>(),
            reason = ?last.reason, "retention deleted segments"
        );
        // The client that moved the log start had given up the records below it.
        let taken = dropped.iter().filter(|segment| segment.reason != Reason::LogStart);
        let Some(until) = taken.map(|segment| segment.end_offset).max() else { return };
        self.report_lost(partition, start_before..until, committed);
    }
}

#[cfg(test)]
mod tests;

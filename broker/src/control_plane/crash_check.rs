//! After an unclean shutdown, compares the eligible replicas of this broker with the other replicas.
//!
//! Startup cannot see every loss: a snapshot of a running broker, or a disk that dropped synced writes, leaves a consistent log. The
//! controller knows of most such directories (`rollbacks`). For the writes of the last seconds, only other replicas are evidence. A
//! replica that ends below another one's high watermark has lost committed records, and is reported as suspect (`high_watermarks`).
//! A high watermark can be outdated, so a replica whose log is continued by another one also yields to it (`longer_logs`).
//!
//! By default, only running replicas are compared, and a replica without evidence of a loss stays eligible. With a positive
//! `crash.leader.election.wait.ms`, it also waits for an eligible replica that is down. A replica outside the ISR and the ELR proves
//! less than that one: it may have stopped when the snapshot was taken. Its evidence therefore counts only after the wait, and only if
//! all may have lost power together. It never counts if a replica has shown that this broker lost committed records.
//!
//! The check runs after the listeners are open and before the broker is unfenced, so brokers that start together can respond to
//! each other. A broker that is down delays startup only briefly; the partitions that need it wait longer (`suspensions`).

mod high_watermarks;
mod longer_logs;
mod rollbacks;
mod stored_suspensions;
pub(crate) mod suspensions;

use std::collections::{BTreeMap, BTreeSet};
use std::sync::Arc;
use std::sync::atomic::Ordering;
use std::time::Duration;

use futures_util::future::join_all;
use jackdaw_broker_core::controller::election_defaults;
use jackdaw_broker_core::controller::log_election::PartitionId;
use jackdaw_broker_core::controller::registration::successors::{Successor, Suspension, awaited_by, may_have_more};
use jackdaw_broker_core::controller::registration::suspects::{REPORTED_AT_ONCE, is_counted_on};
use jackdaw_broker_core::metadata::election::{least, rules};
use jackdaw_broker_core::metadata::image::{Image, PartitionImage};
use jackdaw_broker_core::metadata::losses;
use jackdaw_broker_core::metadata::record::ElectionDefaults;
use jackdaw_protocol::extensions::{SUCCESSORS_TAG, SUSPECTS_TAG, write_partition_values, write_partitions};
use jackdaw_storage::Log;

use super::join;
use super::lifecycle::register_with;
use crate::broker::Broker;
use crate::cluster::state::Refused;

use high_watermarks::Findings;
pub(crate) use high_watermarks::committed_ends;
pub(crate) use longer_logs::longer_logs;
use longer_logs::{Comparison, Relation};

/// How long a fenced broker that does not respond delays startup.
const TIMEOUT: Duration = Duration::from_secs(2);
/// The same for one that the controller considers alive, if this broker waits for absent replicas.
const ACTIVE_TIMEOUT: Duration = Duration::from_secs(10);
const WARNING_INTERVAL: Duration = Duration::from_secs(30);
const POLL_INTERVAL: Duration = Duration::from_millis(20);
/// The longest time between two comparisons of a pending log.
const MAX_PAUSE: Duration = Duration::from_millis(500);
/// Syncs and other comparisons hold the append lock briefly.
const LOCK_TIMEOUT: Duration = Duration::from_millis(20);
const UNKNOWN: i64 = -1;
/// In place of the leader epoch of a log that is locked or not open yet. An earlier release treats it like [`UNKNOWN`].
const PENDING: i64 = -2;

/// Whether a broker that registers with `previous_epoch` must run the check before it is unfenced.
pub(super) fn is_needed(image: &Image, node: i32, previous_epoch: i64) -> bool {
    previous_epoch < 0 && image.topics().any(|topic| topic.partitions.iter().any(|it| is_counted_on(it, node)))
}

/// The replicas that had a longer log in an earlier round of the check, by partition and broker.
type EarlierSuccessors = BTreeSet<(PartitionId, i32)>;

/// The result of the check for one replica.
enum Verdict {
    /// Another replica confirms it, or no eligible one is left to wait for.
    Trusted,
    /// It lacks committed records, or may lack some that only an absent replica outside the ELR has.
    Incomplete,
    /// It may lack some, which this replica has.
    Succeeded(Successor),
    /// It may lack some, which an eligible replica that is down would have.
    Unconfirmed,
}

/// Runs the check if it is needed, and reports the results to the controller. Precedes the first heartbeat.
///
/// # Errors
/// The controller rejects the broker's registration.
pub(crate) async fn run(broker: &Arc<Broker>) -> Result<(), Refused> {
    stored_suspensions::load(broker).await;
    let rolled_back = rollbacks::find(broker);
    for report in Vec::from_iter(rolled_back.iter().copied()).chunks(REPORTED_AT_ONCE) {
        register_with(broker, SUSPECTS_TAG, write_partitions(report)).await?;
    }
    let previous_epoch = broker.flushers().iter().map(|flusher| flusher.dir().previous_broker_epoch()).min();
    if !is_needed(&broker.topics.image(), broker.node_id(), previous_epoch.unwrap_or(-1)) {
        stored_suspensions::store(broker);
        return Ok(());
    }
    let has_crashed = has_crashed(broker);
    let mut eligible = eligible_replicas(broker).await;
    eligible.retain(|id| !rolled_back.contains(id));
    let mut earlier = EarlierSuccessors::new();
    loop {
        let before = broker.topics.image();
        let successors = compare_and_report(broker, &eligible, has_crashed, &earlier).await?;
        earlier.extend(successors.iter().map(|it| (it.partition, it.broker)));
        if !eligible.is_empty() {
            // The controller ignores an outdated report without an error, so only the metadata shows the result.
            let after = current_metadata(broker).await?;
            eligible = outdated_verdicts([&before, &after], broker.node_id(), &eligible, &successors);
        }
        if eligible.is_empty() {
            return Ok(());
        }
        tracing::info!(partitions = eligible.len(), "other replicas have changed; comparing these logs again");
        for id in &eligible {
            broker.lifecycle.suspensions.lock().remove(id);
        }
        tokio::time::sleep(POLL_INTERVAL).await;
    }
}

/// Returns the successors that it has reported.
async fn compare_and_report(
    broker: &Arc<Broker>,
    eligible: &[PartitionId],
    has_crashed: bool,
    earlier: &EarlierSuccessors,
) -> Result<Vec<Successor>, Refused> {
    let is_wait_over = !has_crashed || suspensions::wait(broker) < POLL_INTERVAL;
    let verdicts = verdicts(broker, eligible, is_wait_over, earlier).await;
    let (image, mut incomplete, mut successors, mut unconfirmed) =
        (broker.topics.image(), Vec::new(), Vec::new(), Vec::new());
    for (id, verdict) in verdicts {
        match verdict {
            Verdict::Trusted => {}
            Verdict::Unconfirmed if !has_crashed => {}
            Verdict::Incomplete => incomplete.push(id),
            Verdict::Succeeded(it) => successors.push(it),
            Verdict::Unconfirmed => unconfirmed.extend(
                locate(broker, &image, id)
                    .and_then(|(it, rules)| Some((id, Suspension::new(it, broker.node_id(), rules)?))),
            ),
        }
    }
    // First, so that no file has a replica that the controller knows as incomplete, or lacks one that it knows as suspended.
    broker.lifecycle.suspensions.lock().extend(unconfirmed.iter().copied());
    stored_suspensions::store(broker);
    broker.lifecycle.suspect_logs.lock().extend(&incomplete);
    for report in incomplete.chunks(REPORTED_AT_ONCE) {
        register_with(broker, SUSPECTS_TAG, write_partitions(report)).await?;
    }
    for report in successors.chunks(REPORTED_AT_ONCE) {
        let entries = report.iter().map(|it| (it.partition, [i64::from(it.broker), it.broker_epoch]));
        register_with(broker, SUCCESSORS_TAG, write_partition_values(entries)).await?;
    }
    suspensions::suspend(broker, &unconfirmed).await?;
    Ok(successors)
}

/// The `compared` partitions in which `node` may be eligible only because another replica has changed during the check: its
/// successor has restarted or was removed, or a replica is no longer awaited, such as one that has returned as suspect.
/// Other restarts do not count, so a broker that keeps crashing does not block this one's startup.
fn outdated_verdicts(
    [before, after]: [&Image; 2],
    node: i32,
    compared: &[PartitionId],
    successors: &[Successor],
) -> Vec<PartitionId> {
    let is_current = |it: &Successor| {
        after.broker_of_epoch(it.broker, it.broker_epoch).is_some()
            && partition_image(after, it.partition).is_some_and(|partition| partition.replicas.contains(&it.broker))
    };
    let not_transferred: BTreeSet<_> = successors.iter().filter(|it| !is_current(it)).map(|it| it.partition).collect();
    let awaited = |image: &Image, id: PartitionId| -> BTreeSet<i32> {
        partition_image(image, id).into_iter().flat_map(|it| awaited_by(it, node)).collect()
    };
    let is_outdated = |id| not_transferred.contains(&id) || !awaited(before, id).is_subset(&awaited(after, id));
    compared.iter().copied().filter(|id| is_eligible(after, *id, node) && is_outdated(*id)).collect()
}

/// The metadata with everything that the controller has committed so far.
async fn current_metadata(broker: &Arc<Broker>) -> Result<Arc<Image>, Refused> {
    join::catch_up(broker).await;
    let quorum = broker.topics.quorum();
    quorum.check_running().map_err(|error| Refused { reason: error.to_string() })?;
    let version = quorum.catalog().image().version;
    wait_for_metadata(broker, version).await;
    Ok(broker.topics.image())
}

/// Whether a directory lacks the mark of a clean shutdown, other than one that was added since.
fn has_crashed(broker: &Broker) -> bool {
    let dirs = || broker.flushers().iter().map(|it| it.dir()).filter(|dir| !dir.is_fresh());
    let has_clean_dir = dirs().any(|dir| dir.previous_broker_epoch() >= 0);
    // After a failed startup, an added directory is no longer fresh, but still has no logs. One that has lost all its logs looks the
    // same; the checks for missing and outdated logs cover it, as they do a replaced disk.
    dirs().any(|dir| dir.previous_broker_epoch() < 0 && !(has_clean_dir && dir.logs().is_empty()))
}

/// Waits until this broker's metadata has its current registration.
async fn wait_for_registration(broker: &Broker) {
    wait_for_metadata(broker, broker.lifecycle.epoch().try_into().unwrap_or(0)).await;
}

async fn wait_for_metadata(broker: &Broker, awaited_version: u64) {
    let mut warn_at = broker.clock.monotonic() + TIMEOUT;
    while broker.topics.image().version < awaited_version {
        if broker.clock.monotonic() >= warn_at {
            warn_at = broker.clock.monotonic() + WARNING_INTERVAL;
            let version = broker.topics.image().version;
            tracing::warn!(
                version,
                awaited_version,
                "startup waits for the metadata with this broker's registration; check its connection to the controllers"
            );
        }
        tokio::time::sleep(POLL_INTERVAL).await;
    }
}

async fn eligible_replicas(broker: &Broker) -> Vec<PartitionId> {
    // The registration ends the eligibility of most replicas, and moves the others to the ELR, which alone they can leave to wait.
    wait_for_registration(broker).await;
    let (node, image, mut eligible) = (broker.node_id(), broker.topics.image(), Vec::new());
    for topic in image.topics() {
        let counted = (0..).zip(&topic.partitions).filter(|(_, it)| is_counted_on(it, node));
        eligible.extend(counted.map(|(index, _)| (topic.id, index)));
    }
    eligible
}

/// Compares these replicas with all others. One whose log cannot be compared gets no verdict.
async fn verdicts(
    broker: &Broker,
    partitions: &[PartitionId],
    is_wait_over: bool,
    earlier: &EarlierSuccessors,
) -> Vec<(PartitionId, Verdict)> {
    let (image, mut by_broker) = (broker.topics.image(), BTreeMap::<i32, Vec<PartitionId>>::new());
    for id in partitions {
        let Some(partition) = partition_image(&image, *id) else { continue };
        for other in partition.replicas.iter().filter(|replica| **replica != broker.node_id()) {
            by_broker.entry(*other).or_default().push(*id);
        }
    }
    let mut requests = Vec::new();
    for (other, partitions) in &by_broker {
        requests.extend(partitions.chunks(REPORTED_AT_ONCE).map(|partitions| evidence(broker, *other, partitions)));
    }
    let (mut incomplete, mut compared) = (BTreeSet::new(), BTreeMap::<PartitionId, Vec<Comparison>>::new());
    for evidence in join_all(requests).await {
        incomplete.extend(evidence.incomplete);
        for comparison in evidence.comparisons {
            compared.entry(comparison.replica.partition).or_default().push(comparison);
        }
    }
    let has_loss = !incomplete.is_empty();
    let had_loss = broker.lifecycle.has_lost_records.fetch_or(has_loss, Ordering::Relaxed);
    let (image, trusts_ineligible) = (broker.topics.image(), is_wait_over && !has_loss && !had_loss);
    let waits = waits_for_absent_replicas(broker);
    let verdict_of = |&id: &PartitionId| {
        let others = compared.remove(&id).unwrap_or_default();
        let located = locate(broker, &image, id).filter(|_| longer_logs::is_comparable(broker, id));
        let judged = located.map(|(it, rules)| {
            let stands_in = |other: &Comparison| trusts_ineligible && may_have_lost_power_too(&image, it, other);
            let was_longer = |replica| earlier.contains(&(id, replica));
            let waits = waits && !rules.unclean;
            match verdict(it, rules.min_insync_replicas, waits, broker.node_id(), &others, stands_in) {
                Verdict::Trusted | Verdict::Succeeded(_) if waits && lacks_longer_log(it, &others, was_longer) => {
                    tracing::warn!(
                        topic = image.topic_by_id(id.0).map(|it| &*it.name),
                        partition = id.1,
                        "this log may lack records: the replica with a longer log has stopped; start all replicas"
                    );
                    Verdict::Incomplete
                }
                verdict => verdict,
            }
        });
        let best = others.iter().max_by_key(|it| (it.last_epoch, it.end)).map(|it| it.replica);
        match judged {
            // The controller elects no log by itself after the last eligible replica is suspended.
            Some(Verdict::Succeeded(it)) if Some(it) == best && !is_eligible(&image, id, broker.node_id()) => {
                Some((id, Verdict::Succeeded(it)))
            }
            _ if incomplete.contains(&id) => Some((id, Verdict::Incomplete)),
            judged => Some((id, judged?)),
        }
    };
    partitions.iter().filter_map(verdict_of).collect()
}

/// Whether a replica whose log `was_longer` can no longer be compared, and no eligible one has responded in its place.
fn lacks_longer_log(partition: &PartitionImage, others: &[Comparison], was_longer: impl Fn(i32) -> bool) -> bool {
    let has_log = |it: &&Comparison| !it.lacks_disk && !matches!(it.relation, Relation::Offline | Relation::Unknown);
    let compared = || others.iter().filter(has_log);
    partition.replicas.iter().any(|replica| was_longer(*replica) && compared().all(|it| it.replica.broker != *replica))
        && !compared().any(|it| it.is_suspended || is_counted_on(partition, it.replica.broker))
}

/// What one other broker has shown.
struct Evidence {
    /// The partitions of which it has committed records that this broker lacks.
    incomplete: Vec<PartitionId>,
    comparisons: Vec<Comparison>,
}

/// Compares these replicas with those of broker `other`. Retries the pending ones, which count as offline after the timeout.
async fn evidence(broker: &Broker, other: i32, partitions: &[PartitionId]) -> Evidence {
    let (began, mut remaining, mut pause) = (broker.clock.monotonic(), partitions.to_vec(), POLL_INTERVAL);
    let (mut findings, mut comparisons) = (Findings::default(), BTreeMap::new());
    while high_watermarks::compare(broker, other, &remaining, &mut findings).await.is_some() {
        let compared = longer_logs::comparisons(broker, other, &remaining, &findings.pending).await;
        let retries = broker.clock.monotonic() < began + timeout_for(broker, other);
        if let Some(compared) = compared {
            remaining = compared.iter().filter(|it| it.is_pending).map(|it| it.replica.partition).collect();
            compared.into_iter().for_each(|it| merge_comparison(&mut comparisons, it, retries));
        }
        if remaining.is_empty() || !retries {
            break;
        }
        tokio::time::sleep(pause).await;
        pause = MAX_PAUSE.min(pause * 2);
    }
    let longer = comparisons.values().filter(|it| it.relation == Relation::Continues).count();
    if longer > 0 {
        tracing::info!(other_broker = other, partitions = longer, "another broker has longer logs");
    }
    let incomplete = findings.into_incomplete(&broker.topics.image(), other);
    Evidence { incomplete, comparisons: comparisons.into_values().collect() }
}

/// Adds the result of one attempt. A longer log remains evidence if its broker stops, or cannot read it, before the retry.
fn merge_comparison(known: &mut BTreeMap<PartitionId, Comparison>, new: Comparison, retries: bool) {
    let id = new.replica.partition;
    if !matches!(new.relation, Relation::Offline | Relation::Unknown) {
        known.insert(id, new);
    } else if !(retries && new.is_pending) {
        known.entry(id).or_insert(new);
    }
}

fn waits_for_absent_replicas(broker: &Broker) -> bool {
    !suspensions::wait(broker).is_zero()
}

fn timeout_for(broker: &Broker, other: i32) -> Duration {
    if waits_for_absent_replicas(broker) && broker.topics.image().is_active(other) { ACTIVE_TIMEOUT } else { TIMEOUT }
}

/// Whether `other` may have left the ISR in a power failure of all replicas, after which nothing was committed. Otherwise the
/// partition has continued without it, and only an eligible replica knows how far.
fn may_have_lost_power_too(image: &Image, partition: &PartitionImage, other: &Comparison) -> bool {
    let has_shut_down = |replica: &i32| {
        image.brokers.get(replica).is_some_and(|it| it.in_controlled_shutdown) && !losses::has_crashed(image, *replica)
    };
    losses::has_crashed(image, other.replica.broker) && !other.lacks_disk && !partition.elr().iter().any(has_shut_down)
}

/// Judges the replica of `node` by the `others` that have responded. If it `waits` for an eligible replica that is down,
/// `stands_in` selects those that are not eligible, but count in its place.
fn verdict(
    partition: &PartitionImage,
    min_insync_replicas: i32,
    waits: bool,
    node: i32,
    others: &[Comparison],
    stands_in: impl Fn(&Comparison) -> bool,
) -> Verdict {
    let is_suspended = !is_counted_on(partition, node);
    let response_of = |replica: i32| others.iter().find(|it| it.replica.broker == replica);
    let is_leader_offline = response_of(partition.leader).is_some_and(|it| it.end == UNKNOWN);
    if is_suspended && partition.leader != PartitionImage::NO_LEADER && !is_leader_offline {
        return Verdict::Unconfirmed; // it joins the ISR as a follower instead
    }
    // A replica without its log has not returned: its disk may only need to be mounted.
    let is_absent = |replica: i32| {
        response_of(replica).is_none_or(|it| {
            let is_withheld = is_suspended && it.end == UNKNOWN && is_counted_on(partition, replica);
            // It has responded before it knew that it is eligible.
            let is_outdated =
                matches!(it.relation, Relation::Replaces | Relation::Skipped) && is_counted_on(partition, replica);
            it.lacks_disk || it.relation == Relation::Offline || is_withheld || is_outdated
        })
    };
    let awaits_one = waits && awaited_by(partition, node).any(is_absent);
    let was_eligible = |it: &Comparison| it.is_suspended || is_counted_on(partition, it.replica.broker);
    let is_evidence = |it: &&Comparison| !awaits_one || was_eligible(it) || stands_in(it);
    // A committed tail would be on a second replica. An empty log may have replaced that one.
    let is_tail_uncommitted = min_insync_replicas > 1
        && others.len() + 1 == partition.replicas.len()
        && others
            .iter()
            .all(|it| it.end > 0 && matches!(it.relation, Relation::Replaces | Relation::Behind | Relation::Level));
    let can_succeed = |it: &&Comparison| {
        it.relation == Relation::Continues || (it.relation == Relation::Replaces && is_tail_uncommitted)
    };
    // An eligible one comes first, because a later epoch alone does not show that a log has every committed record.
    let rank = |it: &&Comparison| (was_eligible(it), it.last_epoch, it.end);
    if let Some(best) = others.iter().filter(is_evidence).filter(can_succeed).max_by_key(rank) {
        return Verdict::Succeeded(best.replica);
    }
    let is_recreated = |it: &Comparison| it.end == 0 && !it.is_suspended && may_have_more(partition, it.replica.broker);
    let has_witness = others
        .iter()
        .filter(is_evidence)
        .any(|it| matches!(it.relation, Relation::Level | Relation::Overlaps) && !is_recreated(it));
    if awaits_one && !has_witness { Verdict::Unconfirmed } else { Verdict::Trusted }
}

fn partition_image(image: &Image, (id, index): PartitionId) -> Option<&PartitionImage> {
    image.topic_by_id(id)?.partitions.get(usize::try_from(index).ok()?)
}

fn is_eligible(image: &Image, id: PartitionId, broker: i32) -> bool {
    partition_image(image, id).is_some_and(|partition| is_counted_on(partition, broker))
}

/// A partition and the rules of its elections.
fn locate<'a>(broker: &Broker, image: &'a Image, id: PartitionId) -> Option<(&'a PartitionImage, ElectionDefaults)> {
    let (topic, defaults) = (image.topic_by_id(id.0)?, least(image, election_defaults(&broker.config())));
    Some((partition_image(image, id)?, rules(topic, &image.cluster_configs, defaults)))
}

/// The leader epochs of the records before these offsets; none during a slow write.
fn epochs_before<const N: usize>(log: &Log, offsets: [i64; N]) -> Option<[i64; N]> {
    let log = log.pause(LOCK_TIMEOUT)?;
    Some(offsets.map(|offset| log.epoch_at(offset.saturating_sub(1)).map_or(UNKNOWN, i64::from)))
}

/// The epoch to report for a log that cannot be read. Unless its disk is missing or has failed, it is about to be opened.
fn epoch_of_unreadable(broker: &Broker, id: PartitionId) -> i64 {
    if is_offline(broker, id) || broker.lifecycle.missing_logs.lacks_disk(id) { UNKNOWN } else { PENDING }
}

/// A directory that could not be opened may have any of the logs that are missing.
fn is_offline(broker: &Broker, (id, index): PartitionId) -> bool {
    match broker.topics.partition_by_id(id, index) {
        Some(partition) => !partition.flusher().dir().is_online(),
        None => !broker.topics.failed_dirs().is_empty() || broker.flushers().iter().any(|it| !it.dir().is_online()),
    }
}

#[cfg(test)]
mod tests;

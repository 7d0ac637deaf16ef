//! Elections by log (KIP-966's unclean recovery): when the metadata cannot vouch for a replica, the best log leads. Pure.
//!
//! Brokers report their logs of all partitions that have no leader. The active controller keeps the reports in memory,
//! waits for absent replicas, and elects with an ordinary record that every release applies. A new controller receives
//! the reports again, and its wait starts over.
//!
//! - `report`: what a broker reports. `leaderless`: the partitions that have no leader.
//! - `choice`: which log is the best, and which replicas are awaited. `eligible`: the same while an eligible replica is running.
//! - `deferral`: keeps other records from electing a replica without this comparison.
//! - `added`: partitions that are added after a recovery start with this comparison.
//! - `deposal`: removes a leader whose log is offline, for an operator's election.

mod added;
mod choice;
mod deferral;
mod deposal;
mod eligible;
mod leaderless;
mod report;

use std::collections::{BTreeMap, BTreeSet};
use std::time::Duration;

use serde::Serialize;

pub use choice::{Policy, Replica, awaits_recovery};
pub use deferral::defer_unclean_elections;
pub use deposal::{depose, reinstate};
pub use leaderless::{Leaderless, PartitionId};
pub use report::{LogEnd, ReplicaState, Report, decode_reports, encode_reports};

use super::disks::Offline;
use super::leaders::{ELECTIONS_PER_PASS, ElectError};
use super::registration::{BrokerEpochError, check_epoch};
use crate::config::Config;
use crate::metadata::election::{Election, Goal, least, rules, settle};
use crate::metadata::eligibility::unconfirmed_min_isr;
use crate::metadata::image::{Image, PartitionImage, TopicImage};
use crate::metadata::record::{ElectionDefaults, PartitionState, Record};
use choice::{Choice, has_no_eligible};

/// The generation (`record_versions::READS`) from which brokers report their logs.
const REPORTS_SINCE: u16 = 5;

/// The controller's settings for these elections.
#[derive(Clone, Copy, Debug)]
pub struct Settings {
    /// `unclean.leader.election.wait.ms`
    pub unclean_wait: Duration,
    /// `recovery.leader.election.wait.ms`
    pub recovery_wait: Duration,
    /// The defaults of topics.
    pub defaults: ElectionDefaults,
}

impl Settings {
    /// The settings of this node.
    pub fn of(config: &Config) -> Settings {
        Settings {
            unclean_wait: Duration::from_millis(config.unclean_leader_election_wait_ms),
            recovery_wait: Duration::from_millis(config.recovery_leader_election_wait_ms),
            defaults: super::election_defaults(config),
        }
    }
}

/// The state of the election of one partition.
#[derive(Clone, Debug, PartialEq, Eq, Serialize)]
pub struct Status {
    /// The topic's name.
    pub topic: String,
    /// The partition's index.
    pub partition: i32,
    /// When a leader is elected.
    pub policy: Policy,
    /// The replicas, in the order of the assignment.
    pub replicas: Vec<Replica>,
    /// The active replica with the best log.
    pub best: Option<i32>,
    /// The replicas whose logs are unknown and could be better.
    pub awaited: Vec<i32>,
    /// The time until `best` is elected without them; none if that needs an operator.
    pub remaining_ms: Option<u64>,
}

/// The elections of all partitions that have no leader.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize)]
pub struct Overview {
    /// The number of partitions that get a leader once the `awaited` brokers have reported their logs.
    pub waiting: usize,
    /// The brokers that those partitions wait for.
    pub awaited: BTreeSet<i32>,
    /// The shortest time until one of them is elected without these brokers.
    pub remaining_ms: Option<u64>,
    /// The first partitions, including those that need an operator.
    pub listed: Vec<Status>,
    /// The partitions whose leader's log is offline, by topic. Only that broker's metadata shows them without a leader.
    pub offline_leaders: BTreeMap<String, BTreeSet<i32>>,
}

/// A decided election.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Elected {
    /// The record to commit.
    pub record: Record,
    /// The new leader.
    pub leader: i32,
    /// Whether the leader may lack acknowledged records.
    pub is_unclean: bool,
    /// What the decision was based on.
    pub status: Status,
}

/// Why an operator's election chose no leader.
#[derive(Clone, Debug, PartialEq, Eq, thiserror::Error)]
pub enum OverrideError {
    /// The partition is unknown, has a leader, or has no replica that can lead.
    #[error(transparent)]
    Elect(#[from] ElectError),
    /// An active replica, which may have the best log, has not reported it.
    #[error(
        "Broker {0} is active, but has not reported its log. Retry, or choose the leader with `jackdaw topic elect \
         --unclean --replica`."
    )]
    NotReported(i32),
    /// The named broker has no replica.
    #[error("Broker {0} is not a replica of the partition.")]
    NotAReplica(i32),
    /// The named replica cannot serve the partition.
    #[error("Replica {0} cannot lead: {1}.")]
    CannotLead(i32, ReplicaState),
    /// A change of the brokers elected the deposed leader again.
    #[error("Broker {0}, whose log was offline, became the leader again during the election. Retry.")]
    Reinstated(i32),
}

/// What the controller has learned about a partition in its current leader epoch.
#[derive(Default)]
struct Pending {
    /// Each with the broker and its epoch.
    reports: Vec<(i32, i64, ReplicaState)>,
    /// Since when some replica could be elected without an operator. The wait starts then, so a cluster that was down does not use it up.
    electable_since: Option<Duration>,
}

/// The controller's side of elections by log. Times are those of the monotonic clock.
#[derive(Default)]
pub struct LogElections {
    pending: Leaderless<Pending>,
    offline: Offline,
}

impl LogElections {
    /// Sets the logs that heartbeats name as offline. A broker of an earlier release, or one whose disk hangs, sends no report.
    pub fn set_offline(&mut self, offline: Offline) {
        self.offline = offline;
    }

    /// Follows the metadata. Returns whether a partition has no leader.
    pub fn follow(&mut self, image: &Image) -> bool {
        self.pending.follow(image);
        !self.pending.is_empty()
    }

    /// Stores a broker's reports. One of an earlier leader epoch is ignored, because the log may have changed since.
    ///
    /// # Errors
    /// The broker is not registered with this epoch.
    pub fn report(
        &mut self,
        image: &Image,
        broker: i32,
        epoch: i64,
        reports: &[Report],
    ) -> Result<(), BrokerEpochError> {
        check_epoch(image, broker, epoch)?;
        self.pending.follow(image);
        for report in reports {
            if let Some(pending) = self.pending.in_epoch(report.partition, report.leader_epoch) {
                pending.reports.retain(|(other, other_epoch, _)| *other != broker || *other_epoch > epoch);
                pending.reports.push((broker, epoch, report.state));
            }
        }
        Ok(())
    }

    /// The elections that are due, at most [`ELECTIONS_PER_PASS`].
    pub fn due(&mut self, image: &Image, now: Duration, settings: &Settings) -> Vec<Elected> {
        self.pending.follow(image);
        let (settings, mut elected) = (Settings { defaults: least(image, settings.defaults), ..*settings }, Vec::new());
        for (id, pending) in self.pending.iter_mut() {
            let Some(case) = Case::new(image, &self.offline, id, pending, &settings) else { continue };
            pending.electable_since = case.choice.wait.map(|_| pending.electable_since.unwrap_or(now));
            if elected.len() < ELECTIONS_PER_PASS
                && case.remaining(pending, now) == Some(Duration::ZERO)
                && let Some(leader) = case.eligible.or(case.choice.best)
            {
                elected.extend(case.elect(leader));
            }
        }
        elected
    }

    /// The records that remove replicas with recreated or outdated logs from the last known ELR once none is eligible, at most
    /// [`ELECTIONS_PER_PASS`]. After its next restart, a broker no longer knows that its empty log was missing.
    pub fn forget_recreated(&mut self, image: &Image) -> Vec<Record> {
        self.pending.follow(image);
        let record = |(id, pending): (PartitionId, &mut Pending)| {
            let (_, partition) = locate(image, id).filter(|(_, it)| has_no_eligible(it))?;
            let is_recreated = |replica: &i32| {
                pending.reports.iter().any(|(broker, _, state)| broker == replica && state.may_be_unmounted())
            };
            partition.last_known_elr().iter().any(is_recreated).then(|| {
                let mut state = PartitionState { partition_epoch: partition.partition_epoch + 1, ..partition.state() };
                state.last_known_elr.retain(|replica| !is_recreated(replica));
                Record::PartitionChanged { id: id.0, partition: id.1, state }
            })
        };
        self.pending.iter_mut().filter_map(record).take(ELECTIONS_PER_PASS).collect()
    }

    /// The election that an operator requests: of `named`, or else of the best active replica, without waiting for absent ones.
    ///
    /// # Errors
    /// No leader is elected.
    pub fn elect_now(
        &mut self,
        image: &Image,
        (topic, partition): (&str, i32),
        named: Option<i32>,
        settings: &Settings,
    ) -> Result<Elected, OverrideError> {
        self.pending.follow(image);
        let known = image.topic(topic).ok_or_else(|| ElectError::UnknownTopic(topic.to_owned()))?;
        let id = (known.id, partition);
        locate(image, id).ok_or_else(|| ElectError::UnknownPartition { topic: topic.to_owned(), partition })?;
        let settings = Settings { defaults: least(image, settings.defaults), ..*settings };
        let case = self.pending.get(id).and_then(|pending| Case::new(image, &self.offline, id, pending, &settings));
        let case = case.ok_or(ElectError::NotNeeded)?;
        let leader = case.choice.for_operator(named)?;
        Ok(case.elect(leader).ok_or(ElectError::NobodyEligible)?)
    }

    /// The state of the elections of the partitions that `is_wanted` selects, listing at most `limit` of them.
    pub fn overview(
        &mut self,
        image: &Image,
        now: Duration,
        settings: &Settings,
        limit: usize,
        is_wanted: impl Fn(&str, i32) -> bool,
    ) -> Overview {
        self.pending.follow(image);
        let mut overview = Overview::default();
        for (id, pending) in self.pending.iter_mut() {
            let Some(case) = Case::new(image, &self.offline, id, pending, settings) else { continue };
            if !is_wanted(&case.topic.name, id.1) {
                continue;
            }
            let remaining_ms = case.remaining(pending, now).map(|left| left.as_millis().try_into().unwrap_or(u64::MAX));
            let awaited = case.awaited();
            if !awaited.is_empty() {
                overview.waiting += 1;
                overview.awaited.extend(awaited);
                overview.remaining_ms = overview.remaining_ms.into_iter().chain(remaining_ms).min();
            }
            if overview.listed.len() < limit {
                overview.listed.push(Status { remaining_ms, ..case.status() });
            }
        }
        for (broker, id) in self.offline.replicas(image) {
            if let Some((topic, partition)) = locate(image, id)
                && partition.leader == broker
                && is_wanted(&topic.name, id.1)
            {
                overview.offline_leaders.entry(topic.name.to_string()).or_default().insert(id.1);
            }
        }
        overview
    }
}

/// One partition without a leader, and the comparison of its replicas.
struct Case<'a> {
    topic: &'a TopicImage,
    index: i32,
    partition: &'a PartitionImage,
    min_insync_replicas: i32,
    choice: Choice,
    /// The running eligible replica with the best log.
    eligible: Option<i32>,
}

impl<'a> Case<'a> {
    fn new(
        image: &'a Image,
        offline: &Offline,
        id: PartitionId,
        pending: &Pending,
        settings: &Settings,
    ) -> Option<Case<'a>> {
        let (topic, partition) = locate(image, id).filter(|(_, it)| it.leader == PartitionImage::NO_LEADER)?;
        let rules = rules(topic, &image.cluster_configs, settings.defaults);
        let state = |broker: i32| {
            // An unregistered broker is awaited too: it registers again if it still has its disk.
            let Some(known) = image.brokers.get(&broker).filter(|known| known.is_active()) else {
                return ReplicaState::Absent;
            };
            let current = (broker, known.registration.epoch);
            match pending.reports.iter().find(|(broker, epoch, _)| (*broker, *epoch) == current) {
                Some((.., state)) => *state,
                None if offline.contains(image, broker, id.0, id.1) => ReplicaState::Offline,
                None if known.registration.reads < REPORTS_SINCE => ReplicaState::EarlierRelease,
                None => ReplicaState::NotReported,
            }
        };
        let replicas = partition.replicas.iter().map(|&broker| Replica { broker, state: state(broker) }).collect();
        let mut choice = Choice::new(partition, replicas, rules, settings);
        let is_offline = |broker| offline.contains(image, broker, id.0, id.1);
        let eligible = choice.prefer_eligible(image, partition, rules.unclean, is_offline);
        let min_insync_replicas = unconfirmed_min_isr(image, partition, rules.min_insync_replicas);
        Some(Case { topic, index: id.1, partition, min_insync_replicas, choice, eligible })
    }

    /// The brokers whose return can end the wait. Without an automatic election, these are the ones that a running replica defers to.
    fn awaited(&self) -> Vec<i32> {
        if self.choice.policy != Policy::Operator || self.eligible.is_some() {
            return self.choice.awaited.clone();
        }
        self.choice.best.map_or_else(Vec::new, |best| self.choice.without_logs(self.partition, best))
    }

    /// The time until the best replica is elected; none if waiting does not elect it.
    fn remaining(&self, pending: &Pending, now: Duration) -> Option<Duration> {
        let waited = pending.electable_since.map_or(Duration::ZERO, |since| now.saturating_sub(since));
        self.choice.wait.map(|wait| wait.saturating_sub(waited))
    }

    fn status(&self) -> Status {
        let Choice { policy, replicas, best, awaited, .. } = self.choice.clone();
        let (topic, partition) = (self.topic.name.to_string(), self.index);
        Status { topic, partition, policy, replicas, best, awaited, remaining_ms: None }
    }

    fn elect(&self, leader: i32) -> Option<Elected> {
        let goal = Goal::elect(Election::Unclean, self.min_insync_replicas);
        let after = settle(self.partition, &goal, &|replica| replica == leader).filter(|it| it.leader == leader)?;
        let is_eligible = self.partition.isr.iter().chain(self.partition.elr()).any(|replica| *replica == leader);
        let is_unclean = !is_eligible && !self.choice.loses_nothing(leader);
        let mut state = PartitionState { recovering: is_unclean, ..after.state() };
        if !is_eligible {
            // With a leader, the last known ELR would name brokers that lack a disk (`registration::suspects`).
            state.last_known_elr.clear();
        }
        let record = Record::PartitionChanged { id: self.topic.id, partition: self.index, state };
        Some(Elected { record, leader, is_unclean, status: self.status() })
    }
}

/// A partition and its topic.
pub fn locate(image: &Image, (id, index): PartitionId) -> Option<(&TopicImage, &PartitionImage)> {
    let topic = image.topic_by_id(id)?;
    Some((topic, topic.partitions.get(usize::try_from(index).ok()?)?))
}

#[cfg(test)]
mod tests;

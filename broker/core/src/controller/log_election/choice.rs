//! Compares the logs of one partition: which is the best, which replicas are awaited, and for how long.

use std::time::Duration;

use serde::{Serialize, Serializer};

use super::report::{LogEnd, ReplicaState};
use super::{OverrideError, Settings};
use crate::controller::leaders::ElectError;
use crate::metadata::election::is_enough;
use crate::metadata::image::PartitionImage;
use crate::metadata::record::ElectionDefaults;

/// When a partition without an active eligible replica gets a leader.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize)]
#[serde(rename_all = "kebab-case")]
pub enum Policy {
    /// After `jackdaw cluster recover`: when all replicas have reported, or after `recovery.leader.election.wait.ms`.
    Recovery,
    /// With `unclean.leader.election.enable`: the same, or after `unclean.leader.election.wait.ms`.
    Unclean,
    /// Every eligible replica may have lost records in a crash: when all replicas have reported.
    AllReplicas,
    /// Added after a recovery: when the active replicas have reported empty logs, and otherwise when all have reported.
    Added,
    /// When an eligible replica returns, or an operator requests it.
    Operator,
}

/// A replica and its log.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct Replica {
    /// The broker's id.
    pub broker: i32,
    /// What is known about its log.
    pub state: ReplicaState,
}

impl Serialize for Replica {
    /// With a description, so that a command can show a state that it does not know.
    fn serialize<S: Serializer>(&self, serializer: S) -> Result<S::Ok, S::Error> {
        #[derive(Serialize)]
        struct Described {
            broker: i32,
            #[serde(flatten)]
            state: ReplicaState,
            description: String,
        }
        Described { broker: self.broker, state: self.state, description: self.state.to_string() }.serialize(serializer)
    }
}

/// Whether `jackdaw cluster recover` has left the partition to be elected by log. Its last known ELR is then the ISR and the
/// ELR of the recovered metadata.
pub fn awaits_recovery(partition: &PartitionImage) -> bool {
    has_no_eligible(partition) && partition.is_recovering()
}

pub(super) fn has_no_eligible(partition: &PartitionImage) -> bool {
    partition.isr.is_empty() && partition.elr().is_empty()
}

impl Policy {
    fn of(partition: &PartitionImage, allows_unclean: bool) -> Policy {
        // A broker that returns without its disk is not in the last known ELR: that disk may only need to be mounted.
        let is_known = |replica| partition.last_known_elr().contains(replica) || partition.adding().contains(replica);
        if awaits_recovery(partition) {
            Policy::Recovery
        } else if has_no_eligible(partition) && partition.partition_epoch == 0 {
            Policy::Added
        } else if allows_unclean {
            Policy::Unclean
        } else if has_no_eligible(partition) && partition.replicas.iter().all(is_known) {
            Policy::AllReplicas
        } else {
            Policy::Operator
        }
    }

    /// Whether a replica in this state may yet turn out to have the best log.
    fn awaits(self, state: ReplicaState) -> bool {
        match state {
            ReplicaState::Intact(_) => false,
            // Its disk may only need to be mounted.
            ReplicaState::Recreated | ReplicaState::Outdated(_) => self == Policy::AllReplicas,
            ReplicaState::Absent | ReplicaState::NotReported => true,
            // These need an operator, which takes longer than a topic that prefers availability waits.
            ReplicaState::Corrupt(_) | ReplicaState::Offline | ReplicaState::EarlierRelease => self != Policy::Unclean,
        }
    }
}

/// The result of comparing the replicas of a partition.
#[derive(Clone, Debug)]
pub(super) struct Choice {
    pub(super) policy: Policy,
    pub(super) replicas: Vec<Replica>,
    pub(super) best: Option<i32>,
    pub(super) awaited: Vec<i32>,
    /// How long to wait before `best` is elected; none if only another report or an operator leads to an election.
    pub(super) wait: Option<Duration>,
}

impl Choice {
    pub(super) fn new(
        partition: &PartitionImage,
        replicas: Vec<Replica>,
        rules: ElectionDefaults,
        settings: &Settings,
    ) -> Choice {
        let allows_unclean = rules.unclean;
        let policy = Policy::of(partition, allows_unclean);
        let best = best(&candidates(policy, partition, &replicas), partition.last_known_elr());
        let awaited = awaited(policy, partition, &replicas, rules.min_insync_replicas);
        let wait = best.and_then(|best| match policy {
            Policy::Operator => None,
            _ if matches!(best.state, ReplicaState::Corrupt(_)) => None,
            Policy::Recovery if !allows_unclean && !is_vouched_for(best, &replicas, partition.last_known_elr()) => None,
            _ if awaited.is_empty() => Some(Duration::ZERO),
            // An empty log is no evidence that the absent ones are empty too.
            Policy::Recovery if !allows_unclean && is_empty(best.state) => None,
            Policy::Recovery => Some(settings.recovery_wait),
            // Its log cannot be compared with one that is reported later.
            Policy::Unclean if best.state == ReplicaState::EarlierRelease => Some(Duration::ZERO),
            Policy::Unclean => Some(settings.unclean_wait),
            Policy::AllReplicas | Policy::Added => None,
        });
        Choice { policy, best: best.map(|best| best.broker), replicas, awaited, wait }
    }

    /// The leader of an operator's election.
    pub(super) fn for_operator(&self, named: Option<i32>) -> Result<i32, OverrideError> {
        if let Some(named) = named {
            let replica =
                self.replicas.iter().find(|it| it.broker == named).ok_or(OverrideError::NotAReplica(named))?;
            return match replica.state {
                ReplicaState::NotReported => Err(OverrideError::NotReported(named)),
                ReplicaState::Absent | ReplicaState::Offline => Err(OverrideError::CannotLead(named, replica.state)),
                _ => Ok(named),
            };
        }
        if let Some(silent) = self.replicas.iter().find(|it| it.state == ReplicaState::NotReported) {
            return Err(OverrideError::NotReported(silent.broker));
        }
        Ok(self.best.ok_or(ElectError::NobodyEligible)?)
    }

    /// Whether the election of `leader` is no sign of a loss: all logs were compared, and they either have what the recovered
    /// metadata expects, or were never written.
    pub(super) fn loses_nothing(&self, leader: i32) -> bool {
        let is_complete = self.awaited.is_empty() && self.wait.is_some() && self.best == Some(leader);
        match self.policy {
            Policy::Recovery | Policy::Added => is_complete,
            Policy::AllReplicas => is_complete && self.replicas.iter().all(|it| is_empty(it.state)),
            Policy::Unclean | Policy::Operator => false,
        }
    }
}

/// The replicas that can be elected without being named. One that is being added may have copied nothing yet, so it competes only
/// if all logs are known. After a recovery, the reassignment may have been complete.
fn candidates(policy: Policy, partition: &PartitionImage, replicas: &[Replica]) -> Vec<Replica> {
    let are_all_known = replicas.iter().all(|it| matches!(it.state, ReplicaState::Intact(_)));
    let may_compete =
        |it: &Replica| are_all_known || policy == Policy::Recovery || !partition.adding().contains(&it.broker);
    replicas.iter().copied().filter(may_compete).collect()
}

/// The replicas that may yet turn out to have the best log.
fn awaited(policy: Policy, partition: &PartitionImage, replicas: &[Replica], min_isr: i32) -> Vec<i32> {
    if policy == Policy::Added && replicas.iter().all(|it| is_empty(it.state) || it.state == ReplicaState::Absent) {
        return Vec::new();
    }
    // A recreated log leaves the last known ELR, and is reported as an empty one after its broker's next restart.
    let may_be_unmounted = |it: &Replica| {
        it.state.may_be_unmounted() || (is_empty(it.state) && !partition.last_known_elr().contains(&it.broker))
    };
    // Fewer of them cannot have acknowledged a record by themselves.
    let unmounted = replicas.iter().filter(|it| may_be_unmounted(it)).count();
    let awaits_disks = policy == Policy::Recovery && is_enough(unmounted, min_isr, replicas.len());
    let is_awaited = |it: &&Replica| policy.awaits(it.state) || (awaits_disks && may_be_unmounted(it));
    replicas.iter().filter(is_awaited).map(|it| it.broker).collect()
}

fn is_empty(state: ReplicaState) -> bool {
    matches!(state, ReplicaState::Recreated | ReplicaState::Intact(LogEnd { end_offset: 0, .. }))
}

/// The replica with the best log. An unknown log of an earlier release, and then a corrupt one, are better only than an empty
/// one. Among equal logs the first of the assignment wins, so leadership stays balanced.
pub(super) fn best(replicas: &[Replica], last_known_elr: &[i32]) -> Option<Replica> {
    let written = replicas.iter().filter_map(|it| match it.state {
        ReplicaState::Intact(end) | ReplicaState::Outdated(end) if end.end_offset > 0 => Some((*it, end)),
        _ => None,
    });
    let unknown = replicas.iter().filter(|it| it.state == ReplicaState::EarlierRelease);
    let corrupt = replicas.iter().filter_map(|it| match it.state {
        ReplicaState::Corrupt(end) if end.end_offset > 0 => Some((*it, end)),
        _ => None,
    });
    furthest(written)
        .or_else(|| unknown.min_by_key(|it| !last_known_elr.contains(&it.broker)).copied())
        .or_else(|| furthest(corrupt))
        .or_else(|| replicas.iter().find(|it| is_empty(it.state)).copied())
}

/// The log with the latest leader epoch, and then the largest end offset: a longer log of an earlier epoch ends with records
/// that the later leader did not have. A log whose records are all deleted has no epoch, and competes by its end offset.
fn furthest(logs: impl DoubleEndedIterator<Item = (Replica, LogEnd)> + Clone) -> Option<Replica> {
    let of_kind = |has_epoch: bool| {
        let logs = logs.clone().filter(|(_, end)| end.last_epoch.is_some() == has_epoch);
        logs.rev().max_by_key(|(_, end)| (end.last_epoch, end.end_offset))
    };
    [of_kind(false), of_kind(true)].into_iter().flatten().max_by_key(|(_, end)| end.end_offset).map(|(it, _)| it)
}

/// Whether `best` is at least as good as the surviving log of a replica that was eligible. If no such log is among those
/// compared, acknowledged records are known to be at risk, and an operator decides.
fn is_vouched_for(best: Replica, replicas: &[Replica], eligible: &[i32]) -> bool {
    replicas.iter().filter(|it| eligible.contains(&it.broker)).any(|it| match it.state {
        ReplicaState::Intact(end) => end.end_offset > 0 || is_empty(best.state),
        ReplicaState::EarlierRelease => it.broker == best.broker,
        _ => false,
    })
}

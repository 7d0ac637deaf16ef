//! Partitions move to other brokers: which replicas come and go meanwhile, and the way back. Pure.
//!
//! A reassignment adds the new replicas to the old ones. When they are in sync, [`settle`] takes the old ones out, with the
//! change of the ISR that completed them; so here is only how it begins and how it is given up.

use super::leaders::may_lead;
use crate::metadata::catalog::{AssignmentError, check_replicas};
use crate::metadata::election::{Election, Goal, least, rules, settle};
use crate::metadata::eligibility::may_lead_at_once;
use crate::metadata::image::{Image, PartitionImage, TopicImage};
use crate::metadata::placement::{Broker, is_cordoned};
use crate::metadata::record::{ElectionDefaults, Record};

/// Why a partition is not reassigned, or goes on being.
#[derive(Clone, Debug, PartialEq, Eq, thiserror::Error)]
pub enum ReassignError {
    #[error("Unable to find a topic named {0}.")]
    UnknownTopic(String),
    #[error("Unable to find partition {topic}:{partition}.")]
    UnknownPartition { topic: String, partition: i32 },
    #[error(transparent)]
    Assignment(#[from] AssignmentError),
    #[error(
        "The manual partition assignment includes broker {0}, but all its log directories are cordoned. Choose another \
         broker, or run `jackdaw broker uncordon {0}`."
    )]
    Cordoned(i32),
    #[error("The replication factor is changed from {from} to {to}")]
    OtherFactor { from: usize, to: usize },
    #[error("No partition reassignment is in progress.")]
    NotInProgress,
    #[error(
        "Unable to revert partition assignment for {topic}:{partition} because it would require an unclean leader \
         election."
    )]
    UncleanRevert { topic: String, partition: i32 },
}

/// A partition that shall have other replicas.
#[derive(Clone, Debug)]
pub struct Reassign {
    pub topic: String,
    pub partition: i32,
    /// The replicas to have, the preferred leader first; none gives up the reassignment that is under way.
    pub target: Option<Vec<i32>>,
    /// Whether there may be more or fewer replicas than before (KIP-860).
    pub other_factor: bool,
}

/// The record that begins or gives up a reassignment; none if nothing changes.
pub fn reassign(
    image: &Image,
    brokers: &[Broker<'_>],
    command: &Reassign,
    defaults: ElectionDefaults,
) -> Result<Option<Record>, ReassignError> {
    let topic = image.topic(&command.topic).ok_or_else(|| ReassignError::UnknownTopic(command.topic.clone()))?;
    let unknown = || ReassignError::UnknownPartition { topic: command.topic.clone(), partition: command.partition };
    let index = usize::try_from(command.partition).map_err(|_| unknown())?;
    let before = topic.partitions.get(index).ok_or_else(unknown)?;
    let defaults = least(image, defaults);
    let after = match &command.target {
        Some(target) => begin(image, topic, before, target, command.other_factor, brokers, defaults)?,
        None => give_up(image, topic, before, command.partition, defaults)?,
    };
    let record = |after: PartitionImage| Record::PartitionChanged {
        id: topic.id,
        partition: command.partition,
        state: after.state(),
    };
    Ok(after.map(record))
}

fn begin(
    image: &Image,
    topic: &TopicImage,
    before: &PartitionImage,
    target: &[i32],
    other_factor: bool,
    brokers: &[Broker<'_>],
    defaults: ElectionDefaults,
) -> Result<Option<PartitionImage>, ReassignError> {
    check_replicas(target, None, brokers)?;
    let stays = |replica: &&i32| !before.removing().contains(replica);
    let from = before.replicas.iter().filter(stays).count();
    if !other_factor && from != target.len() {
        return Err(ReassignError::OtherFactor { from, to: target.len() });
    }
    let missing_in = |from: &[i32], other: &[i32]| -> Vec<i32> {
        let mut missing: Vec<i32> = from.iter().copied().filter(|replica| !other.contains(replica)).collect();
        missing.sort_unstable();
        missing
    };
    let (removing, adding) = (missing_in(&before.replicas, target), missing_in(target, &before.replicas));
    // A cordoned broker may keep its replicas, so that other brokers can be drained first.
    if let Some(&broker) = adding.iter().find(|broker| is_cordoned(image, **broker)) {
        return Err(ReassignError::Cordoned(broker));
    }
    // Replicas that an earlier reassignment was adding, and this one keeps, are still to come.
    let still = before.adding().iter().copied().filter(|replica| target.contains(replica));
    let mut adding: Vec<i32> = adding.into_iter().chain(still).collect();
    adding.sort_unstable();
    let replicas: Vec<i32> = target.iter().chain(&removing).copied().collect();
    let goal = Goal {
        replicas: Some(&replicas),
        adding: Some(&adding),
        removing: Some(&removing),
        ..Goal::elect(Election::Online, rules(topic, &image.cluster_configs, defaults).min_insync_replicas)
    };
    Ok(settle(before, &goal, &|replica| image.brokers.is_empty() || may_lead_at_once(image, before, replica)))
}

/// The replicas that were being added leave, those that were being removed stay.
fn give_up(
    image: &Image,
    topic: &TopicImage,
    before: &PartitionImage,
    partition: i32,
    defaults: ElectionDefaults,
) -> Result<Option<PartitionImage>, ReassignError> {
    if !is_in_progress(before) {
        return Err(ReassignError::NotInProgress);
    }
    let without_added = |replicas: &[i32]| -> Vec<i32> {
        replicas.iter().copied().filter(|replica| !before.adding().contains(replica)).collect()
    };
    let replicas = without_added(&before.replicas);
    let rules = rules(topic, &image.cluster_configs, defaults);
    let isr = without_added(&before.isr);
    let may_lead = may_lead(image);
    let holds_all = |replica: &&i32| before.isr.contains(*replica) || before.elr().contains(*replica);
    let holders: Vec<i32> = replicas.iter().filter(holds_all).copied().collect();
    // The added ones drop all that they have, and who is away may never come back with it.
    let are_added_needed =
        before.adding().iter().any(|replica| holds_all(&replica)) && !holders.iter().any(|replica| may_lead(*replica));
    if !rules.unclean && (holders.is_empty() || are_added_needed) {
        return Err(ReassignError::UncleanRevert { topic: topic.name.to_string(), partition });
    }
    // If no eligible replica is left, the partition has no leader until the logs are compared.
    let goal = Goal {
        replicas: Some(&replicas),
        isr: Some(&isr),
        adding: Some(&[]),
        removing: Some(&[]),
        ..Goal::elect(Election::Online, rules.min_insync_replicas)
    };
    Ok(settle(before, &goal, &may_lead))
}

/// Whether replicas of the partition come or go.
pub fn is_in_progress(partition: &PartitionImage) -> bool {
    !partition.adding().is_empty() || !partition.removing().is_empty()
}

/// The partitions of a topic that are being reassigned.
pub fn in_progress(topic: &TopicImage) -> impl Iterator<Item = (i32, &PartitionImage)> {
    (0..).zip(&topic.partitions).filter(|(_, partition)| is_in_progress(partition))
}

#[cfg(test)]
mod tests;

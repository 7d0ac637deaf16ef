//! A consumer group (KIP-848): the broker computes a target assignment, and each member approaches its part of it in its
//! own heartbeats.
//!
//! The group epoch increases when the members, their subscriptions or the subscribed topics change. The target assignment
//! follows it (`target`), and each member's epoch follows the target's (`reconcile`). A member advances only after it has
//! revoked what it must give up, and gets a partition only when no other member holds it. So a partition has at most one
//! owner at any time.
//!
//! Members of the classic protocol can be in the group while an application migrates (`mixed`, `migration`).

mod describe;
mod embedded;
mod heartbeat;
mod load;
mod member;
mod messages;
mod migration;
mod mixed;
mod reconcile;
mod regexes;
mod target;
mod values;

use std::collections::{BTreeMap, HashMap};
use std::sync::Arc;

use super::assignors::{Assignment, Assignor};
use super::modern::{Change, Context, Epochs, Members, Topics};
use super::{GroupError, MemberId};
use member::{Current, Member, Partition, Spec};
pub use messages::{
    ConsumerDescription, ConsumerGroupDescription, Heartbeat, HeartbeatResponse, JOIN_EPOCH, TopicFilter,
};
use regexes::Regexes;

/// One consumer group.
#[derive(Debug, Default)]
pub(crate) struct ConsumerGroup {
    epochs: Epochs,
    members: Members<Member>,
    targets: BTreeMap<MemberId, Arc<Assignment>>,
    /// Whether a target assignment is being computed outside the lock.
    is_computing: bool,
    /// Whether `targets` may be a mix of two assignments, because the loaded log can end in the middle of one.
    is_target_partial: bool,
    // The remaining fields are derived from the members.
    topics: Topics,
    regexes: Regexes,
    /// The number of members that have or still revoke each partition. It is 1 unless the log was inconsistent.
    holders: HashMap<Partition, usize>,
    /// The number of members that name each assignor.
    votes: BTreeMap<Arc<str>, usize>,
    classic_members: usize,
    /// The number of classic members that support each protocol.
    classic_protocols: BTreeMap<Arc<str>, usize>,
}

/// Counts `key` once more, or once less.
fn tally(counts: &mut BTreeMap<Arc<str>, usize>, key: &Arc<str>, is_added: bool) {
    let count = counts.entry(key.clone()).or_default();
    *count = if is_added { *count + 1 } else { count.saturating_sub(1) };
    if *count == 0 {
        counts.remove(key);
    }
}

impl ConsumerGroup {
    /// Adds a member's subscription to the derived fields, or removes it.
    fn count_spec(&mut self, spec: &Spec, is_added: bool) {
        if is_added {
            self.topics.add(spec.topics.iter());
        } else {
            self.topics.remove(spec.topics.iter());
        }
        self.regexes.count(&spec.regex, is_added, &mut self.topics);
        if let Some(assignor) = &spec.assignor {
            tally(&mut self.votes, assignor, is_added);
        }
        if let Some(classic) = &spec.classic {
            self.classic_members = if is_added { self.classic_members + 1 } else { self.classic_members - 1 };
            classic.protocols.iter().for_each(|(name, _)| tally(&mut self.classic_protocols, name, is_added));
        }
    }

    /// Adds a member's partitions to `holders`, or removes them.
    fn count_partitions(&mut self, current: &Current, is_added: bool) {
        for partition in current.assigned.keys().chain(current.revoking.keys()) {
            let count = self.holders.entry(*partition).or_default();
            *count = if is_added { *count + 1 } else { count.saturating_sub(1) };
            if *count == 0 {
                self.holders.remove(partition);
            }
        }
    }

    fn insert(&mut self, id: MemberId, member: Member) {
        self.count_spec(&member.spec, true);
        self.count_partitions(&member.current, true);
        self.members.insert(id, member);
    }

    /// The enabled assignor that most members name. The order of `group.consumer.assignors` breaks a tie.
    fn assignor(&self, enabled: &[String]) -> Assignor {
        let preferred = enabled.iter().rev().max_by_key(|name| self.votes.get(name.as_str()));
        preferred.and_then(|name| Assignor::named(name)).unwrap_or(Assignor::Uniform)
    }

    /// Looks up the subscribed topics. Returns the epochs with a new group epoch if `is_changed`, or if the topics changed.
    fn next_epochs(&mut self, is_changed: bool, cx: &Context) -> Option<Epochs> {
        self.topics.refresh(cx.image());
        let metadata_hash = self.topics.hash();
        let next = Epochs { group: self.epochs.group.saturating_add(1), metadata_hash, ..self.epochs };
        (is_changed || metadata_hash != self.epochs.metadata_hash).then_some(next)
    }

    /// Starts a new group epoch for a change that cannot be rejected.
    fn start_epoch(&mut self, cx: &mut Context) {
        if let Some(next) = self.next_epochs(true, cx) {
            cx.write_unchecked([values::metadata(&next)]);
            self.epochs = next;
        }
    }

    /// Stores a member's identity and subscription. The member is added if it is new. Returns whether its subscription
    /// changed.
    fn put_spec(&mut self, id: &MemberId, spec: Spec, cx: &mut Context) -> Result<bool, GroupError> {
        let old = self.members.get(id).map(|member| member.spec.clone());
        if old.as_ref() == Some(&spec) {
            return Ok(false);
        }
        self.regexes.check_capacity(&spec.regex, old.as_ref().map_or("", |old| &*old.regex))?;
        let record = values::member(id, &spec);
        cx.check_record(&record)?;
        let enabled = &cx.broker().consumer_groups.assignors;
        let assignor = self.assignor(enabled);
        let resubscribed = old.as_ref().is_none_or(|old| old.topics != spec.topics || old.regex != spec.regex);
        // An expression that is not resolved yet matches nothing, and starts an epoch when it gets topics.
        let awaits_topics = spec.topics.is_empty() && !self.regexes.is_known(&spec.regex);
        let affects_target = old.as_ref().map_or(!awaits_topics, |old| {
            old.topics != spec.topics
                || old.regex != spec.regex && (self.regexes.is_known(&old.regex) || self.regexes.is_known(&spec.regex))
        });
        self.count_spec(&spec, true);
        old.iter().for_each(|old| self.count_spec(old, false));
        let next = self.next_epochs(affects_target || assignor != self.assignor(enabled), cx);
        // The first member stores the group's own record, even without a new epoch.
        let stored = next.or(self.members.is_empty().then_some(self.epochs));
        let changes: Vec<Change> = stored.iter().map(values::metadata).chain([record]).collect();
        if let Err(error) = cx.write_subscription(changes, self.topics.demand()) {
            old.iter().for_each(|old| self.count_spec(old, true));
            self.count_spec(&spec, false);
            self.regexes.drop_if_unused(&spec.regex, cx);
            return Err(error);
        }
        self.epochs = next.unwrap_or(self.epochs);
        old.iter().for_each(|old| self.regexes.drop_if_unused(&old.regex, cx));
        self.members.upsert(id, |member| member.spec = spec);
        Ok(resubscribed)
    }

    /// Moves a static member with its assignment to the id `new`, in epoch 0.
    fn replace_static(&mut self, old: &MemberId, new: &MemberId, cx: &mut Context) -> Result<(), GroupError> {
        if old != new && self.members.get(new).is_some() {
            return Err(GroupError::FencedInstanceId);
        }
        let mut member = self.members.find(old)?.1.clone();
        member.current.epoch = Default::default();
        member.must_rejoin = false;
        member.must_sync = false;
        let target = self.targets.get(old).cloned();
        cx.write_atomically(values::tombstones(old).into_iter().chain(values::whole_member(
            new,
            &member,
            target.as_deref(),
        )))?;
        if old != new {
            cx.forget_member(old);
        }
        self.members.remove(old);
        self.members.insert(new.clone(), member);
        self.targets.remove(old);
        self.targets.extend(target.map(|target| (new.clone(), target)));
        if self.is_computing {
            // The assignment that is being computed has the old id.
            self.start_epoch(cx);
        }
        Ok(())
    }

    /// Removes a member that left or timed out. Its partitions are free at once.
    fn remove(&mut self, id: &MemberId, cx: &mut Context) {
        let Some(member) = self.members.remove(id) else { return };
        self.count_spec(&member.spec, false);
        self.count_partitions(&member.current, false);
        self.targets.remove(id);
        self.start_epoch(cx);
        cx.forget_member(id);
        self.regexes.drop_if_unused(&member.spec.regex, cx);
        // A hash map keeps its capacity, which the budget does not count.
        if self.holders.capacity() > 4 * self.holders.len() + 16 {
            self.holders.shrink_to_fit();
        }
    }

    /// The member that a request names. An instance id must belong to that member.
    fn find(&self, member_id: &str, instance_id: Option<&str>) -> Result<(&MemberId, &Member), GroupError> {
        let Some(instance_id) = instance_id else { return self.members.find(member_id) };
        let (id, member) = self.members.by_instance(instance_id).ok_or(GroupError::UnknownMemberId)?;
        if **id == *member_id { Ok((id, member)) } else { Err(GroupError::FencedInstanceId) }
    }
}

#[cfg(test)]
mod tests;

//! Moves a member's current assignment toward its target: first it revokes, then it advances and takes what is free.

use uuid::Uuid;

use super::member::{Current, Held, Member, Partition, State, partitions};
use super::{ConsumerGroup, values};
use crate::group::modern::Context;
use crate::group::{GroupError, MemberId, TimerKind};
use crate::metadata::image::Image;

impl ConsumerGroup {
    /// Advances a member that reports `owned` partitions; `None` reports nothing. Returns whether its assigned partitions
    /// changed.
    pub(super) fn reconcile(
        &mut self,
        id: &MemberId,
        owned: Option<&[Partition]>,
        resubscribed: bool,
        cx: &mut Context,
    ) -> Result<bool, GroupError> {
        let member = self.members.find(id)?.1;
        let current = &member.current;
        let may_advance = match current.state {
            State::Stable => current.epoch.current != self.epochs.target,
            State::Unrevoked => !owns_any(owned, &current.revoking),
            State::Unreleased => true,
        };
        let next = if may_advance {
            self.advance(id, member, owned, cx.image())
        } else if resubscribed {
            self.drop_unsubscribed(member, owned, cx.image())
        } else {
            return Ok(false);
        };
        if next == *current {
            return Ok(false);
        }
        let is_reassigned = !next.assigned.keys().eq(current.assigned.keys());
        self.put_current(id, next, cx)?;
        Ok(is_reassigned)
    }

    fn advance(&self, id: &str, member: &Member, owned: Option<&[Partition]>, image: &Image) -> Current {
        let current = &member.current;
        let (mut kept, mut missing) = (Held::new(), Vec::new());
        let target = self.targets.get(id).into_iter().flat_map(|target| partitions(target));
        let mut is_subscribed = self.subscription_of(member, image);
        for partition in target.filter(|(topic, _)| is_subscribed(*topic)) {
            match current.assigned.get(&partition) {
                Some(epoch) => kept.extend([(partition, *epoch)]),
                None => missing.push(partition),
            }
        }
        let mut revoking = current.assigned.clone();
        revoking.retain(|partition, _| !kept.contains_key(partition));
        if owns_any(owned, &revoking) {
            return Current { epoch: current.epoch, state: State::Unrevoked, assigned: kept, revoking };
        }
        let (epoch, mut state) = (self.epochs.target, State::Stable);
        for partition in missing {
            if !self.is_target_partial && self.is_free_for(member, &partition) {
                kept.insert(partition, epoch);
            } else {
                state = State::Unreleased;
            }
        }
        Current { epoch: current.epoch.advanced_to(epoch), state, assigned: kept, revoking: Held::new() }
    }

    /// Whether no other member holds the partition.
    pub(super) fn is_free_for(&self, member: &Member, partition: &Partition) -> bool {
        let own = usize::from(member.current.assigned_in(partition).is_some());
        self.holders.get(partition).is_none_or(|holders| *holders <= own)
    }

    /// Takes away the topics that the member no longer subscribes to, without waiting for a new target.
    fn drop_unsubscribed(&self, member: &Member, owned: Option<&[Partition]>, image: &Image) -> Current {
        let mut is_subscribed = self.subscription_of(member, image);
        let mut next = member.current.clone();
        let (kept, dropped): (Held, Held) =
            next.assigned.into_iter().partition(|((topic, _), _)| is_subscribed(*topic));
        next.assigned = kept;
        if owns_any(owned, &dropped) {
            next.state = State::Unrevoked;
            next.revoking.extend(dropped);
        }
        next
    }

    /// Whether the member subscribes to a topic. The last result is cached, because partitions come ordered by topic.
    fn subscription_of(&self, member: &Member, image: &Image) -> impl FnMut(Uuid) -> bool {
        let matched = self.regexes.topics_of(&member.spec.regex);
        let mut last: Option<(Uuid, bool)> = None;
        move |id| {
            if let Some((_, result)) = last.filter(|(topic, _)| *topic == id) {
                return result;
            }
            let result = image.topic_by_id(id).is_some_and(|topic| {
                member.spec.topics.binary_search(&topic.name).is_ok() || matched.binary_search(&topic.name).is_ok()
            });
            last = Some((id, result));
            result
        }
    }

    /// Stores a member's current assignment, and starts or cancels its timer for revocation.
    pub(super) fn put_current(&mut self, id: &MemberId, next: Current, cx: &mut Context) -> Result<(), GroupError> {
        cx.write([values::current(id, &next)])?;
        self.count_partitions(&next, true);
        let old = self.members.update(id, |member| {
            if next.state == State::Unrevoked && member.spec.classic.is_none() {
                cx.set_timer(TimerKind::Rebalance(id.clone()), member.rebalance_timeout_ms());
            } else if member.current.state == State::Unrevoked {
                cx.cancel_timer(TimerKind::Rebalance(id.clone()));
            }
            std::mem::replace(&mut member.current, next)
        });
        old.iter().for_each(|old| self.count_partitions(old, false));
        Ok(())
    }
}

/// Whether a member that reports `owned` may still own one of `partitions`.
fn owns_any(owned: Option<&[Partition]>, partitions: &Held) -> bool {
    !partitions.is_empty() && owned.is_none_or(|owned| owned.iter().any(|partition| partitions.contains_key(partition)))
}

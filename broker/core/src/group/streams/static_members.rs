//! Members with a `group.instance.id`. Their tasks stay reserved from a shutdown until the session times out, and the next
//! member with that instance id inherits them without a rebalance.

use super::group::{Member, StreamsGroup};
use super::reconcile::Current;
use super::records::{CurrentValue, MetadataValue, Profile, TargetValue};
use super::tasks::{Role, Tasks};
use crate::group::modern::{Change, Context, MemberEpoch, Part};
use crate::group::{GroupError, MemberId};

/// The epoch with which a static member leaves temporarily, and which it has until it is replaced.
pub(super) const STATIC_LEAVE_EPOCH: i32 = -2;

impl Member {
    pub(super) fn has_left(&self) -> bool {
        self.current.epoch.current == STATIC_LEAVE_EPOCH
    }

    /// Whether the member can change to `new` in the same group epoch. A restart changes a client's id and address.
    pub(super) fn keeps_epoch_with(&self, new: &Profile) -> bool {
        let old = &self.profile;
        new.instance_id.is_some()
            && (old.topology_epoch, &old.process_id, &old.rack_id, &old.client_tags)
                == (new.topology_epoch, &new.process_id, &new.rack_id, &new.client_tags)
    }
}

impl Current {
    /// The assignment of a member that runs nothing, and so has nothing to revoke.
    fn reserving(&self, assigned: Tasks, epoch: MemberEpoch) -> Current {
        let mut since = self.since.clone();
        since.retain(|task, _| assigned.active.contains(task));
        Current { epoch, assigned, since, ..Current::default() }
    }
}

impl StreamsGroup {
    /// The member that sent a heartbeat other than a join.
    pub(super) fn identify(&self, id: &str, instance_id: Option<&str>) -> Result<&Member, GroupError> {
        let Some(instance_id) = instance_id else { return Ok(self.members.find(id)?.1) };
        let (owner, member) = self.members.by_instance(instance_id).ok_or(GroupError::UnknownMemberId)?;
        if **owner == *id { Ok(member) } else { Err(GroupError::FencedInstanceId) }
    }

    /// The member that a joining one replaces, if any.
    pub(super) fn predecessor(&self, id: &str, instance_id: Option<&str>) -> Result<Option<MemberId>, GroupError> {
        match instance_id.and_then(|instance_id| self.members.by_instance(instance_id)) {
            None => Ok(None),
            Some((owner, _)) if **owner == *id => Ok(None),
            Some((_, member)) if !member.has_left() => Err(GroupError::UnreleasedInstanceId),
            Some(_) if self.members.get(id).is_some() => Err(GroupError::FencedInstanceId),
            Some((owner, _)) => Ok(Some(owner.clone())),
        }
    }

    pub(super) fn leave_temporarily(&mut self, id: &str, cx: &mut Context) -> Result<(), GroupError> {
        let (id, Member { current, .. }) = self.members.find(id)?;
        let epoch = current.epoch.advanced_to(STATIC_LEAVE_EPOCH);
        let (id, next) = (id.clone(), current.reserving(current.assigned.clone(), epoch));
        self.put_current(&id, next, cx)?;
        self.end_shutdown_if_complete();
        Ok(())
    }

    /// Gives the profile, the target and the tasks of `old` to `new`, which is a thread of `process`.
    pub(super) fn replace(
        &mut self,
        old: &MemberId,
        new: &MemberId,
        process: Option<&str>,
        cx: &mut Context,
    ) -> Result<(), GroupError> {
        let Member { profile, current, .. } = self.members.find(old)?.1;
        // An instance that lost its state directory is a new process, whose other threads may have some of these tasks.
        let process = process.unwrap_or(&profile.process_id);
        let mut assigned = current.assigned.clone();
        assigned.active.retain(|task| self.is_free(task, Role::Active, old, process));
        assigned.standby.retain(|task| self.is_free(task, Role::Standby, old, process));
        let current = current.reserving(assigned, MemberEpoch::default());
        let member = Member { profile: profile.clone(), current, ..Member::default() };
        let target = self.targets.get(old).cloned().unwrap_or_default();
        // An assignment that is being computed has the old id, so another one must follow.
        let epoch = self.epochs.group.saturating_add(i32::from(self.is_computing));
        cx.write_atomically([
            Change::delete(Part::Current(old.clone())),
            Change::delete(Part::Target(old.clone())),
            Change::delete(Part::Member(old.clone())),
            Change::put(Part::Metadata, &MetadataValue::new(epoch, self.epochs.metadata_hash, self.basis)),
            Change::put(Part::Member(new.clone()), &member.profile),
            Change::put(Part::Target(new.clone()), &TargetValue::from(&*target)),
            Change::put(Part::Current(new.clone()), &CurrentValue::from(&member.current)),
        ])?;
        self.epochs.group = epoch;
        self.forget(old, cx);
        self.insert(new, member, target);
        Ok(())
    }
}

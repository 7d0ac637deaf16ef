//! Moves a member towards its target, one heartbeat at a time: first it revokes, then it gets what is free.

use std::collections::{BTreeMap, BTreeSet};

use super::tasks::{Role, Task, Tasks};
use crate::group::modern::MemberEpoch;

/// How far a member has come. The numbers are those of record 22.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub(super) enum State {
    /// It has the target of its epoch.
    #[default]
    Stable = 1,
    /// It has to revoke tasks.
    Unrevoked = 2,
    /// It waits for tasks that other members still hold.
    Unreleased = 3,
}

/// The current assignment of a member.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub(super) struct Current {
    pub(super) epoch: MemberEpoch,
    pub(super) state: State,
    pub(super) assigned: Tasks,
    pub(super) revoking: Tasks,
    /// The epoch in which it got each active task, assigned or being revoked (KIP-1251).
    pub(super) since: BTreeMap<Task, i32>,
}

impl Current {
    /// The tasks that it may still be running.
    pub(super) fn held(&self) -> impl Iterator<Item = (&Task, Role)> {
        self.assigned.iter().chain(self.revoking.iter())
    }

    /// Whether `owned` lies within the assignment. A standby may have been promoted meanwhile.
    pub(super) fn covers(&self, owned: &Tasks) -> bool {
        owned.active.is_subset(&self.assigned.active) && owned.standby.iter().all(|task| self.assigned.has(task))
    }

    /// The next assignment, or `None` if nothing changes. `owned` is what the heartbeat reports; `None` confirms nothing.
    pub(super) fn next(
        &self,
        target_epoch: i32,
        target: &Tasks,
        owned: Option<&Tasks>,
        is_free: impl Fn(&Task, Role) -> bool,
    ) -> Option<Current> {
        let may_own = |tasks: &Tasks| !tasks.is_empty() && owned.is_none_or(|owned| owned.intersects(tasks));
        match self.state {
            State::Stable if self.epoch.current == target_epoch => return None,
            State::Unrevoked if may_own(&self.revoking) => return None,
            _ => {}
        }
        let (active, revoked_active): (BTreeSet<_>, _) =
            self.assigned.active.iter().cloned().partition(|task| target.active.contains(task));
        // A standby that becomes active keeps replicating until the task is free.
        let stays = |task: &Task| target.has(task);
        let (standby, revoked_standby): (BTreeSet<_>, _) = self.assigned.standby.iter().cloned().partition(stays);
        let mut assigned = Tasks { active, standby };
        let revoking = Tasks { active: revoked_active, standby: revoked_standby };
        if may_own(&revoking) {
            // An active task that becomes a standby changes its role at once, so the client keeps its stores open.
            assigned.standby.extend(revoking.active.intersection(&target.standby).cloned());
            let mut since = self.since.clone();
            since.retain(|task, _| self.assigned.active.contains(task));
            return Some(Current { epoch: self.epoch, state: State::Unrevoked, assigned, revoking, since });
        }
        let mut state = State::Stable;
        for (task, role) in target.iter() {
            match role {
                Role::Active if assigned.active.contains(task) => {}
                Role::Standby if assigned.standby.contains(task) => {}
                _ if !is_free(task, role) => state = State::Unreleased,
                Role::Active => {
                    assigned.standby.remove(task);
                    assigned.active.insert(task.clone());
                }
                Role::Standby => drop(assigned.standby.insert(task.clone())),
            }
        }
        // A task that was revoked and has returned counts from the new epoch.
        let kept = |task: &Task| self.since.get(task).copied().filter(|_| self.assigned.active.contains(task));
        let since = assigned.active.iter().map(|task| (task.clone(), kept(task).unwrap_or(target_epoch))).collect();
        let epoch = self.epoch.advanced_to(target_epoch);
        Some(Current { epoch, state, assigned, revoking: Tasks::default(), since }).filter(|next| next != self)
    }
}

//! The epochs of a modern group and of its members, and the pace at which they advance.

use super::context::Context;
use super::record::{Change, decode};
use crate::group::GroupError;
use crate::group::records::{GroupType, Part, RecordError};

/// The heartbeat interval of a member that waits for its assignment.
const WAITING_INTERVAL_MS: i64 = 100;
/// The shortest heartbeat interval of a settled member. It equals the clients' default `fetch.max.wait.ms`.
const SETTLED_INTERVAL_MS: i64 = 500;
/// Settled members send a broker at most one heartbeat in this time, until they reach the configured interval.
const SETTLED_SPACING_MS: i64 = 4;
/// Waiting members send a broker at most this many heartbeats in a millisecond.
const WAITING_PER_MS: i64 = 10;
/// Each this many members and partitions add a millisecond to the default time between two target assignments.
const SIZE_PER_MS: usize = 20;

jackdaw_protocol::structs! {
    versions 0..=0, flexible 0;
    struct TargetEpochValue {
        assignment_epoch: i32,
        assignment_timestamp: i64 [tag 0],
    }
}

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) struct Epochs {
    /// Increases whenever the target assignment becomes outdated.
    pub(crate) group: i32,
    /// The hash of the subscribed topics in that epoch.
    pub(crate) metadata_hash: i64,
    /// The group epoch for which the target assignment was computed.
    pub(crate) target: i32,
    /// When it was computed, or 0 if that is unknown.
    pub(crate) target_ms: i64,
}

impl Default for Epochs {
    fn default() -> Epochs {
        Epochs { group: 1, metadata_hash: 0, target: 1, target_ms: 0 }
    }
}

impl Epochs {
    pub(crate) fn is_assigning(&self) -> bool {
        self.group > self.target
    }

    /// Whether a new target assignment is needed and the assignment interval has passed. `size` is the number of members
    /// and partitions. The interval limits the assignor's CPU time, so it is shorter for small groups unless it is set.
    pub(crate) fn is_assignment_due(&self, cx: &Context, size: usize) -> bool {
        if !self.is_assigning() {
            return false;
        }
        let mut interval_ms = i64::from(cx.settings().assignment_interval_ms);
        if !cx.explicit_intervals().assignment {
            interval_ms = interval_ms.min((size / SIZE_PER_MS) as i64);
        }
        // The wall clock can step back.
        self.target_ms == 0 || !(0..interval_ms).contains(&cx.now_ms().saturating_sub(self.target_ms))
    }

    pub(crate) fn replay_target(&mut self, value: Option<&[u8]>) -> Result<(), RecordError> {
        let value = value.map(decode::<TargetEpochValue>).transpose()?;
        (self.target, self.target_ms) = value.map_or((0, 0), |it| (it.assignment_epoch, it.assignment_timestamp));
        Ok(())
    }

    /// The record of the target's epoch.
    pub(crate) fn target_change(&self) -> Change {
        let value = TargetEpochValue::default().with_assignment_epoch(self.target);
        Change::put(Part::TargetEpoch, &value.with_assignment_timestamp(self.target_ms))
    }

    /// Writes the members' targets for the group epoch `epoch`, and then that epoch. If a failover keeps only some of the
    /// records, the next coordinator computes the assignment again.
    pub(crate) fn write_target(
        &mut self,
        epoch: i32,
        members: Vec<Change>,
        cx: &mut Context,
    ) -> Result<(), GroupError> {
        let next = Epochs { target: epoch, target_ms: cx.now_ms(), ..*self };
        cx.write(members.into_iter().chain([next.target_change()]))?;
        *self = next;
        Ok(())
    }
}

impl Context<'_> {
    /// The heartbeat interval to send to a member. Members learn of a change only in a heartbeat response, so the
    /// intervals determine how long a rebalance takes.
    ///
    /// - A settled member gets the configured interval if one is set. Otherwise it gets a shorter one while the broker
    ///   coordinates few members.
    /// - A member that `is_waiting` gets a short interval. That grows with the age of the target assignment, so a member
    ///   that never revokes its partitions causes no lasting load.
    pub(crate) fn heartbeat_interval_ms(&self, epochs: &Epochs, is_waiting: bool) -> i32 {
        let members = self.members_on_broker() as i64;
        let mut interval_ms = i64::from(self.settings().heartbeat_interval_ms);
        let paced_ms = (members * SETTLED_SPACING_MS).max(SETTLED_INTERVAL_MS);
        if paced_ms < interval_ms && !self.explicit_intervals().heartbeat {
            interval_ms = paced_ms;
        }
        if is_waiting {
            let age_ms = if epochs.is_assigning() { 0 } else { self.now_ms().saturating_sub(epochs.target_ms) };
            interval_ms = interval_ms.min(WAITING_INTERVAL_MS.max(members / WAITING_PER_MS).max(age_ms / 8));
        }
        interval_ms as i32
    }
}

/// A member's epoch, and the one before it.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) struct MemberEpoch {
    pub(crate) current: i32,
    pub(crate) previous: i32,
}

impl Default for MemberEpoch {
    fn default() -> MemberEpoch {
        MemberEpoch { current: 0, previous: -1 }
    }
}

impl MemberEpoch {
    /// Checks the epoch in a heartbeat. A member may always rejoin with 0. It may send its previous epoch if it lost a
    /// response, provided that it `owns_only_assigned` partitions.
    pub(crate) fn check(
        self,
        kind: GroupType,
        received: i32,
        owns_only_assigned: impl FnOnce() -> bool,
    ) -> Result<(), GroupError> {
        let current = self.current;
        if received == current
            || received == 0
            || received < current && received == self.previous && owns_only_assigned()
        {
            return Ok(());
        }
        let relation = if received > current { "greater" } else { "smaller" };
        Err(GroupError::FencedMemberEpoch(format!(
            "The {} group member has a {relation} member epoch ({received}) than the one known by the group coordinator \
             ({current}). The member must abandon all its partitions and rejoin.",
            kind.as_str()
        )))
    }

    /// The epochs after the member's assignment changed in `epoch`. The previous epoch stays if the epoch does, because the
    /// member may still not have received the response that advanced it.
    pub(crate) fn advanced_to(self, epoch: i32) -> MemberEpoch {
        if epoch == self.current { self } else { MemberEpoch { current: epoch, previous: self.current } }
    }
}

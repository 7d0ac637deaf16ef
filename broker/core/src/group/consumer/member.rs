//! One member of a consumer group.

use std::collections::BTreeMap;
use std::sync::Arc;

use bytes::Bytes;
use uuid::Uuid;

use crate::group::assignors::Assignment;
use crate::group::modern::{self, Context, MemberEpoch};
use crate::group::{MemberId, TimerKind};

/// A topic id and a partition index.
pub(super) type Partition = (Uuid, i32);
/// Partitions, each with the epoch in which the member got it (KIP-1251).
pub(super) type Held = BTreeMap<Partition, i32>;

#[derive(Clone, Debug, Default)]
pub(super) struct Member {
    pub(super) spec: Spec,
    pub(super) current: Current,
    /// Whether a classic member was required to rejoin, and its rebalance timer is running.
    pub(super) must_rejoin: bool,
    /// Whether a classic member has joined and not yet sent SyncGroup.
    pub(super) must_sync: bool,
}

/// What a member declares about itself.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub(super) struct Spec {
    pub(super) instance_id: Option<Arc<str>>,
    pub(super) rack_id: Option<Arc<str>>,
    pub(super) client_id: Arc<str>,
    pub(super) client_host: Arc<str>,
    /// Sorted, without duplicates.
    pub(super) topics: Arc<[Arc<str>]>,
    /// Empty if the member has none.
    pub(super) regex: Arc<str>,
    pub(super) rebalance_timeout_ms: i32,
    pub(super) assignor: Option<Arc<str>>,
    /// Set if the member uses the classic protocol.
    pub(super) classic: Option<Classic>,
}

#[derive(Clone, Debug, PartialEq, Eq)]
pub(super) struct Classic {
    pub(super) session_timeout_ms: i32,
    /// The names of its assignors, each with its subscription.
    pub(super) protocols: Vec<(Arc<str>, Bytes)>,
}

/// What the coordinator has assigned to a member.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub(super) struct Current {
    pub(super) epoch: MemberEpoch,
    pub(super) state: State,
    pub(super) assigned: Held,
    /// The partitions that the member must revoke and may still own.
    pub(super) revoking: Held,
}

/// The discriminants are stored.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub(super) enum State {
    /// The member has its target assignment of its epoch.
    #[default]
    Stable = 0,
    /// The member must revoke partitions before it advances.
    Unrevoked = 1,
    /// The member waits for partitions that others still hold.
    Unreleased = 2,
}

impl modern::Member for Member {
    fn settled_epoch(&self) -> Option<i32> {
        (self.current.state == State::Stable).then_some(self.current.epoch.current)
    }

    fn instance_id(&self) -> Option<&Arc<str>> {
        self.spec.instance_id.as_ref()
    }
}

impl Member {
    /// Restarts the session timer. A classic member has its own timeout.
    pub(super) fn extend_session(&self, id: &MemberId, cx: &mut Context) {
        match &self.spec.classic {
            Some(classic) => cx.set_timer(TimerKind::Session(id.clone()), classic.session_timeout_ms.max(0) as u64),
            None => cx.extend_session(id),
        }
    }

    pub(super) fn rebalance_timeout_ms(&self) -> u64 {
        self.spec.rebalance_timeout_ms.max(0) as u64
    }
}

impl Current {
    /// The partitions that the member has or still revokes.
    pub(super) fn owned(&self) -> Held {
        let mut owned = self.assigned.clone();
        owned.extend(&self.revoking);
        owned
    }

    /// The epoch in which the member got a partition that it has or still revokes.
    pub(super) fn assigned_in(&self, partition: &Partition) -> Option<i32> {
        self.assigned.get(partition).or_else(|| self.revoking.get(partition)).copied()
    }
}

pub(super) fn to_assignment(held: &Held) -> Assignment {
    let mut assignment = Assignment::new();
    for (topic, index) in held.keys() {
        assignment.entry(*topic).or_default().insert(*index);
    }
    assignment
}

pub(super) fn partitions(assignment: &Assignment) -> impl Iterator<Item = Partition> {
    assignment.iter().flat_map(|(topic, indexes)| indexes.iter().map(|index| (*topic, *index)))
}

/// Topic names as [`Spec::topics`] holds them.
pub(super) fn sorted(mut names: Vec<Arc<str>>) -> Arc<[Arc<str>]> {
    names.sort_unstable();
    names.dedup();
    names.into()
}

//! The memory that a classic group uses, and how much a request would add to it.

use super::{ClassicGroup, Join, Sync};
use crate::budget::Usage;
use crate::group::charge::Admission;
use crate::group::footprint;

impl ClassicGroup {
    /// Updates the reservation for assignments after a change of the group.
    pub(in crate::group) fn reserve_assignments(&mut self) {
        self.reserved_bytes = if self.members.is_empty() { 0 } else { self.reserved_bytes.max(self.assignment_bytes) };
    }

    /// The estimated memory of the group without its offsets. Takes constant time.
    pub(in crate::group) fn usage(&self) -> Usage {
        let stored = footprint::group(&self.id) + self.protocol_type.as_deref().map_or(0, footprint::text);
        // The estimate of each member covers its subscription, but the parsed topics outlive a member that leaves.
        let maps = if self.members.is_empty() { 0 } else { footprint::MEMBER_MAPS };
        let members = maps + self.member_bytes.max(self.subscribed_bytes) + self.reserved_bytes;
        let pending = self.pending_joins.len() * footprint::PENDING_MEMBER;
        Usage { stored, active: members + pending + self.protocol.as_deref().map_or(0, footprint::text) }
    }

    /// The most that `join` adds. A member that rejoins with metadata of the same size adds nothing.
    pub(in crate::group) fn join_growth(&self, join: &Join) -> (Usage, Admission) {
        let static_id = || self.static_members.get(join.instance_id.as_ref()?);
        let known = self.members.get(&join.member_id).or_else(|| self.members.get(static_id()?));
        let active = match known {
            Some(old) => footprint::member(old.instance_id.as_deref(), &old.client_id, &join.protocols)
                .saturating_sub(old.footprint()),
            None => footprint::member(join.instance_id.as_deref(), &join.client_id, &join.protocols),
        };
        let active = active + if self.members.is_empty() { footprint::MEMBER_MAPS } else { 0 };
        let old_type = self.protocol_type.as_deref().map_or(0, footprint::text);
        let stored = footprint::text(&join.protocol_type).saturating_sub(old_type);
        (Usage { stored, active }, if known.is_some() { Admission::Admitted } else { Admission::New })
    }

    /// The most that the assignments of `sync` add.
    pub(in crate::group) fn sync_growth(&self, sync: &Sync) -> Usage {
        let assigned: usize = sync.assignments.values().map(|assignment| assignment.len()).sum();
        Usage::active(assigned.saturating_sub(self.reserved_bytes))
    }

    /// Parses the subscriptions of the current generation.
    pub(super) fn refresh_subscribed_topics(&mut self) {
        self.subscribed_topics = self.compute_subscribed_topics();
        let topics = self.subscribed_topics.iter().flatten();
        self.subscribed_bytes = topics.map(|topic| footprint::subscribed_topic(topic)).sum();
    }
}

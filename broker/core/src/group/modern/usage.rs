//! The memory of a modern group, including what is reserved for its assignments.
//!
//! Assignments are reserved when a member is admitted, and the reservation stays when members leave. So the remaining members
//! can take over their partitions however full the budget is.

use crate::budget::Usage;
use crate::group::footprint;
use crate::group::records::{GroupType, Part};

/// What the subscriptions of a group need in addition to their records.
#[derive(Clone, Copy, Debug, Default)]
pub(crate) struct Demand {
    /// The distinct names, including those of missing topics.
    pub(crate) topics: usize,
    /// The partitions or tasks to assign.
    pub(crate) partitions: usize,
    /// The partitions that have or need state at the share coordinators.
    pub(crate) share_partitions: usize,
}

/// The sums from which a group's memory follows. A write is checked on a copy.
#[derive(Clone, Copy, Debug, Default)]
pub(in crate::group) struct Totals {
    /// All records except assignments.
    records: Usage,
    /// The bytes of the target and current assignments.
    assigned: usize,
    /// The bytes that are charged for assignments, at least `assigned`.
    reserved: usize,
    /// The bytes of what members report and no record stores.
    pub(super) unstored: usize,
    pub(super) members: usize,
    pub(in crate::group) topics: usize,
    pub(in crate::group) share_partitions: usize,
}

impl Totals {
    /// Replaces a value of `old` bytes by one of `new` bytes. `None` is a missing key.
    pub(super) fn replace(
        &mut self,
        group: &str,
        kind: GroupType,
        part: &Part,
        old: Option<usize>,
        new: Option<usize>,
    ) {
        let cost = |size: Option<usize>| {
            size.map(|size| footprint::modern_record(group, kind, part, size)).unwrap_or_default()
        };
        if matches!(part, Part::Target(_) | Part::Current(_)) {
            self.assigned = (self.assigned + cost(new).active).saturating_sub(cost(old).active);
        } else {
            self.records = (self.records + cost(new)).saturating_sub(cost(old));
        }
        if matches!(part, Part::Member(_)) {
            self.members = (self.members + usize::from(new.is_some())).saturating_sub(usize::from(old.is_some()));
        }
    }

    /// Updates the reservation after all records of a write.
    pub(in crate::group) fn settle(&mut self) {
        self.reserved = if self.members == 0 { self.assigned } else { self.reserved.max(self.assigned) };
    }

    /// Reserves for `demand`. A group that drops topics releases what it had reserved for them.
    pub(super) fn reserve(&mut self, kind: GroupType, demand: Demand) {
        let expected = footprint::assignments(kind, self.members, demand.topics, demand.partitions);
        self.reserved = if demand.topics < self.topics { expected } else { self.reserved.max(expected) };
        (self.topics, self.share_partitions) = (demand.topics, demand.share_partitions);
        self.settle();
    }

    /// The memory at the group coordinator.
    pub(in crate::group) fn usage(&self, group: &str) -> Usage {
        self.records + Usage::active(self.reserved + self.unstored) + footprint::modern_group(group, self.topics)
    }

    /// The stored bytes at the share coordinators.
    pub(in crate::group) fn share_state(&self, group: &str) -> usize {
        self.share_partitions * footprint::share_partition(group)
    }
}

//! Charges the groups of a shard to the coordinator's budget, and checks requests against it.

use std::sync::Arc;

use super::{Group, Shard};
use crate::budget::{Budget, Largest, Usage};
use crate::group::charge::{Admission, Charge, Ledger};
use crate::group::classic::{ClassicGroup, Join, Sync};
use crate::group::offsets::Offsets;
use crate::group::records::Record;
use crate::group::{GroupError, GroupId, footprint, limits};

impl Group {
    /// Brings the ledger up to date. Every change of the group's members or offsets ends with this call.
    pub(super) fn charge(&mut self, id: &str, ledger: &mut Ledger) {
        if let Some(classic) = self.membership.classic_mut() {
            classic.reserve_assignments();
        }
        let share_state = self.membership.modern().map_or(0, |modern| modern.stored.totals.share_state(id));
        ledger.update(
            &mut self.charged,
            self.membership.usage(id) + Usage::stored(self.offsets.bytes(id)),
            share_state,
        );
    }
}

/// What the accepted offsets of a TxnOffsetCommit will add.
#[derive(Default)]
pub(super) struct PendingGrowth {
    usage: Usage,
    last_topic: Option<Arc<str>>,
}

impl Shard {
    /// Stands for the principal of a step that no client has requested.
    pub const NO_PRINCIPAL: &str = "\0";

    /// Charges the shard to `budget` from now on, including the state that it has already loaded.
    pub fn attach(&mut self, budget: &Arc<Budget>) {
        self.ledger.account.attach(budget);
    }

    /// Runs a request of `principal`, for whose share the growth counts. Without a principal, it counts for the group's last one.
    pub fn on_behalf_of<T>(&mut self, principal: &str, request: impl FnOnce(&mut Shard) -> T) -> T {
        let name = match principal {
            Shard::NO_PRINCIPAL => "",
            // A client certificate can have an empty subject.
            "" => "(empty name)",
            name => name,
        };
        name.clone_into(&mut self.ledger.requester);
        let result = request(self);
        self.ledger.requester.clear();
        result
    }

    /// The memory of each group, including its pending offsets and its share state.
    pub fn usage_by_group(&self) -> impl Iterator<Item = (&GroupId, Usage)> {
        let pending = |id: &GroupId| self.pending_charges.get(id).map(Charge::held).unwrap_or_default();
        let only_pending = self.pending_charges.iter().filter(|(id, _)| !self.groups.contains_key(*id));
        let groups = self.groups.iter().map(move |(id, group)| (id, group.charged.held() + pending(id)));
        groups.chain(only_pending.map(|(id, charge)| (id, charge.held())))
    }

    /// The principals that have the most groups in this shard.
    pub fn principals_with_most_groups(&self) -> Largest {
        self.ledger.group_counts.largest()
    }

    /// The percentage of [`limits::MAX_GROUPS_PER_SHARD`] that is in use.
    pub fn group_count_percent(&self) -> usize {
        (self.groups.len() + self.transactions.groups().len()) * 100 / limits::MAX_GROUPS_PER_SHARD
    }

    /// The bytes that a group holds of the budget's stored part.
    pub fn stored_bytes(&self, id: &str) -> usize {
        self.charge_of(id).map_or(0, |charge| charge.held().stored)
    }

    /// Brings the ledger up to date with the group's offsets in open transactions.
    pub(super) fn charge_pending(&mut self, id: &GroupId) {
        if let Some(usage) = self.transactions.usage(id) {
            let charge = self.pending_charges.entry(id.clone()).or_insert_with(|| self.ledger.new_pending_charge());
            self.ledger.update(charge, usage, 0);
            if self.groups.contains_key(id) {
                charge.release_group_count();
            }
        } else if let Some(charge) = self.pending_charges.remove(id) {
            self.ledger.release(charge);
        }
    }

    fn charge_of(&self, id: &str) -> Option<&Charge> {
        self.groups.get(id).map(|group| &group.charged)
    }

    /// Checks that the requester may create another group.
    pub(super) fn check_group_count(&self) -> Result<(), GroupError> {
        let allows = |pending: usize| match (self.ledger.requester.as_str(), self.groups.len() + pending) {
            ("", used) => used < limits::MAX_GROUPS_PER_SHARD,
            (principal, used) => self.ledger.group_counts.allows(principal, 1, used, limits::MAX_GROUPS_PER_SHARD),
        };
        // An id that only has offsets in open transactions counts too.
        let pending = self.transactions.groups();
        let fits = allows(pending.len()) || allows(pending.filter(|id| !self.groups.contains_key(*id)).count());
        if fits { Ok(()) } else { Err(GroupError::TooManyGroups) }
    }

    pub(super) fn check_join_budget(&self, id: &GroupId, join: &Join) -> Result<(), GroupError> {
        if self.is_mixable(id) {
            // Its records are checked when they are written.
            return Ok(());
        }
        let group = self.groups.get(id);
        let (growth, admission) = match group.and_then(|group| group.membership.classic()) {
            Some(classic) => classic.join_growth(join),
            None => ClassicGroup::new(id.clone(), None).join_growth(join),
        };
        let created = Usage::stored(if group.is_none() { footprint::group(id) } else { 0 });
        Ok(self.ledger.check(self.charge_of(id), growth + created, admission)?)
    }

    pub(super) fn check_sync_budget(&self, id: &str, sync: &Sync) -> Result<(), GroupError> {
        let Some(classic) = self.groups.get(id).and_then(|group| group.membership.classic()) else { return Ok(()) };
        Ok(self.ledger.check(self.charge_of(id), classic.sync_growth(sync), Admission::Admitted)?)
    }

    /// Checks that the offset of `record` fits.
    pub(super) fn check_offset_budget(&self, record: &Record) -> Result<(), GroupError> {
        // The worst case needs no lookup.
        if self.ledger.account.budget().fits_any_group(growth(None, record)) {
            return Ok(());
        }
        self.check_stored(record.group(), growth(self.groups.get(record.group()), record))
    }

    /// Checks that the group's offsets may grow by `needed` bytes, in addition to what open transactions have reserved.
    fn check_stored(&self, id: &str, needed: usize) -> Result<(), GroupError> {
        if needed == 0 {
            return Ok(());
        }
        let charges = self.charge_of(id).into_iter().chain(self.pending_charges.get(id));
        let held = Usage::stored(charges.map(|charge| charge.held().stored).sum());
        Ok(self.ledger.account.budget().check_group(&self.ledger.requester, held, Usage::stored(needed))?)
    }

    /// Checks that a transaction can hold the offset of `record` in addition to `admitted`, and adds it there.
    pub(super) fn check_pending_budget(&self, record: &Record, admitted: &mut PendingGrowth) -> Result<(), GroupError> {
        let Record::Offset { group, topic, value: Some(value), .. } = record else { return Ok(()) };
        let stored = self.pending_growth(record, |_, topic| admitted.last_topic.as_ref() == Some(topic));
        let usage = admitted.usage + Usage { stored, active: footprint::pending_offset(group, topic, &value.metadata) };
        self.check_stored(group, usage.stored)?;
        // Pending offsets have a share of their own, so that the members of a large group do not block its commits.
        let admission = if stored == 0 { Admission::Admitted } else { Admission::New };
        let active = Usage::active(usage.active + footprint::TRANSACTION);
        let checked = self.ledger.check(self.pending_charges.get(group), active, admission);
        // This memory is released when transactions end, and any other error is fatal for the producer.
        checked.map_err(|error| error.retriable_if(self.groups.contains_key(group)))?;
        *admitted = PendingGrowth { usage, last_topic: Some(topic.clone()) };
        Ok(())
    }

    /// The stored bytes to reserve for the commit of `record`. `has_topic` is whether its transaction has already reserved
    /// those of the group and the topic.
    pub(super) fn pending_growth(&self, record: &Record, has_topic: impl FnOnce(&GroupId, &Arc<str>) -> bool) -> usize {
        let Record::Offset { group, topic, value: Some(value), .. } = record else { return 0 };
        let (all, own) = (growth(self.groups.get(group), record), footprint::offset(&value.metadata) + group.len());
        if all > own && has_topic(group, topic) { own } else { all }
    }
}

/// `present` is the group of `record`, if it exists.
fn growth(present: Option<&Group>, record: &Record) -> usize {
    let Record::Offset { group, topic, partition, value: Some(value) } = record else { return 0 };
    match present {
        Some(present) => present.offsets.growth(group, topic, *partition, value),
        None => footprint::group(group) + Offsets::first_of_topic(group, topic, value),
    }
}

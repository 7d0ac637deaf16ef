//! Charges the groups of a shard to the coordinator's budget, and checks requests against it.

use std::sync::Arc;

use super::{Group, Shard};
use crate::budget::{Account, Budget, Usage};
use crate::group::classic::{ClassicGroup, Join};
use crate::group::offsets::Offsets;
use crate::group::records::Record;
use crate::group::{GroupError, GroupId, footprint};

impl Group {
    /// Brings the account up to date. Every change of the group's members or offsets ends with this call.
    pub(super) fn charge(&mut self, id: &str, account: &mut Account) {
        account.update(&mut self.charged, self.membership.usage(id) + Usage::stored(self.offsets.bytes(id)));
    }
}

impl Shard {
    /// Charges the shard to `budget` from now on, including the state that it has already loaded.
    pub fn attach(&mut self, budget: &Arc<Budget>) {
        self.account.attach(budget);
    }

    pub(super) fn charge_transactions(&mut self) {
        self.account.update(&mut self.transactions_charged, self.transactions.usage());
    }

    pub(super) fn check_join_budget(&self, id: &GroupId, join: &Join) -> Result<(), GroupError> {
        if self.is_mixable(id) {
            // Its records are checked when they are written.
            return Ok(());
        }
        let growth = match self.groups.get(id).and_then(|group| group.membership.classic()) {
            Some(classic) => classic.join_growth(join),
            None => ClassicGroup::new(id.clone(), None).join_growth(join) + Usage::stored(footprint::group(id)),
        };
        Ok(self.account.check(growth)?)
    }

    /// Checks that the offset of `record` fits.
    pub(super) fn check_offset_budget(&self, record: &Record) -> Result<(), GroupError> {
        // The worst case needs no lookup, and it fits unless the budget is nearly full.
        if self.account.check(Usage::stored(growth(None, record))).is_ok() {
            return Ok(());
        }
        Ok(self.account.check(Usage::stored(self.offset_growth(record)))?)
    }

    /// Checks that a transaction can hold the offset of `record` in addition to `admitted`, and adds it there.
    pub(super) fn check_pending_budget(&self, record: &Record, admitted: &mut Usage) -> Result<(), GroupError> {
        let Record::Offset { group, topic, value: Some(value), .. } = record else { return Ok(()) };
        let active = footprint::pending_offset(group, topic, &value.metadata);
        let total = *admitted + Usage { stored: self.offset_growth(record), active };
        self.account.check(total)?;
        *admitted = total;
        Ok(())
    }

    /// The stored bytes that committing `record` adds.
    pub(super) fn offset_growth(&self, record: &Record) -> usize {
        growth(self.groups.get(record.group()), record)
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

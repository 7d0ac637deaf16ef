//! What a group is charged with in the budget, which principal it counts for, and how much it may grow.
//!
//! A running application must be able to rebalance and to commit, so it may overdraw its share a little. All groups together may
//! overdraw by a quarter of the free memory, or by 16 MiB if they were loaded above the limit.

use std::cell::Cell;
use std::sync::Arc;

use crate::budget::{Account, Claim, OverBudget, Owner, Shares, Usage};

/// The members of a group that is over its share can add the group's size divided by this, or [`MIN_OVERDRAFT`].
const OVERDRAFT_DIVISOR: usize = 4;
const MIN_OVERDRAFT: usize = 256 << 10;

/// What growth is for.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) enum Admission {
    /// A new group, member, topic or offset.
    New,
    /// A running application, which needs it to rebalance or to commit. Its active state may exceed the shares a little.
    Admitted,
}

/// The memory of a group, or of its offsets in open transactions.
#[derive(Debug, Default)]
pub(super) struct Charge {
    /// What the shard's account has recorded.
    usage: Usage,
    /// The bytes that share coordinators have recorded in their accounts. They count for the shares here.
    share_state: usize,
    /// The last principal that added to it, or the first that used it after a load, with its claim on the shard's groups.
    owner: Option<(Owner, Claim)>,
    /// The fewest active bytes since it exceeded its share.
    overdrawn_from: Cell<Option<usize>>,
    /// The active bytes above `overdrawn_from`.
    overdraft: Option<Box<Claim>>,
    /// The most active bytes so far. An application that restarts returns to them.
    peak_active: usize,
}

impl Charge {
    /// The memory that counts for the shares of the group and its principal.
    pub(super) fn held(&self) -> Usage {
        self.usage + Usage::stored(self.share_state)
    }

    pub(super) fn principal(&self) -> Option<&Arc<str>> {
        self.owner.as_ref().map(|(owner, _)| owner.principal())
    }

    /// Stops counting it as one of its principal's groups.
    pub(super) fn release_group_count(&mut self) {
        if let Some((_, count)) = &mut self.owner {
            count.set(0);
        }
    }
}

/// The charges of one shard.
#[derive(Debug, Default)]
pub(super) struct Ledger {
    pub(super) account: Account,
    /// The number of groups of each principal.
    pub(super) group_counts: Arc<Shares>,
    /// The principal of the running request; empty in timers, jobs and loads.
    pub(super) requester: String,
    /// [`Charge::overdrawn_from`] after the last check of a charge that did not exist yet.
    new_overdrawn_from: Cell<Option<usize>>,
}

impl Ledger {
    /// The charge for a group's first pending offsets, which have just been checked or are being loaded.
    pub(super) fn new_pending_charge(&self) -> Charge {
        Charge { overdrawn_from: Cell::new(self.new_overdrawn_from.take()), ..Charge::default() }
    }

    /// Records the new size of `charge`.
    #[inline]
    pub(super) fn update(&mut self, charge: &mut Charge, usage: Usage, share_state: usize) {
        if (usage, share_state) != (charge.usage, charge.share_state) || charge.owner.is_none() {
            self.record(charge, usage, share_state);
        }
    }

    fn record(&mut self, charge: &mut Charge, usage: Usage, share_state: usize) {
        let before = charge.held();
        self.account.update(&mut charge.usage, usage);
        charge.share_state = share_state;
        let (held, requester) = (charge.held(), self.requester.as_str());
        let has_grown = held.saturating_sub(before) != Usage::default();
        if !requester.is_empty() && charge.principal().is_none_or(|owner| has_grown && **owner != *requester) {
            let mut owner = self.account.budget().claim(requester, held);
            let mut count = self.group_counts.claim(requester, 1);
            if charge.owner.is_none() && before != Usage::default() {
                owner.set_loaded(before);
                count.set_loaded(1);
            }
            charge.owner = Some((owner, count));
        } else if let Some((owner, _)) = &mut charge.owner {
            owner.set(held);
        }
        charge.peak_active = charge.peak_active.max(held.active);
        let from = charge.overdrawn_from.get().map(|from| from.min(held.active));
        charge.overdrawn_from.set(from);
        charge.overdraft = from.map(|from| {
            let principal = charge.principal().map_or("", |owner| &**owner);
            Box::new(self.account.budget().claim_overdraft(principal, held.active - from))
        });
    }

    pub(super) fn release(&mut self, mut charge: Charge) {
        self.account.update(&mut charge.usage, Usage::default());
    }

    /// Checks that `charge` may grow by `growth`. `None` is a charge that does not exist yet.
    pub(super) fn check(&self, charge: Option<&Charge>, growth: Usage, admission: Admission) -> Result<(), OverBudget> {
        let (budget, held) = (self.account.budget(), charge.map(Charge::held).unwrap_or_default());
        let owner = charge.and_then(Charge::principal).filter(|_| self.requester.is_empty());
        let principal = owner.map_or(self.requester.as_str(), |owner| owner);
        budget.check_group(principal, held, Usage::stored(growth.stored))?;
        if growth.active == 0 {
            return Ok(());
        }
        let overdrawn_from = match budget.check_group(principal, held, Usage::active(growth.active)) {
            Ok(()) => None,
            Err(error) => {
                let from = charge.and_then(|charge| charge.overdrawn_from.get()).unwrap_or(held.active);
                let wanted = held.active + growth.active;
                let is_small = wanted <= from + (from / OVERDRAFT_DIVISOR).max(MIN_OVERDRAFT);
                let may_overdraw = admission == Admission::Admitted && is_small;
                if !may_overdraw || !budget.allows_overdraft(principal, growth.active) {
                    // In both cases, other groups have taken the memory.
                    let did_fit = charge.is_some_and(|charge| wanted <= charge.peak_active);
                    return Err(error.retriable_if(may_overdraw || did_fit));
                }
                Some(from)
            }
        };
        charge.map_or(&self.new_overdrawn_from, |charge| &charge.overdrawn_from).set(overdrawn_from);
        Ok(())
    }
}

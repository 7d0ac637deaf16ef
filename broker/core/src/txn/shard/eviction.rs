//! Charges the transactional ids of a shard to the coordinator's budget, and evicts idle ids when it is full.
//!
//! Flink creates an id for each checkpoint and subtask by default, so its ids fill any budget before they expire.
//!
//! A principal evicts only its own ids, because Flink needs an idle id to restore a checkpoint. Loaded ids have no owner. A
//! principal that reaches its share *adopts* those that it has permission to write, which it could fence anyway.
//!
//! The queues are updated lazily, which keeps them off the path of a transaction: an id that was used since it was queued
//! moves to its correct position when it reaches the front.

use std::collections::BTreeSet;
use std::ops::Bound;
use std::sync::Arc;

use super::{Entry, Shard};
use crate::budget::{Budget, OverBudget, Usage};
use crate::txn::records::Record;
use crate::txn::transaction::Transaction;
use crate::txn::{Step, TransactionalId, TxnError};

/// An id with its entries in both maps of the shard.
const ID_BYTES: usize = 432;
/// A partition of a transaction, with its copy in the list of pending markers.
const PARTITION_BYTES: usize = 48;
/// The ids that one call checks for adoption, under the lock of the shard.
const ADOPTION_BATCH: usize = 128;
/// The principal of ids without an owner. The name of a real one contains a colon.
pub(super) const UNKNOWN: &str = "(unknown)";

/// Ids by [`Entry::queued_ms`].
pub(super) type Queue = BTreeSet<(i64, TransactionalId)>;

/// The principal that requests an id. Without one, no share applies, and the id has no owner.
#[derive(Clone, Copy)]
pub struct Requester<'a> {
    /// Its name.
    pub principal: &'a str,
    /// Whether it has permission to write a transactional id.
    pub may_write: &'a (dyn Fn(&str) -> bool + Sync),
}

impl Requester<'_> {
    /// Checks that a new id fits into its share.
    pub fn check(&self, budget: &Budget, id: &str) -> Result<(), OverBudget> {
        budget.check_share(self.principal, Usage::stored(stored_bytes(id)))
    }
}

fn principal_of(requester: Option<Requester<'_>>) -> &str {
    requester.map_or(UNKNOWN, |requester| requester.principal)
}

impl Entry {
    pub(super) fn principal(&self) -> &str {
        self.owner.as_ref().map_or(UNKNOWN, |owner| owner.principal())
    }
}

/// The estimated memory of an id.
pub(super) fn usage(id: &str, transaction: &Transaction) -> Usage {
    let topics = transaction.value.partitions.chunk_by(|a, b| a.topic == b.topic);
    let active = topics.map(|topic| topic[0].topic.len() + topic.len() * PARTITION_BYTES).sum();
    Usage { stored: stored_bytes(id), active }
}

fn stored_bytes(id: &str) -> usize {
    ID_BYTES + id.len()
}

impl Shard {
    /// Charges the shard to `budget` from now on, including the state that it has already loaded.
    pub fn attach(&mut self, budget: &Arc<Budget>) {
        self.account.attach(budget);
    }

    /// Adopts and evicts ids for a new one that belongs to any shard of the budget. Returns whether that made progress.
    pub fn release_for(&mut self, requester: Option<Requester<'_>>, id: &str, step: &mut Step) -> bool {
        let has_scanned = requester.is_some_and(|requester| self.adopt(requester));
        self.fits(requester, id) || self.evict_idle(principal_of(requester), id.len(), step) > 0 || has_scanned
    }

    /// Evicts the ids of `principal` that have been idle longest, until `bytes` are released or no id has been idle for
    /// `transactional.id.eviction.idle.ms`. Returns the released bytes.
    pub(super) fn evict_idle(&mut self, principal: &str, bytes: usize, step: &mut Step) -> usize {
        let mut released = 0;
        while released < bytes
            && let Some(id) = self.oldest_evictable(principal, step)
        {
            released += stored_bytes(&id);
            self.forget(&id);
            step.effects.records.push(Record { id, value: None });
        }
        released
    }

    /// Whether [`Shard::make_space_for`] has a chance to succeed. Evicts nothing.
    pub(super) fn may_admit(&mut self, requester: Option<Requester<'_>>, id: &str, step: &Step) -> bool {
        if self.fits(requester, id) {
            return true;
        }
        if let Some(requester) = requester {
            self.adopt(requester);
        }
        self.oldest_evictable(principal_of(requester), step).is_some()
    }

    /// Admits a new id if it fits or replaces idle ids. It evicts up to twice its size, so usage above the limit shrinks.
    pub(super) fn make_space_for(
        &mut self,
        requester: Option<Requester<'_>>,
        id: &str,
        step: &mut Step,
    ) -> Result<(), TxnError> {
        let (needed, mut released) = (stored_bytes(id), 0);
        while !self.fits(requester, id) && released < 2 * needed {
            match self.evict_idle(principal_of(requester), 1, step) {
                0 if released < needed => return Err(TxnError::TooManyIds),
                0 => break,
                bytes => released += bytes,
            }
        }
        Ok(())
    }

    /// Checks that the transaction of `id` may grow by `bytes`. Other brokers add partitions on behalf of producers, so the
    /// share is that of the id's owner. All ids without an owner have one share.
    pub(super) fn check_partitions(&mut self, id: &str, bytes: usize) -> Result<(), TxnError> {
        let entry = self.ids.get_mut(id).ok_or(TxnError::InvalidProducerIdMapping)?;
        let budget = self.account.budget();
        let owner = entry.owner.get_or_insert_with(|| budget.claim(UNKNOWN, entry.charged));
        Ok(budget.check_share(owner.principal(), Usage::active(bytes))?)
    }

    pub(super) fn set_owner(&mut self, id: &str, principal: &str) {
        // The caller's copy of the id may be another allocation.
        let Some(id) = self.ids.get_key_value(id).map(|(id, _)| id.clone()) else { return };
        let Some(entry) = self.ids.get_mut(&id).filter(|entry| entry.principal() != principal) else { return };
        let previous = entry.owner.replace(self.account.budget().claim(principal, entry.charged));
        let position = (entry.queued_ms, id);
        self.dequeue(previous.as_ref().map_or(UNKNOWN, |owner| owner.principal()), &position);
        self.enqueue(principal, position);
    }

    pub(super) fn enqueue(&mut self, principal: &str, position: (i64, TransactionalId)) {
        self.queues.entry(principal.into()).or_default().insert(position);
    }

    pub(super) fn dequeue(&mut self, principal: &str, position: &(i64, TransactionalId)) {
        if self.queues.get_mut(principal).is_some_and(|queue| queue.remove(position) && queue.is_empty()) {
            self.queues.remove(principal);
        }
    }

    /// Checks the next ids without an owner, the oldest first. Returns whether there were any.
    fn adopt(&mut self, Requester { principal, may_write }: Requester<'_>) -> bool {
        let Some(queue) = self.queues.get(UNKNOWN) else { return false };
        let after = self.adoption_cursors.get(principal).cloned().map_or(Bound::Unbounded, Bound::Excluded);
        let batch: Vec<_> = queue.range((after, Bound::Unbounded)).take(ADOPTION_BATCH).cloned().collect();
        let Some(last) = batch.last() else { return false };
        self.adoption_cursors.insert(principal.into(), last.clone());
        for (_, id) in batch.iter().filter(|(_, id)| may_write(id)) {
            self.set_owner(id, principal);
        }
        true
    }

    fn fits(&self, requester: Option<Requester<'_>>, id: &str) -> bool {
        match requester {
            Some(requester) => requester.check(self.account.budget(), id).is_ok(),
            None => self.account.check(Usage::stored(stored_bytes(id))).is_ok(),
        }
    }

    fn oldest_evictable(&mut self, principal: &str, step: &Step) -> Option<TransactionalId> {
        let queue = self.queues.get_mut(principal)?;
        let cutoff_ms = step.now_ms.saturating_sub(step.config.eviction_idle_ms.max(0));
        loop {
            let (queued_ms, id) = queue.first().filter(|(queued_ms, _)| *queued_ms <= cutoff_ms)?.clone();
            let entry = self.ids.get_mut(&id)?;
            let used_ms = match entry.transaction.is_idle() {
                true => entry.transaction.value.updated_ms,
                // This is after the cutoff, so the loop does not reach the id again.
                false => step.now_ms + 1,
            };
            if used_ms <= queued_ms {
                return Some(id);
            }
            entry.queued_ms = used_ms;
            queue.pop_first();
            queue.insert((used_ms, id));
        }
    }
}

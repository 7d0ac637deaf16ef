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

/// The estimated memory of an id without its name, including its entries in the shard's map and eviction queue.
const ID_BYTES: usize = 432;
/// The estimated memory of one partition of a transaction, including its copy in the list of pending markers.
const PARTITION_BYTES: usize = 48;
/// The number of ids that one call checks for adoption. It is limited because the caller holds the shard's lock.
const ADOPTION_BATCH: usize = 128;
/// The placeholder principal of ids without an owner. It matches no real principal, whose name contains a colon.
pub(super) const UNKNOWN: &str = "(unknown)";

/// An eviction queue: the ids of one principal, sorted by [`Entry::queued_ms`].
pub(super) type Queue = BTreeSet<(i64, TransactionalId)>;

/// The principal that initializes a transactional id. For a request without one, no per-principal limit applies, and the id has
/// no owner.
#[derive(Clone, Copy)]
pub struct Requester<'a> {
    /// The name of the principal.
    pub principal: &'a str,
    /// Returns whether the principal has the Write permission on a transactional id.
    pub may_write: &'a (dyn Fn(&str) -> bool + Sync),
}

impl Requester<'_> {
    /// Checks that a new id fits into this principal's share of `budget`.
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

    /// Frees budget for a new `id`, which may belong to another shard. Assigns the ownerless ids that `requester` may write to it,
    /// and then, if `id` does not fit, evicts one of the requester's idle ids. Returns whether `id` fits or a retry may help.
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
            self.remove(&id);
            step.effects.records.push(Record { id, value: None });
        }
        released
    }

    /// Whether [`Shard::make_space_for`] may succeed: the id fits, or `requester` has an id to evict. Evicts nothing.
    pub(super) fn may_admit(&mut self, requester: Option<Requester<'_>>, id: &str, step: &Step) -> bool {
        if self.fits(requester, id) {
            return true;
        }
        if let Some(requester) = requester {
            self.adopt(requester);
        }
        self.oldest_evictable(principal_of(requester), step).is_some()
    }

    /// Frees memory for a new id that does not fit, by evicting idle ids of `requester`. Evicts up to twice the id's size, so
    /// that a usage above the limit shrinks.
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

    /// Checks that the transaction of `id` may use `bytes` more memory. The limit is the share of the id's owner, not of the
    /// caller, because other brokers add partitions on behalf of producers. All ids without an owner have one common share.
    pub(super) fn check_partitions(&mut self, id: &str, bytes: usize) -> Result<(), TxnError> {
        let entry = self.ids.get_mut(id).ok_or(TxnError::InvalidProducerIdMapping)?;
        let budget = self.account.budget();
        let owner = entry.owner.get_or_insert_with(|| budget.claim(UNKNOWN, entry.charged));
        Ok(budget.check_share(owner.principal(), Usage::active(bytes))?)
    }

    pub(super) fn set_owner(&mut self, id: &str, principal: &str) {
        // Use the map's key, so that the queue shares its allocation instead of keeping the caller's copy.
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

    /// Scans the next batch of ids without an owner, oldest first, and assigns those that the principal may write to it.
    /// Returns false if no id was left to scan.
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
                // An id with an unfinished transaction is requeued after the cutoff, so this loop does not reach it again.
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

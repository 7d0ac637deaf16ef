//! Charges the transactional ids of a shard to the coordinator's budget, and evicts idle ids when it is full.
//!
//! Flink creates an id for each checkpoint and subtask by default, so its ids fill any budget before they expire.
//!
//! [`Shard::by_age`] is updated lazily, which keeps it off the path of a transaction: an id that was used since it was
//! queued moves to its correct position when it reaches the front.

use std::sync::Arc;

use super::Shard;
use crate::budget::{Budget, Usage};
use crate::txn::records::Record;
use crate::txn::transaction::Transaction;
use crate::txn::{Step, TransactionalId, TxnError};

/// An id with its entries in both maps of the shard.
const ID_BYTES: usize = 384;
/// A partition of a transaction, with its copy in the list of pending markers.
const PARTITION_BYTES: usize = 48;

/// The estimated memory of an id.
pub(super) fn usage(id: &str, transaction: &Transaction) -> Usage {
    let topics = transaction.value.partitions.chunk_by(|a, b| a.0 == b.0);
    let active = topics.map(|topic| topic[0].0.len() + topic.len() * PARTITION_BYTES).sum();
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

    /// Evicts the ids that have been idle longest, until `bytes` are released or no id has been idle for
    /// `transactional.id.eviction.idle.ms`. Returns the released bytes.
    pub fn evict_idle(&mut self, bytes: usize, step: &mut Step) -> usize {
        let mut released = 0;
        while released < bytes
            && let Some(id) = self.oldest_evictable(step)
        {
            released += stored_bytes(&id);
            self.forget(&id);
            step.effects.records.push(Record { id, value: None });
        }
        released
    }

    /// Whether [`Shard::make_space_for`] has a chance to succeed. Evicts nothing.
    pub(super) fn may_admit(&mut self, id: &str, step: &Step) -> bool {
        self.fits(id) || self.oldest_evictable(step).is_some()
    }

    /// Admits a new id if it fits or replaces idle ids. It evicts up to twice its size, so usage above the limit shrinks.
    pub(super) fn make_space_for(&mut self, id: &str, step: &mut Step) -> Result<(), TxnError> {
        let (needed, mut released) = (stored_bytes(id), 0);
        while !self.fits(id) && released < 2 * needed {
            match self.evict_idle(1, step) {
                0 if released < needed => return Err(TxnError::TooManyIds),
                0 => break,
                bytes => released += bytes,
            }
        }
        Ok(())
    }

    fn fits(&self, id: &str) -> bool {
        self.account.check(Usage::stored(stored_bytes(id))).is_ok()
    }

    fn oldest_evictable(&mut self, step: &Step) -> Option<TransactionalId> {
        let cutoff_ms = step.now_ms.saturating_sub(step.config.eviction_idle_ms.max(0));
        loop {
            let (queued_ms, id) = self.by_age.first().filter(|(queued_ms, _)| *queued_ms <= cutoff_ms)?.clone();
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
            self.by_age.pop_first();
            self.by_age.insert((used_ms, id));
        }
    }
}

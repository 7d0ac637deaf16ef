//! The transactional ids of one `__transaction_state` partition: the door to the machine.

mod eviction;

use std::collections::BTreeMap;
use std::ops::Bound;
use std::sync::Arc;

use super::records::{Record, State};
use super::transaction::{EndTxn, InitProducer, Transaction};
use super::{Ending, Partitions, Step, TimerChange, TransactionalId, TxnError, TxnVersion};
use crate::TopicPartition;
use crate::budget::{Account, Owner, Usage};
use eviction::Queue;
pub use eviction::Requester;

/// The maximum length of a transactional id in bytes, because its stored length has 16 bits.
const MAX_ID_BYTES: usize = i16::MAX as usize;

/// The transactional ids of one partition, in memory.
///
/// Verbs change the shard at once and write into [`Step::effects`] what has to be stored, marked and timed; also a refused
/// verb may: an InitProducerId over an open transaction aborts it and answers `ConcurrentTransactions`. Loading is
/// [`apply`](Shard::apply) for each record and then [`resume`](Shard::resume).
#[derive(Debug, Default)]
pub struct Shard {
    ids: BTreeMap<TransactionalId, Entry>,
    /// The ids of each principal, in the order of eviction.
    queues: BTreeMap<Arc<str>, Queue>,
    /// For each principal, the last id without an owner that it has checked for adoption.
    adoption_cursors: BTreeMap<Arc<str>, (i64, TransactionalId)>,
    account: Account,
    /// The log's end, or less: each record of a step counts it up. So it never repeats, not even in a shard that is loaded
    /// again.
    sequence: i64,
    /// See [`Shard::depends_on`]; for ids that are not there any more.
    removed_written_to: i64,
}

#[derive(Debug)]
struct Entry {
    transaction: Transaction,
    /// [`Ending::number`] of the end that is decided.
    number: i64,
    /// The end offset of its last record.
    written_to: i64,
    /// Its position in its principal's queue: a time at which it was in use.
    queued_ms: i64,
    /// What it is charged with in the shard's account.
    charged: Usage,
    /// The principal that initialized it last. The log does not store it.
    owner: Option<Owner>,
}

/// A transactional id in ListTransactions.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Listed {
    /// The id.
    pub id: TransactionalId,
    /// Who has it.
    pub producer_id: i64,
    /// Where its transaction is.
    pub state: State,
    /// When that began, milliseconds since the epoch; -1 if there was none yet.
    pub started_ms: i64,
}

/// A transactional id in DescribeTransactions.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Described {
    /// Who has it.
    pub producer_id: i64,
    /// In which epoch.
    pub producer_epoch: i16,
    /// Where its transaction is.
    pub state: State,
    /// How long that may take, in milliseconds.
    pub timeout_ms: i32,
    /// When that began, milliseconds since the epoch; -1 if there was none yet.
    pub started_ms: i64,
    /// What it wrote to; while it ends, where markers are missing.
    pub partitions: Partitions,
}

impl Shard {
    /// A shard of a log that ends at this offset.
    pub fn written_up_to(end_offset: i64) -> Shard {
        Shard { sequence: end_offset, removed_written_to: end_offset, ..Shard::default() }
    }

    /// Handles InitProducerId, and returns the producer's new producer id and epoch. The id is charged to the memory share of
    /// `requester`, which becomes its owner.
    pub fn init(
        &mut self,
        requester: Option<Requester<'_>>,
        id: &TransactionalId,
        init: InitProducer,
        step: &mut Step,
    ) -> Result<(i64, i16), TxnError> {
        check_id(id)?;
        let max = step.config.max_timeout_ms;
        if !(1..=max).contains(&init.timeout_ms) {
            return Err(TxnError::InvalidTransactionTimeout { got: init.timeout_ms, max });
        }
        let next = match self.ids.get(id) {
            Some(present) => present.transaction.init(&init, step)?,
            None => {
                if !self.may_admit(requester, id, step) {
                    return Err(TxnError::TooManyIds);
                }
                let producer_id = init.fresh_id.ok_or(TxnError::NeedsProducerId)?;
                self.make_space_for(requester, id, step)?;
                Transaction::new(producer_id, init.timeout_ms, step)
            }
        };
        let (identity, is_idle) = (next.identity(), next.is_idle());
        self.write(id, next, step);
        if let Some(requester) = requester {
            self.set_owner(id, requester.principal);
        }
        if is_idle { Ok(identity) } else { Err(TxnError::ConcurrentTransactions) }
    }

    /// AddPartitionsToTxn and AddOffsetsToTxn: the transaction writes to these partitions, and begins with the first ones.
    /// `version` is what the client speaks.
    pub fn add_partitions_to_txn(
        &mut self,
        id: &str,
        producer_id: i64,
        producer_epoch: i16,
        partitions: &[TopicPartition],
        version: TxnVersion,
        step: &mut Step,
    ) -> Result<(), TxnError> {
        let (id, transaction) = self.present(id)?;
        transaction.admit(producer_id, producer_epoch)?;
        if transaction.is_ongoing() && partitions.iter().all(|it| transaction.holds(&it.topic, it.partition)) {
            return Ok(());
        }
        let next = transaction.add(partitions, version, step);
        let (size, limit) = (next.value.record_len(&id), step.config.max_record_bytes);
        if size > limit {
            return Err(TxnError::RecordTooLarge { size, limit });
        }
        let (before, after) = (eviction::usage(&id, transaction), eviction::usage(&id, &next));
        self.check_partitions(&id, after.active.saturating_sub(before.active))?;
        self.write(&id, next, step);
        Ok(())
    }

    /// Whether the producer's transaction has these partitions: a verdict for each.
    pub fn verify_partitions(
        &self,
        id: &str,
        producer_id: i64,
        producer_epoch: i16,
        partitions: &[TopicPartition],
    ) -> Result<Vec<Result<(), TxnError>>, TxnError> {
        let (_, transaction) = self.present(id)?;
        transaction.admit(producer_id, producer_epoch)?;
        let verdict = |topic: &str, index: i32| match transaction.holds(topic, index) {
            true => Ok(()),
            false => Err(TxnError::TransactionAbortable),
        };
        Ok(partitions.iter().map(|it| verdict(&it.topic, it.partition)).collect())
    }

    /// EndTxn: the producer id and epoch that the producer has for its next transaction.
    pub fn end(&mut self, id: &str, end: EndTxn, step: &mut Step) -> Result<(i64, i16), TxnError> {
        let (id, transaction) = self.present(id)?;
        let Some(next) = transaction.end(&end, step)? else { return Ok(transaction.identity()) };
        let identity = next.identity();
        self.write(&id, next, step);
        Ok(identity)
    }

    /// Whether this end is still on its way to partitions: it is decided, and not complete.
    pub fn is_ending(&self, ending: &Ending) -> bool {
        let is_this =
            |entry: &Entry| entry.number == ending.number && entry.transaction.decision() == Some(ending.commit);
        self.ids.get(&ending.id).is_some_and(is_this)
    }

    /// These partitions of a transaction that ends have their markers, or are gone. After the last one it is complete.
    pub fn markers_written(&mut self, ending: &Ending, partitions: &[TopicPartition], step: &mut Step) {
        if !self.is_ending(ending) {
            return;
        }
        let Some(entry) = self.ids.get_mut(&ending.id) else { return };
        let mut ended: Vec<_> = partitions.iter().collect();
        ended.sort();
        entry.transaction.value.partitions.retain(|partition| ended.binary_search(&partition).is_err());
        if entry.transaction.value.partitions.is_empty() {
            let next = entry.transaction.complete(step);
            self.write(&ending.id, next, step);
        }
    }

    /// The timer of an id fired: its transaction is taken away from its producer and aborted.
    pub fn timer_fired(&mut self, id: &TransactionalId, step: &mut Step) {
        let Some(entry) = self.ids.get(id) else { return };
        if entry.transaction.is_ongoing() {
            let next = entry.transaction.fence(step);
            self.write(id, next, step);
        }
    }

    /// Aborts the transactions that have been running in an undeleted topic since before its deletion. The leaders abort their
    /// earlier records, so they could commit only a part.
    pub fn abort_interrupted(&mut self, former_name: &str, deleted_ms: i64, step: &mut Step) {
        /// Covers the skew between clocks, and the time until all leaders knew of the deletion.
        const MARGIN_MS: i64 = 5000;
        let interrupted = self.ids.iter().filter(|(_, Entry { transaction, .. })| {
            transaction.value.started_ms <= deleted_ms.saturating_add(MARGIN_MS)
                && transaction.value.partitions.iter().any(|it| *it.topic == *former_name)
        });
        for id in interrupted.map(|(id, _)| id.clone()).collect::<Vec<_>>() {
            self.timer_fired(&id, step);
        }
    }

    /// Forgets ids that were not used for `transactional.id.expiration.ms`. Looks at no more than `most` ids, beginning
    /// behind `after`; answers where to go on, or `None` at the end: the caller holds a lock meanwhile.
    pub fn expire(&mut self, after: Option<TransactionalId>, most: usize, step: &mut Step) -> Option<TransactionalId> {
        if after.is_none() {
            // ACLs may have changed.
            self.adoption_cursors.clear();
        }
        let from = after.map_or(Bound::Unbounded, Bound::Excluded);
        let (mut looked_at, mut last, mut expired) = (0, None, Vec::new());
        for (id, entry) in self.ids.range((from, Bound::Unbounded)).take(most) {
            (looked_at, last) = (looked_at + 1, Some(id));
            let unused_ms = step.now_ms.saturating_sub(entry.transaction.value.updated_ms);
            if entry.transaction.is_idle() && unused_ms >= step.config.id_expiration_ms {
                expired.push(id.clone());
            }
        }
        let next = if looked_at == most { last.cloned() } else { None };
        for id in expired {
            self.forget(&id);
            step.effects.records.push(Record { id, value: None });
        }
        next
    }

    /// ListTransactions.
    pub fn list(&self) -> impl Iterator<Item = Listed> {
        self.ids.iter().map(|(id, Entry { transaction, .. })| Listed {
            id: id.clone(),
            producer_id: transaction.value.producer_id,
            state: transaction.value.state,
            started_ms: transaction.value.started_ms,
        })
    }

    /// DescribeTransactions; `None` for an id that is not there.
    pub fn describe(&self, id: &str) -> Option<Described> {
        let value = &self.ids.get(id)?.transaction.value;
        Some(Described {
            producer_id: value.producer_id,
            producer_epoch: value.producer_epoch,
            state: value.state,
            timeout_ms: value.timeout_ms,
            started_ms: value.started_ms,
            partitions: value.partitions.clone(),
        })
    }

    /// Applies one record of the log.
    pub fn apply(&mut self, record: Record) {
        match record.value {
            Some(value) => self.put(&record.id, Transaction::from_value(value)),
            None => self.forget(&record.id),
        }
    }

    /// Everything is loaded: open transactions get the rest of their time, those that end their markers.
    pub fn resume(&mut self, step: &mut Step) {
        let busy = self.ids.iter().filter(|(_, entry)| !entry.transaction.is_idle());
        let busy: Vec<TransactionalId> = busy.map(|(id, _)| id.clone()).collect();
        for id in busy {
            let Some(entry) = self.ids.get_mut(&id) else { continue };
            entry.number = self.sequence;
            let value = &entry.transaction.value;
            if entry.transaction.is_ongoing() {
                // A clock that was set back must not make it longer than it may be.
                let took_ms = step.now_ms.saturating_sub(value.started_ms).max(0);
                let left_ms = i64::from(value.timeout_ms).saturating_sub(took_ms).max(0);
                step.effects.timers.push(TimerChange { key: id, after_ms: u64::try_from(left_ms).ok() });
            } else {
                self.send_markers(&id, step);
            }
        }
    }

    /// The records of the last step that belong to `id` end at this offset.
    pub fn written(&mut self, id: &str, end_offset: i64) {
        match self.ids.get_mut(id) {
            Some(entry) => entry.written_to = end_offset,
            None => self.removed_written_to = end_offset,
        }
    }

    /// An answer about the id now must wait until everything below this offset is durable and replicated.
    pub fn depends_on(&self, id: &str) -> i64 {
        self.ids.get(id).map_or(self.removed_written_to, |entry| entry.written_to)
    }

    fn present(&self, id: &str) -> Result<(TransactionalId, &Transaction), TxnError> {
        check_id(id)?;
        let (id, entry) = self.ids.get_key_value(id).ok_or(TxnError::InvalidProducerIdMapping)?;
        Ok((id.clone(), &entry.transaction))
    }

    /// The id becomes this: stored, timed, and marked if it ends.
    fn write(&mut self, id: &TransactionalId, next: Transaction, step: &mut Step) {
        let was_ongoing = self.ids.get(id).is_some_and(|entry| entry.transaction.is_ongoing());
        if next.is_ongoing() != was_ongoing {
            let after_ms = next.is_ongoing().then(|| u64::try_from(next.value.timeout_ms).unwrap_or(0));
            step.effects.timers.push(TimerChange { key: id.clone(), after_ms });
        }
        self.sequence += 1;
        step.effects.records.push(Record { id: id.clone(), value: Some(next.value.clone()) });
        self.put(id, next);
        self.send_markers(id, step);
    }

    /// If the end of the id's transaction is decided. One without partitions is complete at once.
    fn send_markers(&mut self, id: &TransactionalId, step: &mut Step) {
        let Some(Entry { transaction, number, .. }) = self.ids.get(id) else { return };
        let Some(commit) = transaction.decision() else { return };
        let value = &transaction.value;
        if value.partitions.is_empty() {
            let next = transaction.complete(step);
            return self.write(id, next, step);
        }
        step.effects.endings.push(Ending {
            id: id.clone(),
            producer_id: value.producer_id,
            producer_epoch: value.producer_epoch,
            commit,
            partitions: value.partitions.clone(),
            version: value.client_version,
            number: *number,
        });
    }

    fn put(&mut self, id: &TransactionalId, transaction: Transaction) {
        let (number, written_to) = (self.sequence, self.removed_written_to);
        let usage = eviction::usage(id, &transaction);
        match self.ids.get_mut(id) {
            Some(entry) => {
                (entry.transaction, entry.number) = (transaction, number);
                self.account.update(&mut entry.charged, usage);
                if let Some(owner) = &mut entry.owner {
                    owner.set(usage);
                }
            }
            None => {
                let (queued_ms, mut charged) = (transaction.value.updated_ms, Usage::default());
                self.account.update(&mut charged, usage);
                self.enqueue(eviction::UNKNOWN, (queued_ms, id.clone()));
                self.ids.insert(id.clone(), Entry { transaction, number, written_to, queued_ms, charged, owner: None });
            }
        }
    }

    fn forget(&mut self, id: &str) {
        if let Some((id, mut entry)) = self.ids.remove_entry(id) {
            self.account.update(&mut entry.charged, Usage::default());
            self.dequeue(entry.principal(), &(entry.queued_ms, id));
            self.removed_written_to = self.removed_written_to.max(entry.written_to);
        }
    }
}

fn check_id(id: &str) -> Result<(), TxnError> {
    if id.is_empty() {
        return Err(TxnError::InvalidRequest("the transactional id must not be empty".to_owned()));
    }
    if id.len() > MAX_ID_BYTES {
        let message = format!("a transactional id of {} bytes exceeds the limit of {MAX_ID_BYTES} bytes", id.len());
        return Err(TxnError::InvalidRequest(message));
    }
    Ok(())
}

#[cfg(test)]
mod tests;

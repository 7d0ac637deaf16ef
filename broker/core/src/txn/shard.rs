//! The transactional ids of one `__transaction_state` partition, and the entry point for all operations on them.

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

/// The in-memory state of the transactional ids in one partition of `__transaction_state`.
///
/// An operation changes the shard immediately, and adds the resulting records, markers and timers to [`Step::effects`]. A
/// rejected operation can have effects too: InitProducerId aborts an open transaction and returns `ConcurrentTransactions`. To
/// load a shard, call [`apply`](Shard::apply) for each record and then [`resume`](Shard::resume).
#[derive(Debug, Default)]
pub struct Shard {
    ids: BTreeMap<TransactionalId, Entry>,
    /// The eviction queue of each principal.
    queues: BTreeMap<Arc<str>, Queue>,
    /// The position up to which each principal has scanned the ids without an owner, to adopt them (see `eviction`).
    adoption_cursors: BTreeMap<Arc<str>, (i64, TransactionalId)>,
    account: Account,
    /// A counter that starts at the log end offset and increases with each written record. So a shard that is reloaded does not
    /// reuse the numbers of earlier transactions.
    sequence: i64,
    /// The offset that [`Shard::depends_on`] returns for ids that do not exist: the end offset of the last tombstone.
    removed_written_to: i64,
}

#[derive(Debug)]
struct Entry {
    transaction: Transaction,
    /// The [`Ending::number`] of the transaction, while its markers are pending.
    number: i64,
    /// The offset after the id's last record in the log.
    written_to: i64,
    /// The id's sort key in its principal's eviction queue: a time at which it was in use, which may be before its last use.
    queued_ms: i64,
    /// The memory that is charged to the shard's account for this id.
    charged: Usage,
    /// The principal that last initialized the id. The log does not store it, so a loaded id has none.
    owner: Option<Owner>,
}

/// A transactional id in ListTransactions.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Listed {
    /// The transactional id.
    pub id: TransactionalId,
    /// The producer id that owns the transactional id.
    pub producer_id: i64,
    /// The state of the current or last transaction.
    pub state: State,
    /// The start time of that transaction, in Unix milliseconds; -1 if the producer has not begun one.
    pub started_ms: i64,
}

/// A transactional id in DescribeTransactions.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Described {
    /// The producer id that owns the transactional id.
    pub producer_id: i64,
    /// The current producer epoch.
    pub producer_epoch: i16,
    /// The state of the current or last transaction.
    pub state: State,
    /// The transaction timeout, in milliseconds.
    pub timeout_ms: i32,
    /// The start time of the current or last transaction, in Unix milliseconds; -1 if the producer has not begun one.
    pub started_ms: i64,
    /// The partitions of the open transaction. After a commit or abort, those that still need their marker.
    pub partitions: Partitions,
}

impl Shard {
    /// Creates an empty shard, into which a log with this end offset is then loaded.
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
            Some(entry) => entry.transaction.init(&init, step)?,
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

    /// Handles AddPartitionsToTxn and AddOffsetsToTxn: adds the partitions to the producer's transaction, and begins one if
    /// none is open. `version` is the client's transaction protocol version.
    pub fn add_partitions_to_txn(
        &mut self,
        id: &str,
        producer_id: i64,
        producer_epoch: i16,
        partitions: &[TopicPartition],
        version: TxnVersion,
        step: &mut Step,
    ) -> Result<(), TxnError> {
        let (id, transaction) = self.lookup(id)?;
        transaction.admit(producer_id, producer_epoch)?;
        if transaction.is_ongoing() && partitions.iter().all(|it| transaction.contains(&it.topic, it.partition)) {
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

    /// Checks that the producer's transaction contains these partitions, and returns one result for each.
    pub fn verify_partitions(
        &self,
        id: &str,
        producer_id: i64,
        producer_epoch: i16,
        partitions: &[TopicPartition],
    ) -> Result<Vec<Result<(), TxnError>>, TxnError> {
        let (_, transaction) = self.lookup(id)?;
        transaction.admit(producer_id, producer_epoch)?;
        let verdict = |topic: &str, index: i32| match transaction.contains(topic, index) {
            true => Ok(()),
            false => Err(TxnError::TransactionAbortable),
        };
        Ok(partitions.iter().map(|it| verdict(&it.topic, it.partition)).collect())
    }

    /// Handles EndTxn, and returns the producer id and epoch for the producer's next transaction.
    pub fn end(&mut self, id: &str, end: EndTxn, step: &mut Step) -> Result<(i64, i16), TxnError> {
        let (id, transaction) = self.lookup(id)?;
        let Some(next) = transaction.end(&end, step)? else { return Ok(transaction.identity()) };
        let identity = next.identity();
        self.write(&id, next, step);
        Ok(identity)
    }

    /// Whether the transaction of `ending` still waits for markers: it is decided, but not complete.
    pub fn is_ending(&self, ending: &Ending) -> bool {
        let is_this =
            |entry: &Entry| entry.number == ending.number && entry.transaction.decision() == Some(ending.commit);
        self.ids.get(&ending.id).is_some_and(is_this)
    }

    /// Records that these partitions have acknowledged the marker of `ending`, or no longer exist. Completes the transaction
    /// when no partition is left.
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

    /// Handles a transaction timeout: fences the id's producer, and aborts its open transaction.
    pub fn timer_fired(&mut self, id: &TransactionalId, step: &mut Step) {
        let Some(entry) = self.ids.get(id) else { return };
        if entry.transaction.is_ongoing() {
            let next = entry.transaction.fence(step);
            self.write(id, next, step);
        }
    }

    /// Aborts the open transactions that began before a topic's deletion and contain that topic, which has since been
    /// undeleted. The partition leaders abort their earlier records, so these transactions could commit only partially.
    pub fn abort_interrupted(&mut self, former_name: &str, deleted_ms: i64, step: &mut Step) {
        /// Transactions that began this long after the deletion are aborted too, to cover clock skew and the time until all
        /// leaders knew of the deletion.
        const MARGIN_MS: i64 = 5000;
        let interrupted = self.ids.iter().filter(|(_, Entry { transaction, .. })| {
            transaction.value.started_ms <= deleted_ms.saturating_add(MARGIN_MS)
                && transaction.value.partitions.iter().any(|it| *it.topic == *former_name)
        });
        for id in interrupted.map(|(id, _)| id.clone()).collect::<Vec<_>>() {
            self.timer_fired(&id, step);
        }
    }

    /// Removes the ids that have been idle for `transactional.id.expiration.ms`. Scans at most `max_ids` ids after `after`,
    /// because the caller holds a lock. Returns the `after` for the next call, or `None` at the end.
    pub fn expire(
        &mut self,
        after: Option<TransactionalId>,
        max_ids: usize,
        step: &mut Step,
    ) -> Option<TransactionalId> {
        if after.is_none() {
            // Restart the scans for ids to adopt, because ACLs may have changed.
            self.adoption_cursors.clear();
        }
        let from = after.map_or(Bound::Unbounded, Bound::Excluded);
        let (mut scanned, mut last, mut expired) = (0, None, Vec::new());
        for (id, entry) in self.ids.range((from, Bound::Unbounded)).take(max_ids) {
            (scanned, last) = (scanned + 1, Some(id));
            let unused_ms = step.now_ms.saturating_sub(entry.transaction.value.updated_ms);
            if entry.transaction.is_idle() && unused_ms >= step.config.id_expiration_ms {
                expired.push(id.clone());
            }
        }
        let next = if scanned == max_ids { last.cloned() } else { None };
        for id in expired {
            self.remove(&id);
            step.effects.records.push(Record { id, value: None });
        }
        next
    }

    /// The entries for ListTransactions, one for each transactional id.
    pub fn list(&self) -> impl Iterator<Item = Listed> {
        self.ids.iter().map(|(id, Entry { transaction, .. })| Listed {
            id: id.clone(),
            producer_id: transaction.value.producer_id,
            state: transaction.value.state,
            started_ms: transaction.value.started_ms,
        })
    }

    /// The entry of an id for DescribeTransactions; `None` if the id does not exist.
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

    /// Applies one record of the log while the shard is loading.
    pub fn apply(&mut self, record: Record) {
        match record.value {
            Some(value) => self.put(&record.id, Transaction::from_value(value)),
            None => self.remove(&record.id),
        }
    }

    /// Finishes loading: sets the timers of open transactions to their remaining time, and resends the markers of decided ones.
    pub fn resume(&mut self, step: &mut Step) {
        let busy = self.ids.iter().filter(|(_, entry)| !entry.transaction.is_idle());
        let busy: Vec<TransactionalId> = busy.map(|(id, _)| id.clone()).collect();
        for id in busy {
            let Some(entry) = self.ids.get_mut(&id) else { continue };
            entry.number = self.sequence;
            let value = &entry.transaction.value;
            if entry.transaction.is_ongoing() {
                // If the clock was set back, the remaining time must still not exceed the timeout.
                let took_ms = step.now_ms.saturating_sub(value.started_ms).max(0);
                let left_ms = i64::from(value.timeout_ms).saturating_sub(took_ms).max(0);
                step.effects.timers.push(TimerChange { key: id, after_ms: u64::try_from(left_ms).ok() });
            } else {
                self.send_markers(&id, step);
            }
        }
    }

    /// Notes that the last step's records for `id` were appended, and end at this offset.
    pub fn written(&mut self, id: &str, end_offset: i64) {
        match self.ids.get_mut(id) {
            Some(entry) => entry.written_to = end_offset,
            None => self.removed_written_to = end_offset,
        }
    }

    /// The offset below which all records must be durable and replicated before a response about the id is sent.
    pub fn depends_on(&self, id: &str) -> i64 {
        self.ids.get(id).map_or(self.removed_written_to, |entry| entry.written_to)
    }

    fn lookup(&self, id: &str) -> Result<(TransactionalId, &Transaction), TxnError> {
        check_id(id)?;
        let (id, entry) = self.ids.get_key_value(id).ok_or(TxnError::InvalidProducerIdMapping)?;
        Ok((id.clone(), &entry.transaction))
    }

    /// Replaces the id's state with `next`, and adds its record, its timer change and any markers to the step's effects.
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

    /// Requests the markers of the id's transaction if it is decided to commit or abort. A transaction without partitions is
    /// completed immediately instead.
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

    fn remove(&mut self, id: &str) {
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

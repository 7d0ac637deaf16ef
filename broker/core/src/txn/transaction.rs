//! One transactional id: who may do what to it, and what comes of it.
//!
//! ```text
//!              add              end                 last marker
//!   Empty ───────────► Ongoing ─────► PrepareCommit ───────────► CompleteCommit
//!     ▲                  ▲ │ └──────► PrepareAbort  ───────────► CompleteAbort
//!     │ init             │ │                ▲                        │ │
//!     │                  │ └── timeout, init: the epoch is bumped     │ │
//!     │                  └──────────────────────── add ───────────────┘ │
//!     └─────────────────────────────────────────── init ────────────────┘
//! ```
//!
//! A producer owns the id as long as it names its producer id and epoch. A request that takes the id away from it bumps the
//! epoch. With [`TxnVersion::V2`] every end bumps it too, so that no request of one transaction can reach the next; the
//! producer learns the new epoch from the answer, and may ask again with the old one until it has that.
//!
//! The last epoch of a producer id is never given to a producer: there must be one left to fence it with. Where epochs run
//! out, the next producer id takes over.

use super::records::{NO_PRODUCER_ID, NO_TIME, State, TransactionValue};
use super::{Step, TxnError, TxnVersion};
use crate::TopicPartition;

/// The epoch of no producer.
const NO_EPOCH: i16 = -1;
/// The last epoch that a producer may have.
const LAST_EPOCH: i16 = i16::MAX - 1;

/// InitProducerId of a transactional producer.
#[derive(Clone, Copy, Debug, Default)]
pub struct InitProducer {
    /// After this time, in milliseconds, its open transaction is aborted.
    pub timeout_ms: i32,
    /// The producer id and epoch that the producer has already, if it wants to go on with them (KIP-360).
    pub current: Option<(i64, i16)>,
    /// For [`TxnError::NeedsProducerId`].
    pub fresh_id: Option<i64>,
}

/// EndTxn.
#[derive(Clone, Copy, Debug, Default)]
pub struct EndTxn {
    /// Whose transaction it is.
    pub producer_id: i64,
    /// In which epoch.
    pub producer_epoch: i16,
    /// Commit; otherwise abort.
    pub commit: bool,
    /// What the client speaks: V2 from EndTxn 5 on.
    pub version: TxnVersion,
    /// For [`TxnError::NeedsProducerId`].
    pub fresh_id: Option<i64>,
}

/// What is known of one transactional id. Verbs answer what it becomes, and change nothing themselves.
#[derive(Clone, Debug)]
pub(super) struct Transaction {
    /// What is stored of it.
    pub(super) value: TransactionValue,
    /// The epoch before the last bump, if the producer that had it may go on: it asks again with this one until it has heard
    /// of the new one. Not stored, as in Kafka 4.3.
    last_epoch: i16,
}

impl Transaction {
    /// Of an id that nobody had.
    pub(super) fn new(producer_id: i64, timeout_ms: i32, step: &Step) -> Transaction {
        let value = TransactionValue {
            producer_id,
            previous_producer_id: producer_id,
            next_producer_id: NO_PRODUCER_ID,
            producer_epoch: 0,
            timeout_ms,
            state: State::Empty,
            partitions: Vec::new(),
            updated_ms: step.now_ms,
            started_ms: NO_TIME,
            client_version: TxnVersion::V0,
            is_flexible: is_flexible(step),
        };
        Transaction { value, last_epoch: NO_EPOCH }
    }

    /// As the log has it.
    pub(super) fn from_value(value: TransactionValue) -> Transaction {
        Transaction { value, last_epoch: NO_EPOCH }
    }

    /// The producer id and epoch that its producer has, or gets with the next answer.
    pub(super) fn identity(&self) -> (i64, i16) {
        match self.value.next_producer_id {
            NO_PRODUCER_ID => (self.value.producer_id, self.value.producer_epoch),
            next => (next, 0),
        }
    }

    /// Its end is decided, and this is it: `true` commits.
    pub(super) fn decision(&self) -> Option<bool> {
        match self.value.state {
            State::PrepareCommit => Some(true),
            State::PrepareAbort => Some(false),
            _ => None,
        }
    }

    /// It is open.
    pub(super) fn is_ongoing(&self) -> bool {
        self.value.state == State::Ongoing
    }

    /// No transaction is open or ending.
    pub(super) fn is_idle(&self) -> bool {
        !self.is_ongoing() && self.decision().is_none()
    }

    /// InitProducerId: what it becomes. If a transaction is open, that is its abort, and the producer has to ask again.
    pub(super) fn init(&self, init: &InitProducer, step: &Step) -> Result<Transaction, TxnError> {
        if self.decision().is_some() {
            return Err(TxnError::ConcurrentTransactions);
        }
        if init.current.is_some_and(|current| !self.may_go_on(current)) {
            return Err(TxnError::ProducerFenced);
        }
        if self.is_ongoing() {
            return Ok(self.fence(step));
        }
        let mut next = self.step(State::Empty, step);
        next.value.timeout_ms = init.timeout_ms;
        next.value.started_ms = NO_TIME;
        let epoch = self.value.producer_epoch;
        let known = init.current.map_or(epoch, |(_, known)| known);
        if known != epoch && epoch <= LAST_EPOCH {
            // It asks again: it has not heard of the epoch that it was given.
            next.value.previous_producer_id = self.value.previous_producer_id;
            return Ok(next);
        }
        next.last_epoch = if init.current.is_some() { known } else { NO_EPOCH };
        if epoch < LAST_EPOCH {
            next.value.producer_epoch = epoch + 1;
        } else {
            next.take(init.fresh_id)?;
        }
        Ok(next)
    }

    /// Goes on with a fresh producer id.
    fn take(&mut self, fresh_id: Option<i64>) -> Result<(), TxnError> {
        self.value.producer_id = fresh_id.ok_or(TxnError::NeedsProducerId)?;
        self.value.producer_epoch = 0;
        Ok(())
    }

    /// Whether a producer that names this id and epoch owns the transactional id, or did when it last heard of it.
    fn may_go_on(&self, (producer_id, epoch): (i64, i16)) -> bool {
        if (producer_id, epoch) == (self.value.producer_id, self.value.producer_epoch) {
            return true;
        }
        let knows_id = producer_id == self.value.producer_id
            || producer_id == self.value.previous_producer_id && epoch >= LAST_EPOCH;
        knows_id && epoch == self.last_epoch && epoch != NO_EPOCH && !self.is_ongoing()
    }

    /// Takes the open transaction away from its producer and aborts it.
    pub(super) fn fence(&self, step: &Step) -> Transaction {
        let mut next = self.step(State::PrepareAbort, step);
        next.value.producer_epoch = self.value.producer_epoch.saturating_add(1);
        next.value.client_version = step.config.version;
        // With V2 an abort that its own producer asks for meanwhile has come true, and it may go on.
        next.last_epoch = if step.config.version.bumps_epoch() { self.value.producer_epoch } else { NO_EPOCH };
        next
    }

    /// Whether the producer may add partitions, or have written to them.
    pub(super) fn admit(&self, producer_id: i64, producer_epoch: i16) -> Result<(), TxnError> {
        if self.decision().is_some() {
            return Err(TxnError::ConcurrentTransactions);
        }
        self.check_identity(producer_id, producer_epoch)
    }

    fn check_identity(&self, producer_id: i64, producer_epoch: i16) -> Result<(), TxnError> {
        if producer_id != self.value.producer_id {
            return Err(TxnError::InvalidProducerIdMapping);
        }
        if producer_epoch != self.value.producer_epoch {
            return Err(TxnError::ProducerFenced);
        }
        Ok(())
    }

    /// The partition is part of the transaction.
    pub(super) fn holds(&self, topic: &str, partition: i32) -> bool {
        self.value.partitions.binary_search_by(|it| (&*it.topic, it.partition).cmp(&(topic, partition))).is_ok()
    }

    /// These partitions become part of the transaction, which begins with the first ones.
    pub(super) fn add(&self, added: &[TopicPartition], version: TxnVersion, step: &Step) -> Transaction {
        let mut next = self.step(State::Ongoing, step);
        if !self.is_ongoing() {
            next.value.started_ms = step.now_ms;
        }
        next.value.client_version = version;
        let partitions = &mut next.value.partitions;
        partitions.extend_from_slice(added);
        partitions.sort();
        partitions.dedup();
        // The budget counts partitions, and a request can repeat one a million times.
        if partitions.capacity() > 2 * partitions.len() + 4 {
            partitions.shrink_to_fit();
        }
        // One copy of each name.
        for at in 1..partitions.len() {
            if partitions[at].topic == partitions[at - 1].topic {
                partitions[at].topic = partitions[at - 1].topic.clone();
            }
        }
        next
    }

    /// EndTxn: what it becomes; `None` if it has ended so already.
    pub(super) fn end(&self, end: &EndTxn, step: &Step) -> Result<Option<Transaction>, TxnError> {
        if end.version.bumps_epoch() { self.end_with_bump(end, step) } else { self.end_without_bump(end, step) }
    }

    fn end_without_bump(&self, end: &EndTxn, step: &Step) -> Result<Option<Transaction>, TxnError> {
        self.check_identity(end.producer_id, end.producer_epoch)?;
        match (self.value.state, end.commit) {
            (State::Ongoing, _) => self.prepare(end, step).map(Some),
            (State::PrepareCommit | State::PrepareAbort, _) => Err(TxnError::ConcurrentTransactions),
            (State::CompleteCommit, true) | (State::CompleteAbort, false) => Ok(None),
            (State::CompleteCommit | State::CompleteAbort | State::Empty, _) => Err(TxnError::InvalidTxnState),
        }
    }

    fn end_with_bump(&self, end: &EndTxn, step: &Step) -> Result<Option<Transaction>, TxnError> {
        let is_current = (end.producer_id, end.producer_epoch) == self.identity();
        let is_retry = self.is_retry(end.producer_id, end.producer_epoch);
        match (self.value.state, end.commit) {
            (State::Ongoing, _) if is_current => self.prepare(end, step).map(Some),
            (State::PrepareCommit | State::PrepareAbort, _) => Err(TxnError::ConcurrentTransactions),
            // It timed out in the last epoch.
            (State::CompleteAbort, false) if is_retry && self.value.producer_epoch > LAST_EPOCH => {
                let mut next = self.step(State::CompleteAbort, step);
                next.take(end.fresh_id)?;
                Ok(Some(next))
            }
            (State::CompleteCommit, true) | (State::CompleteAbort, false) if is_retry => Ok(None),
            (State::CompleteCommit, false) if is_retry => Err(TxnError::InvalidTxnState),
            // The transaction took too long: its abort was there before the commit.
            (State::CompleteAbort, true) if is_retry => Err(TxnError::ProducerFenced),
            (State::Empty | State::CompleteCommit | State::CompleteAbort, false) if is_current => {
                // A producer that cannot know whether its first partition was added aborts to be sure.
                let mut next = self.prepare(end, step)?;
                next.value.started_ms = step.now_ms;
                Ok(Some(next))
            }
            (State::Empty | State::CompleteCommit | State::CompleteAbort, true) if is_current => {
                Err(TxnError::InvalidTxnState)
            }
            _ if end.producer_id != self.value.producer_id => Err(TxnError::InvalidProducerIdMapping),
            _ => Err(TxnError::ProducerFenced),
        }
    }

    /// A producer with this id and epoch ended the transaction, and has not heard of its new epoch.
    fn is_retry(&self, producer_id: i64, epoch: i16) -> bool {
        let value = &self.value;
        let has_ended = matches!(value.state, State::CompleteCommit | State::CompleteAbort);
        let bumped = producer_id == value.producer_id && epoch.checked_add(1) == Some(value.producer_epoch);
        let replaced = producer_id == value.previous_producer_id && epoch == LAST_EPOCH && value.producer_epoch == 0;
        has_ended && (bumped || replaced)
    }

    fn prepare(&self, end: &EndTxn, step: &Step) -> Result<Transaction, TxnError> {
        let mut next = self.step(if end.commit { State::PrepareCommit } else { State::PrepareAbort }, step);
        next.value.client_version = end.version;
        if end.version.bumps_epoch() {
            let epoch = self.value.producer_epoch;
            if epoch >= LAST_EPOCH {
                next.value.next_producer_id = end.fresh_id.ok_or(TxnError::NeedsProducerId)?;
            }
            next.value.producer_epoch = epoch.saturating_add(1);
            next.last_epoch = epoch;
        }
        Ok(next)
    }

    /// All partitions have their markers.
    pub(super) fn complete(&self, step: &Step) -> Transaction {
        let is_commit = self.value.state == State::PrepareCommit;
        let mut next = self.step(if is_commit { State::CompleteCommit } else { State::CompleteAbort }, step);
        (next.value.producer_id, next.value.producer_epoch) = self.identity();
        next.value.next_producer_id = NO_PRODUCER_ID;
        next
    }

    /// The same in another state. What ends has no partitions.
    fn step(&self, state: State, step: &Step) -> Transaction {
        let mut next = self.clone();
        let value = &mut next.value;
        if matches!(state, State::Empty | State::CompleteCommit | State::CompleteAbort) {
            value.partitions = Vec::new();
        }
        value.state = state;
        value.previous_producer_id = value.producer_id;
        value.updated_ms = step.now_ms;
        value.is_flexible = is_flexible(step);
        next
    }
}

fn is_flexible(step: &Step) -> bool {
    step.config.version > TxnVersion::V0
}

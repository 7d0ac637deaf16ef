//! The state transitions of one transactional id, and the checks of the producer that requests them.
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
//! A producer owns the id while its producer id and epoch are the current ones. Fencing a producer bumps the epoch. With
//! [`TxnVersion::V2`], every commit or abort bumps it too, so that a delayed request of one transaction cannot affect the next.
//! The producer learns the new epoch from the response, and may retry with the old one if that response is lost.
//!
//! No producer gets the epoch `i16::MAX`, which is reserved for fencing the producer of the epoch before it. When the epochs
//! are exhausted, the transactional id gets a new producer id.

use super::records::{NO_PRODUCER_ID, NO_TIME, State, TransactionValue};
use super::{Step, TxnError, TxnVersion};
use crate::TopicPartition;

/// The value of an epoch field that is not set.
const NO_EPOCH: i16 = -1;
/// The highest epoch that the coordinator assigns to a producer.
const LAST_EPOCH: i16 = i16::MAX - 1;

/// The arguments of a transactional producer's InitProducerId request.
#[derive(Clone, Copy, Debug, Default)]
pub struct InitProducer {
    /// The producer's transaction timeout, in milliseconds.
    pub timeout_ms: i32,
    /// The producer's current id and epoch, if it wants to bump its own epoch instead of fencing another producer (KIP-360).
    pub current: Option<(i64, i16)>,
    /// A newly allocated producer id, which the caller supplies after [`TxnError::NeedsProducerId`].
    pub fresh_id: Option<i64>,
}

/// The arguments of an EndTxn request.
#[derive(Clone, Copy, Debug, Default)]
pub struct EndTxn {
    /// The id of the producer that ends its transaction.
    pub producer_id: i64,
    /// The epoch of that producer.
    pub producer_epoch: i16,
    /// True to commit the transaction, false to abort it.
    pub commit: bool,
    /// The client's transaction protocol version: `V2` for EndTxn 5 and later.
    pub version: TxnVersion,
    /// A newly allocated producer id, which the caller supplies after [`TxnError::NeedsProducerId`].
    pub fresh_id: Option<i64>,
}

/// The state of one transactional id. Its methods return the next state, and leave this one unchanged.
#[derive(Clone, Debug)]
pub(super) struct Transaction {
    /// The part of the state that is stored in `__transaction_state`.
    pub(super) value: TransactionValue,
    /// The producer epoch before the last bump, or [`NO_EPOCH`] if the bump fenced the producer. The producer retries with this
    /// epoch until it receives the new one. As in Kafka 4.3, this field is not written to the log.
    last_epoch: i16,
}

impl Transaction {
    /// The state of a new transactional id.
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

    /// The state of a transactional id that is loaded from the log.
    pub(super) fn from_value(value: TransactionValue) -> Transaction {
        Transaction { value, last_epoch: NO_EPOCH }
    }

    /// The producer id and epoch that the producer must use for its next request.
    pub(super) fn identity(&self) -> (i64, i16) {
        match self.value.next_producer_id {
            NO_PRODUCER_ID => (self.value.producer_id, self.value.producer_epoch),
            next => (next, 0),
        }
    }

    /// The outcome of a transaction whose markers are being written: true for a commit, false for an abort. `None` in other
    /// states.
    pub(super) fn decision(&self) -> Option<bool> {
        match self.value.state {
            State::PrepareCommit => Some(true),
            State::PrepareAbort => Some(false),
            _ => None,
        }
    }

    /// Whether a transaction is open.
    pub(super) fn is_ongoing(&self) -> bool {
        self.value.state == State::Ongoing
    }

    /// Whether the id has neither an open transaction nor pending markers.
    pub(super) fn is_idle(&self) -> bool {
        !self.is_ongoing() && self.decision().is_none()
    }

    /// The state after InitProducerId. An open transaction is aborted instead, and the producer must retry the request.
    pub(super) fn init(&self, init: &InitProducer, step: &Step) -> Result<Transaction, TxnError> {
        if self.decision().is_some() {
            return Err(TxnError::ConcurrentTransactions);
        }
        if init.current.is_some_and(|current| !self.may_continue(current)) {
            return Err(TxnError::ProducerFenced);
        }
        if self.is_ongoing() {
            return Ok(self.fence(step));
        }
        let mut next = self.with_state(State::Empty, step);
        next.value.timeout_ms = init.timeout_ms;
        next.value.started_ms = NO_TIME;
        let epoch = self.value.producer_epoch;
        let known_epoch = init.current.map_or(epoch, |(_, known_epoch)| known_epoch);
        if known_epoch != epoch && epoch <= LAST_EPOCH {
            // This is a retry: the producer has not received its new epoch.
            next.value.previous_producer_id = self.value.previous_producer_id;
            return Ok(next);
        }
        next.last_epoch = if init.current.is_some() { known_epoch } else { NO_EPOCH };
        if epoch < LAST_EPOCH {
            next.value.producer_epoch = epoch + 1;
        } else {
            next.use_fresh_id(init.fresh_id)?;
        }
        Ok(next)
    }

    /// Replaces the producer id with a newly allocated one, in epoch 0.
    fn use_fresh_id(&mut self, fresh_id: Option<i64>) -> Result<(), TxnError> {
        self.value.producer_id = fresh_id.ok_or(TxnError::NeedsProducerId)?;
        self.value.producer_epoch = 0;
        Ok(())
    }

    /// Whether this producer id and epoch are the current ones, or those before a bump that their producer may have missed.
    fn may_continue(&self, (producer_id, epoch): (i64, i16)) -> bool {
        if (producer_id, epoch) == (self.value.producer_id, self.value.producer_epoch) {
            return true;
        }
        let knows_id = producer_id == self.value.producer_id
            || producer_id == self.value.previous_producer_id && epoch >= LAST_EPOCH;
        knows_id && epoch == self.last_epoch && epoch != NO_EPOCH && !self.is_ongoing()
    }

    /// The state after fencing the producer: the epoch is bumped, and the open transaction is decided to abort.
    pub(super) fn fence(&self, step: &Step) -> Transaction {
        let mut next = self.with_state(State::PrepareAbort, step);
        next.value.producer_epoch = self.value.producer_epoch.saturating_add(1);
        next.value.client_version = step.config.version;
        // With V2, this bump equals that of the producer's own abort, so the producer may continue with the new epoch.
        next.last_epoch = if step.config.version.bumps_epoch() { self.value.producer_epoch } else { NO_EPOCH };
        next
    }

    /// Checks that the producer owns the id and that no markers are pending, before partitions are added or verified.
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

    /// Whether the partition belongs to the transaction.
    pub(super) fn contains(&self, topic: &str, partition: i32) -> bool {
        self.value.partitions.binary_search_by(|it| (&*it.topic, it.partition).cmp(&(topic, partition))).is_ok()
    }

    /// The state after adding these partitions. If no transaction is open, this begins one.
    pub(super) fn add(&self, added: &[TopicPartition], version: TxnVersion, step: &Step) -> Transaction {
        let mut next = self.with_state(State::Ongoing, step);
        if !self.is_ongoing() {
            next.value.started_ms = step.now_ms;
        }
        next.value.client_version = version;
        let partitions = &mut next.value.partitions;
        partitions.extend_from_slice(added);
        partitions.sort();
        partitions.dedup();
        // Release the spare capacity, which the memory budget does not count: a request can repeat one partition a million
        // times.
        if partitions.capacity() > 2 * partitions.len() + 4 {
            partitions.shrink_to_fit();
        }
        // Let the partitions of a topic share one allocation of its name.
        for at in 1..partitions.len() {
            if partitions[at].topic == partitions[at - 1].topic {
                partitions[at].topic = partitions[at - 1].topic.clone();
            }
        }
        next
    }

    /// The state after EndTxn; `None` if the request is a retry and the transaction has already completed with that outcome.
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
            // The transaction timed out in the last epoch, so the producer needs a new producer id to continue.
            (State::CompleteAbort, false) if is_retry && self.value.producer_epoch > LAST_EPOCH => {
                let mut next = self.with_state(State::CompleteAbort, step);
                next.use_fresh_id(end.fresh_id)?;
                Ok(Some(next))
            }
            (State::CompleteCommit, true) | (State::CompleteAbort, false) if is_retry => Ok(None),
            (State::CompleteCommit, false) if is_retry => Err(TxnError::InvalidTxnState),
            // The transaction timed out, and was aborted before this commit arrived.
            (State::CompleteAbort, true) if is_retry => Err(TxnError::ProducerFenced),
            (State::Empty | State::CompleteCommit | State::CompleteAbort, false) if is_current => {
                // A producer aborts without an open transaction if it cannot know whether its first partition was added.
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

    /// Whether this producer id and epoch are those of the last completed transaction, before its epoch bump.
    fn is_retry(&self, producer_id: i64, epoch: i16) -> bool {
        let value = &self.value;
        let has_ended = matches!(value.state, State::CompleteCommit | State::CompleteAbort);
        let bumped = producer_id == value.producer_id && epoch.checked_add(1) == Some(value.producer_epoch);
        let replaced = producer_id == value.previous_producer_id && epoch == LAST_EPOCH && value.producer_epoch == 0;
        has_ended && (bumped || replaced)
    }

    fn prepare(&self, end: &EndTxn, step: &Step) -> Result<Transaction, TxnError> {
        let mut next = self.with_state(if end.commit { State::PrepareCommit } else { State::PrepareAbort }, step);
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

    /// The state after all partitions have acknowledged their markers.
    pub(super) fn complete(&self, step: &Step) -> Transaction {
        let is_commit = self.value.state == State::PrepareCommit;
        let mut next = self.with_state(if is_commit { State::CompleteCommit } else { State::CompleteAbort }, step);
        (next.value.producer_id, next.value.producer_epoch) = self.identity();
        next.value.next_producer_id = NO_PRODUCER_ID;
        next
    }

    /// A copy of this transaction in `state`, with the current update time. The empty and completed states have no partitions.
    fn with_state(&self, state: State, step: &Step) -> Transaction {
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

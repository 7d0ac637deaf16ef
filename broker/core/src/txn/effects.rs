//! The output of a state machine operation: the records to append, the timers to set, and the markers to send.

use super::records::Record;
use super::{Partitions, TransactionalId, TxnVersion};

/// The IO that the caller must perform after an operation. Each list must be processed in order.
#[derive(Debug, Default, PartialEq, Eq)]
pub struct Effects {
    /// The records to append to the shard's partition. The shard has already applied them to its memory.
    pub records: Vec<Record>,
    /// Changes of the transaction timeout timers. Each transactional id has at most one timer.
    pub timers: Vec<TimerChange>,
    /// The transactions whose markers must be sent, once the records appended so far are durable and replicated.
    pub endings: Vec<Ending>,
}

/// Sets the timer of a transactional id (replacing the one it has), or cancels it.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct TimerChange {
    /// The transactional id that this timer belongs to.
    pub key: TransactionalId,
    /// The delay until the timer fires, in milliseconds; `None` cancels the timer.
    pub after_ms: Option<u64>,
}

/// A transaction that is decided to commit or abort, with the marker that each of its partitions must get.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Ending {
    /// The transactional id of the transaction.
    pub id: TransactionalId,
    /// The marker's producer id.
    pub producer_id: i64,
    /// The marker's producer epoch.
    pub producer_epoch: i16,
    /// True for a commit marker, false for an abort marker.
    pub commit: bool,
    /// The partitions that still need the marker.
    pub partitions: Partitions,
    /// The version of the transaction protocol that the producer uses.
    pub version: TxnVersion,
    /// Distinguishes this transaction from others with the same producer epoch, so that a late marker result of an earlier
    /// transaction cannot complete it.
    pub number: i64,
}

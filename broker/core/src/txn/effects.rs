//! What a step of the machine asks the outside to do, as data.

use super::records::Record;
use super::{Partitions, TransactionalId, TxnVersion};

/// What a step asks for. Order within each list matters.
#[derive(Debug, Default, PartialEq, Eq)]
pub struct Effects {
    /// To be appended to the shard's partition, in this order. They are applied to memory already.
    pub records: Vec<Record>,
    /// Timers to set, move or cancel; there is one for each id.
    pub timers: Vec<TimerChange>,
    /// Markers to be sent once everything appended so far is durable and replicated.
    pub endings: Vec<Ending>,
}

/// Sets the timer of a transactional id (replacing the one it has), or cancels it.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct TimerChange {
    /// Whose.
    pub key: TransactionalId,
    /// From now, in milliseconds; `None` cancels.
    pub after_ms: Option<u64>,
}

/// A transaction whose end is decided: each of its partitions gets this marker.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Ending {
    /// Whose it is.
    pub id: TransactionalId,
    /// The marker's producer id.
    pub producer_id: i64,
    /// The marker's epoch.
    pub producer_epoch: i16,
    /// The marker commits; otherwise it aborts.
    pub commit: bool,
    /// Where markers are missing.
    pub partitions: Partitions,
    /// What its producer speaks.
    pub version: TxnVersion,
    /// Tells it from other transactions of the same epoch, so that a late word about an earlier one does not count.
    pub number: i64,
}

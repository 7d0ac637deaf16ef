//! The transaction coordinator's state machine: which producer owns each transactional id, and how its transaction ends.
//!
//! The state machine is pure: it has no async code, channel, file or clock. The time and the log's records are arguments, and
//! each step returns the IO that the caller must perform as [`Effects`].
//!
//! A transaction ends in two phases. First the coordinator stores the decision to commit or abort, which is then final. Then it
//! sends a marker to each partition, and retries until the partition acknowledges it, also after a restart or a failover. The
//! transaction is complete after the last acknowledgement.
//!
//! Reading order:
//! 1. [`records`]: the state of each id, and its encoding in `__transaction_state`, which is Kafka's;
//! 2. [`effects`]: the records, markers and timers that a step produces;
//! 3. [`transaction`]: the state transitions of one id, with their diagram;
//! 4. [`shard`]: the ids of one `__transaction_state` partition, and the only entry point for callers.

pub mod effects;
mod error;
pub mod records;
pub mod shard;
mod transaction;

#[cfg(test)]
mod testing;
#[cfg(test)]
mod tests;

use std::sync::Arc;

use crate::TopicPartition;
pub use effects::{Effects, Ending, TimerChange};
pub use error::TxnError;
pub use records::{Record, State};
pub use shard::{Described, Listed, Shard};
pub use transaction::{EndTxn, InitProducer};

/// A producer's `transactional.id`.
pub type TransactionalId = Arc<str>;
/// The partitions of a transaction, sorted and without duplicates.
pub type Partitions = Vec<TopicPartition>;

/// A version of the transaction protocol: the one that a client uses, or the level of the feature `transaction.version`.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, PartialOrd, Ord)]
pub enum TxnVersion {
    /// The original protocol, in which a producer keeps its epoch across transactions.
    #[default]
    V0,
    /// The protocol of `V0`, but the records of `__transaction_state` have tagged fields.
    V1,
    /// Every commit or abort bumps the producer epoch (KIP-890).
    V2,
}

impl TxnVersion {
    /// The level of the feature `transaction.version`.
    pub fn level(self) -> i16 {
        self as i16
    }

    /// The version for a level of `transaction.version`. A level above the highest known version maps to that version.
    pub fn from_level(level: i64) -> TxnVersion {
        match level {
            ..=0 => TxnVersion::V0,
            1 => TxnVersion::V1,
            2.. => TxnVersion::V2,
        }
    }

    /// Whether every commit or abort bumps the producer epoch.
    pub(crate) fn bumps_epoch(self) -> bool {
        self >= TxnVersion::V2
    }
}

/// The settings that the transaction state machine uses.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct TxnConfig {
    /// The longest transaction timeout that a producer may request (`transaction.max.timeout.ms`).
    pub max_timeout_ms: i32,
    /// The idle time after which a transactional id is removed (`transactional.id.expiration.ms`).
    pub id_expiration_ms: i64,
    /// The idle time after which an id may be evicted to free memory (`transactional.id.eviction.idle.ms`).
    pub eviction_idle_ms: i64,
    /// The maximum size of the key and value of one `__transaction_state` record, derived from that topic's
    /// `max.message.bytes`.
    pub max_record_bytes: usize,
    /// The finalized `transaction.version`.
    pub version: TxnVersion,
}

impl Default for TxnConfig {
    fn default() -> Self {
        TxnConfig {
            max_timeout_ms: 900_000,
            id_expiration_ms: 7 * 24 * 60 * 60 * 1000,
            eviction_idle_ms: 60 * 60 * 1000,
            max_record_bytes: 1_048_588 - 128,
            version: TxnVersion::V2,
        }
    }
}

/// The context of one state machine operation: the current time, the settings, and the effects that it produces.
pub struct Step<'a> {
    /// The wall-clock time in Unix milliseconds. Records store it; timers use it only to compute the time left after a restart.
    pub now_ms: i64,
    /// The current settings.
    pub config: &'a TxnConfig,
    /// Collects the records, timers and markers that the caller must handle after the operation.
    pub effects: &'a mut Effects,
}

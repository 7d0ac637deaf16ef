//! Transactions: which producer owns a transactional id, and how its transaction ends.
//!
//! Everything here is a pure state machine: no async, no channel, no file, no clock. Time and the bytes of the log come in
//! as arguments; everything that should happen outside comes back as [`Effects`].
//!
//! A transaction ends in two steps. The decision becomes a record first, and from then on it stands. Then each partition
//! gets its marker, again and again until it has said yes, through restarts and new coordinators too; after the last one
//! the transaction is complete.
//!
//! Reading order:
//! 1. [`records`]: what is kept for each id, and the bytes of `__transaction_state`, which are Kafka's;
//! 2. [`effects`]: what a step of the machine asks for (records, markers, timers);
//! 3. [`transaction`]: one id, with its state diagram: who may do what, and what comes of it;
//! 4. [`shard`]: the ids of one `__transaction_state` partition; the only door for callers.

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

/// A transactional id, as the client gave it.
pub type TransactionalId = Arc<str>;
/// Topics and partitions, sorted, each once.
pub type Partitions = Vec<TopicPartition>;

/// The versions of transactions that clients speak, and that `transaction.version` names.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, PartialOrd, Ord)]
pub enum TxnVersion {
    /// The first.
    #[default]
    V0,
    /// The same, with records that can take further fields.
    V1,
    /// KIP-890: the epoch is bumped at every end.
    V2,
}

impl TxnVersion {
    /// The level of the feature `transaction.version`.
    pub fn level(self) -> i16 {
        self as i16
    }

    /// The version of a feature level; later ones are served as the latest known.
    pub fn from_level(level: i64) -> TxnVersion {
        match level {
            ..=0 => TxnVersion::V0,
            1 => TxnVersion::V1,
            2.. => TxnVersion::V2,
        }
    }

    /// The epoch is bumped at every end.
    pub fn bumps_epoch(self) -> bool {
        self >= TxnVersion::V2
    }
}

/// The settings that the machine obeys.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct TxnConfig {
    /// `transaction.max.timeout.ms`
    pub max_timeout_ms: i32,
    /// `transactional.id.expiration.ms`
    pub id_expiration_ms: i64,
    /// `transactional.id.eviction.idle.ms`
    pub eviction_idle_ms: i64,
    /// The largest key plus value that one record of `__transaction_state` may have; follows its `max.message.bytes`.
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

/// What one step of the machine may use: the time, the settings, and where it writes down what should happen.
pub struct Step<'a> {
    /// Wall clock, milliseconds since the epoch; goes into records, never used to measure a wait but across a restart.
    pub now_ms: i64,
    /// The settings in force.
    pub config: &'a TxnConfig,
    /// What should happen outside.
    pub effects: &'a mut Effects,
}

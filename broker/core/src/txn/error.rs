//! Why a request about a transaction was refused.

use crate::budget::OverBudget;

/// Why a request about a transaction was refused; `errors.rs` maps it to Kafka's error codes.
#[derive(Clone, Debug, PartialEq, Eq, thiserror::Error)]
pub enum TxnError {
    /// The partition of `__transaction_state` that holds the id is still being read.
    #[error("the transaction's state is still being loaded from __transaction_state")]
    LoadInProgress,
    /// `__transaction_state` cannot be created or used now.
    #[error("the transaction coordinator is not available: {0}")]
    NotAvailable(String),
    /// The id's partition is not led here, or not any more.
    #[error("this broker does not coordinate the transactional id")]
    NotCoordinator,
    /// A new id does not fit into `transaction.state.max.bytes`, and no id can be evicted for it.
    #[error(
        "transactional ids fill their share of transaction.state.max.bytes, and too few have been idle for \
         transactional.id.eviction.idle.ms: reuse ids, raise the first setting, or lower the second"
    )]
    TooManyIds,
    /// The partitions of open transactions fill their share of `transaction.state.max.bytes`.
    #[error(transparent)]
    OverBudget(#[from] OverBudget),
    /// The request contradicts itself.
    #[error("{0}")]
    InvalidRequest(String),
    /// The transaction's timeout lies outside the broker's bounds.
    #[error("transaction timeout {got} ms is not between 1 and transaction.max.timeout.ms={max}")]
    InvalidTransactionTimeout {
        /// What the producer asked for, in milliseconds.
        got: i32,
        /// `transaction.max.timeout.ms`
        max: i32,
    },
    /// The transactional id is unknown, or belongs to another producer id.
    #[error("the producer id is not the current producer id of the transactional id")]
    InvalidProducerIdMapping,
    /// Another producer took over the transactional id, or the coordinator ended a transaction that took too long.
    #[error("the producer epoch is not the current epoch of the transactional id")]
    ProducerFenced,
    /// The transaction cannot end so from where it is.
    #[error("the transaction's state does not allow this operation")]
    InvalidTxnState,
    /// The last transaction is still ending: try again.
    #[error("the last transaction of this id has not ended yet")]
    ConcurrentTransactions,
    /// The partition is not part of the transaction, which can only be aborted.
    #[error("the partition was not added to the transaction: abort it")]
    TransactionAbortable,
    /// The transaction's state does not fit into one record of `__transaction_state`.
    #[error("the transaction's state ({size} bytes) does not fit into a record of __transaction_state ({limit} bytes)")]
    RecordTooLarge {
        /// Bytes of key and value.
        size: usize,
        /// `TxnConfig::max_record_bytes`
        limit: usize,
    },
    /// Nothing was changed: ask again with a fresh producer id. No client sees this.
    #[error("a new producer id is needed")]
    NeedsProducerId,
}

//! The errors of the transaction coordinator.

use crate::budget::OverBudget;

/// Why the transaction coordinator rejected a request. `broker/src/errors.rs` maps these to Kafka's error codes.
#[derive(Clone, Debug, PartialEq, Eq, thiserror::Error)]
pub enum TxnError {
    /// The coordinator is still loading the partition of `__transaction_state` that stores the id.
    #[error("the transaction's state is still being loaded from __transaction_state")]
    LoadInProgress,
    /// `__transaction_state` cannot be created or used now.
    #[error("the transaction coordinator is not available: {0}")]
    NotAvailable(String),
    /// This broker is not the leader of the partition of `__transaction_state` that stores the id.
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
    /// A field of the request is invalid, such as an empty transactional id.
    #[error("{0}")]
    InvalidRequest(String),
    /// The requested transaction timeout is not between 1 and `transaction.max.timeout.ms`.
    #[error("transaction timeout {got} ms is not between 1 and transaction.max.timeout.ms={max}")]
    InvalidTransactionTimeout {
        /// The requested timeout, in milliseconds.
        got: i32,
        /// The longest allowed timeout, `transaction.max.timeout.ms`.
        max: i32,
    },
    /// The transactional id is unknown, or belongs to another producer id.
    #[error("the producer id is not the current producer id of the transactional id")]
    InvalidProducerIdMapping,
    /// The producer's epoch is outdated: another producer has initialized the transactional id, or the transaction has timed
    /// out.
    #[error("the producer epoch is not the current epoch of the transactional id")]
    ProducerFenced,
    /// The transaction's state does not allow the requested commit or abort.
    #[error("the transaction's state does not allow this operation")]
    InvalidTxnState,
    /// The coordinator is still writing the markers of the id's previous transaction. The client retries.
    #[error("the last transaction of this id has not ended yet")]
    ConcurrentTransactions,
    /// The partition was not added to the transaction, so the producer must abort the transaction.
    #[error("the partition was not added to the transaction: abort it")]
    TransactionAbortable,
    /// The transaction's state does not fit into one record of `__transaction_state`.
    #[error("the transaction's state ({size} bytes) does not fit into a record of __transaction_state ({limit} bytes)")]
    RecordTooLarge {
        /// The size of the record's key and value, in bytes.
        size: usize,
        /// The largest allowed size, `TxnConfig::max_record_bytes`.
        limit: usize,
    },
    /// The operation needs a newly allocated producer id, and has changed nothing. The runtime allocates one and repeats the
    /// operation, so no client sees this error.
    #[error("a new producer id is needed")]
    NeedsProducerId,
}

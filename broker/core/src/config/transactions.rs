//! The settings of the transaction coordinator.

use super::values::Values;

/// How transactions are kept, and how long.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct TransactionSettings {
    /// `transaction.max.timeout.ms`
    pub max_timeout_ms: i32,
    /// `transactional.id.expiration.ms`
    pub id_expiration_ms: i64,
    /// `transaction.remove.expired.transaction.cleanup.interval.ms`
    pub expire_every_ms: u64,
    /// `transaction.partition.verification.enable`
    pub verification: bool,
    /// `add.partitions.to.txn.retry.backoff.ms`
    pub add_partitions_backoff_ms: u64,
    /// `add.partitions.to.txn.retry.backoff.max.ms`
    pub add_partitions_backoff_max_ms: u64,
    /// `transaction.state.log.num.partitions`
    pub partitions: i32,
    /// `transaction.state.log.replication.factor`; see the one of `__consumer_offsets`.
    pub replication_factor: i16,
    /// `transaction.state.log.min.isr`
    pub min_isr: i32,
    /// `transaction.state.log.segment.bytes`
    pub segment_bytes: i32,
}

impl TransactionSettings {
    pub(super) fn from_values(v: &Values) -> TransactionSettings {
        TransactionSettings {
            max_timeout_ms: v.int("transaction.max.timeout.ms"),
            id_expiration_ms: v.long("transactional.id.expiration.ms"),
            expire_every_ms: u64::try_from(v.long("transaction.remove.expired.transaction.cleanup.interval.ms"))
                .unwrap_or(u64::MAX),
            verification: v.flag("transaction.partition.verification.enable"),
            add_partitions_backoff_ms: v.unsigned("add.partitions.to.txn.retry.backoff.ms"),
            add_partitions_backoff_max_ms: v.unsigned("add.partitions.to.txn.retry.backoff.max.ms"),
            partitions: v.int("transaction.state.log.num.partitions"),
            replication_factor: i16::try_from(v.long("transaction.state.log.replication.factor")).unwrap_or(i16::MAX),
            min_isr: v.int("transaction.state.log.min.isr"),
            segment_bytes: v.int("transaction.state.log.segment.bytes"),
        }
    }
}

//! The removal offset of a log: below it, tombstones and transaction markers may have been removed.
//!
//! A replica that copies such a log from the middle keeps the records that a removed tombstone deleted, and leaves open
//! the transaction that a removed marker ended. The broker compares the offset with a follower's fetch offset.

use crate::error::StorageError;
use crate::log::Log;

/// Decides whether an expired tombstone or marker may be removed, given the last offset of its batch and the milliseconds
/// since its delete horizon.
pub(crate) type MayRemove<'a> = &'a dyn Fn(i64, i64) -> bool;

/// Where a log directory stores the removal offsets of its logs.
pub(crate) trait RemovalOffsets {
    /// The stored offset. Only logs that have been replicated have one.
    fn stored_removal_offset(&self, log: &Log) -> Option<i64>;
    /// Stores `offset` durably, unless a higher one is stored.
    fn store_removal_offset(&self, log: &Log, offset: i64) -> Result<(), StorageError>;
}

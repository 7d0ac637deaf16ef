//! The interface from a log to the directory that it shares with others.

use super::Log;
use crate::discard::Store;
use crate::error::StorageError;
use crate::journal::Key;
use crate::synced_logs::SyncedLogs;

/// The directory of a log, as the log sees it.
pub(crate) trait Directory: Send + Sync {
    /// A change may have brought records closer to deletion. A log calls this at most once between two retention checks.
    fn queue_for_retention(&self, log: &Log);
    /// Sealed segments may lack the sketch of their keys.
    fn queue_for_sketches(&self, log: &Log);
    /// A log rolled, was loaded or truncated, or its policy changed, so it may have dirty segments.
    fn queue_for_compaction(&self, log: &Log);
    /// Its active segment may have records that will outlive `max.compaction.lag.ms`.
    fn queue_for_roll(&self, log: &Log);
    /// A tiered log may have records to upload, now or later.
    fn queue_for_upload(&self, log: &Log);
    /// The logs that have had a flush.
    fn synced_logs(&self) -> &SyncedLogs;
    /// The log has changed since the checkpointer last took it.
    fn queue_for_flush(&self, log: &Log);
    /// Counts newly appended bytes for the checkpointer.
    fn count_unflushed(&self, log: &Log, bytes: u32);
    /// A read found corruption at `offset`.
    fn note_damage(&self, log: &Log, offset: i64, error: &StorageError);
    /// Below it, the log has been compacted; `None` if it never was.
    fn cleaned_offset(&self, log: &Log) -> Option<i64>;
    /// Stores the cleaned offset in memory and on the disk.
    fn set_cleaned_offset(&self, log: &Log, offset: i64) -> Result<(), StorageError>;
    /// The same, but a higher offset reaches the disk only at the end of its batch of compactions.
    fn advance_cleaned_offset(&self, log: &Log, offset: i64) -> Result<(), StorageError>;
    /// The stored [`Log::removal_offset`]. Only logs that have been replicated have one.
    fn stored_removal_offset(&self, log: &Log) -> Option<i64>;
    /// Stores it durably, unless a higher one is stored.
    fn store_removal_offset(&self, log: &Log, offset: i64) -> Result<(), StorageError>;
    /// Ensures that the stored recovery point of `log` is not above `offset`, nor its start if that moved back.
    fn lower_checkpoint(&self, log: &Log, offset: i64, start_moved: bool) -> Result<(), StorageError>;
    /// Ensures that the stored recovery point of `log` is not below `offset`, up to which it has been flushed.
    fn raise_checkpoint(&self, log: &Log, offset: i64) -> Result<(), StorageError>;
    /// Ensures that the journal has no segment that begins below `offset` of the logs with these names. May flush them.
    fn leave_journal(&self, logs: &[Key], offset: i64) -> Result<(), StorageError>;
    /// Where discarded records are listed.
    fn discarded(&self) -> &Store;
    /// Writes the checkpoint files.
    fn checkpoint(&self) -> Result<(), StorageError>;
}

//! The interface from a log to the directory that it shares with others.

use super::Log;
use crate::discard::Store;
use crate::error::StorageError;
use crate::journal::Key;
use crate::synced_logs::SyncedLogs;

/// The operations that a log calls on its log directory.
pub(crate) trait Directory: Send + Sync {
    /// Queues the log for a retention check after a change. A log calls this at most once between two checks.
    fn queue_for_retention(&self, log: &Log);
    /// Queues the log because some of its sealed segments may lack a key sketch (an estimate of their distinct keys).
    fn queue_for_sketches(&self, log: &Log);
    /// Queues the log for the cleaner. It rolled, was loaded or truncated, or its config changed, so it may have dirty segments.
    fn queue_for_compaction(&self, log: &Log);
    /// Queues the log for a roll check, because its active segment may have records that will exceed `max.compaction.lag.ms`.
    fn queue_for_roll(&self, log: &Log);
    /// Queues a tiered log that may have records to upload, now or later.
    fn queue_for_upload(&self, log: &Log);
    /// The directory's list of the logs that have been flushed at least once.
    fn synced_logs(&self) -> &SyncedLogs;
    /// Queues the log for the checkpointer's next flush, because it has changed since it was last dequeued.
    fn queue_for_flush(&self, log: &Log);
    /// Counts newly appended bytes for the checkpointer.
    fn count_unflushed(&self, log: &Log, bytes: u32);
    /// Counts bytes that writers may be [held back](Log::is_held_back) for, until they are removed.
    fn add_backlog(&self, log: &Log, bytes: u64);
    fn remove_backlog(&self, log: &Log, bytes: u64);
    /// Makes the log's flush due, because it has rolled.
    fn count_roll(&self, log: &Log);
    /// See [`Log::is_held_back`].
    fn is_held_back(&self, log: &Log) -> bool;

    /// Has the checkpointer run now.
    fn wake_checkpointer(&self);
    /// Reports that a read found corruption at `offset`.
    fn note_damage(&self, log: &Log, offset: i64, error: &StorageError);
    /// The offset below which the log has been compacted; `None` if it was never compacted.
    fn cleaned_offset(&self, log: &Log) -> Option<i64>;
    /// Stores the cleaned offset in memory and on the disk.
    fn set_cleaned_offset(&self, log: &Log, offset: i64) -> Result<(), StorageError>;
    /// Like `set_cleaned_offset`, but a higher offset is written to disk only when the current batch of compactions ends.
    fn advance_cleaned_offset(&self, log: &Log, offset: i64) -> Result<(), StorageError>;
    /// The stored [`Log::removal_offset`]. Only logs that have been replicated have one.
    fn stored_removal_offset(&self, log: &Log) -> Option<i64>;
    /// Stores the log's removal offset durably, unless a higher one is already stored.
    fn store_removal_offset(&self, log: &Log, offset: i64) -> Result<(), StorageError>;
    /// Ensures that the checkpointed recovery point of `log` is not above `offset`. With `start_moved`, also stores its new log
    /// start offset.
    fn lower_checkpoint(&self, log: &Log, offset: i64, start_moved: bool) -> Result<(), StorageError>;
    /// Ensures that the stored recovery point of `log` is not below `offset`, up to which it has been flushed.
    fn raise_checkpoint(&self, log: &Log, offset: i64) -> Result<(), StorageError>;
    /// Ensures that the journal has no data of those segments of `logs` whose base offset is below `offset`. May flush the logs.
    fn leave_journal(&self, logs: &[Key], offset: i64) -> Result<(), StorageError>;
    /// The directory's store of discarded records, which keeps the records of truncated and deleted logs for a while.
    fn discarded(&self) -> &Store;
    /// Writes the checkpoint files.
    fn checkpoint(&self) -> Result<(), StorageError>;
}

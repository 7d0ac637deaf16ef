//! Keeps the recovery points seconds behind the log ends, so that the work of a recovery does not depend on how much was written.
//!
//! Logs are flushed in small, steady steps. The checkpoint follows by the bytes flushed, and then the recovery snapshots
//! of the active segments.

use std::sync::Arc;
use std::sync::atomic::Ordering;

use super::LogDir;
use super::flush::flush_in_background;
use crate::error::StorageError;
use crate::journal::Urgency;

/// More logs than this are flushed together, unless producers use the journal.
const ONE_BY_ONE_MAX: usize = 512;
/// The checkpoint is written after this many flushed bytes.
const CHECKPOINT_BYTES: u64 = 128 << 20;
/// And no earlier than after this many for each log, because it has a line for each.
const CHECKPOINT_BYTES_PER_LOG: u64 = 16 << 10;

impl LogDir {
    /// Sets what an append calls, under its log's lock, when [`LogDir::write_back`] is due. Internal to Jackdaw.
    #[doc(hidden)]
    pub fn on_writeback_due(&self, wake: impl Fn() + Send + Sync + 'static) {
        self.shared.writeback.wake.get_or_init(|| Box::new(wake));
    }

    /// Flushes the logs that are due, and returns whether it has to be called again within a second or so. Blocks for the disk, but
    /// delays no append. Internal to Jackdaw.
    #[doc(hidden)]
    pub fn write_back(&self) -> Result<bool, StorageError> {
        let (shared, disk) = (&self.shared, &self.shared.disk);
        let progress = &mut *shared.writeback.progress.lock();
        let due = shared.writeback.backlog.lock().take_due(disk.period.load(Ordering::Relaxed));
        disk.check_open()?;
        let logs = shared.named(due.iter().map(|(key, _)| key));
        progress.snapshots.retain(|_, (log, _)| !log.is_deleted() && !log.is_moved());
        progress.snapshots.values_mut().for_each(|(log, snapshots)| snapshots.store(log));
        for log in &logs {
            let pending = progress.snapshots.entry(log.key()).or_insert_with(|| (Arc::clone(log), Default::default()));
            pending.1.capture(&pending.0);
        }
        let urgency = |_| match shared.journal.is_empty() {
            true if logs.len() > ONE_BY_ONE_MAX => Urgency::Awaited,
            false if shared.writeback.backlog.lock().is_full() => Urgency::Behind,
            _ => Urgency::OnSchedule,
        };
        flush_in_background(disk, &shared.journal, &logs, urgency)?;
        progress.snapshots.values_mut().for_each(|(log, snapshots)| snapshots.note_commits(log));
        progress.since_checkpoint += due.iter().map(|(_, bytes)| bytes).sum::<u64>();
        let log_count = shared.logs.lock().len() as u64;
        if progress.since_checkpoint >= CHECKPOINT_BYTES.max(log_count * CHECKPOINT_BYTES_PER_LOG) {
            progress.since_checkpoint = 0;
            shared.checkpoint_if_due()?;
            progress.snapshots.values_mut().for_each(|(log, snapshots)| snapshots.store(log));
        }
        progress.snapshots.retain(|_, (_, snapshots)| !snapshots.is_empty());
        Ok(!progress.snapshots.is_empty() || !shared.writeback.backlog.lock().is_empty())
    }
}

//! Runs the [checkpointer](crate::checkpointer): flushes logs in groups, and reuses a journal file once its logs are flushed.
//!
//! After a certain number of flushed bytes, it writes the offset checkpoint files, and then the recovery snapshots of the active
//! segments. This bounds the work of a recovery, however much was written before the crash.

use std::ops::Range;
use std::sync::Arc;
use std::sync::atomic::Ordering;

use super::LogDir;
use super::flush::{WrittenGroup, flush_in_groups, unless_gone};
use crate::checkpointer::{Group, Progress};
use crate::disk::{Work, Writeback};
use crate::error::StorageError;
use crate::journal::{Key, Urgency};
use crate::log::Log;
use crate::log::writeback::Snapshot;

/// The offset checkpoint files are written after this many flushed bytes.
const CHECKPOINT_BYTES: u64 = 128 << 20;
/// The minimum of flushed bytes per log between two such writes, because their cost grows with the number of logs.
const CHECKPOINT_BYTES_PER_LOG: u64 = 16 << 10;
/// A journal file receives frames for at most this many periods of 2 s, so that its size depends only on the write rate.
const JOURNAL_PERIODS: u32 = 15;
/// The dirty bytes of a log that are written back before its flush. Fewer would cost more operations, and with more, its flush is due.
const WRITEBACK_BYTES: Range<u64> = 128 << 10..4 << 20;

/// A group that was taken from the queue and written back.
struct DueGroup {
    written: WrittenGroup,
    /// For each log, the recovery snapshot from before its writeback, if one was due.
    snapshots: Vec<Option<Snapshot>>,
    bytes: u64,
}

impl LogDir {
    /// Sets the callback that signals that [`LogDir::run_checkpointer`] is due. It may run under a log's lock.
    pub fn set_checkpointer_waker(&self, wake: impl Fn() + Send + Sync + 'static) {
        self.shared.checkpointer.waker.get_or_init(|| Box::new(wake));
    }

    /// Flushes the logs that are due, and returns whether it must be called again within a second or so. Blocks for the disk, but
    /// delays no append.
    pub fn run_checkpointer(&self) -> Result<bool, StorageError> {
        let (shared, queue) = (&self.shared, &self.shared.checkpointer.queue);
        let progress = &mut *shared.checkpointer.progress.lock();
        progress.snapshots.retain(|_, (log, _)| !log.is_deleted() && !log.is_moved());
        progress.snapshots.values_mut().for_each(|(log, snapshots)| snapshots.store(log));
        let mut unsynced = None;
        let tended = self.flush_due(progress, &mut unsynced);
        // After an error, a group may have left the queue without its sync.
        unsynced.iter().flat_map(|due| due.written.logs()).for_each(|log| log.flush_in_background());
        let tended = tended?;
        progress.advance_snapshots();
        let is_waiting = !progress.snapshots.is_empty() || !queue.lock().numbers().is_empty();
        tended.map(|()| is_waiting || shared.journal.used_and_total_bytes().0 > 0)
    }

    /// Closes a journal file that is old enough, and reuses a closed one once the flush queue has processed its logs. Reuse also
    /// flushes any log that the queue has missed, so durability does not depend on the queue.
    fn reuse_journal(&self, progress: &mut Progress, period: u32) -> Result<(), StorageError> {
        let (journal, queue) = (&self.shared.journal, &self.shared.checkpointer.queue);
        let is_idle = queue.lock().numbers().is_empty();
        journal.close_file_if(|first| is_idle || period.wrapping_sub(first) >= JOURNAL_PERIODS);
        let has_closed_file = journal.urgency().is_some();
        if has_closed_file {
            let queued = queue.lock().numbers();
            if queued.start < *progress.journal_mark.get_or_insert(queued.end) {
                return Ok(());
            }
        }
        progress.journal_mark = None;
        if journal.needs_tending() || has_closed_file {
            self.tend_journal()?;
        }
        journal.erase_unused(&self.shared.disk)
    }

    /// Flushes groups until no log is due. The inner result is that of reusing a journal file, whose failure must not stop the flushes.
    fn flush_due(
        &self,
        progress: &mut Progress,
        unsynced: &mut Option<DueGroup>,
    ) -> Result<Result<(), StorageError>, StorageError> {
        let shared = &self.shared;
        loop {
            shared.disk.check_open()?;
            self.close_excess_files();
            let period = shared.disk.period.load(Ordering::Relaxed);
            if std::mem::replace(&mut progress.written_period, period) != period {
                self.write_back_changed();
            }
            let tended = self.reuse_journal(progress, period);
            let journal = progress.journal_mark.zip(shared.journal.urgency()).unwrap_or((0, Urgency::Low));
            let (backlog, limit) = shared.checkpointer.backlog_and_limit(&shared.disk);
            let group = shared.checkpointer.queue.lock().take_group(period, journal, limit);
            let Some(group) = group else {
                let Some(last) = unsynced.take() else { return Ok(tended) };
                self.sync_due(progress, last)?;
                continue;
            };
            // Writers wait for an urgent flush, or soon will.
            let is_urgent = journal.1 == Urgency::High || backlog >= limit / 2;
            let logs = self.dequeue(&group);
            let snapshots = Vec::from_iter(logs.iter().map(|log| progress.capture_snapshot(log)));
            let work = if is_urgent { Work::Flush } else { Work::Checkpoint };
            // The disk would idle during a sync, which writes almost nothing.
            std::thread::scope(|scope| {
                let sync = unsynced.take().map(|previous| scope.spawn(|| self.sync_due(progress, previous)));
                let written = WrittenGroup::write_back(&shared.disk, logs, work, || ());
                *unsynced = Some(DueGroup { written, snapshots, bytes: group.bytes });
                sync.map_or(Ok(()), |sync| sync.join().unwrap_or_else(|panic| std::panic::resume_unwind(panic)))
            })?;
            if let Some(due) = unsynced.take_if(|_| !is_urgent) {
                self.sync_due(progress, due)?;
            }
        }
    }

    fn dequeue(&self, group: &Group) -> Vec<Arc<Log>> {
        let mut logs = self.named(&group.old);
        logs.iter().for_each(|log| log.note_dequeued());
        logs.extend(self.named(&group.large));
        logs
    }

    fn sync_due(&self, progress: &mut Progress, group: DueGroup) -> Result<(), StorageError> {
        let shared = &self.shared;
        let logs = group.written.logs();
        logs.iter().zip(group.snapshots).for_each(|(log, snapshot)| progress.add_snapshot(log, snapshot));
        let mut flushed = Ok(());
        for (at, result) in group.written.sync_written(&shared.disk) {
            let result = result.or_else(|error| {
                // One log needs far fewer descriptors than a group.
                if !error.is_want_of_descriptors() {
                    return Err(error);
                }
                shared.disk.files.evict_where(|_| true);
                logs[at].flush()
            });
            if let Err(error) = unless_gone(result)
                && logs[at].quarantine().is_none()
            {
                logs[at].flush_in_background();
                flushed = Err(error);
            }
        }
        progress.advance_snapshots();
        flushed?;
        progress.since_checkpoint += group.bytes;
        let log_count = shared.logs.lock().len() as u64;
        if progress.since_checkpoint >= CHECKPOINT_BYTES.max(log_count * CHECKPOINT_BYTES_PER_LOG) {
            progress.since_checkpoint = 0;
            shared.checkpoint_if_due()?;
        }
        progress.snapshots.values_mut().for_each(|(log, snapshots)| snapshots.store(log));
        Ok(())
    }

    fn write_back_changed(&self) {
        let logs = self.shared.checkpointer.queue.lock().changed_logs();
        let mut writeback = Writeback::new(&self.shared.disk, Work::Checkpoint);
        for log in self.named(&logs) {
            if let Some(file) = log.dirty_file().filter(|file| WRITEBACK_BYTES.contains(&file.unwritten_bytes())) {
                writeback.add_front(log.topic(), &file, file.unwritten().end, |bytes| log.note_written_back(bytes));
            }
        }
    }

    fn named(&self, keys: &[Key]) -> Vec<Arc<Log>> {
        let all = self.shared.logs.lock();
        keys.iter().filter_map(|key| all.get(key).cloned()).collect()
    }

    /// If too many descriptors are open, closes the synced files. If that is not enough, flushes the logs with unsynced files.
    pub(super) fn close_excess_files(&self) {
        let (disk, files) = (&*self.shared.disk, &self.shared.disk.files);
        if disk.lacks_descriptors.swap(false, Ordering::Relaxed) {
            // Something else has taken the descriptors, and a flush would need more. A disk failure is reported where it is detected.
            self.logs().iter().for_each(|log| drop(log.sync_open_files()));
            files.evict_where(|_| true);
        }
        let shrink = || {
            files.shrink();
            disk.pacer().inspect(|pacer| pacer.resume_writers());
        };
        if files.is_over() {
            shrink();
        }
        if !files.is_over() {
            return;
        }
        let dirty: Vec<_> = self.logs().into_iter().filter(|log| log.dirty_file().is_some()).collect();
        if !self.has_warned_of_files.swap(true, Ordering::Relaxed) {
            tracing::warn!(
                dir = %self.path().display(), unsynced_logs = dirty.len(),
                "syncing logs early to close their files: more partitions are being written than the open file limit \
                 allows; raise the hard limit (LimitNOFILE, ulimit -Hn)"
            );
        }
        for batch in dirty.chunks(files.batch_size()) {
            // A disk failure is reported where it is detected, and the logs stay in the flush queue.
            drop(flush_in_groups(disk, batch, Work::Flush));
            shrink();
        }
    }
}

//! Flushes a log. The syncs run without the append lock, so they delay no append.
//!
//! Files are synced in this order: the data, indexes and snapshots of sealed segments, the active segment, the leader epoch file,
//! and the partition's directory. Only then does the recovery point advance.

use std::path::{Path, PathBuf};
use std::sync::Arc;

use parking_lot::MutexGuard;

use super::{Log, SealedFiles, Writer};
use crate::checkpoint::{LEADER_EPOCHS, PARTITION_METADATA, encode_epochs};
use crate::disk::{DataFile, Writeback, unless_full};
use crate::error::StorageError;
use crate::names::file_name;
use crate::producers::{decode_snapshot, encode_snapshot};
use crate::segment::snapshots::load_producers;
use crate::segment::{End, Segment};
use crate::suspects::COPY_ID;

/// How much of a log a flush covers.
#[derive(Clone, Copy)]
pub(crate) enum Scope<'a> {
    All,
    /// Only the batches already written to the file. Writing buffered ones would dirty the file again after [`Log::write_back`].
    Written,
    /// Only the batches that [`Log::write_back`] has written back, so that the sync has nothing to write however fast the log grows.
    Until(&'a WrittenBack),
}

/// How far [`Log::write_back`] has written a log back.
pub(crate) struct WrittenBack {
    segment: Arc<Segment>,
    end: End,
    truncations: u32,
}

impl WrittenBack {
    /// False after a roll or a truncation.
    fn is_current(&self, log: &Log, writer: &Writer) -> bool {
        Arc::ptr_eq(&self.segment, &writer.active) && self.truncations == log.truncations()
    }
}

/// The files that one flush must sync. They are collected under the append lock, and synced after it is released.
pub(crate) struct FlushJob<'a> {
    log: &'a Log,
    flushing: MutexGuard<'a, ()>,
    end: i64,
    /// The bytes of the active segment that the flush covers.
    size: u32,
    active: Arc<Segment>,
    /// `None` if nothing was appended to the active segment since the last flush.
    file: Option<Arc<DataFile>>,
    sealed: Vec<Arc<SealedFiles>>,
    epochs: Option<Vec<u8>>,
    sync_names: bool,
    /// Whether the partition directory is new, so that its entry in the parent directory and its topic id need a sync too.
    fresh: bool,
    /// The log's part of the directory's backlog.
    backlog: u64,
}

impl Writer {
    /// Whether anything other than the active segment's bytes needs a sync.
    pub(super) fn has_more_than_records(&self) -> bool {
        self.fresh || self.names_dirty || self.epochs_dirty || !self.sealed.is_empty()
    }

    /// The end of the batches that are written to the active segment's file, without those that are only in the buffer.
    fn written_end(&self) -> End {
        self.active.unwritten().map_or(self.end, |unwritten| unwritten.from)
    }
}

impl Log {
    /// Syncs what has been appended, and returns the offset below which everything is on the disk. Blocks, but delays no append
    /// and no read. Concurrent calls share their syncs.
    pub fn flush(&self) -> Result<i64, StorageError> {
        let target = self.log_end_offset();
        let flushing = self.flush_lock.lock();
        if self.flushed_offset() >= target && !self.needs_flush() {
            self.check_syncable()?;
            return Ok(self.flushed_offset()); // a concurrent flush has synced up to `target`
        }
        self.flush_job(flushing, Scope::All)?.sync()
    }

    /// Like [`Log::flush`], for a part of the log.
    pub(crate) fn flush_scope(&self, scope: Scope<'_>) -> Result<i64, StorageError> {
        match scope {
            Scope::All => self.flush(),
            _ => self.flush_job(self.flush_lock.lock(), scope)?.sync(),
        }
    }

    /// Whether the log has rolled or was truncated since this writeback, which therefore does not cover its sync.
    pub(crate) fn has_changed_since(&self, written: &WrittenBack) -> bool {
        !written.is_current(self, &self.writer.lock())
    }

    /// Whether the log has unsynced records, leader epochs or directory changes.
    pub fn needs_flush(&self) -> bool {
        if self.is_moved() {
            return false;
        }
        if self.flushed_offset() < self.log_end_offset() {
            return true;
        }
        self.writer.lock().has_more_than_records()
    }

    /// The active segment's file, if it has unsynced writes. It then holds a descriptor until the next flush.
    pub(crate) fn dirty_file(&self) -> Option<Arc<DataFile>> {
        self.segments.load().last()?.dirty_file()
    }

    /// About how many bytes of the active segment a flush has to write. Never blocks.
    pub fn unwritten_bytes(&self) -> u64 {
        self.dirty_file().map_or(0, |file| file.unwritten_bytes())
    }

    /// Whether the log may have been synced before: false only for an empty log before its first flush. Never blocks.
    pub(crate) fn may_be_synced(&self) -> bool {
        self.log_end_offset() > 0 || self.writer.try_lock().is_none_or(|writer| !writer.fresh)
    }

    /// Writes the buffer, seals the rolled segments, and writes back the files that the next flush will sync. Holds no lock while it
    /// waits for the device, so it delays no other flush.
    pub(crate) fn write_back(&self, writeback: &mut Writeback<'_>) -> Result<WrittenBack, StorageError> {
        let writer = self.writer.lock();
        self.check_syncable()?;
        writer.active.release_buffer()?;
        let (sealed, is_new) = (writer.sealed.clone(), writer.fresh);
        let truncations = self.truncations();
        let written = WrittenBack { segment: Arc::clone(&writer.active), end: writer.written_end(), truncations };
        drop(writer);
        let on_piece = |bytes| self.note_written_back(bytes);
        for file in sealed.iter().filter_map(|sealed| sealed.file()) {
            writeback.add_front(&self.topic, &file, file.unwritten().end, on_piece);
        }
        if !sealed.is_empty() {
            // The flush retries after an error.
            let _ = writeback.run(&self.topic, || self.flush_lock.try_lock().map(|lock| self.seal_locked(&lock)));
        }
        let of_sealed =
            |it: &Arc<SealedFiles>| [it.segment.path("index"), it.segment.path("timeindex"), it.snapshot.clone()];
        for path in sealed.iter().flat_map(of_sealed).chain(is_new.then(|| self.path.join(PARTITION_METADATA))) {
            writeback.add_path(&self.topic, &path);
        }
        if let Some(file) = written.segment.dirty_file() {
            writeback.add_front(&self.topic, &file, written.end.size.into(), on_piece);
        }
        Ok(written)
    }

    /// Syncs the files that are open because they have unsynced writes, so that they can be closed. Unlike a flush, it opens none.
    pub(crate) fn sync_open_files(&self) -> Result<(), StorageError> {
        let _flushing = self.flush_lock.lock();
        let writer = self.writer.lock();
        self.check_syncable()?;
        writer.sealed.iter().try_for_each(|sealed| sealed.sync_and_close(&self.disk))?;
        writer.active.dirty_file().map_or(Ok(()), |file| file.sync(&self.disk).map(|()| writer.active.unpin_file()))
    }

    /// Starts this log's part in a flush of several logs; `None` if another flush of this log is in progress.
    pub(crate) fn try_flush_job(&self, scope: Scope<'_>) -> Option<Result<FlushJob<'_>, StorageError>> {
        Some(self.flush_job(self.flush_lock.try_lock()?, scope))
    }

    fn flush_job<'a>(&'a self, flushing: MutexGuard<'a, ()>, scope: Scope<'_>) -> Result<FlushJob<'a>, StorageError> {
        let mut writer = self.writer.lock();
        self.check_syncable()?;
        self.take_job(&mut writer, flushing, scope)
    }

    /// Flushes the log before the files of `gone`, segments just dropped from its front, are removed. Until the later records,
    /// the producer snapshot and the directory are synced, those files are all that a crash would leave. The dropped segments are
    /// synced too: a crash may undo their removal, and recovery ends the log at an unsynced segment. Finally, this removes them
    /// from the stored segment list, and returns the flush lock.
    pub(super) fn flush_before_removal<'a>(
        &'a self,
        mut writer: MutexGuard<'_, Writer>,
        flushing: MutexGuard<'a, ()>,
        gone: &[Arc<Segment>],
    ) -> Result<MutexGuard<'a, ()>, StorageError> {
        let Some(last) = gone.last() else { return Ok(flushing) };
        let first = self.segments.load()[0].base();
        // No flush is needed if the recovery point is above these segments: an earlier flush has synced the next segment's
        // directory entry and the producer snapshot at its base offset.
        if last.end().offset < self.flushed_offset() && self.has_snapshot(first)? {
            drop(writer);
            return self.replace_segment_list().map(|()| flushing);
        }
        let job = self.take_job(&mut writer, flushing, Scope::All)?;
        drop(writer);
        // Write the producer snapshots of the dropped segments too, because a crash may restore any of them. If the last snapshot
        // was lost (in a crash, or on a full disk), rebuild it from their batches.
        let sync = || {
            job.write_sealed()?;
            if !self.has_snapshot(first)? {
                let loaded_start = self.offsets.loaded().start;
                let deleted = gone.partition_point(|segment| segment.end().offset <= loaded_start);
                let producers = load_producers(&self.disk, &self.path, &gone[deleted..], first)?;
                unless_full(self.disk.write_file(&self.snapshot_path(first), &encode_snapshot(&producers)))?;
                self.disk.sync_path(&self.snapshot_path(first))?;
            }
            job.sync_files()
        };
        match sync() {
            Ok(epochs) => {
                let (_, flushing) = job.finish_holding(epochs);
                self.replace_segment_list().map(|()| flushing)
            }
            Err(error) => Err(job.give_back(error)),
        }
    }

    fn snapshot_path(&self, offset: i64) -> PathBuf {
        self.path.join(file_name(offset, "snapshot"))
    }

    /// Whether there is a snapshot of the producers as they were at `offset`.
    fn has_snapshot(&self, offset: i64) -> Result<bool, StorageError> {
        let bytes = self.disk.read_file(&self.snapshot_path(offset))?;
        Ok(bytes.is_some_and(|bytes| decode_snapshot(&bytes).is_ok()))
    }

    fn take_job<'a>(
        &'a self,
        writer: &mut Writer,
        flushing: MutexGuard<'a, ()>,
        scope: Scope<'_>,
    ) -> Result<FlushJob<'a>, StorageError> {
        if matches!(scope, Scope::All) {
            writer.active.release_buffer()?;
        }
        let written_end = writer.written_end();
        let End { offset: end, size } = match scope {
            // Another flush may have passed it, and the recovery point must not go back.
            Scope::Until(written) if written.is_current(self, writer) => {
                End { offset: written.end.offset.max(self.flushed_offset()), ..written.end }
            }
            _ => written_end,
        };
        let is_dirty = end > self.flushed_offset() && end > writer.active.base();
        let file = if is_dirty { Some(writer.active.data_file()?) } else { None };
        let epochs = std::mem::take(&mut writer.epochs_dirty).then(|| encode_epochs(&writer.epochs));
        // New files need a directory sync even if `names_dirty` is clear: an earlier flush on a full disk may have synced the
        // directory without creating them.
        let makes_files = epochs.is_some() || !writer.sealed.is_empty();
        Ok(FlushJob {
            log: self,
            flushing,
            end,
            size,
            active: Arc::clone(&writer.active),
            file,
            sealed: std::mem::take(&mut writer.sealed),
            sync_names: std::mem::take(&mut writer.names_dirty) || makes_files,
            epochs,
            fresh: std::mem::take(&mut writer.fresh),
            backlog: self.take_backlog(writer, (written_end.size - size).into()),
        })
    }
}

impl<'a> FlushJob<'a> {
    /// Runs the flush, one file after another. Returns the offset below which the log is synced.
    pub(crate) fn sync(self) -> Result<i64, StorageError> {
        match self.sync_files() {
            Ok(epochs) => Ok(self.finish(epochs)),
            Err(error) => Err(self.give_back(error)),
        }
    }

    fn sync_files(&self) -> Result<EpochFile, StorageError> {
        self.write_sealed()?;
        self.sync_contents()?;
        let epochs = self.write_epochs()?;
        FlushJob::sync_names(&[self]).map(|()| epochs)
    }

    /// Syncs all files except the leader epoch file.
    fn sync_contents(&self) -> Result<(), StorageError> {
        let disk = &self.log.disk;
        for sealed in &self.sealed {
            match sealed.file() {
                Some(file) => file.sync(disk)?,
                None => disk.sync_path(&sealed.segment.path("log"))?,
            }
            sealed.segment.sync_indexes()?;
            disk.sync_path(&sealed.snapshot)?;
        }
        if let Some(file) = &self.file {
            file.sync_front(disk, self.size.into())?;
            self.check_place()?;
        }
        if self.fresh {
            disk.sync_path(&self.log.path.join(PARTITION_METADATA))?;
            let copy_id = self.log.path.join(COPY_ID);
            if disk.exists(&copy_id)? {
                disk.sync_path(&copy_id)?;
            }
        }
        Ok(())
    }

    /// Syncs the log's files, including those that [`FlushJob::stage`] has written.
    pub(crate) fn sync_staged(&self) -> Result<(), StorageError> {
        self.sync_contents()?;
        if self.epochs.is_some() { self.log.disk.sync_path(&aside(&self.log.path)) } else { Ok(()) }
    }

    /// Syncs the partition directories of logs in one log directory. Call it after their files are synced.
    pub(crate) fn sync_names(jobs: &[&Self]) -> Result<(), StorageError> {
        if let Some(job) = jobs.iter().find(|job| job.fresh) {
            job.log.disk.sync_dir(job.log.disk.root())?;
        }
        jobs.iter().filter(|job| job.sync_names).try_for_each(|job| job.log.disk.sync_dir(&job.log.path))?;
        FlushJob::list_new_logs(jobs.iter().copied())
    }

    /// Adds the logs that were flushed for the first time to their log directory's list of synced logs. The last step of a flush.
    pub(crate) fn list_new_logs<'job>(jobs: impl IntoIterator<Item = &'job Self>) -> Result<(), StorageError>
    where
        'a: 'job,
    {
        let mut logs = jobs.into_iter().filter(|job| job.fresh).map(|job| job.log).peekable();
        let Some((first, shared)) = logs.peek().and_then(|log| Some((*log, log.shared.upgrade()?))) else {
            return Ok(());
        };
        shared.synced_logs().add(&first.disk, &Vec::from_iter(logs.map(Log::key)))
    }

    /// Takes the directory offline if the active segment's file was removed: its records would not survive the process.
    pub(crate) fn check_place(&self) -> Result<(), StorageError> {
        self.file.as_ref().map_or(Ok(()), |file| file.check_place(&self.log.disk))
    }

    /// Writes the indexes and snapshots of the sealed segments.
    fn write_sealed(&self) -> Result<(), StorageError> {
        for sealed in &self.sealed {
            // On a full disk, a later flush writes these files. The recovery point does not advance until then, so recovery would
            // scan the segment.
            unless_full(sealed.seal(&self.log.disk))?;
        }
        Ok(())
    }

    /// For a flush of several logs: writes the files that are to be synced. The leader epoch file gets a temporary name.
    pub(crate) fn stage(&self) -> Result<EpochFile, StorageError> {
        self.write_sealed()?;
        let Some(bytes) = &self.epochs else { return Ok(EpochFile::Current) };
        let written = unless_full(self.log.disk.write_file(&aside(&self.log.path), bytes))?;
        Ok(if written { EpochFile::Current } else { EpochFile::Behind })
    }

    /// Starts the writeback of the temporary leader epoch file, so that those of several logs share one file system commit.
    pub(crate) fn start_writeback_of_epochs(&self) {
        if self.epochs.is_some() {
            self.log.disk.start_writeback(&aside(&self.log.path));
        }
    }

    /// Renames the temporary leader epoch file, which must be synced, to its final name. Returns whether there was such a file.
    pub(crate) fn commit_epochs(&self, staged: EpochFile) -> Result<bool, StorageError> {
        if self.epochs.is_none() || staged == EpochFile::Behind {
            return Ok(false);
        }
        self.log.disk.rename(&aside(&self.log.path), &epochs_path(&self.log.path))?;
        Ok(true)
    }

    fn write_epochs(&self) -> Result<EpochFile, StorageError> {
        let Some(bytes) = &self.epochs else { return Ok(EpochFile::Current) };
        let written = unless_full(self.log.disk.replace_file(&epochs_path(&self.log.path), bytes))?;
        Ok(if written { EpochFile::Current } else { EpochFile::Behind })
    }

    /// Completes the flush after its syncs: advances the recovery point, and releases the file descriptor if nothing was appended
    /// meanwhile. If the leader epochs or indexes did not fit on the disk, the records are durable but the recovery point does
    /// not advance, so that recovery rebuilds those files.
    pub(crate) fn finish(self, epochs: EpochFile) -> i64 {
        self.finish_holding(epochs).0
    }

    fn finish_holding(self, epochs: EpochFile) -> (i64, MutexGuard<'a, ()>) {
        let log = self.log;
        if !self.sealed.is_empty() {
            log.due.request_segment_list();
        }
        let unwritten: Vec<_> = self.sealed.into_iter().filter(|sealed| !sealed.is_written()).collect();
        let is_complete = epochs == EpochFile::Current && unwritten.is_empty();
        if is_complete && log.offsets.set_recovery_point(self.end) {
            log.checkpoint_is_due();
        }
        let mut writer = log.writer.lock();
        writer.sealed.extend(unwritten);
        if !is_complete {
            log.queue_for_flush(&mut writer);
        }
        let is_current = !writer.fresh && Arc::ptr_eq(&self.active, &writer.active);
        log.journal.note_flush(&self.active, End { offset: self.end, size: self.size }, is_current);
        if epochs == EpochFile::Behind {
            writer.epochs_dirty = true;
        } else if writer.written_end().offset == self.end {
            self.active.unpin_file();
        }
        drop(writer);
        log.reduce_backlog(self.backlog);
        log.extend_segment_list();
        (self.end, self.flushing)
    }

    /// Returns the work of a failed flush to the log, so that the next flush retries it. A failed sync is never retried, because
    /// it takes the log directory offline.
    pub(crate) fn give_back(mut self, error: StorageError) -> StorageError {
        let mut writer = self.log.writer.lock();
        std::mem::swap(&mut self.sealed, &mut writer.sealed);
        let sealed_since = std::mem::take(&mut self.sealed);
        writer.sealed.extend(sealed_since);
        writer.epochs_dirty |= self.epochs.is_some();
        writer.names_dirty |= self.sync_names;
        writer.fresh |= self.fresh;
        // Writers must not wait for a flush that keeps failing.
        self.log.reduce_backlog(self.backlog);
        error
    }
}

/// The state of the leader epoch file after a flush.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(crate) enum EpochFile {
    /// The file has all leader epochs.
    Current,
    /// The file is stale, because the disk was too full to write it.
    Behind,
}

fn epochs_path(dir: &Path) -> PathBuf {
    dir.join(LEADER_EPOCHS)
}

fn aside(dir: &Path) -> PathBuf {
    dir.join(format!("{LEADER_EPOCHS}.tmp"))
}

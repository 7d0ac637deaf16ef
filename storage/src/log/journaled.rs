//! A log's part in the journal of its directory: which of its bytes a frame may stand for, and when none may.

use std::sync::Arc;
use std::sync::atomic::Ordering;

use parking_lot::MutexGuard;

use super::Log;
use crate::disk::DataFile;
use crate::error::StorageError;
use crate::journal::{Frame, Key, Place, TailSize};
use crate::segment::{End, Segment};

/// The bytes of the active segment that are not on the disk, where nothing else of the log waits for a sync.
pub(crate) struct Tail<'a> {
    log: &'a Log,
    _journaling: MutexGuard<'a, ()>,
    directory: &'a str,
    active: Arc<Segment>,
    file: Arc<DataFile>,
    from: u32,
    end: End,
    size: TailSize,
}

impl Log {
    pub(crate) fn key(&self) -> Key {
        (Arc::clone(&self.topic), self.partition)
    }

    /// `None` where only a flush will do, or can tell what is wrong. Never waits for one.
    pub(crate) fn tail(&self) -> Option<Tail<'_>> {
        let _journaling = self.journal_lock.try_lock()?;
        let mut writer = self.writer.lock();
        self.check_syncable().ok()?;
        let from = writer.durable_size.filter(|_| !writer.has_more_than_records())?;
        let directory = self.path.file_name()?.to_str()?;
        let (active, end) = (Arc::clone(&writer.active), writer.end);
        let size = writer.last_tail.followed_by(end.size - from);
        writer.last_tail = size;
        Some(Tail { log: self, _journaling, directory, file: active.data_file().ok()?, active, from, end, size })
    }

    /// To be called before files of the log are replaced by others of their names, with neither flush nor append lock. Until the
    /// answer is dropped, the journal holds nothing of this log.
    pub(super) fn leave_journal(&self) -> Result<MutexGuard<'_, ()>, StorageError> {
        let journaling = self.journal_lock.lock();
        if let Some(shared) = self.shared.upgrade() {
            shared.leave_journal(&self.key())?;
        }
        Ok(journaling)
    }

    /// [`Log::leave_journal`] for the segments that are sealed now, which get no further frame. Yields to producers until
    /// `is_awaited`.
    pub(super) fn leave_journal_with_sealed(&self, is_awaited: &dyn Fn() -> bool) -> Result<(), StorageError> {
        // A frame that is being written may be of a segment that has rolled since.
        let journaling = self.journal_lock.lock();
        let active = self.writer.lock().active.base();
        drop(journaling);
        self.shared.upgrade().map_or(Ok(()), |shared| shared.leave_journal_below(&self.key(), active, is_awaited))
    }
}

impl Tail<'_> {
    /// Bytes of batches.
    pub(crate) fn len(&self) -> u32 {
        self.end.size - self.from
    }

    pub(crate) fn size(&self) -> TailSize {
        self.size
    }

    /// The base offset of its segment.
    pub(crate) fn base(&self) -> i64 {
        self.active.base()
    }

    /// What it takes in a frame.
    pub(crate) fn entry_len(&self) -> usize {
        self.place().entry_len(self.len() as usize)
    }

    fn place(&self) -> Place<'_> {
        Place { directory: self.directory, base: self.base(), position: self.from, end_offset: self.end.offset }
    }

    pub(crate) fn copy_into(&self, frame: &mut Frame) -> Result<(), StorageError> {
        frame.push(self.place(), self.len(), |bytes| {
            if self.file.read_at(bytes, u64::from(self.from))? < bytes.len() {
                return Err(StorageError::io("read", self.file.path(), std::io::ErrorKind::UnexpectedEof.into()));
            }
            Ok(())
        })
    }

    /// Its frame is on the disk; answers the offset below which the log is.
    pub(crate) fn finish(self) -> Result<i64, StorageError> {
        // Retention and DeleteRecords do not wait for the journal: they may have removed the segment meanwhile.
        self.file.check_place_unless(&self.log.disk, || self.active.is_gone())?;
        let mut writer = self.log.writer.lock();
        // A flush may have begun meanwhile that has more to sync than records.
        if writer.durable_size.is_some() {
            writer.note_durable(&self.active, self.end.size);
        }
        self.log.durable.fetch_max(self.end.offset, Ordering::SeqCst);
        Ok(self.end.offset)
    }
}

//! Decides which bytes of a log go into the next frame of its log directory's [journal](crate::journal), and when the log needs a
//! flush instead.
//!
//! The journal never takes the append lock, so a blocked append delays no other log. Syncing a frame is sufficient for every
//! change that recovery can rebuild: a new leader epoch, one new segment, and the directory of a new log. A truncation needs a
//! flush.

use std::ops::Range;
use std::sync::Arc;
use std::sync::atomic::{AtomicI64, Ordering};

use parking_lot::{Mutex, MutexGuard};

use super::Log;
use crate::error::StorageError;
use crate::journal::{Candidate, Creation, Entry, Frame, Key, Location, TailSize};
use crate::segment::{End, Segment};

/// Tracks how far a log is durable beyond its recovery point, mostly through the journal.
pub(super) struct JournalState {
    /// Held while a journal frame with bytes of this log is in flight, or to keep the log out of the next frame. Lock order:
    /// before the flush lock.
    in_flight: Mutex<()>,
    /// Where the next journal frame continues. `None` while the log has changes that only a flush can sync. Never locked during
    /// IO.
    cursor: Mutex<Option<Cursor>>,
    /// The offset below which records are durable: in the journal, or in synced segments whose indexes or leader epochs could not
    /// be written on a full disk.
    durable: AtomicI64,
}

/// The position of the first byte of a log that is not durable yet.
struct Cursor {
    segment: Arc<Segment>,
    position: u32,
    /// The active segment, if `segment` has rolled.
    next: Option<Arc<Segment>>,
    /// The number of this log's bytes in the last journal sync, and the moving average of that number.
    last_tail: TailSize,
    /// The last 2-second period (see `recent`) in which the segment's file was checked for having been deleted externally.
    checked_period: Option<u32>,
    /// If the journal must record the log's creation before its first bytes, the log's copy id.
    new_copy_id: Option<i64>,
    /// A sync has left the bytes from here for a later one.
    was_postponed: bool,
}

impl Cursor {
    fn at(segment: &Arc<Segment>, position: u32) -> Cursor {
        let segment = Arc::clone(segment);
        Cursor {
            segment,
            position,
            next: None,
            last_tail: TailSize::default(),
            checked_period: None,
            new_copy_id: None,
            was_postponed: false,
        }
    }

    fn advance(&mut self, segment: &Arc<Segment>, position: u32) {
        self.was_postponed = false;
        if Arc::ptr_eq(segment, &self.segment) {
            self.position = self.position.max(position);
        } else if let Some(next) = self.next.take_if(|next| Arc::ptr_eq(next, segment)) {
            (self.segment, self.position) = (next, position);
        }
    }
}

impl JournalState {
    /// `synced` is the active segment if all files of the log are synced. With `None`, the log needs a flush before it can use
    /// the journal.
    pub(super) fn new(synced: Option<&Arc<Segment>>) -> JournalState {
        JournalState {
            in_flight: Mutex::new(()),
            cursor: Mutex::new(synced.map(|active| Cursor::at(active, active.end().size))),
            durable: AtomicI64::new(-1),
        }
    }

    pub(super) fn durable_offset(&self) -> i64 {
        self.durable.load(Ordering::Acquire)
    }

    /// Waits for the journal frame in flight, and keeps the log out of further frames until the guard is dropped.
    pub(super) fn pause(&self) -> MutexGuard<'_, ()> {
        self.in_flight.lock()
    }

    /// Keeps the log out of the journal until its next flush. The caller holds the append lock, as it does for `note_truncation`,
    /// `note_roll` and `note_flush`.
    pub(super) fn require_flush(&self) {
        *self.cursor.lock() = None;
    }

    /// Returns whether the journal will record the log's creation, and with it this copy id.
    pub(super) fn note_copy_id(&self, id: i64) -> bool {
        self.cursor.lock().as_mut().and_then(|cursor| cursor.new_copy_id.as_mut()).map(|known| *known = id).is_some()
    }

    pub(super) fn note_truncation(&self, offset: i64) {
        self.durable.fetch_min(offset, Ordering::AcqRel);
        self.require_flush();
    }

    /// Records a roll to the segment `next`. After a second roll that no sync has covered, the log needs a flush.
    pub(super) fn note_roll(&self, next: &Arc<Segment>) {
        self.cursor.lock().take_if(|cursor| cursor.next.replace(Arc::clone(next)).is_some());
    }

    /// Records that a flush has synced the log up to `end` of `segment`. `is_current` means that the log has not rolled and
    /// `Log::mark_fresh` was not called since the flush began, so it may use the journal again.
    pub(super) fn note_flush(&self, segment: &Arc<Segment>, end: End, is_current: bool) {
        self.advance(segment, end);
        if is_current {
            self.cursor.lock().get_or_insert_with(|| Cursor::at(segment, end.size));
        }
    }

    fn advance(&self, segment: &Arc<Segment>, end: End) {
        if let Some(cursor) = &mut *self.cursor.lock() {
            cursor.advance(segment, end.size);
        }
        self.durable.fetch_max(end.offset, Ordering::SeqCst);
    }
}

/// The bytes of one segment that are not durable.
struct Extent {
    segment: Arc<Segment>,
    from: u32,
    end: End,
}

impl Extent {
    fn of(segment: &Arc<Segment>, from: u32) -> Extent {
        Extent { segment: Arc::clone(segment), from, end: segment.end() }
    }

    fn len(&self) -> u32 {
        self.end.size - self.from
    }
}

/// The bytes of a log that are not durable yet, and that the next journal frame must contain.
pub(crate) struct Tail<'a> {
    log: &'a Log,
    _in_flight: MutexGuard<'a, ()>,
    directory: &'a str,
    rolled: Option<Extent>,
    active: Extent,
    size: TailSize,
    creation: Option<Entry<'a>>,
    /// The active segment's file is due to be checked for having been deleted externally.
    is_check_due: bool,
    was_postponed: bool,
}

impl Log {
    pub(crate) fn key(&self) -> Key {
        (Arc::clone(&self.topic), self.partition)
    }

    /// Lets a newly created log use the journal before its first flush. The log must not be listed in the
    /// [synced logs](crate::synced_logs), or journal replay would consider it lost if a power failure undid its creation.
    pub(crate) fn journal_creation(&self) {
        let active = Arc::clone(&self.writer.lock().active);
        *self.journal.cursor.lock() = Some(Cursor { new_copy_id: Some(0), ..Cursor::at(&active, 0) });
    }

    /// The log's bytes for the next journal frame; `None` if the caller must flush instead, to make the log durable or to get its
    /// error. Waits neither for a flush nor for an append.
    pub(crate) fn tail(&self) -> Option<Tail<'_>> {
        let _in_flight = self.journal.in_flight.try_lock()?;
        self.check_syncable().ok()?;
        let (directory, period) = (self.path.file_name()?.to_str()?, self.disk.period.load(Ordering::Relaxed));
        let mut locked = self.journal.cursor.lock();
        let cursor = locked.as_mut()?;
        let first = Extent::of(&cursor.segment, cursor.position);
        let (rolled, active) = match &cursor.next {
            Some(next) => (Some(first), Extent::of(next, 0)),
            None => (None, first),
        };
        cursor.last_tail =
            cursor.last_tail.followed_by(rolled.as_ref().map_or(0, Extent::len).saturating_add(active.len()));
        let copy_id = cursor.new_copy_id.filter(|_| (cursor.segment.base(), cursor.position) == (0, 0));
        let creation = copy_id.map(|copy_id| Entry::Create(directory, Creation { topic_id: self.topic_id(), copy_id }));
        // Always check the file for a new log's first frame: that frame replaces a flush, which would check that the file exists.
        let is_check_due = creation.is_some() || cursor.checked_period != Some(period);
        let (size, was_postponed) = (cursor.last_tail, cursor.was_postponed);
        Some(Tail { log: self, _in_flight, directory, rolled, active, size, creation, is_check_due, was_postponed })
    }

    /// Removes this log's data from the journal, and keeps it out until the guard is dropped. Call it before the log's files are
    /// replaced by others with the same names, while holding neither the flush lock nor the append lock.
    pub(super) fn leave_journal(&self) -> Result<MutexGuard<'_, ()>, StorageError> {
        let paused = self.journal.pause();
        self.shared.upgrade().map_or(Ok(()), |shared| shared.leave_journal(&[self.key()], i64::MAX)).map(|()| paused)
    }

    /// Like [`Log::leave_journal`], but only for the segments that are already sealed. No later journal frame has their bytes.
    pub(super) fn leave_journal_with_sealed(&self) -> Result<(), StorageError> {
        let (_paused, writer) = (self.journal.pause(), self.writer.lock());
        self.journal.cursor.lock().take_if(|cursor| cursor.next.is_some());
        let active = writer.active.base();
        drop(writer);
        self.shared.upgrade().map_or(Ok(()), |shared| shared.leave_journal(&[self.key()], active))
    }
}

impl Tail<'_> {
    /// The total size of these batches, in bytes.
    pub(crate) fn len(&self) -> u32 {
        self.size.len()
    }

    pub(crate) fn candidate(&self) -> Candidate<'_> {
        Candidate { topic: &self.log.topic, size: self.size, was_postponed: self.was_postponed }
    }

    /// Leaves these bytes for a later sync.
    pub(crate) fn postpone(self) {
        self.log.journal.cursor.lock().iter_mut().for_each(|cursor| cursor.was_postponed = true);
    }

    /// Fails if the active segment's file was deleted externally. Checks at most once in two seconds, and keeps no file open.
    pub(crate) fn check_place(&self) -> Result<(), StorageError> {
        if self.is_check_due {
            let (segment, disk) = (&self.active.segment, &self.log.disk);
            // Retention and DeleteRecords do not wait for the journal: they may have removed the segment meanwhile.
            segment.borrow_file()?.check_place_unless(disk, || segment.is_gone())?;
            // A creation's check replaces that of a flush, after which the first frame would check too.
            let period = self.creation.is_none().then(|| disk.period.load(Ordering::Relaxed));
            self.log.journal.cursor.lock().iter_mut().for_each(|cursor| cursor.checked_period = period);
        }
        Ok(())
    }

    /// The log's topic and partition, and the offsets from the base offset of the first segment with these bytes to their end.
    pub(crate) fn key_and_offsets(&self) -> (Key, Range<i64>) {
        (self.log.key(), self.rolled.as_ref().unwrap_or(&self.active).segment.base()..self.active.end.offset)
    }

    fn extents(&self) -> impl Iterator<Item = (Location<'_>, &Extent)> {
        self.rolled.iter().chain([&self.active]).filter(|extent| extent.len() > 0).map(|extent| {
            let (base, end_offset) = (extent.segment.base(), extent.end.offset);
            (Location { directory: self.directory, base, position: extent.from, end_offset }, extent)
        })
    }

    /// The size of the journal entries for these bytes.
    pub(crate) fn entries_len(&self) -> usize {
        let records = self.extents().map(|(location, extent)| location.entry_len(extent.len() as usize));
        records.chain(self.creation.as_ref().map(Entry::len)).sum()
    }

    /// Copies these bytes, as entries, into a journal frame. After an error, the frame is unchanged.
    pub(crate) fn copy_into(&self, frame: &mut Frame) -> Result<(), StorageError> {
        frame.push_all(|frame| {
            self.creation.into_iter().for_each(|entry| frame.push(entry));
            self.extents().try_for_each(|(location, extent)| {
                extent.segment.read_exact_at(frame.push_blank(location, extent.len()), extent.from)
            })
        })
    }

    /// Marks these bytes as durable, after their journal frame was synced. Returns the log's durable offset.
    pub(crate) fn finish(self) -> i64 {
        let Extent { segment, end, .. } = &self.active;
        self.log.journal.advance(segment, *end);
        end.offset
    }
}

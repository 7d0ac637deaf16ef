//! Truncation at either end of a log: DeleteRecords advances the log start offset, and truncation lowers the log end offset.
//!
//! Truncation shortens the segment's file in place. It copies the retained part to a new file only if a reader holds the removed
//! bytes (`segment/readers.rs`), or if no batch ends at the new log end offset. If there is no disk space for a new file, a
//! follower falls back to the `full_disk` module.
//!
//! The order is: save the removed records ([`crate::discard`]), lower the recovery point, remove later segments, sync the
//! directory, shorten the file, sync it. The append lock is held throughout. The indexes are shortened in memory, and the
//! producer state is rolled back from the batches around the offset (`producers/rollback.rs`).

mod full_disk;

use std::path::{Path, PathBuf};
use std::sync::Arc;
use std::sync::atomic::Ordering;

use jackdaw_protocol::records::filler;

use super::discard::tail_part;
use super::reservation::Blocks;
use super::rollback::producers_at;
use super::{Log, Writer};
use crate::discard::{Part, Permit, Reason, Records};
use crate::disk::{DataFile, unless_full};
use crate::epochs::Epochs;
use crate::error::{DeleteRecordsError, StorageError};
use crate::index::{AbortedTxn, OffsetIndex, TimeIndex};
use crate::names::ABORT_FLAG;
use crate::producers::Producers;
use crate::segment::scan::{as_storage, scan_headers};
use crate::segment::snapshots::{load_producers, remove_snapshots_above, replay_producers};
use crate::segment::{End, ExclusiveTail, Segment};
use crate::swap::remove_leftovers;
use crate::walk::{WalkError, Walker, Want};

/// The chunk size for copying the retained part of a truncated segment, in bytes.
const COPY_CHUNK: usize = 1 << 20;

/// The most offsets that a segment can span.
const REACH: i64 = i32::MAX as i64 + 1;

/// The segments that a truncation keeps, shortens and removes.
struct Prefix {
    kept: Vec<Arc<Segment>>,
    /// The segment that is shortened.
    old: Arc<Segment>,
    removed: Vec<Arc<Segment>>,
    /// The removed part of `old`, if any.
    tail: Option<Part>,
    end: End,
    method: Method,
    /// The indexes of the retained part of the truncated segment.
    indexes: (OffsetIndex, TimeIndex, Vec<AbortedTxn>),
    /// Whether the time index in `indexes` is known to be complete.
    knows_times: bool,
    /// The producer state at the new log end; `None` if it must be replayed from a snapshot.
    producers: Option<Producers>,
}

/// How a segment is shortened.
enum Method {
    /// With `ftruncate` on this file descriptor. It was open before the truncation, so its sync reports earlier writeback errors.
    InPlace(Arc<DataFile>, ExclusiveTail),
    /// By renaming this synced copy of the retained part over the segment's file.
    Copy(PathBuf),
}

/// The part of a log that remains after a truncation. It is prepared first, so that a full disk or a corrupt batch fails the
/// truncation before the log changes.
enum TruncationPlan {
    Prefix(Box<Prefix>),
    /// No record remains. Holds the path of the empty file for the one new segment.
    Nothing(PathBuf),
}

impl Log {
    /// Raises the log start offset to `offset` (-1: the high watermark), removes the segments entirely below it, and returns the
    /// new log start offset. The change survives a process kill immediately, and a power failure after the next offset
    /// checkpoint. Waits for the disk if it removes segments.
    pub fn delete_records_before(&self, offset: i64) -> Result<i64, DeleteRecordsError> {
        let flushing = self.flush_lock.lock();
        let mut writer = self.writer.lock();
        self.check_writable()?;
        let high_watermark = self.high_watermark();
        let wanted = if offset == -1 { high_watermark } else { offset };
        if wanted < 0 || wanted > high_watermark {
            return Err(DeleteRecordsError::OutOfRange { offset, high_watermark });
        }
        if wanted <= self.log_start_offset() && !self.has_pending_removal() {
            return Ok(self.log_start_offset());
        }
        let wanted = wanted.max(self.log_start_offset());
        if self.has_remote_part() && wanted >= self.local_start_offset() {
            self.remove_local_start()?;
        }
        self.offsets.delete_before(wanted);
        self.checkpoint_is_due();
        self.queue_for_retention();
        if writer.epochs.truncate_start(wanted) {
            writer.epochs_dirty = true;
        }
        let keep_from = self.segments.load().partition_point(|s| s.end().offset <= wanted);
        let _flushing = self.remove_front(writer, flushing, keep_from)?;
        // A deletion must succeed on a full disk, because it frees space.
        unless_full(self.write_start_file())?;
        Ok(wanted)
    }

    /// Discards all records at and above `offset`; the log directory keeps a copy of them with `reason` for a while. Slices that
    /// readers hold stay valid. If `offset` is among the records that are only in tiered storage, the producer state there is
    /// unknown, so the log is emptied and ends at its log start offset.
    ///
    /// # Errors
    /// On a full disk, a truncation that needs a new file fails and changes nothing. It needs a new file if it leaves no record,
    /// removes records that a reader holds, or ends within a batch or within the compacted part of the log.
    pub fn truncate_to(&self, offset: i64, reason: Reason) -> Result<(), StorageError> {
        if offset >= self.log_end_offset() {
            return self.check_writable();
        }
        let _not_cleaning = self.pause_cleaning();
        let _not_journaled = self.leave_journal()?;
        let _flushing = self.flush_lock.lock();
        let mut writer = self.writer.lock();
        self.check_writable()?;
        if offset >= writer.end.offset {
            return Ok(());
        }
        let (start, local_start) = (self.log_start_offset(), self.local_start_offset());
        if offset > local_start {
            self.cut_end(&mut writer, offset, None, reason)
        } else if offset == local_start && start < local_start {
            self.truncate_to_local_start(&mut writer, reason)
        } else {
            let offset = offset.min(start);
            self.cut_end(&mut writer, offset, Some(offset), reason)
        }
    }

    /// Drops all records, and continues at `offset` with the log start offset `start`, which may be higher. For a follower whose
    /// leader's log begins beyond the end of this one, perhaps within a batch. `reason` is stored with the discarded records.
    pub fn restart_at(&self, offset: i64, start: i64, reason: Reason) -> Result<(), StorageError> {
        let _not_cleaning = self.pause_cleaning();
        let _not_journaled = self.leave_journal()?;
        let _flushing = self.flush_lock.lock();
        let mut writer = self.writer.lock();
        self.check_writable()?;
        self.cut_end(&mut writer, offset, Some(start.max(offset)), reason)
    }

    /// Truncates the log to `offset`. The caller has called `leave_journal`. With `start_over` set to `Some(start)`, all records
    /// are removed and `start` becomes the log start offset; a `start` below `offset` needs the `local-start` file.
    pub(super) fn cut_end(
        &self,
        writer: &mut Writer,
        offset: i64,
        start_over: Option<i64>,
        reason: Reason,
    ) -> Result<(), StorageError> {
        writer.active.release_buffer()?;
        // Remove the temporary files of a failed compaction, or the next startup would replace newly appended records with them.
        remove_leftovers(&self.disk, &self.path)?;
        let (remains, (reason, from), parts) = if let Some(start) = start_over {
            let (reason, from) = self.kept_by_restart(reason, start);
            (
                TruncationPlan::Nothing(self.prepare_empty(offset)?),
                (reason, from),
                self.whole_parts(&self.segments.load(), from),
            )
        } else {
            let mut prefix = self.prepare_prefix(writer, offset)?;
            let parts: Vec<_> = prefix.tail.take().into_iter().chain(self.whole_parts(&prefix.removed, 0)).collect();
            (
                TruncationPlan::Prefix(Box::new(prefix)),
                (reason, parts.first().map_or(i64::MAX, |first| first.base)),
                parts,
            )
        };
        let shorten = |permit: &Permit<'_>| self.shorten(permit, writer, remains, offset, start_over);
        self.discard_from(reason, (from, start_over.unwrap_or(0)), Records::Files(parts), shorten)
    }

    /// Applies a prepared truncation, after which the log consists of `remains`.
    fn shorten(
        &self,
        permit: &Permit<'_>,
        writer: &mut Writer,
        remains: TruncationPlan,
        offset: i64,
        start_over: Option<i64>,
    ) -> Result<(), StorageError> {
        let offset = match &remains {
            TruncationPlan::Prefix(prefix) => prefix.end.offset,
            TruncationPlan::Nothing(_) => offset,
        };
        self.lower_checkpoints(offset, start_over)?;
        self.truncations.fetch_add(1, Ordering::AcqRel);
        self.offsets.prepare_truncation(offset, start_over.is_some());
        self.checkpoint_is_due();
        self.offsets.publish_end(offset);
        let replaced = self.remove_segment_list().and_then(|()| match remains {
            TruncationPlan::Nothing(empty) => {
                self.remove_start_marker()?;
                self.remove_start_file()?;
                self.start_over(permit, offset, empty).map(|()| None)
            }
            TruncationPlan::Prefix(prefix) => self.keep_prefix(permit, writer, *prefix),
        });
        // Once a segment is removed, the truncation cannot be undone, so any error takes the log directory offline.
        let done = replaced.and_then(|producers| self.reset_writer(writer, producers, offset, start_over.is_some()));
        done.inspect_err(|error| self.disk.take_offline(error))?;
        self.extend_segment_list();
        Ok(())
    }

    /// Publishes the segments that remain after a truncation, and syncs the partition's directory.
    fn install(&self, segments: Vec<Arc<Segment>>) -> Result<(), StorageError> {
        self.segments.store(Arc::new(segments.into()));
        self.disk.sync_dir(&self.path)
    }

    /// Resets the writer's state after a truncation to `offset`, the new log end offset.
    fn reset_writer(
        &self,
        writer: &mut Writer,
        producers: Option<Producers>,
        offset: i64,
        is_new: bool,
    ) -> Result<(), StorageError> {
        let segments = self.segments.load_full();
        let active = Arc::clone(&segments[segments.len() - 1]);
        if is_new {
            writer.epochs = Epochs::default();
        }
        writer.epochs.truncate_end(offset);
        writer.epochs_dirty = true;
        let pending = self.pending_segments();
        writer.sealed.retain(|sealed| pending.iter().chain(segments.iter()).any(|s| Arc::ptr_eq(s, &sealed.segment)));
        remove_snapshots_above(&self.disk, &self.path, offset)?;
        writer.producers = match producers {
            Some(producers) => producers,
            None => self.reload_producers(writer, &segments, offset)?,
        };
        writer.producers.on_high_watermark(self.high_watermark());
        self.publish_stability(&writer.producers);
        writer.end = active.end();
        writer.reservation.blocks = Blocks::default();
        writer.since_index = u64::from(writer.end.size - active.walk_start(offset)?);
        writer.first_timestamp = None;
        writer.first_append_ms = None;
        writer.first_arrival_ms = None;
        writer.names_dirty = true;
        writer.active = active;
        writer.closed_at = None;
        writer.debug_assert_published(self);
        self.queue_for_retention();
        self.queue_for_compaction();
        self.queue_for_roll();
        Ok(())
    }

    /// Rebuilds the producer state at `offset` by replaying the batches after the newest snapshot.
    fn reload_producers(
        &self,
        writer: &Writer,
        segments: &[Arc<Segment>],
        offset: i64,
    ) -> Result<Producers, StorageError> {
        let readable = self.above_start(segments);
        let first = readable.first().map_or(offset, |segment| segment.base());
        let pending = writer.sealed.last().map(|sealed| (sealed.segment.end().offset, sealed));
        let pending = pending.filter(|(at, _)| (first..=offset).contains(at));
        match pending.and_then(|(at, sealed)| Some((at, sealed.producers()?))) {
            Some((at, producers)) => replay_producers(producers, readable, at, offset),
            None => load_producers(&self.disk, &self.path, readable, offset),
        }
    }

    /// Lowers the checkpointed offsets before a truncation. Recovery treats a stored recovery point or log start offset above the
    /// log end as corruption. If the disk is too full for the checkpoint, the only effect is that the in-memory recovery point
    /// stays lower than necessary.
    fn lower_checkpoints(&self, offset: i64, start_over: Option<i64>) -> Result<(), StorageError> {
        let (start, local_start) = (self.log_start_offset(), self.local_start_offset());
        if let Some(start) = start_over {
            self.offsets.set_starts(start, start.max(offset));
        }
        self.offsets.lower_recovery_point(offset);
        self.journal.note_truncation(offset);
        let Some(shared) = self.shared.upgrade() else { return Ok(()) };
        let stored = if self.log_end_offset() == 0 && start_over == Some(offset) {
            // A new replica needs no checkpoint of its start offset: it has no records that a crash could restore, and its
            // segment's file name records the start. One checkpoint per replica would make refilling a replaced disk take
            // quadratic time.
            self.disk.sync_dir(self.disk.root()).and_then(|()| shared.lower_checkpoint(self, offset, false))
        } else {
            // A log start offset below the new log end is stored in the `local-start` file, so a restore from tiered storage
            // needs no checkpoint for each partition.
            shared.lower_checkpoint(self, offset, start_over.is_some_and(|start| start >= offset))
        };
        stored
            .and_then(|()| match shared.cleaned_offset(self) {
                Some(cleaned) if cleaned > offset => shared.set_cleaned_offset(self, offset),
                _ => Ok(()),
            })
            .inspect_err(|_| self.offsets.set_starts(start, local_start))
    }

    /// Creates the file of a segment that begins at `offset`, under a name that startup does not load. By this file, startup
    /// distinguishes a log that was being emptied from one that has lost its segments.
    fn prepare_empty(&self, offset: i64) -> Result<PathBuf, StorageError> {
        let aside = self.empty_segment(offset).path("log.cleaned");
        self.disk.remove_file(&aside)?;
        self.disk.open_data(&aside, true)?;
        Ok(aside)
    }

    /// Removes all segments, and installs the file `empty` as the only segment, with base offset `offset`.
    fn start_over(&self, permit: &Permit<'_>, offset: i64, empty: PathBuf) -> Result<(), StorageError> {
        self.remove_pending_files()?;
        for segment in self.segments.load().iter().rev() {
            permit.remove_segment(segment, self.config.load().file_delete_delay_ms)?;
        }
        self.offsets.note_restart(offset);
        remove_snapshots_above(&self.disk, &self.path, -1)?;
        if !self.has_remote_part() {
            self.remove_local_start()?;
        }
        let active = self.empty_segment(offset);
        permit.replace(&active, &empty)?;
        self.install(vec![Arc::new(active)])
    }

    fn empty_segment(&self, offset: i64) -> Segment {
        let (disk, path) = (Arc::clone(&self.disk), Arc::clone(&self.path));
        let capacity = self.config.load().segment_bytes;
        Segment::active(disk, path, offset, capacity, End { offset, size: 0 }, Default::default())
    }

    /// Prepares a truncation to `offset` without changing the log. If `offset` is in an offset gap, more than `REACH` above the
    /// base offset of the preceding segment, the log will end at that limit instead, which loses no record.
    fn prepare_prefix(&self, writer: &Writer, offset: i64) -> Result<Prefix, StorageError> {
        let mut kept = Vec::clone(&self.segments.load());
        let removed = kept.split_off(kept.partition_point(|s| s.base() < offset).max(1));
        let Some(old) = kept.pop() else { return Err(self.deleted_error()) };
        let offset = offset.min(old.base() + REACH);
        let source = old.open_read()?;
        let txns = old.txns_below(self.above_start(&kept), offset)?;
        let below = below(&old, &source, offset)?;
        let mut end = End { offset, size: below.size };
        let is_boundary = below.end == offset;
        // Rolling back the producer state needs the original batches, and compaction may have deleted some. Compaction never
        // touches the active segment.
        let may_be_compacted =
            || self.config.load().compact || self.shared.upgrade().is_none_or(|dir| dir.cleaned_offset(self).is_some());
        let producers = if is_boundary && (removed.is_empty() || !may_be_compacted()) {
            // Ignore errors, because the removed batches may be corrupt. The fallback, a replay from a snapshot, does not read
            // them.
            producers_at(&writer.producers, &old, &removed, (offset, end.size)).ok().flatten()
        } else {
            None
        };
        // Truncate in place only at a batch boundary. Elsewhere an empty filler batch must be appended, and a crash before its
        // write would leave the log ending below its recovery point.
        let tail = if is_boundary { old.claim_tail(end.size, offset < self.high_watermark()) } else { None };
        let knows_times = tail.is_none() || old.leaves_complete_times();
        let (method, (index, times)) = match tail {
            Some(tail) => {
                let indexes = old.indexes_below(end, below.last_position, self.config.load().index_interval_bytes)?;
                // The open file descriptor of a segment that was rolled but not synced is in `writer.sealed`.
                let unsynced = writer.sealed.iter().find(|sealed| Arc::ptr_eq(&sealed.segment, &old));
                let file = unsynced.and_then(|sealed| sealed.file()).map_or_else(|| old.data_file(), Ok)?;
                (Method::InPlace(file, tail), indexes)
            }
            None => {
                let aside = old.path("log.cleaned");
                self.disk.remove_file(&aside)?;
                let indexes = self.write_copy(&old, &source, &aside, &below, &mut end).inspect_err(|_| {
                    if self.disk.check_online().is_ok() {
                        // If this fails, the next startup removes the file.
                        let _ = self.disk.remove_file(&aside);
                    }
                })?;
                (Method::Copy(aside), indexes)
            }
        };
        let bytes = u64::from(below.size)..u64::from(old.end().size);
        let tail = (!bytes.is_empty()).then(|| tail_part(&old, below.next.unwrap_or(offset), bytes));
        Ok(Prefix { kept, old, removed, tail, end, method, indexes: (index, times, txns), knows_times, producers })
    }

    /// Writes the batches of `below` to the new file `aside`, syncs it, and returns its indexes. If an empty filler batch is
    /// needed to reach `end.offset`, its size is added to `end.size`.
    fn write_copy(
        &self,
        old: &Segment,
        source: &DataFile,
        aside: &Path,
        below: &RetainedBatches,
        end: &mut End,
    ) -> Result<(OffsetIndex, TimeIndex), StorageError> {
        let copy = self.disk.open_data(aside, true)?;
        self.copy_prefix(source, &copy, below.size)?;
        if below.end < end.offset {
            // No batch ends at the new log end offset: compaction removed it, or a batch spans that offset. Write an empty filler
            // batch up to it, because recovery treats a log that ends below its recovery point as corrupt.
            let filler = filler(below.end, end.offset - 1, below.leader_epoch);
            copy.write_all_at(&self.disk, &mut [std::io::IoSlice::new(&filler)], u64::from(end.size))?;
            end.size += filler.len() as u32;
        }
        copy.take_time_of(source);
        copy.sync(&self.disk)?;
        let scan = scan_headers(old, &copy, end.size, u64::from(self.config.load().index_interval_bytes))?;
        Ok((scan.index, scan.times))
    }

    /// Removes the later segments and shortens the last retained one. Returns the producer state at the new end, if it is known.
    fn keep_prefix(
        &self,
        permit: &Permit<'_>,
        writer: &Writer,
        prefix: Prefix,
    ) -> Result<Option<Producers>, StorageError> {
        let Prefix { kept: mut segments, old, removed, end, method, indexes, knows_times, producers, .. } = prefix;
        for segment in removed.iter().rev() {
            permit.remove_segment(segment, self.config.load().file_delete_delay_ms)?;
        }
        old.retire();
        for suffix in ["index", "timeindex", "txnindex", "keys", ABORT_FLAG] {
            self.disk.remove_file(&old.path(suffix))?;
        }
        let capacity = self.config.load().segment_bytes.max(writer.active.capacity());
        let new = Segment::active(Arc::clone(&self.disk), Arc::clone(&self.path), old.base(), capacity, end, indexes);
        match &method {
            Method::InPlace(_, tail) => new.inherit_slices(tail),
            Method::Copy(aside) => permit.replace(&old, aside)?,
        }
        if knows_times {
            new.set_knows_times();
        }
        segments.push(Arc::new(new));
        // Sync the directory first, so that no crash leaves a later segment or an old index next to the shortened file.
        self.install(segments)?;
        if let Method::InPlace(file, _) = &method {
            old.wait_for_reads();
            permit.shorten(file, u64::from(end.size))?;
        }
        Ok(producers)
    }

    fn copy_prefix(&self, from: &DataFile, to: &DataFile, len: u32) -> Result<(), StorageError> {
        let mut buffer = vec![0; COPY_CHUNK.min(len as usize)];
        let mut position = 0;
        while position < u64::from(len) {
            let wanted = buffer.len().min((u64::from(len) - position) as usize);
            let read = from.read_at(&mut buffer[..wanted], position)?;
            if read == 0 {
                return Err(StorageError::io("read", from.path(), std::io::ErrorKind::UnexpectedEof.into()));
            }
            to.write_all_at(&self.disk, &mut [std::io::IoSlice::new(&buffer[..read])], position)?;
            position += read as u64;
        }
        Ok(())
    }
}

/// The batches of a segment that are entirely below an offset.
struct RetainedBatches {
    size: u32,
    /// The file position of the last batch below the offset.
    last_position: u32,
    /// The offset after the last of these batches.
    end: i64,
    /// The leader epoch of the last batch below the offset; -1 if there is none.
    leader_epoch: i32,
    /// The base offset of the first batch that the truncation removes, if it is known.
    next: Option<i64>,
}

fn below(segment: &Segment, file: &DataFile, offset: i64) -> Result<RetainedBatches, StorageError> {
    let start = segment.walk_start(offset - 1)?;
    let mut walker = Walker::new(file, u64::from(start), u64::from(segment.end().size), segment.base());
    let mut below =
        RetainedBatches { size: start, last_position: start, end: segment.base(), leader_epoch: -1, next: None };
    loop {
        let step = match walker.next(|_| Want::Header) {
            Ok(Some(step)) => step,
            Ok(None) => break,
            // The batches to keep are complete, so corruption in the first removed batch does not matter.
            Err(WalkError::Bad { .. }) if below.end == offset => break,
            Err(error) => return Err(as_storage(segment, error)),
        };
        if step.header.last_offset() >= offset {
            // Ignore offsets beyond the segment's end: a corrupt base offset must not keep the removed records from being saved.
            below.next = (step.header.last_offset() < segment.end().offset).then(|| step.header.base_offset());
            break;
        }
        below = RetainedBatches {
            size: step.position as u32 + step.header.size_in_bytes() as u32,
            last_position: step.position as u32,
            end: step.header.last_offset() + 1,
            leader_epoch: step.header.leader_epoch(),
            next: None,
        };
    }
    Ok(below)
}

//! The append path: validates batches, assigns offsets, writes all batches of a call with one `pwritev` or into the log's buffer,
//! and publishes them to readers.
//!
//! An appended batch is never changed. Only its base offset and leader epoch (and, with LogAppendTime, the max timestamp, its
//! type and the CRC) differ from what the producer sent.

use std::io::IoSlice;
use std::ops::{Deref, DerefMut};
use std::sync::LazyLock;
use std::sync::atomic::Ordering;

use jackdaw_protocol::records::{Batch, HEADER_LEN, Header, PATCHED_LEN, patched_head, stamp_log_append_time};

use super::undo::Undo;
use super::{Append, AppendOptions, Appended, Arrival, Buffering, Gate, Log, Preview, Writer};
use crate::config::{LogConfig, TimestampType};
use crate::error::{AppendError, StorageError};
use crate::index::{AbortedTxn, IndexEntry};
use crate::producers::{Admission, Marker, Origin, Ticket, TxnCheck, reset_scope, transaction_marker};
use crate::segment::tail_buffer::BufferedBatch;
use crate::times::newest_of;

/// With more unsynced sealed segments than this, the appender flushes the log after it has released the lock.
const UNSYNCED_MAX: usize = 16;
/// The number of `pwritev` iovecs that fit on the stack; larger writes allocate a `Vec`.
const STACK_PARTS: usize = 32;
/// The maximum number of iovecs in one `pwritev` (`IOV_MAX`).
const PARTS_MAX: usize = 1024;

/// The [`Buffers`] of a log, allocated at the first append, because most logs are idle.
#[derive(Default)]
pub(crate) struct Scratch(Option<Box<Buffers>>);

impl Deref for Scratch {
    type Target = Buffers;

    fn deref(&self) -> &Buffers {
        static EMPTY: LazyLock<Buffers> = LazyLock::new(Buffers::default);
        self.0.as_deref().unwrap_or_else(|| &EMPTY)
    }
}

impl DerefMut for Scratch {
    fn deref_mut(&mut self) -> &mut Buffers {
        self.0.get_or_insert_default()
    }
}

/// Buffers of an append, kept from call to call so that the steady state allocates nothing.
#[derive(Default)]
pub(crate) struct Buffers {
    pub(super) staged: Vec<Staged>,
    pub(super) aborted: Vec<AbortedTxn>,
    /// The producer state and leader epochs from before the staged batches, to roll back a failed write.
    pub(super) undo: Undo,
}

impl Buffers {
    /// Discards the staged batches, their aborted transactions and their undo state.
    pub(super) fn clear(&mut self) {
        self.staged.clear();
        self.aborted.clear();
        self.undo.clear();
    }
}

/// A batch that has been assigned its offsets but is not written yet.
pub(super) struct Staged {
    /// The index of this batch in the `batches` argument of the append.
    pub(super) index: usize,
    /// The first `head_len` bytes of the batch, patched for the disk. The rest is written from the caller's buffer.
    pub(super) head: [u8; HEADER_LEN],
    pub(super) head_len: usize,
    pub(super) last_offset: i64,
    pub(super) max_timestamp: i64,
    /// When the batch reached the partition's leader, if it is a copy of earlier records.
    pub(super) copied_arrival_ms: Option<i64>,
}

impl Staged {
    fn parts<'a>(&'a self, batches: &'a [Append<'_>]) -> BufferedBatch<'a> {
        let rest = &batches[self.index].batch.bytes()[self.head_len..];
        BufferedBatch { head: &self.head[..self.head_len], rest, last_offset: self.last_offset }
    }
}

impl Writer {
    pub(super) fn has_many_unsynced(&self) -> bool {
        self.sealed.len() > UNSYNCED_MAX
    }

    /// Sets the arrival time of the last staged batch, which may be the first one of its segment.
    fn stage_arrival(&mut self, arrival: Arrival, is_first: bool, now_ms: i64) {
        let Some(staged) = self.scratch.staged.last_mut() else { return };
        staged.copied_arrival_ms = arrival.earlier_ms(staged.max_timestamp, now_ms);
        if is_first {
            self.first_arrival_ms = Some(staged.copied_arrival_ms.unwrap_or(now_ms));
        }
    }

    /// The latest arrival time of the staged batches, if all of them are copies of earlier records.
    fn staged_arrival_ms(&self) -> Option<i64> {
        self.scratch.staged.iter().try_fold(0, |latest: i64, staged| Some(latest.max(staged.copied_arrival_ms?)))
    }

    /// Clears the state of producers if this control batch is a producer reset.
    #[cold]
    pub(super) fn stage_reset(&mut self, batch: &Batch) {
        if let Some(scope) = reset_scope(batch.bytes()) {
            for before in self.producers.reset(scope) {
                self.scratch.undo.keep_producer(before);
            }
        }
    }
}

impl Log {
    /// Appends batches in order, and adds one result for each to `out`. The batches that fit the active segment are written under
    /// one lock with one write call. A rejected batch does not affect the others.
    ///
    /// On return, readers see the batches, but they are not durable until [`Log::flush`] syncs them. A batch that fails with
    /// [`AppendError::Storage`] leaves the log unchanged. While the disk is full, client batches are rejected without IO.
    pub fn append(
        &self,
        batches: &[Append<'_>],
        options: AppendOptions<'_>,
        now_ms: i64,
        out: &mut Vec<Result<Appended, AppendError>>,
    ) {
        let first = out.len();
        let mut writer = self.writer.lock();
        let result = self.append_locked(&mut writer, batches, options, Arrival::Now, now_ms, &mut |it| out.push(it));
        let unsynced = writer.has_many_unsynced();
        drop(writer);
        if let Err((written, error)) = result {
            // The disk is full or has failed: the first unwritten batch fails, and so do all after it.
            out.truncate(first + written);
            out.resize(first + batches.len(), Err(AppendError::Storage(error)));
        } else if unsynced {
            // The error can be ignored: a failed sync takes the log directory offline, and is reported there.
            let _ = self.flush();
        }
    }

    /// Returns the verification ticket that a transactional batch needs for [`TxnCheck::Open`]; `None` if its transaction is
    /// already open in this log with the same producer epoch. The ticket is `fresh`, or that of a verification in flight, and the
    /// transaction coordinator must verify the transaction before the append. `is_first_of_epoch` means that the producer epoch
    /// is bumped with every transaction.
    pub fn ticket(&self, batch: &Batch, is_first_of_epoch: bool, fresh: Ticket) -> Option<Ticket> {
        self.writer.lock().producers.ticket(&batch.header(), is_first_of_epoch, fresh)
    }

    /// What an append would find for a client's batch outside a transaction. Nothing is written.
    ///
    /// # Errors
    /// The producer's epoch or sequence number is wrong, or `gate` rejects it.
    pub fn preview(&self, batch: &Batch, gate: Gate<'_>) -> Result<Preview, AppendError> {
        let (writer, header) = (self.writer.lock(), batch.header());
        match writer.producers.admit(&header, None, Origin::Client, TxnCheck::None)? {
            Admission::New => Ok(Preview::Next),
            Admission::First => gate(&header, writer.producers.len(), false).map(|()| Preview::First),
            Admission::Duplicate(it) => {
                let config = self.config.load();
                Ok(Preview::Duplicate(self.appended(it.first_offset(), it.last_offset, &config, it.timestamp, true)))
            }
        }
    }

    /// Appends under the append lock. On failure, returns the number of leading batches whose reported result stays valid, and
    /// the error that applies to the remaining batches.
    pub(super) fn append_locked(
        &self,
        writer: &mut Writer,
        batches: &[Append<'_>],
        AppendOptions { check, gate, buffering }: AppendOptions<'_>,
        arrival: Arrival,
        now_ms: i64,
        report: &mut dyn FnMut(Result<Appended, AppendError>),
    ) -> Result<(), (usize, StorageError)> {
        self.check_writable().map_err(|e| (0, e))?;
        writer.debug_assert_published(self);
        if batches.iter().any(|append| append.origin != Origin::Coordinator) {
            // Coordinators may append to a full disk: their records are small and may free disk space, as a topic's deletion does.
            self.disk.check_space().map_err(|e| (0, e))?;
        }
        writer.producers.set_time(now_ms);
        writer.fence = self.fence.load(Ordering::Acquire);
        let config = self.config.load();
        writer.scratch.clear();
        let (mut written, mut has_rejected) = (0, false);
        for (index, append) in batches.iter().enumerate() {
            let admitted = match self.admit(writer, &config, append, check, now_ms) {
                Ok(admitted) => admitted,
                Err(refused) => {
                    has_rejected |= matches!(refused, AppendError::TooLarge { .. });
                    report(Err(refused));
                    continue;
                }
            };
            let (marker, admission) = admitted;
            if let Admission::Duplicate(batch) = admission {
                let appended = self.appended(batch.first_offset(), batch.last_offset, &config, batch.timestamp, true);
                report(Ok(appended));
                continue;
            }
            if let (Admission::First, Some(gate)) = (admission, gate)
                && let Err(rejected) = gate(&append.batch.header(), writer.producers.len(), has_rejected)
            {
                has_rejected = true;
                report(Err(rejected));
                continue;
            }
            let must_roll = self.must_roll(writer, &config, append, arrival, now_ms);
            if must_roll.inspect_err(|_| self.undo_staged(writer)).map_err(|e| (written, e))? {
                self.write_staged(writer, &config, batches, Buffering::Off, now_ms).map_err(|e| (written, e))?;
                written = index;
                self.roll(writer, &config).map_err(|e| (written, e))?;
            }
            let is_first = writer.end.size == 0;
            report(Ok(self.stage(writer, &config, index, append, marker, now_ms)));
            writer.stage_arrival(arrival, is_first, now_ms);
        }
        self.write_staged(writer, &config, batches, buffering, now_ms).map_err(|e| (written, e))
    }

    fn admit(
        &self,
        writer: &Writer,
        config: &LogConfig,
        append: &Append<'_>,
        check: TxnCheck,
        now_ms: i64,
    ) -> Result<(Option<Marker>, Admission), AppendError> {
        let header = append.batch.header();
        let size = append.batch.size_in_bytes();
        match append.origin {
            Origin::Client => check_client_batch(&header, size, config, now_ms)?,
            Origin::Coordinator => {}
            // A replicated batch is not validated again: the leader did that, with the configuration of that time.
            Origin::Leader => return Ok((marker_of(append.batch), Admission::New)),
        }
        if append.leader_epoch < writer.fence {
            return Err(AppendError::Fenced { epoch: append.leader_epoch, current: writer.fence });
        }
        if size as u64 > u64::from(config.segment_bytes) {
            return Err(AppendError::LargerThanSegment { size, max: config.segment_bytes as usize });
        }
        if header.producer_id() < 0 {
            return Ok((None, Admission::New));
        }
        let marker = marker_of(append.batch);
        let admission = writer.producers.admit(&header, marker, append.origin, check)?;
        Ok((marker, admission))
    }

    fn appended(&self, base: i64, last: i64, config: &LogConfig, timestamp: i64, duplicate: bool) -> Appended {
        Appended {
            base_offset: base,
            last_offset: last,
            log_append_time: if config.timestamp_type == TimestampType::LogAppendTime { timestamp } else { -1 },
            log_start_offset: self.offsets.start_under_lock(),
            duplicate,
        }
    }

    /// Assigns the batch's offsets and updates the writer's state; the write comes later.
    fn stage(
        &self,
        writer: &mut Writer,
        config: &LogConfig,
        index: usize,
        append: &Append<'_>,
        marker: Option<Marker>,
        now_ms: i64,
    ) -> Appended {
        let header = append.batch.header();
        let base_offset = base_offset(append, writer.end.offset);
        let last_offset = base_offset + i64::from(header.last_offset_delta());
        let (mut head, mut head_len) = ([0; HEADER_LEN], PATCHED_LEN);
        let stamps = config.timestamp_type == TimestampType::LogAppendTime && append.origin != Origin::Leader;
        let max_timestamp = if stamps && !header.is_control() {
            head = stamp_log_append_time(append.batch, now_ms);
            head_len = HEADER_LEN;
            now_ms
        } else {
            newest_of(&header, append.batch.bytes())
        };
        head[..PATCHED_LEN].copy_from_slice(&patched_head(&header, base_offset, append.leader_epoch));
        if header.producer_id() >= 0 {
            writer.scratch.undo.keep_producer(writer.producers.remember(header.producer_id()));
            let aborted = writer.producers.apply(&header, base_offset, max_timestamp, marker);
            writer.scratch.aborted.extend(aborted);
        } else if header.is_control() {
            writer.stage_reset(append.batch);
        }
        if writer.epochs.latest() != Some(append.leader_epoch) {
            writer.scratch.undo.keep_epochs(&writer.epochs, writer.epochs_dirty);
            writer.epochs_dirty |= writer.epochs.assign(append.leader_epoch, base_offset);
        }
        if writer.end.size == 0 {
            writer.first_timestamp = Some(max_timestamp);
            writer.first_append_ms = Some(now_ms);
            self.queue_for_upload();
            self.queue_for_roll();
        }
        writer.end.offset = last_offset + 1;
        writer.end.size += append.batch.size_in_bytes() as u32;
        writer.scratch.staged.push(Staged {
            index,
            head,
            head_len,
            last_offset,
            max_timestamp,
            copied_arrival_ms: None,
        });
        self.appended(base_offset, last_offset, config, max_timestamp, false)
    }

    /// Writes or buffers the staged batches, then indexes and publishes them.
    pub(super) fn write_staged(
        &self,
        writer: &mut Writer,
        config: &LogConfig,
        batches: &[Append<'_>],
        buffering: Buffering,
        now_ms: i64,
    ) -> Result<(), StorageError> {
        if writer.scratch.staged.is_empty() {
            return Ok(());
        }
        // A failed write must roll back the writer's state, which already includes the staged batches.
        self.write_and_publish(writer, config, batches, buffering, now_ms).inspect_err(|_| self.undo_staged(writer))
    }

    fn write_and_publish(
        &self,
        writer: &mut Writer,
        config: &LogConfig,
        batches: &[Append<'_>],
        buffering: Buffering,
        now_ms: i64,
    ) -> Result<(), StorageError> {
        let (before, period) = (writer.active.end(), self.disk.period.load(Ordering::Relaxed));
        if before.size == 0 {
            // A batch replicated from the leader may be larger than this replica's `segment.bytes`.
            writer.active.set_capacity(config.segment_bytes.max(writer.end.size));
        }
        let bytes = writer.end.size - before.size;
        let copied_arrival_ms = writer.staged_arrival_ms();
        writer.active.note_arrival(copied_arrival_ms)?;
        // A follower limits the bytes that it is about to sync itself. In the backlog, they would stop this broker's producers.
        let is_synced_by_follower = buffering == Buffering::Deferred && batches[0].origin == Origin::Leader;
        // The buffer knows only the time of the append.
        let buffering = if copied_arrival_ms.is_some() { Buffering::Off } else { buffering };
        let is_buffered = self.prepare_buffer(writer, buffering, bytes)?;
        if u64::from(writer.end.size) > writer.reservation.blocks.end {
            self.reserve(writer, config, before.size.into())?;
        }
        let is_deferred = is_buffered && buffering == Buffering::Deferred && writer.reservation.blocks.are_guaranteed;
        if !is_deferred {
            self.write_to_file(writer, batches, before.size.into())?;
            writer.active.store_copied_arrival()?;
        }
        self.index_staged(writer, config, batches)?;
        if is_buffered {
            let staged = writer.scratch.staged.iter().map(|staged| staged.parts(batches));
            writer.active.buffer().push(before, staged, is_deferred.then_some(now_ms));
        }
        writer.active.publish(writer.end);
        if !writer.scratch.aborted.is_empty() {
            writer.active.add_txns(&mut writer.scratch.aborted);
        }
        if writer.producers.first_unstable_offset().is_some() || self.offsets.has_unstable_under_lock() {
            self.publish_stability(&writer.producers);
        }
        self.recent.note_append(self.offsets.end_under_lock(), period);
        self.offsets.publish_end(writer.end.offset);
        self.request_next(writer, config);
        self.count_for_writeback(writer, bytes, is_buffered);
        if !is_buffered && !is_synced_by_follower {
            self.add_to_backlog(writer, bytes);
        }
        writer.scratch.clear();
        Ok(())
    }

    fn write_to_file(&self, writer: &Writer, batches: &[Append<'_>], mut position: u64) -> Result<(), StorageError> {
        writer.active.write_buffer()?;
        let file = writer.active.file_for_write()?;
        for chunk in writer.scratch.staged.chunks(PARTS_MAX / 2) {
            let parts = chunk.iter().map(|staged| staged.parts(batches));
            let parts = parts.flat_map(|batch| [IoSlice::new(batch.head), IoSlice::new(batch.rest)]);
            if chunk.len() * 2 <= STACK_PARTS {
                let mut on_stack = [IoSlice::new(&[]); STACK_PARTS];
                on_stack.iter_mut().zip(parts).for_each(|(slot, part)| *slot = part);
                file.write_all_at(&self.disk, &mut on_stack[..chunk.len() * 2], position)?;
            } else {
                file.write_all_at(&self.disk, &mut parts.collect::<Vec<_>>(), position)?;
            }
            position += chunk.iter().map(|s| batches[s.index].batch.size_in_bytes() as u64).sum::<u64>();
        }
        Ok(())
    }

    fn index_staged(
        &self,
        writer: &mut Writer,
        config: &LogConfig,
        batches: &[Append<'_>],
    ) -> Result<(), StorageError> {
        let active = &writer.active;
        let mut position = active.end().size;
        active.with_times(|times| {
            for staged in &writer.scratch.staged {
                let size = batches[staged.index].batch.size_in_bytes() as u32;
                let place = IndexEntry { relative_offset: (staged.last_offset - active.base()) as u32, position };
                let add_entry = writer.since_index > u64::from(config.index_interval_bytes);
                active.note(times, place, staged.max_timestamp, add_entry);
                if add_entry {
                    writer.since_index = 0;
                }
                writer.since_index += u64::from(size);
                position += size;
            }
        })
    }
}

/// The base offset to assign to a batch. A replicated batch keeps the leader's offset, which is above the log end offset if
/// compaction has left a gap.
pub(super) fn base_offset(append: &Append<'_>, end: i64) -> i64 {
    if append.origin == Origin::Leader { append.batch.header().base_offset() } else { end }
}

fn check_client_batch(header: &Header<'_>, size: usize, config: &LogConfig, now_ms: i64) -> Result<(), AppendError> {
    if size > config.max_message_bytes {
        return Err(AppendError::TooLarge { size, max: config.max_message_bytes });
    }
    if header.is_control() {
        return Err(AppendError::InvalidRecord { reason: "clients may not write control records" });
    }
    if header.producer_id() >= 0 && header.base_sequence() < 0 {
        return Err(AppendError::InvalidRecord { reason: "a batch with a producer id needs a sequence number" });
    }
    if config.timestamp_type == TimestampType::LogAppendTime {
        return Ok(());
    }
    let earliest = now_ms.saturating_sub(config.timestamp_before_max_ms);
    let latest = now_ms.saturating_add(config.timestamp_after_max_ms);
    for timestamp in [header.base_timestamp(), header.max_timestamp()] {
        if timestamp != -1 && !(earliest <= timestamp && timestamp <= latest) {
            return Err(AppendError::InvalidTimestamp { timestamp, earliest, latest });
        }
    }
    Ok(())
}

fn marker_of(batch: &Batch) -> Option<Marker> {
    if batch.header().is_control() { transaction_marker(batch) } else { None }
}

#[cfg(test)]
mod tests;

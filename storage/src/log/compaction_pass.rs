//! One compaction pass: finds the last offset of each key in the dirty range, then rewrites all segments up to its end.
//!
//! If the dirty range has more keys than the map holds, the pass covers as much as fits and the next pass continues.

use std::sync::Arc;

use super::Log;
use super::replace::ReplaceOutcome;
use crate::compaction::filter::{BatchRetention, MayRemove, RetainRules, Rules, control_of};
use crate::compaction::plan::{self, Facts};
use crate::compaction::rewrite::{Output, WriteError, Written};
use crate::compaction::transactions::{Control, Transactions};
use crate::compaction::{CleanerMemory, CompactError, Compacted, CompactionHooks, Dirty, Pace};
use crate::config::LogConfig;
use crate::disk::{DataFile, Work};
use crate::error::StorageError;
use crate::names::deleted_path;
use crate::producers::LastBatch;
use crate::segment::{End, Segment};
use crate::sketch::KeySketch;
use crate::swap::remove_leftovers;
use crate::walk::{Step, WalkError, Walker, Want};

use jackdaw_protocol::records::Header;

/// The cleaner's throttle is called once per this many bytes read or written.
const PACE_BYTES: u64 = 128 << 10;
/// The pages of a segment that was not cached before the pass are evicted from the page cache in steps of this size.
const FORGET_BYTES: u64 = 16 << 20;

impl Log {
    /// One compaction pass: cleans the range that [`Log::compaction_candidate`] found, or as much of it as `memory` can hold keys
    /// for. Blocks. Appends and reads continue, and see each segment replaced atomically.
    ///
    /// A segment is replaced only after the records that supersede its records are synced, so a key never loses its last durable
    /// record. The new cleaned offset ([`Log::cleaned_offset`]) is set before the log can be truncated, but is not written to
    /// disk: the caller must call [`LogDir::end_compactions`](crate::LogDir::end_compactions) before the next pass of this log.
    ///
    /// A log that has other replicas passes `replica_may_remove`. An expired tombstone or marker is then removed only if that
    /// returns true for the last offset of its batch and the milliseconds since its delete horizon. [`Log::removal_offset`] is
    /// raised past each removal before any reader can see the result.
    ///
    /// An unreadable batch is kept, and supersedes no earlier record.
    pub fn compact(
        &self,
        dirty: &Dirty,
        replica_may_remove: Option<&dyn Fn(i64, i64) -> bool>,
        memory: &mut CleanerMemory,
        hooks: &mut dyn CompactionHooks,
        now_ms: i64,
    ) -> Result<Compacted, CompactError> {
        if replica_may_remove.is_some() {
            // Store the removal offset explicitly, so that it stops defaulting to the cleaned offset.
            self.raise_removal_offset(0)?;
        }
        // Keep tombstones and markers in the dirty range, even if they came from the leader with an expired delete horizon. The
        // records that they delete are removed only in this pass, and a follower may be fetching those records concurrently.
        let may_remove = &|offset: i64, expired_ms: i64| {
            replica_may_remove.is_none_or(|agrees| offset < dirty.first_dirty_offset && agrees(offset, expired_ms))
        };
        let Some(_cleaning) = self.compaction.try_begin_pass() else { return Err(CompactError::Interrupted) };
        self.check_cleaning_wanted()?;
        let dirty = self.still_dirty(dirty).ok_or(CompactError::Interrupted)?;
        // Temporary files left by an earlier pass would cause the next startup to undo this compaction.
        remove_leftovers(&self.disk, &self.path)?;
        self.leave_journal_with_sealed()?;
        // Flush up to the log end, because the marker of an aborted transaction may be far above its records.
        if self.needs_flush() {
            self.flush()?;
        }
        if self.flushed_offset() < dirty.first_uncleanable_offset {
            // The disk was too full to write the leader epoch file or the indexes, so the recovery point has not advanced.
            return Err(CompactError::Interrupted);
        }
        let writer = self.writer.lock(); // a change of the start offset requests its checkpoint under this lock
        let start = self.local_start_offset();
        drop(writer);
        if let Some(shared) = self.shared.upgrade() {
            // Compaction leaves offset gaps. Above the checkpointed recovery point, recovery would take a gap for lost data and
            // truncate there.
            shared.raise_checkpoint(self, dirty.first_uncleanable_offset)?;
        }
        memory.filter.reset();
        let all = self.segments.load_full();
        let sealed = all.len().saturating_sub(1);
        let cleanable = all[..sealed].partition_point(|s| s.base() < dirty.first_uncleanable_offset);
        // Skip segments below the start offset: a crash may have restored their file names without their contents. Retention
        // removes them.
        let deleted = all[..cleanable].partition_point(|s| s.end().offset <= start);
        if !all[..cleanable].iter().all(|s| s.is_sealed()) {
            return Err(CompactError::Interrupted); // a segment lacks its index files because the disk is full
        }
        let mut round = Round {
            log: self,
            config: self.config.load_full(),
            segments: all[deleted..cleanable].to_vec(),
            dirty,
            may_remove,
            memory,
            hooks,
            now_ms,
            unpaced: 0,
            done: Compacted { clean_until: dirty.first_dirty_offset, ..Compacted::default() },
        };
        let result = round.run();
        let done = round.done;
        memory.shrink();
        if result.is_err() && !self.is_deleted() {
            // If the cleanup fails, the next pass retries it before it starts.
            let _ = remove_leftovers(&self.disk, &self.path);
        }
        result?;
        // Set the cleaned offset before the compaction lock is released, so that a later truncation can lower it.
        self.advance_cleaned_offset(done.clean_until)?;
        Ok(done)
    }

    fn check_cleaning_wanted(&self) -> Result<(), CompactError> {
        let is_closing = self.disk.check_open().is_err();
        let is_unwanted = self.compaction.must_abort() || !self.config.load().compact;
        if is_closing || self.is_deleted() || self.is_moved() || is_unwanted {
            return Err(CompactError::Interrupted);
        }
        Ok(self.check_writable()?)
    }

    fn last_batch_of(&self, producer_id: i64) -> Option<LastBatch> {
        self.writer.lock().producers.last_batch_of(producer_id)
    }
}

struct Round<'a> {
    log: &'a Log,
    config: Arc<LogConfig>,
    /// The sealed segments from the log start offset to the first uncleanable offset.
    segments: Vec<Arc<Segment>>,
    dirty: Dirty,
    may_remove: MayRemove<'a>,
    memory: &'a mut CleanerMemory,
    hooks: &'a mut dyn CompactionHooks,
    now_ms: i64,
    unpaced: u64,
    done: Compacted,
}

impl Round<'_> {
    fn run(&mut self) -> Result<(), CompactError> {
        let covers = self.learn_keys()?;
        self.done.keys = self.memory.map.len() as u64;
        let first = self.segments.first().map_or(0, |s| s.base());
        let rules = Rules {
            now_ms: self.now_ms,
            delete_retention_ms: self.config.delete_retention_ms,
            map_covers: covers,
            first_uncleanable_offset: self.dirty.first_uncleanable_offset,
        };
        let rewritten = self.segments.partition_point(|s| s.base() <= covers);
        let facts: Vec<Facts> = self.segments[..rewritten].iter().map(|s| facts_with_indexes(s)).collect();
        let next_base = self.next_base(rewritten);
        // Collect aborted transactions to the end of the rewritten range, even if the key map covers less. Otherwise the marker
        // of an aborted transaction could seem unnecessary and be removed.
        let mut transactions = Transactions::new(self.log.aborted_transactions(first, next_base)?);
        // A merge must not fail for lack of space where its segments would fit one by one.
        let merged_bytes = (self.log.disk.free_space()?.spare() / 2).min(self.config.segment_bytes.into()) as u32;
        for group in plan::groups(&facts, next_base, merged_bytes, self.config.segment_index_bytes) {
            let (start, end) = (group.start, group.end);
            self.rewrite(start, end, &rules, &mut transactions)?;
        }
        self.done.clean_until = covers + 1;
        Ok(())
    }

    /// Whether the segment was removed from the front of the log meanwhile.
    fn is_dropped(&self, segment: &Segment) -> bool {
        segment.base() < self.log.first_base()
    }

    /// The base offset of the segment at index `at`; past the last segment, the first uncleanable offset.
    fn next_base(&self, at: usize) -> i64 {
        self.segments.get(at).map_or(self.dirty.first_uncleanable_offset, |s| s.base())
    }

    /// Fills the key map from the dirty segments. Returns the last offset up to which the map is complete.
    fn learn_keys(&mut self) -> Result<i64, CompactError> {
        let (from, to) = (self.dirty.first_dirty_offset, self.dirty.first_uncleanable_offset);
        let at = self.segments.partition_point(|s| s.base() <= from).saturating_sub(1);
        self.memory.map.clear(from..to);
        let mut transactions = Transactions::new(self.log.aborted_transactions(from, to)?);
        for i in at..self.segments.len() {
            let segment = Arc::clone(&self.segments[i]);
            if self.is_dropped(&segment) {
                continue;
            }
            transactions.go_on_at(segment.base());
            let file = unless_dropped(&segment, segment.open_paced(Work::Compaction, &self.log.topic))?;
            let start = u64::from(unless_dropped(&segment, segment.walk_start(from))?);
            let end = u64::from(segment.end().size);
            let input = std::mem::take(&mut self.memory.input);
            let mut walker = Walker::dense(&file, start, end, segment.base(), self.memory.io_bytes, input);
            while let Some(step) = walker.next(|_| Want::Checked).map_err(|e| damaged(&segment, e))? {
                check_within(&segment, &step)?;
                let len = step.bytes.len() as u64;
                self.done.map_bytes += len;
                if step.header.is_control() {
                    let control = control_of(step.bytes, &step.header).unwrap_or(Control::Other);
                    transactions.control(&step.header, control);
                } else if !transactions.data(&step.header) && step.header.last_offset() >= from {
                    let memory = &mut *self.memory;
                    // An unreadable batch is logged when its segment is rewritten.
                    if let Ok(Some(offset)) = memory.filter.learn(step.bytes, from, &mut memory.map, &mut memory.keys) {
                        return Ok(offset - 1);
                    }
                }
                self.pace(len)?;
            }
            self.memory.input = walker.into_buffer();
        }
        Ok(to - 1)
    }

    /// Compacts the segments at indexes `start..end` that are still in the log into one new segment, which replaces them.
    fn rewrite(
        &mut self,
        start: usize,
        end: usize,
        rules: &Rules,
        transactions: &mut Transactions,
    ) -> Result<(), CompactError> {
        let mut old = self.segments[start..end].to_vec();
        old.retain(|segment| !self.is_dropped(segment));
        let Some(first) = old.first().cloned() else { return Ok(()) };
        let buffer = std::mem::take(&mut self.memory.output);
        let interval = self.config.index_interval_bytes;
        let mut output =
            Output::new((&self.log.disk, &self.log.topic), &first, interval, buffer, self.memory.io_bytes / 2);
        let (mut last_file, mut sketch) = (None, KeySketch::default());
        for segment in &old {
            transactions.go_on_at(segment.base());
            let file = unless_dropped(segment, segment.open_paced(Work::Compaction, &self.log.topic))?;
            if old.len() > 1 {
                output.start(&file)?; // merged segments are always rewritten
            }
            self.filter_into(&mut output, segment, &file, rules, transactions, &mut sketch)?;
            self.check_cleaned_offset()?;
            self.done.bytes_in += u64::from(segment.end().size);
            last_file = Some(file);
        }
        let Some(last_file) = last_file else { return Ok(()) };
        self.done.segments_in += old.len();
        self.done.segments_out += 1;
        let txns = transactions.take_kept();
        let (written, buffer) = output.finish(&txns, &last_file)?;
        self.memory.output = buffer;
        let Some(Written { size, has_txns, claim }) = written else {
            self.done.bytes_out += u64::from(first.end().size);
            return Ok(()); // no record was removed, so the segment is not replaced
        };
        self.check_wanted()?;
        let log = self.log;
        if let Some(offset) = self.memory.filter.removed_below.take()
            && log.stored_removal_offset().is_some()
        {
            log.raise_removal_offset(offset)?;
        }
        let end = End { offset: self.next_base(end), size };
        let new = Segment::sealed(Arc::clone(&log.disk), Arc::clone(&log.path), first.base(), end, has_txns);
        new.set_knows_times();
        let new = Arc::new(new);
        if log.replace(&old, &new)? == ReplaceOutcome::OutOfDate {
            return Err(CompactError::Interrupted);
        }
        log.disk.hold_until_removed(claim, deleted_path(&log.path, first.base(), "log"));
        self.done.bytes_out += u64::from(size);
        if let Err(error) = new.write_sketch(&sketch) {
            tracing::debug!(base = new.base(), %error, "cannot write the key sketch; it will be rebuilt later");
        }
        Ok(())
    }

    /// Detects a wrong cleaned offset, as after a backup was restored, and restarts compaction from the log start. A tombstone
    /// gets its delete horizon when the records that it deletes are removed, so every tombstone below the cleaned offset must
    /// have one. Otherwise those records may still exist, and the key would reappear when the tombstone expires.
    fn check_cleaned_offset(&self) -> Result<(), CompactError> {
        let first_dirty = self.dirty.first_dirty_offset;
        let start = self.log.local_start_offset();
        let Some(offset) =
            self.memory.filter.first_new_horizon.filter(|offset| *offset < first_dirty && start < first_dirty)
        else {
            return Ok(());
        };
        tracing::warn!(
            topic = self.log.topic(),
            partition = self.log.partition,
            offset,
            cleaned_offset = first_dirty,
            "a tombstone below the cleaned offset was never compacted, as in a restored backup; compacting the whole log again, which needs no action"
        );
        self.log.set_cleaned_offset(start)?;
        self.log.queue_for_compaction();
        Err(CompactError::Interrupted)
    }

    fn filter_into(
        &mut self,
        output: &mut Output,
        segment: &Arc<Segment>,
        file: &DataFile,
        rules: &Rules,
        transactions: &mut Transactions,
        sketch: &mut KeySketch,
    ) -> Result<(), CompactError> {
        let size = u64::from(segment.end().size);
        let is_cold = size > 0 && !file.is_cached(0) && !file.is_cached(size - 1);
        output.set_cold(is_cold);
        let (log, may_remove) = (self.log, self.may_remove);
        let last_batch = |producer_id| log.last_batch_of(producer_id);
        let input = std::mem::take(&mut self.memory.input);
        let mut walker = Walker::dense(file, 0, size, segment.base(), self.memory.io_bytes, input);
        let mut forgotten = 0;
        while let Some(step) = walker.next(|_| Want::Checked).map_err(|e| damaged(segment, e))? {
            check_within(segment, &step)?;
            let position = step.position;
            let bad = |reason| CompactError::Damaged { path: segment.path("log"), position, reason };
            let offset = step.header.base_offset();
            let (before, size_before) = (output.buffer.len(), output.size());
            let memory = &mut *self.memory;
            let on_key = &mut |key: Option<&[u8]>| sketch.add(key);
            let mut retain =
                RetainRules { rules: *rules, map: &memory.map, last_batch: &last_batch, may_remove, on_key };
            let judged = memory.filter.judge(step.bytes, &mut retain, transactions, &mut output.buffer);
            let verdict = judged.unwrap_or_else(|reason| {
                output.buffer.truncate(before);
                if self.done.unreadable == 0 {
                    let (topic, partition) = (log.topic(), log.partition);
                    tracing::warn!(topic, partition, offset, reason, "cannot read a batch; leaving it uncompacted");
                }
                self.done.unreadable += 1;
                BatchRetention::Keep
            });
            match verdict {
                BatchRetention::Keep => {
                    output.keep(step.bytes, &step.header).map_err(|e| self.write_error(segment, e))?
                }
                BatchRetention::Drop => output.start(file)?,
                BatchRetention::Replaced if !output.is_started() => {
                    let replacement = output.buffer.split_off(before);
                    output.start(file)?;
                    output.buffer.extend_from_slice(&replacement);
                    let header = Header::parse(&replacement).map_err(|e| bad(e.to_string()))?;
                    output.took(&header).map_err(|e| self.write_error(segment, e))?;
                }
                BatchRetention::Replaced => {
                    let head = output.buffer[before..].first_chunk::<{ jackdaw_protocol::records::HEADER_LEN }>();
                    let head = head.copied().unwrap_or([0; jackdaw_protocol::records::HEADER_LEN]);
                    let header = Header::parse(&head).map_err(|e| bad(e.to_string()))?;
                    output.took(&header).map_err(|e| self.write_error(segment, e))?;
                }
            }
            let written = if output.is_started() { output.size() - size_before } else { 0 };
            let next = position + step.bytes.len() as u64;
            self.pace(step.bytes.len() as u64 + written)?;
            if is_cold && next - forgotten >= FORGET_BYTES {
                file.forget_pages(forgotten, next - forgotten);
                forgotten = next;
            }
        }
        if is_cold {
            file.forget_pages(forgotten, size - forgotten);
        }
        self.memory.input = walker.into_buffer();
        self.done.records_in = self.memory.filter.records_in;
        self.done.records_out = self.memory.filter.records_out;
        Ok(())
    }

    fn write_error(&self, segment: &Segment, error: WriteError) -> CompactError {
        match error {
            WriteError::TooLarge => CompactError::TooLarge {
                topic: Arc::clone(&self.log.topic),
                partition: self.log.partition,
                base: segment.base(),
            },
            WriteError::Storage(error) => error.into(),
        }
    }

    fn check_wanted(&self) -> Result<(), CompactError> {
        self.log.check_cleaning_wanted()
    }

    /// Reports bytes read or written to the throttle, and fails if the pass must abort.
    fn pace(&mut self, bytes: u64) -> Result<(), CompactError> {
        self.unpaced += bytes;
        if self.unpaced < PACE_BYTES {
            return Ok(());
        }
        let mut tell = std::mem::take(&mut self.unpaced);
        loop {
            self.check_wanted()?;
            match self.hooks.throttle(tell) {
                Pace::Go => return Ok(()),
                Pace::Wait => tell = 0,
                Pace::Stop => return Err(CompactError::Interrupted),
            }
        }
    }
}

fn facts_with_indexes(segment: &Segment) -> Facts {
    // A missing index counts as empty here; it is rebuilt later.
    let len = |suffix| u32::try_from(segment.file_len(suffix)).unwrap_or(u32::MAX);
    Facts { base: segment.base(), size: segment.end().size, index_sizes: (len("index"), len("timeindex")) }
}

/// Turns the error into `Interrupted` if the segment was removed concurrently.
fn unless_dropped<T>(segment: &Segment, asked: Result<T, StorageError>) -> Result<T, CompactError> {
    asked.map_err(|error| if segment.is_gone() { CompactError::Interrupted } else { error.into() })
}

/// Fails if a batch has offsets beyond its segment, which is possible because the CRC does not cover the base offset. Compaction
/// tracks records by offset, so such a batch and the later segment with the same offsets could remove each other's records.
fn check_within(segment: &Segment, step: &Step<'_>) -> Result<(), CompactError> {
    let (last, end) = (step.header.last_offset(), segment.end().offset);
    if last < end {
        return Ok(());
    }
    let reason = format!("it has offset {last}, and its segment ends before {end}");
    Err(damaged(segment, WalkError::Bad { position: step.position, reason }))
}

fn damaged(segment: &Segment, error: WalkError) -> CompactError {
    match error {
        WalkError::Storage(error) => error.into(),
        WalkError::Bad { position, reason } => CompactError::Damaged { path: segment.path("log"), position, reason },
    }
}

//! Rolls a log to its next segment, with the slow work done off the append path.
//!
//! Under the append lock, a roll renames a prepared file and swaps the list of segments: a few system calls. The next flush, which
//! is then due, does the rest: it *seals* the rolled segment, by writing its indexes and its snapshot. [`Log::tend`] creates and
//! preallocates the next file when a segment is nearly full. Until its index files are written, a rolled segment is read with its
//! indexes in memory; after a crash, recovery scans it, as it does everything above the recovery point.

use std::path::{Path, PathBuf};
use std::sync::Arc;

use jackdaw_protocol::records::{HEADER_LEN, Header};
use parking_lot::{Mutex, MutexGuard};

use super::append::base_offset;
use super::reservation::Blocks;
use super::{Append, Arrival, Log, Writer};
use crate::config::{LogConfig, TimestampType};
use crate::disk::{DataFile, Disk, Lease};
use crate::error::StorageError;
use crate::index::{OffsetIndex, TimeIndex};
use crate::names::file_name;
use crate::producers::{Producers, decode_snapshot, encode_snapshot};
use crate::segment::{End, Segment};
use crate::times::newest_known;

/// The file that becomes the next segment. Startup removes it because of its suffix.
const NEXT: &str = "next-segment.tmp";
/// The next segment's file is created when this many bytes are left in the active segment, or half of it if that is less.
const AHEAD_MAX: u32 = 64 << 20;
/// The minimum segment size for creating the next file in advance. Smaller segments are only used in tests.
const PREPARED_MIN: u32 = 1 << 20;
/// The next segment's file is preallocated with `segment.bytes` divided by this, and at most `RESERVED_MAX` bytes.
const RESERVED_SHARE: u32 = 8;
const RESERVED_MAX: u32 = 16 << 20;

/// The file of the next segment, created in advance.
pub(crate) struct PreparedSegmentFile {
    path: PathBuf,
    blocks: Blocks,
}

/// A rolled segment that is not synced yet.
pub(crate) struct SealedFiles {
    pub(super) segment: Arc<Segment>,
    /// The segment's data file, kept open since it was written so that no writeback error is missed. `None` if it was written
    /// before the last startup, or is synced.
    file: Mutex<Option<(Arc<DataFile>, Lease)>>,
    pub(super) snapshot: PathBuf,
    /// The encoded producer snapshot at the segment's end. Empty if recovery has already handled the snapshot.
    snapshot_bytes: Vec<u8>,
}

impl SealedFiles {
    /// A segment that recovery found above the recovery point; `next_base` is the base offset of the next one.
    pub(crate) fn recovered(segment: Arc<Segment>, dir: &Path, next_base: i64) -> SealedFiles {
        let snapshot = dir.join(file_name(next_base, "snapshot"));
        SealedFiles { segment, file: Mutex::default(), snapshot, snapshot_bytes: Vec::new() }
    }

    /// Replaces this entry with one for `segment`, after the partition's directory was renamed to `dir`.
    pub(super) fn in_directory(&self, dir: &Path, segment: &Arc<Segment>) -> SealedFiles {
        SealedFiles {
            segment: Arc::clone(segment),
            file: Mutex::new(self.file.lock().take()),
            snapshot: dir.join(file_name(segment.end().offset, "snapshot")),
            snapshot_bytes: self.snapshot_bytes.clone(),
        }
    }

    pub(super) fn file(&self) -> Option<Arc<DataFile>> {
        self.file.lock().as_ref().map(|(file, _)| Arc::clone(file))
    }

    pub(super) fn sync_and_close(&self, disk: &Disk) -> Result<(), StorageError> {
        self.file().map_or(Ok(()), |file| file.sync(disk)).map(|()| *self.file.lock() = None)
    }

    /// Writes the segment's producer snapshot and index files, unless they are already written. The caller holds the log's flush
    /// lock, as does every thread that removes these files.
    pub(super) fn seal(&self, disk: &Disk) -> Result<(), StorageError> {
        if self.is_written() {
            return Ok(());
        }
        if !self.snapshot_bytes.is_empty() {
            disk.write_file(&self.snapshot, &self.snapshot_bytes)?;
        }
        self.segment.write_index_files()?;
        let file = self.file().map_or_else(|| disk.open_data(&self.segment.path("log"), false).map(Arc::new), Ok)?;
        file.set_len(disk, u64::from(self.segment.end().size))?;
        self.segment.mark_sealed(); // from here on, compaction may replace the segment
        Ok(())
    }

    /// The producers at the end of the segment, from the snapshot in memory, which may not be on the disk yet.
    pub(super) fn producers(&self) -> Option<Producers> {
        decode_snapshot(&self.snapshot_bytes).ok()
    }

    /// Whether [`SealedFiles::seal`] has nothing to do.
    pub(super) fn is_written(&self) -> bool {
        self.segment.is_sealed() || self.segment.is_gone()
    }
}

impl Log {
    /// Whether [`Log::tend`] has work. Cheap enough for every append. Clears the flag, so it returns `true` once per request.
    pub fn needs_tending(&self) -> bool {
        self.due.take_tending()
    }

    /// Prepares the next segment. Blocks for the disk, but delays no append. Nothing is lost if it is never called.
    pub fn tend(&self) -> Result<(), StorageError> {
        let _flushing = self.flush_lock.lock();
        let wants_next = {
            let writer = self.writer.lock();
            self.check_writable()?;
            writer.is_next_requested && writer.prepared.is_none()
        };
        if wants_next {
            let prepared = self.prepare()?;
            self.writer.lock().prepared = Some(Box::new(prepared));
        }
        Ok(())
    }

    /// Seals the rolled segments and lists them now, without a sync. Blocks for the disk, but delays no append.
    pub fn seal_rolled(&self) -> Result<(), StorageError> {
        self.seal_locked(&self.flush_lock.lock())
    }

    pub(super) fn seal_locked(&self, _flushing: &MutexGuard<'_, ()>) -> Result<(), StorageError> {
        let rolled = {
            let writer = self.writer.lock();
            self.check_writable()?;
            writer.sealed.clone()
        };
        self.extend_segment_list();
        rolled.iter().try_for_each(|rolled| rolled.seal(&self.disk))
    }

    fn prepare(&self) -> Result<PreparedSegmentFile, StorageError> {
        let config = self.config.load();
        let path = self.path.join(NEXT);
        self.disk.remove_file(&path)?;
        let file = self.disk.open_data(&path, true)?;
        let share = (config.segment_bytes / RESERVED_SHARE).min(RESERVED_MAX);
        Ok(PreparedSegmentFile { path, blocks: self.reserve_next(&file, &config, share.into()) })
    }

    /// Requests the next segment's file, once, when the active one is nearly full.
    pub(super) fn request_next(&self, writer: &mut Writer, config: &LogConfig) {
        let limit = config.segment_bytes.min(writer.active.capacity());
        if writer.is_next_requested || limit < PREPARED_MIN {
            return;
        }
        let is_near = limit.saturating_sub(writer.end.size) <= (limit / 2).min(AHEAD_MAX)
            || (writer.active.index_bytes() / 8 + 1) * 12 > config.segment_index_bytes as usize / 4 * 3;
        if is_near {
            writer.is_next_requested = true;
            self.due.request_tending();
        }
    }

    /// The data file of the next segment, with the blocks that are reserved for it.
    fn next_file(&self, writer: &mut Writer, next: &Segment) -> Result<(DataFile, Blocks), StorageError> {
        let path = next.path("log");
        if let Some(prepared) = writer.prepared.take()
            && !self.disk.exists(&path)?
            && self.disk.set_name(&prepared.path, &path)?
        {
            let opened = self.disk.open_data(&path, false).inspect_err(|_| {
                // Remove the file, so that a retry can create it. If the removal fails, the retry fails too, but no record is
                // lost.
                let _ = self.disk.remove_file(&path);
            });
            return Ok((opened?, prepared.blocks));
        }
        Ok((self.disk.open_data(&path, true)?, Blocks::default()))
    }

    /// Removes the prepared file of the next segment, at shutdown.
    pub(super) fn forget_next(&self, writer: &mut Writer) -> Result<(), StorageError> {
        match writer.prepared.take() {
            Some(prepared) => self.disk.remove_file(&prepared.path),
            None => Ok(()),
        }
    }

    /// Starts a new segment at the log end offset. The old segment's indexes and snapshot are written by the
    /// next flush, which syncs them before it advances the recovery point. After an error, the active segment is unchanged.
    pub(super) fn roll(&self, writer: &mut Writer, config: &LogConfig) -> Result<(), StorageError> {
        let snapshot = encode_snapshot(&writer.producers);
        self.roll_with(writer, config, snapshot)
    }

    /// Like `roll`, but with the given encoded producer snapshot for the new segment's base offset.
    pub(super) fn roll_with(
        &self,
        writer: &mut Writer,
        config: &LogConfig,
        snapshot_bytes: Vec<u8>,
    ) -> Result<(), StorageError> {
        let base = writer.end.offset;
        let next = Segment::active(
            Arc::clone(&self.disk),
            Arc::clone(&self.path),
            base,
            config.segment_bytes,
            End { offset: base, size: 0 },
            (OffsetIndex::default(), TimeIndex::default(), Vec::new()),
        );
        // Do the steps that can fail (too few file descriptors, a full disk) first, while a failure still leaves the log
        // unchanged.
        let old = Arc::clone(&writer.active);
        old.release_buffer()?;
        let (file, lease) = (old.data_file()?, self.disk.files.lease());
        if lease.is_none() {
            // Too many rolled segments hold a descriptor, and only a synced file may be closed.
            file.sync(&self.disk)?;
        }
        let (next_file, blocks) = self.next_file(writer, &next)?;
        next.adopt_file(next_file);
        old.close_file();
        writer.sealed.push(Arc::new(SealedFiles {
            segment: old,
            file: Mutex::new(lease.map(|lease| (file, lease))),
            snapshot: self.path.join(file_name(base, "snapshot")),
            snapshot_bytes,
        }));
        writer.names_dirty = true;
        let next = Arc::new(next);
        let mut segments = Vec::clone(&self.segments.load());
        segments.push(Arc::clone(&next));
        self.segments.store(Arc::new(segments.into()));
        self.due.request_segment_list();
        self.journal.note_roll(&next);
        writer.active = next;
        writer.end = End { offset: base, size: 0 };
        writer.reservation.blocks = blocks;
        writer.since_index = 0;
        writer.first_timestamp = None;
        (writer.first_append_ms, writer.has_earlier_appends) = (None, false);
        writer.first_arrival_ms = None;
        writer.is_next_requested = false;
        self.queue_roll_for_flush(writer);
        self.queue_for_upload();
        self.queue_for_compaction();
        Ok(())
    }

    /// Whether the log must roll to a new segment before this batch is appended.
    pub(super) fn must_roll(
        &self,
        writer: &mut Writer,
        config: &LogConfig,
        append: &Append<'_>,
        arrival: Arrival,
        now_ms: i64,
    ) -> Result<bool, StorageError> {
        let End { offset, size } = writer.end;
        if size == 0 {
            return Ok(false);
        }
        let header = append.batch.header();
        let limit = config.segment_bytes.min(writer.active.capacity());
        let last_offset = base_offset(append, offset) + i64::from(header.last_offset_delta());
        let last_relative = last_offset - writer.active.base();
        if u64::from(size) + header.size_in_bytes() as u64 > u64::from(limit) || last_relative > i64::from(i32::MAX) {
            return Ok(true);
        }
        if index_is_full(&writer.active, config.segment_index_bytes as usize)? {
            return Ok(true);
        }
        let timestamp = match config.timestamp_type {
            TimestampType::CreateTime => newest_known(&header),
            TimestampType::LogAppendTime => now_ms,
        };
        let first = writer.first_timestamp()?;
        let first_append = *writer.first_append_ms.get_or_insert(now_ms);
        let mut age = if first >= 0 { timestamp.saturating_sub(first) } else { now_ms.saturating_sub(first_append) };
        if config.retention_from_arrival {
            // Otherwise records whose timestamps do not advance would renew the age of one segment until it is full.
            let arrival_ms = arrival.earlier_ms(newest_known(&header), now_ms).unwrap_or(now_ms);
            age = age.max(arrival_ms.saturating_sub(self.first_arrival_ms(writer)?));
        }
        let segment_ms = config.max_segment_ms();
        Ok(age > segment_ms.saturating_sub(self.jitter(config, segment_ms, writer.active.base())))
    }

    /// When the first record of the active segment reached the partition's leader. If that is unknown, as after a restart, the
    /// creation time of its file, or the segment's arrival time if that is earlier.
    fn first_arrival_ms(&self, writer: &mut Writer) -> Result<i64, StorageError> {
        match writer.first_arrival_ms {
            Some(first_ms) => Ok(first_ms),
            None => Ok(*writer.first_arrival_ms.insert(self.disk.created_ms(&writer.active.path("log"))?)),
        }
    }

    /// The time of the first append to the active segment. If that is unknown, as after a restart, the creation time of its file.
    pub(super) fn first_append_ms(&self, writer: &mut Writer, now_ms: i64) -> Result<i64, StorageError> {
        let since_ms = match writer.first_append_ms {
            Some(since_ms) if !writer.has_earlier_appends => since_ms,
            known => self.disk.created_ms(&writer.active.path("log"))?.min(known.unwrap_or(now_ms)),
        };
        (writer.first_append_ms, writer.has_earlier_appends) = (Some(since_ms), false);
        Ok(since_ms)
    }

    /// A deterministic jitter below `segment.jitter.ms`, derived from the topic, the partition and the segment's base offset.
    fn jitter(&self, config: &LogConfig, segment_ms: i64, base: i64) -> i64 {
        let most = config.segment_jitter_ms.min(segment_ms);
        if most <= 0 {
            return 0;
        }
        let mut hash = crc32fast::Hasher::new();
        hash.update(self.topic.as_bytes());
        hash.update(&self.partition.to_be_bytes());
        hash.update(&base.to_be_bytes());
        i64::from(hash.finalize()) % most
    }
}

/// Whether an index is full. The last entry of the time index is for the segment's end, as in Kafka.
fn index_is_full(active: &Segment, limit: usize) -> Result<bool, StorageError> {
    let entries = active.index_bytes() / 8;
    // The time index never has more entries than the offset index, so it is only counted when it may be full.
    Ok(entries >= limit / 8
        || (entries + 1 >= limit / 12 && active.with_times(|times| times.entries() + 1 >= limit / 12)?))
}

impl Writer {
    /// The max timestamp of the active segment's first batch. The segment must not be empty. Reads the disk at most once.
    pub(crate) fn first_timestamp(&mut self) -> Result<i64, StorageError> {
        if let Some(first) = self.first_timestamp {
            return Ok(first);
        }
        let mut head = [0; HEADER_LEN];
        self.active.open_read()?.read_at(&mut head, 0)?;
        let header = Header::parse(&head).map_err(|e| self.active.corrupt(0, &e.to_string()))?;
        Ok(*self.first_timestamp.insert(newest_known(&header)))
    }
}

//! A log: the segments of one partition, and the only public interface to them.
//!
//! One mutex, the append lock, guards appends and the state that changes with them. Reads take no lock: the segment list is
//! replaced atomically, and an append becomes visible in this order: the bytes, the index entries, the segment's end, the log end
//! offset.

mod append;
mod arrival;
mod buffering;
mod close;
mod compact;
mod compaction_lock;
mod compaction_pass;
mod copy;
mod copy_id;
mod corruption;
mod directory;
mod discard;
mod due_work;
pub(crate) mod excerpt;
mod fence;
mod flush;
mod follow;
mod front;
mod journaled;
mod keys;
mod listed;
mod local;
mod lookup;
mod moving;
mod offsets;
mod overdue;
mod producer_limit;
mod read;
mod recent;
mod removal;
mod replace;
mod reservation;
mod reserve;
mod retain;
mod roll;
mod rollback;
mod segments;
mod set_aside;
mod start_file;
mod stored_offsets;
mod tiered;
mod truncate;
mod types;
mod undo;
mod upload;
mod verify;
pub(crate) mod writeback;

use std::path::Path;
use std::sync::atomic::{AtomicBool, AtomicI32, AtomicI64, AtomicU32, AtomicU64, Ordering};
use std::sync::{Arc, OnceLock, Weak};

use arc_swap::{ArcSwap, ArcSwapOption};
use parking_lot::{Mutex, MutexGuard};
use uuid::Uuid;

use crate::checkpoint::{PARTITION_METADATA, encode_partition_metadata};
use crate::config::LogConfig;
use crate::disk::Disk;
use crate::epochs::Epochs;
use crate::error::StorageError;
use crate::producers::{ProducerState, Producers};
use crate::segment::{End, Segment};
use crate::tiering::Tiering;

pub use arrival::Arrival;
use compaction_lock::CompactionLock;
pub(crate) use corruption::{Damage, Hole};
pub(crate) use directory::Directory;
use due_work::DueWork;
pub(crate) use flush::{EpochFile, FlushJob, Scope, WrittenBack};
use journaled::JournalState;
pub(crate) use journaled::Tail;
pub use keys::KeyEstimate;
use offsets::Offsets;
use recent::Recent;
pub(crate) use recent::period_at;
use removal::Removal;
use reservation::Reservation;
pub use retain::{Dropped, Outlook, Retained};
use roll::PreparedSegmentFile;
pub(crate) use roll::SealedFiles;
use segments::Segments;
use stored_offsets::StoredOffsets;
pub use types::{Append, AppendOptions, Appended, Buffering, Gate, Preview, Slice, TimestampOffset};

/// The log of one partition. All methods may be called from any thread.
pub struct Log {
    topic: Arc<str>,
    partition: i32,
    /// Unset while the topic id is unknown.
    topic_id: OnceLock<Uuid>,
    path: Arc<Path>,
    disk: Arc<Disk>,
    shared: Weak<dyn Directory>,
    config: ArcSwap<LogConfig>,
    tiering: ArcSwapOption<Tiering>,
    segments: ArcSwap<Segments>,
    /// The segments that were removed from the log but whose files still exist, oldest first. Changed under the flush lock.
    pending_removal: ArcSwapOption<Vec<Arc<Segment>>>,
    pub(crate) offsets: Offsets,
    pub(crate) stored: StoredOffsets,
    recent: Recent,
    /// Whether some transaction has ended with a marker that is not yet below the high watermark.
    has_unreplicated: AtomicBool,
    journal: JournalState,
    writer: Mutex<Writer>,
    /// Appends in a leader epoch below this one are rejected.
    fence: AtomicI32,
    /// Held during a flush. Appends do not take it while they hold the append lock.
    flush_lock: Mutex<()>,
    compaction: CompactionLock,
    pub(crate) due: DueWork,
    /// The time of the next retention check if the log does not change; `i64::MAX` for never.
    pub(crate) retention_check_ms: AtomicI64,
    /// The base offset in the name of the start marker (an empty file that names the log's first segment), if that file exists.
    marked_base: AtomicI64,
    removal: Removal,
    /// The number of truncations since the log was opened.
    truncations: AtomicU32,
    /// The bytes that were appended to the file, and that no flush has taken yet. Changed under the append lock.
    backlog: AtomicU64,
    /// The corruption that startup found. Boxed, because few logs are corrupt.
    damage: Option<Box<Damage>>,
}

/// The append lock of a log: no append or truncation is in flight until this is dropped.
pub struct PausedLog<'a>(MutexGuard<'a, Writer>);

/// The state under the append lock. Flushes and truncations use it too.
pub(crate) struct Writer {
    pub(crate) producers: Producers,
    pub(crate) epochs: Epochs,
    /// Whether the partition directory's entry in its parent and its topic id file still need a sync.
    pub(crate) fresh: bool,
    /// The log end offset for which the active segment's index files and a producer snapshot were written at a clean shutdown.
    pub(crate) closed_at: Option<i64>,
    /// Whether the leader epochs have changed since the leader epoch file was written.
    pub(crate) epochs_dirty: bool,
    /// Files were created, renamed or removed since the directory was synced.
    pub(crate) names_dirty: bool,
    pub(crate) active: Arc<Segment>,
    /// The end of the active segment, including staged batches that readers cannot see yet.
    pub(crate) end: End,
    reservation: Reservation,
    /// Bytes appended since the last index entry.
    pub(crate) since_index: u64,
    /// Max timestamp of the active segment's first batch, once known.
    pub(crate) first_timestamp: Option<i64>,
    /// The time of the first append to the active segment since the log was opened. Used for batches without timestamps.
    first_append_ms: Option<i64>,
    /// Whether the active segment already had records when the log was opened, which `first_append_ms` does not reflect yet.
    has_earlier_appends: bool,
    /// When the first record of the active segment reached the partition's leader, once known.
    first_arrival_ms: Option<i64>,
    /// The segments that have rolled since the last flush, with the files to write and to sync.
    pub(crate) sealed: Vec<Arc<SealedFiles>>,
    /// The next segment's file, created in advance.
    prepared: Option<Box<PreparedSegmentFile>>,
    /// Whether the creation of the next segment's file was already requested.
    is_next_requested: bool,
    /// The log's fence (the lowest accepted leader epoch), read once per append so that all its batches see the same value.
    fence: i32,
    scratch: append::Scratch,
    /// Whether the log is in the checkpointer's queue of logs to flush.
    is_queued: bool,
    /// The appended bytes not yet reported to the checkpointer, and the reported bytes since the last recovery snapshot (see
    /// `writeback`).
    unreported_bytes: u32,
    bytes_since_snapshot: u32,
}

impl Writer {
    pub(crate) fn new(producers: Producers, epochs: Epochs, active: Arc<Segment>, since_index: u64) -> Writer {
        let end = active.end();
        Writer {
            producers,
            epochs,
            fresh: false,
            closed_at: None,
            epochs_dirty: false,
            names_dirty: false,
            active,
            end,
            reservation: Reservation::default(),
            since_index,
            first_timestamp: None,
            first_append_ms: None,
            has_earlier_appends: end.size > 0,
            first_arrival_ms: None,
            sealed: Vec::new(),
            prepared: None,
            is_next_requested: false,
            fence: i32::MIN,
            scratch: append::Scratch::default(),
            is_queued: false,
            unreported_bytes: 0,
            bytes_since_snapshot: 0,
        }
    }

    /// Checks the invariants that hold while no batch is staged.
    #[inline]
    fn debug_assert_published(&self, log: &Log) {
        log.offsets.debug_assert_order();
        debug_assert_eq!(self.end, self.active.end(), "the active segment's end is not published");
        debug_assert_eq!(self.end.offset, log.log_end_offset(), "the log end offset is not published");
        debug_assert!(
            log.segments.load().last().is_some_and(|last| Arc::ptr_eq(last, &self.active)),
            "the active segment is not the last one"
        );
        debug_assert!(
            self.sealed.iter().all(|sealed| sealed.segment.base() < self.active.base()),
            "a rolled segment does not precede the active one"
        );
    }
}

/// The initial state of a log that is created or loaded.
pub(crate) struct LogParts {
    pub(crate) topic: Arc<str>,
    pub(crate) partition: i32,
    pub(crate) topic_id: Uuid,
    pub(crate) path: Arc<Path>,
    pub(crate) disk: Arc<Disk>,
    pub(crate) shared: Weak<dyn Directory>,
    pub(crate) config: Arc<LogConfig>,
    pub(crate) segments: Vec<Arc<Segment>>,
    pub(crate) start: i64,
    pub(crate) local_start: i64,
    pub(crate) high_watermark: i64,
    pub(crate) flushed: i64,
    pub(crate) writer: Writer,
    pub(crate) damage: Option<Damage>,
}

impl Log {
    pub(crate) fn new(parts: LogParts) -> Log {
        let end = parts.writer.end.offset;
        let offsets = Offsets::new(parts.start, parts.local_start, parts.high_watermark, end, parts.flushed);
        let mut writer = parts.writer;
        writer.producers.on_high_watermark(offsets.high_watermark());
        offsets.publish_first_unstable(&writer.producers);
        let is_synced = writer.closed_at == Some(end) && !writer.has_more_than_records();
        let is_known = !parts.topic_id.is_nil();
        Log {
            topic: parts.topic,
            partition: parts.partition,
            topic_id: if is_known { OnceLock::from(parts.topic_id) } else { OnceLock::new() },
            path: parts.path,
            disk: parts.disk,
            shared: parts.shared,
            config: ArcSwap::new(parts.config),
            tiering: ArcSwapOption::empty(),
            marked_base: AtomicI64::new(parts.segments[0].base()),
            segments: ArcSwap::from_pointee(parts.segments.into()),
            pending_removal: ArcSwapOption::empty(),
            offsets,
            stored: StoredOffsets::unknown(),
            recent: Recent::new(),
            has_unreplicated: AtomicBool::new(writer.producers.has_unreplicated()),
            journal: JournalState::new(is_synced.then_some(&writer.active)),
            writer: Mutex::new(writer),
            fence: AtomicI32::new(i32::MIN),
            flush_lock: Mutex::new(()),
            compaction: CompactionLock::default(),
            due: DueWork::default(),
            retention_check_ms: AtomicI64::new(i64::MAX),
            removal: Removal::default(),
            truncations: AtomicU32::new(0),
            backlog: AtomicU64::new(0),
            damage: parts.damage.map(Box::new),
        }
    }

    /// Name of the topic.
    pub fn topic(&self) -> &str {
        &self.topic
    }

    pub(crate) fn topic_arc(&self) -> &Arc<str> {
        &self.topic
    }

    /// The id of the topic; nil if it is unknown, because the partition predates topic ids or a crash lost the file.
    pub fn topic_id(&self) -> Uuid {
        self.topic_id.get().copied().unwrap_or_default()
    }

    /// Sets and stores the topic id if it is unknown. Returns whether it was set.
    pub fn learn_topic_id(&self, id: Uuid) -> bool {
        if id.is_nil() || self.topic_id.set(id).is_err() {
            return false;
        }
        if let Err(error) =
            self.disk.write_expendable(&self.path.join(PARTITION_METADATA), &encode_partition_metadata(id))
        {
            let path = self.path.display();
            tracing::warn!(%path, %error, "cannot write the topic id; retrying at the next startup");
        }
        self.mark_fresh(&mut self.writer.lock());
        true
    }

    /// Makes the next flush sync the partition directory's entry, the topic id and the copy id. No record becomes durable before
    /// that flush.
    fn mark_fresh(&self, writer: &mut Writer) {
        (writer.fresh, writer.names_dirty) = (true, true);
        self.journal.require_flush();
    }

    /// Number of the partition.
    pub fn partition(&self) -> i32 {
        self.partition
    }

    /// The partition's directory.
    pub fn path(&self) -> &Path {
        &self.path
    }

    /// The first offset that may be read, locally or from tiered storage.
    pub fn log_start_offset(&self) -> i64 {
        self.offsets.start()
    }

    /// The offset that the next record gets.
    pub fn log_end_offset(&self) -> i64 {
        self.offsets.end()
    }

    /// The high watermark: the records below it are on all in-sync replicas.
    pub fn high_watermark(&self) -> i64 {
        self.offsets.high_watermark()
    }

    /// Raises the high watermark, at most to the log end offset, and returns its new value.
    pub fn set_high_watermark(&self, offset: i64) -> i64 {
        if self.raise_high_watermark(offset) && self.has_unreplicated_marker() {
            self.advance_stable_offset(std::time::Duration::MAX);
        }
        self.high_watermark()
    }

    /// The last stable offset: every transaction below it has ended, and `read_committed` consumers read up to it. It is never
    /// above the high watermark, and never below the log start offset, even if an open transaction began in deleted records.
    pub fn last_stable_offset(&self) -> i64 {
        // Load the high watermark first: any transaction that begins below it has already been published in `first_unstable`.
        let high_watermark = self.high_watermark();
        let stable = high_watermark.min(self.offsets.first_unstable());
        stable.max(self.log_start_offset())
    }

    /// When the oldest open transaction last got a batch, in ms since 1970; `None` if none is open. It takes no lock.
    pub fn oldest_transaction_written_ms(&self) -> Option<i64> {
        self.offsets.oldest_transaction_written_ms()
    }

    /// The recovery point: all records below it are synced in the log's own files.
    pub fn flushed_offset(&self) -> i64 {
        self.offsets.recovery_point()
    }

    /// The offset below which all records survive a crash, because they are synced in their segments or in the journal.
    pub fn durable_offset(&self) -> i64 {
        self.flushed_offset().max(self.journal.durable_offset())
    }

    /// Bytes of batches in all segments.
    pub fn size_bytes(&self) -> u64 {
        self.segments.load().iter().map(|s| u64::from(s.end().size)).sum()
    }

    /// The size of the log without the segments that are entirely below the local start offset.
    pub fn readable_size_bytes(&self) -> u64 {
        let (segments, start) = (self.segments.load(), self.local_start_offset());
        let first = segments.partition_point(|segment| segment.base() <= start).saturating_sub(1);
        segments[first..].iter().map(|segment| u64::from(segment.end().size)).sum()
    }

    /// How many segments there are, the active one included.
    pub fn segment_count(&self) -> usize {
        self.segments.load().len()
    }

    /// The state of each producer that the log knows, ordered by producer id.
    pub fn producers(&self) -> Vec<ProducerState> {
        self.writer.lock().producers.states()
    }

    /// Forgets producers that have been idle for `producer.id.expiration.ms`.
    pub fn expire_producers(&self, now_ms: i64) {
        let expiration_ms = self.config.load().producer_id_expiration_ms;
        self.writer.lock().producers.expire(now_ms, expiration_ms);
    }

    /// Expires idle producers at startup, but only if the whole log has been idle for `producer.id.expiration.ms`. In a log
    /// written more recently, a producer may be about to retry in-flight batches whose timestamps are old.
    pub fn expire_producers_at_start(&self, now_ms: i64) -> Result<(), StorageError> {
        let written_ms = {
            let writer = self.writer.lock();
            if writer.producers.is_empty() {
                return Ok(());
            }
            writer.active.arrival_ms()?
        };
        if now_ms.saturating_sub(written_ms) >= self.config.load().producer_id_expiration_ms {
            self.expire_producers(now_ms);
        }
        Ok(())
    }

    /// The log's current configuration.
    pub fn config(&self) -> Arc<LogConfig> {
        self.config.load_full()
    }

    /// Replaces the log's configuration, with effect from the next append. The logs of one topic may share one `Arc`.
    pub fn update_config(&self, config: impl Into<Arc<LogConfig>>) {
        let config = config.into();
        let is_compacted = config.compact;
        self.config.store(config);
        self.queue_for_retention();
        if is_compacted {
            self.queue_for_compaction();
            self.queue_for_roll();
        }
    }

    /// Queues the log for a retention check, after a change that may make records eligible for deletion sooner.
    pub(crate) fn queue_for_retention(&self) {
        if self.due.request_retention_check()
            && let Some(shared) = self.shared.upgrade()
        {
            shared.queue_for_retention(self);
        }
    }

    /// Whether the append lock is free, or becomes free within `timeout`. Appends hold it while they write.
    pub fn is_unlocked_within(&self, timeout: std::time::Duration) -> bool {
        !self.writer.is_locked() || self.writer.try_lock_for(timeout).is_some()
    }

    /// The newest leader epoch.
    pub fn latest_epoch(&self) -> Option<i32> {
        self.writer.lock().epochs.latest()
    }

    /// The largest leader epoch that is not above `requested_epoch`, and its end offset; `None` if the requested epoch is newer
    /// than all known epochs, or no epoch is known.
    pub fn epoch_end_offset(&self, requested_epoch: i32) -> Option<(i32, i64)> {
        let writer = self.writer.lock();
        writer.epochs.end_offset(requested_epoch, writer.end.offset)
    }

    /// The leader epoch of the record at `offset`; at the log end offset, the epoch of the next record.
    pub fn epoch_at(&self, offset: i64) -> Option<i32> {
        self.writer.lock().epochs.at(offset)
    }

    /// The error of a quarantined log, which has corruption below its recovery point and so rejects appends and some reads.
    pub fn quarantine(&self) -> Option<&StorageError> {
        self.damage.as_deref().map(Damage::error)
    }

    pub(crate) fn holes(&self) -> &[Hole] {
        self.damage.as_deref().map_or(&[], Damage::holes)
    }

    /// The first offset that is unreadable because of corruption that startup found.
    pub fn first_damaged_offset(&self) -> Option<i64> {
        self.holes().first().map(|hole| hole.from)
    }

    /// Requests a write of the offset checkpoint files. Call it after the recovery point, the high watermark or the log start
    /// offset has changed.
    pub(crate) fn checkpoint_is_due(&self) {
        // SeqCst pairs with the swap in `Shared::checkpoint`: either the checkpoint sees the changed offset, or this load sees
        // the cleared flag.
        if !self.disk.checkpoint_due.load(Ordering::SeqCst) {
            self.disk.checkpoint_due.store(true, Ordering::SeqCst);
        }
        if !self.disk.write_time_due.load(Ordering::SeqCst) {
            self.disk.write_time_due.store(true, Ordering::SeqCst);
        }
    }

    /// Fails if the log cannot be modified: it is deleted, moved or corrupt, or its log directory is closed or offline.
    fn check_writable(&self) -> Result<(), StorageError> {
        self.disk.check_open()?;
        self.check_syncable()
    }

    /// Fails if the log cannot be synced: it is deleted, moved or corrupt, or its log directory is offline.
    fn check_syncable(&self) -> Result<(), StorageError> {
        self.check_here()?;
        self.disk.check_online()
    }

    /// Fails if the log was moved or deleted, or is corrupt.
    fn check_here(&self) -> Result<(), StorageError> {
        // Checked first: a moved log is deleted soon afterwards, but its partition continues in another directory.
        if self.removal.is_moved() {
            return Err(self.moved_error());
        }
        if self.removal.is_deleted() {
            return Err(self.deleted_error());
        }
        if let Some(damage) = &self.damage {
            return Err(damage.error().clone());
        }
        Ok(())
    }

    fn deleted_error(&self) -> StorageError {
        StorageError::Deleted { topic: Arc::clone(&self.topic), partition: self.partition }
    }

    fn moved_error(&self) -> StorageError {
        StorageError::Moved { topic: Arc::clone(&self.topic), partition: self.partition }
    }

    /// Marks the log as deleted. No append begins after this returns.
    pub(crate) fn mark_deleted(&self) {
        let _syncs_end = self.hold_flushes();
        let writer = self.writer.lock();
        if let Err(error) = writer.active.release_buffer() {
            tracing::warn!(path = %self.path.display(), %error, "cannot write the last records of a log before its removal");
        }
        self.removal.mark_deleted();
        drop(writer);
        self.clear_backlog();
        self.segments.load().iter().for_each(|s| s.retire());
    }

    /// Whether the log was deleted; its holders should drop it.
    pub fn is_deleted(&self) -> bool {
        self.removal.is_deleted()
    }

    fn publish_stability(&self, producers: &Producers) {
        self.offsets.publish_first_unstable(producers);
        self.has_unreplicated.store(producers.has_unreplicated(), Ordering::Release);
    }
}

impl std::fmt::Debug for Log {
    fn fmt(&self, f: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
        f.debug_struct("Log")
            .field("topic", &self.topic)
            .field("partition", &self.partition)
            .field("start", &self.log_start_offset())
            .field("local_start", &self.local_start_offset())
            .field("end", &self.log_end_offset())
            .field("high_watermark", &self.high_watermark())
            .finish_non_exhaustive()
    }
}

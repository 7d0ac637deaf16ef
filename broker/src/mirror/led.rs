//! A mirror partition that this broker leads.

use std::sync::{Arc, OnceLock};

use jackdaw_broker_core::metadata::mirrors::MirrorPartition;
use jackdaw_broker_core::mirroring::batches::Position;
use jackdaw_broker_core::mirroring::gaps::Watch;
use jackdaw_broker_core::mirroring::markers::OpenTransaction;
use jackdaw_broker_core::mirroring::progress::Tracker;
use parking_lot::Mutex;
use uuid::Uuid;

use crate::mirror::replica::MirrorLeader;
use crate::partition::Partition;
use crate::tiering::Tiering;

/// The local topic id and the partition index.
pub(super) type Key = (Uuid, i32);

/// What a leader fetches from the source for.
#[derive(Clone, Copy, PartialEq, Eq)]
pub(super) enum Task {
    /// To append its records.
    Copy,
    /// To find where the logs diverge, without changing this one.
    Compare,
    /// To truncate this log there.
    Rewind,
}

/// One leadership of a mirror partition. Each change of the topic's state begins another.
pub(super) struct Led {
    pub(super) partition: Arc<Partition>,
    pub(super) tiering: Option<Arc<Tiering>>,
    /// The local leader epoch.
    pub(super) epoch: i32,
    /// Nil if the source has no topic ids.
    pub(super) source_id: Uuid,
    pub(super) task: Task,
    /// When the topic became a mirror topic or last began to rewind, in milliseconds since the epoch.
    pub(super) since_ms: i64,
    /// What the metadata had when the leadership began.
    pub(super) stored: MirrorPartition,
    /// The lowest offset so far that a [`Task::Compare`] has found the source to lack.
    pub(super) diverged_at: Mutex<Option<i64>>,
    /// Set when an adopted log first matches the source's: a time at which it lacked nothing.
    pub(super) matched_ms: OnceLock<i64>,
    /// The source's `delete.retention.ms`, if the partition is compacted.
    pub(super) watch: Mutex<Watch>,
    /// The last log end offset at which the open transactions were known to be the source's, and the exceptions.
    pub(super) removed_transactions: Mutex<Option<(i64, Vec<OpenTransaction>)>>,
    pub(super) lost: Mutex<LostOffsets>,
}

/// Counts of the offsets that the source no longer had, including those of earlier leaders.
pub(super) struct LostOffsets {
    /// Those below the log end offset.
    pub(super) passed: i64,
    /// The count that was last reported before the log passed it.
    pub(super) announced: Option<i64>,
}

impl LostOffsets {
    pub(super) fn new(stored: MirrorPartition) -> LostOffsets {
        LostOffsets { passed: stored.lost_offsets.unwrap_or(0), announced: None }
    }

    /// The log has passed `count` more.
    pub(super) fn pass(&mut self, count: i64) {
        self.passed = self.passed.saturating_add(count);
    }
}

impl Led {
    /// Where it fetches: the end of the log, or of the part that a comparison has not ruled out.
    pub(super) fn position(&self) -> Position {
        let (log, diverged_at) = (self.partition.log(), *self.diverged_at.lock());
        let offset = diverged_at.unwrap_or_else(|| log.log_end_offset());
        let epoch = || if diverged_at.is_some() { log.epoch_at(offset - 1) } else { log.latest_epoch() };
        Position { offset, last_epoch: self.partition.read_locked(epoch).unwrap_or(-1) }
    }

    /// The transactions without a marker in the log. May wait for the disk.
    pub(super) fn open_transactions(&self) -> Vec<OpenTransaction> {
        let open = self.partition.log().producers().into_iter().filter_map(|it| {
            Some(OpenTransaction {
                producer_id: it.producer_id,
                producer_epoch: it.epoch,
                first_offset: it.txn_start_offset?,
            })
        });
        open.collect()
    }

    /// Whether the log may have a gap that no recheck has covered. A recheck waits for the transactions before it.
    pub(super) fn has_unchecked_gap(&self) -> bool {
        self.partition.mirror().track(|tracker| tracker.unchecked.below().is_some())
    }

    /// Whether the log's records are known to be the source's.
    pub(super) fn is_matched(&self) -> bool {
        self.stored.is_matched() || self.matched_ms.get().is_some()
    }

    /// Calls `visit` with the partition's tracker and the current `delete.retention.ms`, which the tracker gets first.
    pub(super) fn track<T>(&self, visit: impl FnOnce(&mut Tracker, i64) -> T) -> T {
        let retention_ms = self.partition.with_config(|config| config.delete_retention_ms);
        self.partition.mirror().track(|tracker| {
            tracker.set_delete_retention(retention_ms);
            visit(tracker, retention_ms)
        })
    }

    /// The operations on its log, which fail after this leader epoch.
    pub(super) fn leader(&self) -> MirrorLeader<'_> {
        MirrorLeader::new(&self.partition, self.epoch)
    }

    pub(super) fn key(&self) -> Key {
        (self.partition.topic_id(), self.partition.index())
    }

    pub(super) fn is_same(&self, other: &Led) -> bool {
        Arc::ptr_eq(&self.partition, &other.partition) && self.epoch == other.epoch
    }

    /// Whether the leadership has not ended.
    pub(super) fn is_current(&self) -> bool {
        self.partition.check_leader(self.epoch).is_ok()
            && self.partition.mirror().is_read_only()
            && !self.partition.log().is_deleted()
    }
}

//! Tracks which offsets of a log are stored in its directory's checkpoint files and in its own log start offset file.

use std::sync::atomic::AtomicI64;
use std::sync::atomic::Ordering::{AcqRel, Acquire, Release};

use super::offsets::Offsets;

/// Bounds on the offsets that are stored on disk. A checkpoint may fail at any step, so the upper bound is raised before the
/// checkpoint is written, and the lower bounds only after it is synced.
pub(crate) struct StoredOffsets {
    /// An upper bound of the checkpointed recovery point; -1 if the checkpoint file has no entry for the log.
    recovery_point: AtomicI64,
    /// The high watermark in the last checkpoint since the log was opened, or -1.
    high_watermark: AtomicI64,
    /// A lower bound of the checkpointed recovery point and high watermark; -1 if unknown.
    floor: AtomicI64,
    /// A lower bound of the checkpointed log start offset; 0 if unknown.
    start: AtomicI64,
    /// The log start offset at the last [`Log::sync_log_start`](super::Log::sync_log_start).
    synced_start: AtomicI64,
}

impl StoredOffsets {
    pub(super) fn unknown() -> StoredOffsets {
        let [recovery_point, high_watermark, floor, start, synced_start] = [-1, -1, -1, 0, 0].map(AtomicI64::new);
        StoredOffsets { recovery_point, high_watermark, floor, start, synced_start }
    }

    pub(crate) fn recovery_point(&self) -> i64 {
        self.recovery_point.load(Acquire)
    }

    pub(crate) fn set_recovery_point(&self, offset: i64) {
        self.recovery_point.store(offset, Release);
    }

    /// Sets the log start offset that startup has found.
    pub(crate) fn set_start(&self, offset: i64) {
        self.start.store(offset, Release);
    }

    pub(super) fn set_synced_start(&self, offset: i64) {
        self.synced_start.store(offset, Release);
    }

    /// The higher of the log start offsets in the checkpoint and in the log's own synced file.
    pub(super) fn durable_start(&self) -> i64 {
        self.start.load(Acquire).max(self.synced_start.load(Acquire))
    }

    /// The lower of the checkpointed high watermark and recovery point. Recovery ignores a saved scan of the active segment
    /// (`segment::recovery_snapshot`) that ends above this offset.
    pub(super) fn snapshot_limit(&self) -> i64 {
        self.high_watermark.load(Acquire).min(self.recovery_point())
    }

    /// Whether the checkpointed recovery point and high watermark are above `offset`, and the checkpointed log start offset has
    /// reached the local start offset.
    pub(crate) fn covers(&self, offset: i64, offsets: &Offsets) -> bool {
        self.floor.load(Acquire) > offset && self.start.load(Acquire) >= offsets.local_start()
    }

    /// Reads `offsets` for a checkpoint that is about to be written. The caller holds the lock of the checkpoint files.
    pub(crate) fn begin_checkpoint(&self, offsets: &Offsets) -> CheckpointEntry {
        let recovery_point = offsets.recovery_point();
        self.recovery_point.fetch_max(recovery_point, AcqRel);
        let high_watermark = offsets.high_watermark();
        self.high_watermark.store(high_watermark, Release);
        let (start, floor) = (offsets.start(), recovery_point.min(high_watermark));
        let has_higher_floor = self.floor.fetch_min(floor, AcqRel) < floor;
        let has_advanced = self.start.fetch_min(start, AcqRel) < start || has_higher_floor;
        CheckpointEntry { recovery_point, high_watermark, start, has_advanced }
    }

    /// Raises the lower bounds, after the checkpoint with `entry` was synced.
    pub(crate) fn finish_checkpoint(&self, entry: &CheckpointEntry) {
        self.floor.store(entry.recovery_point.min(entry.high_watermark), Release);
        self.start.store(entry.start, Release);
    }
}

/// The offsets of one log in one checkpoint.
pub(crate) struct CheckpointEntry {
    pub(crate) recovery_point: i64,
    pub(crate) high_watermark: i64,
    pub(crate) start: i64,
    /// Whether this checkpoint advances an offset, so that [`StoredOffsets::finish_checkpoint`] will raise a lower bound.
    pub(crate) has_advanced: bool,
}

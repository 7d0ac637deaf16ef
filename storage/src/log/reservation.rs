//! Tracks the preallocated blocks of a log, and sizes the next preallocation by the log's write rate. Does no IO.

use super::recent::PERIOD_SECONDS;
use crate::disk::Claim;

/// The size of a segment's first preallocation. It is small because most partitions are small.
pub(super) const FIRST_STEP: u64 = 16 << 10;
/// The preallocation size for a log with a low write rate. Smaller preallocations would fragment its file.
pub(super) const SLOW_STEP: u64 = 1 << 20;
const STEP_MAX: u64 = 128 << 20;
/// A preallocation is sized to last this many 2-second periods (30 seconds). A log without an append for that long counts as idle.
pub(super) const STEP_PERIODS: u64 = 30 / PERIOD_SECONDS;

/// The preallocated blocks of the active segment's file.
#[derive(Default)]
pub(super) struct Blocks {
    /// The file position up to which blocks were requested.
    pub(super) end: u64,
    /// Whether the file system has granted the blocks, so that a write to them cannot fail for lack of space.
    pub(super) are_guaranteed: bool,
    /// At least the bytes that are still unused.
    pub(super) claim: Claim,
}

#[derive(Default)]
pub(super) struct Reservation {
    pub(super) blocks: Blocks,
    /// The size of the last preallocation, and the 2-second period in which it was made.
    step: u32,
    period: u32,
}

impl Reservation {
    /// The size of the next preallocation, at `position`. It follows the write rate, and at most doubles the segment's size,
    /// except for the first one.
    pub(super) fn next_step(&self, position: u64, now: u32) -> u64 {
        let periods = u64::from(now.wrapping_sub(self.period)).max(1);
        let by_rate = u64::from(self.step) * STEP_PERIODS / periods;
        position.clamp(FIRST_STEP, by_rate.clamp(SLOW_STEP, STEP_MAX))
    }

    /// The state after a preallocation of `step` bytes.
    pub(super) fn after_step(blocks: Blocks, step: u64, now: u32) -> Reservation {
        Reservation { blocks, step: u32::try_from(step).unwrap_or(u32::MAX), period: now }
    }
}

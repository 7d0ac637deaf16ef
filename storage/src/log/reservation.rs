//! The preallocated blocks of a log, and the size of its next preallocation, by its write rate. No IO.

use super::recent::PERIOD_SECONDS;

/// The first step of a segment: small, since most partitions are.
const FIRST_STEP: u64 = 16 << 10;
/// The step of a slow log. Smaller ones would fragment its file.
pub(super) const SLOW_STEP: u64 = 1 << 20;
const STEP_MAX: u64 = 128 << 20;
/// A step is meant to last this many periods. A log without an append for as long is idle.
pub(super) const STEP_PERIODS: u64 = 30 / PERIOD_SECONDS;

/// The blocks of the active segment's file.
#[derive(Clone, Copy, Default)]
pub(super) struct Blocks {
    /// They were requested up to here.
    pub(super) end: u64,
    /// The file system has granted them, and will not reject a write to them for lack of space.
    pub(super) are_guaranteed: bool,
}

#[derive(Clone, Copy, Default)]
pub(super) struct Reservation {
    pub(super) blocks: Blocks,
    /// The length and the period of the last step.
    step: u32,
    period: u32,
}

impl Reservation {
    /// The step at `position`, once the last one is used up: by the write rate, and at most as much again as the segment has.
    pub(super) fn next_step(self, position: u64, now: u32) -> u64 {
        let periods = u64::from(now.wrapping_sub(self.period)).max(1);
        let by_rate = u64::from(self.step) * STEP_PERIODS / periods;
        position.clamp(FIRST_STEP, by_rate.clamp(SLOW_STEP, STEP_MAX))
    }

    /// After a step at `position`.
    pub(super) fn after_step(position: u64, step: u64, now: u32, are_guaranteed: bool) -> Reservation {
        let blocks = Blocks { end: position + step, are_guaranteed };
        Reservation { blocks, step: u32::try_from(step).unwrap_or(u32::MAX), period: now }
    }
}

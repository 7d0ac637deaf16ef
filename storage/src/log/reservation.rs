//! The size of the next preallocation of a log, by its write rate. No IO.

use super::recent::PERIOD_SECONDS;

/// The first step of a segment: small, since most partitions are.
const FIRST_STEP: u64 = 16 << 10;
/// The step of a slow log. Smaller ones would fragment its file.
pub(super) const SLOW_STEP: u64 = 1 << 20;
const STEP_MAX: u64 = 128 << 20;
/// A step is meant to last this many periods. A log without an append for as long is idle.
pub(super) const STEP_PERIODS: u64 = 30 / PERIOD_SECONDS;

/// One preallocation.
#[derive(Clone, Copy, Default)]
pub(super) struct Reservation {
    pub(super) len: u32,
    pub(super) period: u32,
}

impl Reservation {
    /// The step at `position`, once this one is used up: by the write rate, and at most as much again as the segment has.
    pub(super) fn next_step(self, position: u64, now: u32) -> u64 {
        let periods = u64::from(now.wrapping_sub(self.period)).max(1);
        let by_rate = u64::from(self.len) * STEP_PERIODS / periods;
        position.clamp(FIRST_STEP, by_rate.clamp(SLOW_STEP, STEP_MAX))
    }
}

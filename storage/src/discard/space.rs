//! The rule for the space of deleted topics. No IO.
//!
//! They stay while their file system is under 80 % full, or while they take under 1 % of it. That holds for blocks, and for inodes.
//! The blocks that background work holds for a while count as free.

use std::ops::{AddAssign, SubAssign};

use crate::disk::Usage;

/// It is below the threshold of the alert for low disk space.
const FULL_PERCENT: u64 = 80;
/// So a small topic can be undeleted even on a nearly full disk.
const ALWAYS_KEPT_PERCENT: u64 = 1;
/// The usual block size.
const BLOCK_BYTES: u64 = 4096;

/// What directories take of their file system.
#[derive(Debug, Clone, Copy, Default, PartialEq, Eq)]
pub(super) struct Footprint {
    /// In whole blocks.
    pub(super) bytes: u64,
    pub(super) inodes: u64,
}

impl Footprint {
    /// Of a directory whose files have these lengths.
    pub(super) fn of(lengths: impl Iterator<Item = u64>) -> Footprint {
        let mut total = Footprint { bytes: BLOCK_BYTES, inodes: 1 };
        lengths.for_each(|length| total += Footprint { bytes: length.next_multiple_of(BLOCK_BYTES), inodes: 1 });
        total
    }
}

impl AddAssign for Footprint {
    fn add_assign(&mut self, other: Footprint) {
        self.bytes += other.bytes;
        self.inodes += other.inodes;
    }
}

impl SubAssign for Footprint {
    fn sub_assign(&mut self, other: Footprint) {
        self.bytes -= other.bytes;
        self.inodes -= other.inodes;
    }
}

/// How much of the `taken` bytes or inodes the deleted topics must give up.
pub(super) fn excess(taken: u64, Usage { total, usable }: Usage) -> u64 {
    // Divided first, because a file system without a limit may report the largest number.
    let share = |percent| total / 100 * percent;
    let above_full = total.saturating_sub(usable).saturating_sub(share(FULL_PERCENT));
    above_full.min(taken.saturating_sub(share(ALWAYS_KEPT_PERCENT)))
}

#[cfg(test)]
mod tests;

//! Disk space, and the moves between the disks of one broker.

use serde::{Deserialize, Serialize};

/// A disk above the threshold is relieved until it is this share of its capacity below it, and no other is filled further for that.
pub(crate) const MARGIN: f64 = 0.05;
/// A log of less than one in so many bytes of a disk does not relieve it.
const NEGLIGIBLE_FRACTION: u64 = 100_000;

/// The bytes of a file system.
#[derive(Debug, Clone, Copy, Default, PartialEq, Eq, Serialize, Deserialize)]
pub struct Space {
    pub capacity: u64,
    pub used: u64,
}

impl Space {
    pub fn sum(all: &[Space]) -> Space {
        let sum = |of: fn(&Space) -> u64| all.iter().map(of).fold(0, u64::saturating_add);
        Space { capacity: sum(|it| it.capacity), used: sum(|it| it.used) }
    }

    /// The bytes that can be added until `share` of the capacity is used.
    pub fn free_below(self, share: f64) -> u64 {
        self.limit(share).saturating_sub(self.used)
    }

    /// Whether at most `share` of the capacity is used with `bytes` more.
    pub fn takes(self, bytes: u64, share: f64) -> bool {
        self.used.saturating_add(bytes) <= self.limit(share)
    }

    /// The bytes that should leave, if it is above the threshold.
    pub fn excess(self, threshold: f64) -> Option<u64> {
        (!self.takes(0, threshold)).then(|| self.used - self.limit(threshold - MARGIN))
    }

    pub(crate) fn is_worth_moving(self, bytes: u64) -> bool {
        bytes > self.capacity / NEGLIGIBLE_FRACTION
    }

    fn limit(self, share: f64) -> u64 {
        (self.capacity as f64 * share) as u64
    }
}

/// The moves that relieve `source`, as indexes into the `sizes` of its logs and into `targets`. Directories on the file system of
/// `source` are above the threshold too, so they get nothing.
pub fn relieve(source: Space, sizes: &[u64], targets: &[Space], threshold: f64) -> Vec<(usize, usize)> {
    let (mut excess, mut targets) = (source.excess(threshold).unwrap_or(0), targets.to_vec());
    let mut logs: Vec<usize> = (0..sizes.len()).filter(|log| source.is_worth_moving(sizes[*log])).collect();
    logs.sort_by_key(|log| sizes[*log]);
    let mut moves = Vec::new();
    while excess > 0 && !logs.is_empty() {
        // The smallest that is enough, or else the largest.
        let log = logs.remove(logs.partition_point(|log| sizes[*log] < excess).min(logs.len() - 1));
        let free = |target: &usize| targets[*target].free_below(threshold - MARGIN);
        if let Some(target) = (0..targets.len()).max_by_key(free).filter(|it| free(it) >= sizes[log]) {
            targets[target].used += sizes[log];
            excess = excess.saturating_sub(sizes[log]);
            moves.push((log, target));
        }
    }
    moves
}

#[cfg(test)]
mod tests;

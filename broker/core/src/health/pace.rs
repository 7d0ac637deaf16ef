//! How background work yields to the commits on its disk.
//!
//! After a step during which a commit was slow, the work pauses for as long as that commit took. So it keeps at least half of the
//! time, and the commits in its pauses show the disk's own delay. A catch-up also returns to small fetches.

use std::time::Duration;

/// The smallest gain of a fetch: 4 ms of a cloud volume's bandwidth.
const MIN_STEP: usize = 512 << 10;

/// The size of the fetches of replicas that are catching up.
#[derive(Debug)]
pub struct CatchUpPace {
    step: usize,
    /// The bytes of the last response that did not reduce the lag, because producers appended as much meanwhile. The next
    /// fetch gets them in addition to `step`, so that a catch-up always ends.
    produced: usize,
}

impl Default for CatchUpPace {
    fn default() -> CatchUpPace {
        CatchUpPace { step: MIN_STEP, produced: 0 }
    }
}

impl CatchUpPace {
    pub fn max_bytes(&self) -> usize {
        self.step.saturating_add(self.produced)
    }

    /// Follows a response of `bytes`, of which `gained` have reduced the lag, and during which a slow commit took `delay`, or zero if
    /// there was none. Returns the pause.
    pub fn after_response(&mut self, (bytes, gained): (usize, usize), delay: Duration) -> Duration {
        self.produced = bytes.saturating_sub(gained);
        // A step that was not used is no evidence that the disk takes a larger one.
        self.step = if delay.is_zero() { self.step.max(self.step.min(bytes) / 8 * 9) } else { MIN_STEP };
        delay.mul_f64(gained.min(bytes) as f64 / bytes.max(1) as f64)
    }
}

#[cfg(test)]
mod tests;

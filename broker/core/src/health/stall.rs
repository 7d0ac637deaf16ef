//! Pure: decides when a disk operation hangs, and when a broker's metadata is in doubt or stalled. Internal to Jackdaw.
//!
//! All count the time between checks that see no progress. One interval counts for at most a quarter of the timeout, so a
//! process that was paused or starved needs further checks, by which its other threads have run too.

use std::time::Duration;

/// The time without progress.
#[derive(Default)]
struct Timer {
    checked_at: Option<Duration>,
    waited: Duration,
}

impl Timer {
    /// Records a check, and returns whether the timeout has passed.
    fn check(&mut self, now: Duration, has_progress: bool, timeout: Duration) -> bool {
        let interval = self.checked_at.replace(now).map_or(Duration::ZERO, |before| now.saturating_sub(before));
        self.waited = if has_progress { Duration::ZERO } else { self.waited.saturating_add(interval.min(timeout / 4)) };
        self.waited >= timeout
    }
}

/// Watches the operations of one kind in one log directory.
#[derive(Default)]
pub struct HangDetector {
    timer: Timer,
    /// The successful polls that must follow before the directory counts as working again.
    polls_left: u8,
}

impl HangDetector {
    /// Takes the result of a poll: whether all operations have ended that began before the last successful one. Returns
    /// whether the directory hangs.
    pub fn check(&mut self, now: Duration, have_ended: bool, timeout: Duration) -> bool {
        if self.timer.check(now, have_ended, timeout) {
            // The first one does not cover the operations that began during the hang.
            self.polls_left = 2;
        } else if have_ended {
            self.polls_left = self.polls_left.saturating_sub(1);
        }
        self.polls_left > 0
    }
}

/// How far a broker has applied the metadata.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub struct MetadataProgress {
    /// The version that is in effect.
    pub version: u64,
    /// A counter that rises while a large change is applied.
    pub steps: u64,
}

/// Watches whether a broker applies the metadata that the controller reports.
#[derive(Default)]
pub struct MetadataWatch {
    timer: Timer,
    progress: MetadataProgress,
    /// The controller's version in the last response that had one.
    wanted: u64,
    is_stalled: bool,
}

impl MetadataWatch {
    /// Takes the controller's version from a heartbeat; `None` if that failed. Returns whether the broker is stalled. Only
    /// successful heartbeats count towards the timeout: without a controller there is no metadata to fetch.
    pub fn check(&mut self, now: Duration, own: MetadataProgress, controller: Option<u64>, timeout: Duration) -> bool {
        // Compared with the previous response, because a busy cluster is always a little ahead.
        let has_caught_up = own.version >= self.wanted;
        self.is_stalled &= !has_caught_up;
        if let Some(version) = controller {
            let has_progress = std::mem::replace(&mut self.progress, own) != own || has_caught_up;
            self.is_stalled |= self.timer.check(now, has_progress, timeout);
            self.wanted = version;
        }
        self.is_stalled
    }
}

/// Watches whether a broker may have been replaced as a leader without learning it.
#[derive(Default)]
pub struct DoubtWatch {
    timer: Timer,
    progress: MetadataProgress,
}

impl DoubtWatch {
    const TIMEOUT: Duration = Duration::from_millis(1500);

    /// Returns whether the broker is in doubt. Its metadata `is_current` if the controller responds, and has none that is later.
    /// A broker that `has_stepped_down` expects a change, and does not wait for the timeout.
    pub fn check(&mut self, now: Duration, own: MetadataProgress, is_current: bool, has_stepped_down: bool) -> bool {
        let has_progress = std::mem::replace(&mut self.progress, own) != own || is_current;
        self.timer.check(now, has_progress, DoubtWatch::TIMEOUT) || (has_stepped_down && !has_progress)
    }
}

#[cfg(test)]
mod tests;

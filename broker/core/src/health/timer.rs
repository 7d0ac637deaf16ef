//! The time without progress, counted between checks.

use std::time::Duration;

use super::TICK;

#[derive(Clone, Debug, Default)]
pub(super) struct Timer {
    checked_at: Option<Duration>,
    waited: Duration,
}

impl Timer {
    /// Records a check, and returns whether the timeout has passed. A long interval counts only in part, so a process that was paused
    /// or starved needs further checks, by which its other threads have run too.
    pub(super) fn check(&mut self, now: Duration, has_progress: bool, timeout: Duration) -> bool {
        let interval = self.checked_at.replace(now).map_or(Duration::ZERO, |before| now.saturating_sub(before));
        let counted = interval.min((timeout / 4).max(2 * TICK));
        self.waited = if has_progress { Duration::ZERO } else { self.waited.saturating_add(counted) };
        self.waited >= timeout
    }
}

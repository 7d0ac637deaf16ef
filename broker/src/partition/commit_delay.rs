//! Measures the syncs of one log directory that commits wait for. `control_plane/health` samples the result.

use std::time::Duration;

use jackdaw_broker_core::health::detector::TOLERANCE;

#[derive(Default)]
pub(super) struct CommitSyncs {
    in_flight: usize,
    /// When the last one ended, or the first of those in flight began.
    progressed_at: Duration,
    /// Since the last sample. One long flush beside fast syncs is no slow disk.
    fastest: Option<Duration>,
}

impl CommitSyncs {
    pub(super) fn begin(&mut self, now: Duration) {
        if self.in_flight == 0 {
            self.progressed_at = now;
        }
        self.in_flight += 1;
    }

    /// `duration` is `None` if there was nothing to sync.
    pub(super) fn end(&mut self, now: Duration, duration: Option<Duration>) {
        self.in_flight -= 1;
        if let Some(duration) = duration {
            (self.progressed_at, self.fastest) = (now, Some(self.fastest.map_or(duration, |it| it.min(duration))));
        }
    }

    /// The delay since the last call, given the time for which appends have been blocked. `None` if nothing is known of it yet.
    pub(super) fn sample(&mut self, now: Duration, blocked_appends: Duration) -> Option<Duration> {
        let blocked_syncs = if self.in_flight > 0 { now.saturating_sub(self.progressed_at) } else { Duration::ZERO };
        let if_long = |time: Duration| (time > TOLERANCE).then_some(time);
        self.fastest.take().or(if_long(blocked_syncs)).max(if_long(blocked_appends))
    }
}

#[cfg(test)]
mod tests;

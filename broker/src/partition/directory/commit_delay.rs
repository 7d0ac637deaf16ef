//! Measures the syncs of one log directory that commits wait for. `control_plane/health` samples the result, and background work
//! [yields](jackdaw_broker_core::health::pace) to them.

use std::time::Duration;

use jackdaw_broker_core::health::SILENCE;
use jackdaw_broker_core::health::directory::TOLERANCE;
use jackdaw_broker_core::limits::SLOW_APPEND;

/// The most by which the estimate of the usual sync duration rises with each sample.
const USUAL_RISE: Duration = Duration::from_micros(250);

#[derive(Default)]
pub(in crate::partition) struct CommitSyncs {
    in_flight: usize,
    /// When the last sync ended, or when the first of the syncs in flight began.
    progressed_at: Duration,
    /// The duration of the fastest sync since the last sample. One long flush among fast syncs does not indicate a slow disk.
    fastest: Option<Duration>,
    /// The estimated sync duration without competing IO. It drops to a faster sample at once, and rises to a slower one over
    /// several seconds.
    usual: Duration,
    /// When the last slow sync ended, and its duration.
    last_slow: (Duration, Duration),
    /// When background work, such as a log move, last finished a step, and the name of that work.
    last_work: Option<(Duration, &'static str)>,
}

impl CommitSyncs {
    pub(in crate::partition) fn begin(&mut self, now: Duration) {
        if self.in_flight == 0 {
            self.progressed_at = now;
        }
        self.in_flight += 1;
    }

    /// `duration` is `None` if there was nothing to sync.
    pub(in crate::partition) fn end(&mut self, now: Duration, duration: Option<Duration>) {
        self.in_flight -= 1;
        if let Some(duration) = duration {
            (self.progressed_at, self.fastest) = (now, Some(self.fastest.map_or(duration, |it| it.min(duration))));
            if duration > SLOW_APPEND + 2 * self.usual {
                self.last_slow = (now, duration);
            }
        }
    }

    /// How long background `work` must pause after a step that began at `since`.
    pub(super) fn pause_for(&mut self, work: &'static str, since: Duration, now: Duration) -> Duration {
        self.last_work = Some((now, work));
        let (ended_at, duration) = self.last_slow;
        if ended_at > since { duration.min(SILENCE) } else { Duration::ZERO }
    }

    pub(super) fn background_work_since(&self, since: Duration) -> Option<&'static str> {
        self.last_work.filter(|(at, _)| *at >= since).map(|(_, work)| work)
    }

    /// How long this directory has delayed commits since the last call. `blocked_appends` is how long the running appends have
    /// made no progress. `None` if no sync has completed, and no sync or append has been blocked for long.
    pub(super) fn sample(&mut self, now: Duration, blocked_appends: Duration) -> Option<Duration> {
        let blocked_syncs = if self.in_flight > 0 { now.saturating_sub(self.progressed_at) } else { Duration::ZERO };
        let if_long = |time: Duration| (time > TOLERANCE).then_some(time);
        if let Some(fastest) = self.fastest {
            self.usual = fastest.min(self.usual + USUAL_RISE);
        }
        self.fastest.take().or(if_long(blocked_syncs)).max(if_long(blocked_appends))
    }
}

#[cfg(test)]
mod tests;

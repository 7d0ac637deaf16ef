//! Measures the syncs of one log directory that commits wait for. `control_plane/health` samples the result.
//!
//! A wait for the device's [window](jackdaw_broker_core::bulk_io) is not the disk's delay. But the window also hides a disk that has
//! only lost bandwidth, so while commits wait for a writeback, the disk's time for one MiB counts.

use std::time::Duration;

use jackdaw_broker_core::health::directory::TOLERANCE;

#[derive(Default)]
pub(in crate::partition) struct CommitSyncs {
    in_flight: usize,
    /// When the last sync ended, or when the first of the syncs in flight began.
    progressed_at: Duration,
    /// The duration of the fastest sync since the last sample. One long flush among fast syncs does not indicate a slow disk.
    fastest: Option<Duration>,
    /// The writebacks in flight that commits wait for, and whether there was one since the last sample.
    writebacks: usize,
    had_writeback: bool,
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
        }
    }

    pub(in crate::partition) fn begin_writeback(&mut self) {
        (self.writebacks, self.had_writeback) = (self.writebacks + 1, true);
    }

    pub(in crate::partition) fn end_writeback(&mut self) {
        self.writebacks -= 1;
    }

    /// How long this directory has delayed commits since the last call. `blocked_appends` is how long the running appends have
    /// made no progress, and `bulk_io` is the result of [`BulkIo::sample`](crate::partition::bulk_io::BulkIo::sample). `None` if no
    /// sync has completed, and nothing has been blocked for long.
    pub(super) fn sample(
        &mut self,
        now: Duration,
        blocked_appends: Duration,
        bulk_io: (Option<Duration>, Duration),
    ) -> Option<Duration> {
        let blocked_syncs = if self.in_flight > 0 { now.saturating_sub(self.progressed_at) } else { Duration::ZERO };
        let if_long = |time: Duration| (time > TOLERANCE).then_some(time);
        let had_writeback = std::mem::replace(&mut self.had_writeback, self.writebacks > 0);
        let writeback = bulk_io.0.or(if_long(bulk_io.1)).filter(|_| had_writeback);
        self.fastest.take().or(if_long(blocked_syncs)).max(if_long(blocked_appends)).max(writeback)
    }
}

#[cfg(test)]
mod tests;

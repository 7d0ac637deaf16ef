//! Measures a device's speed from the pieces that it completes. Only the time with a piece in flight counts.

use std::time::Duration;

const MIB: u64 = 1 << 20;

#[derive(Default)]
pub struct Meter {
    in_flight: usize,
    /// When the last piece ended, or when the first of the pieces in flight began.
    progressed_at: Duration,
    /// The time and the bytes since the last result.
    busy: Duration,
    bytes: u64,
}

impl Meter {
    pub fn begin(&mut self, now: Duration) {
        if self.in_flight == 0 {
            self.progressed_at = now;
        }
        self.in_flight += 1;
    }

    /// After each MiB or more, returns the time that one MiB has taken.
    pub fn end(&mut self, now: Duration, bytes: u64) -> Option<Duration> {
        self.busy += self.stalled_for(now);
        (self.in_flight, self.progressed_at, self.bytes) = (self.in_flight - 1, now, self.bytes + bytes);
        let take = || std::mem::take(&mut self.busy).mul_f64(MIB as f64 / self.bytes as f64);
        (self.bytes >= MIB).then(take).inspect(|_| self.bytes = 0)
    }

    /// For how long the pieces in flight have made no progress.
    pub fn stalled_for(&self, now: Duration) -> Duration {
        if self.in_flight > 0 { now.saturating_sub(self.progressed_at) } else { Duration::ZERO }
    }
}

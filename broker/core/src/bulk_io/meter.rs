//! Measures a device's speed from the pieces that it completes. Only the time with a large piece in flight counts, because the
//! duration of a small one is all latency.

use std::time::Duration;

const MIB: u64 = 1 << 20;
const LARGE_BYTES: u64 = 64 << 10;

#[derive(Default)]
pub struct Meter {
    /// The pieces in flight, and the large ones among them.
    in_flight: usize,
    large: usize,
    /// When the last piece ended, or when the first of the pieces in flight began.
    progressed_at: Duration,
    /// The time and the bytes of large pieces since the last result. The time is counted up to `counted_at`.
    busy: Duration,
    bytes: u64,
    counted_at: Duration,
    /// A moving average of the results.
    time_per_mib: Option<Duration>,
}

impl Meter {
    pub fn begin(&mut self, now: Duration, bytes: u64) {
        if self.in_flight == 0 {
            self.progressed_at = now;
        }
        self.count_until(now);
        (self.in_flight, self.large) = (self.in_flight + 1, self.large + usize::from(bytes >= LARGE_BYTES));
    }

    /// After each MiB or more, returns the time that one MiB has taken.
    pub fn end(&mut self, now: Duration, bytes: u64) -> Option<Duration> {
        self.count_until(now);
        (self.in_flight, self.progressed_at) = (self.in_flight - 1, now);
        if bytes >= LARGE_BYTES {
            (self.large, self.bytes) = (self.large - 1, self.bytes + bytes);
        }
        (self.bytes >= MIB).then(|| {
            let (busy, bytes) = (std::mem::take(&mut self.busy), std::mem::take(&mut self.bytes));
            let time = busy.mul_f64(MIB as f64 / bytes as f64);
            self.time_per_mib = Some(self.time_per_mib.map_or(time, |average| (average * 7 + time) / 8));
            time
        })
    }

    /// The bytes that the device transfers in this time; `None` before its first MiB.
    pub(super) fn transferred_in(&self, time: Duration) -> Option<u64> {
        let bytes = time.as_nanos() * u128::from(MIB) / self.time_per_mib?.as_nanos().max(1);
        Some(u64::try_from(bytes).unwrap_or(u64::MAX))
    }

    fn count_until(&mut self, now: Duration) {
        if self.large > 0 {
            self.busy += now.saturating_sub(self.counted_at);
        }
        self.counted_at = self.counted_at.max(now);
    }

    /// For how long the pieces in flight have made no progress.
    pub fn stalled_for(&self, now: Duration) -> Duration {
        if self.in_flight > 0 { now.saturating_sub(self.progressed_at) } else { Duration::ZERO }
    }
}

//! How many bulk bytes may be in flight on a device: what it transfers in the *allowed delay*. That is half again its usual latency
//! plus [`TOLERANCE`], which is enough to keep the device busy, and it is the most that a sync waits behind bulk IO.
//!
//! Both factors are measured, as in TCP's BBR. So the window needs no calibration, and follows a device whose limits change.
//!
//! - The *bandwidth* is the median rate of the last three rounds with a full window. While the window limits the rate, the
//!   pieces take less than the allowed delay, so the window grows. It stops when the rate does. See [`Window::shows_rate`].
//! - The *usual latency* is the upper quartile of the operations that met the smallest window or less. The fastest one would leave an
//!   uneven device idle, and a quartile of all would include our own queue and grow without end. If a busy device has too few such
//!   operations, a *probe* keeps the window at its smallest until it has, so the latency of a disturbance does not outlast it.
//! - A thread waits for its pieces in order, so the slowest operation in flight decides when the window moves on. Each doubling of
//!   the operations that the device needs in flight adds the *spread*, which is the distance between the quartiles, to the delay.
//!
//! All that describes the device as it was, and a cloud disk can lose most of its speed while it is idle. So the window is never more than
//! [`LEAST`] plus what the device has [`RECENT`]ly transferred. After a pause it opens within a few pieces, or stays small.

use std::time::Duration;

use super::LARGEST_PIECE;

const LEAST: u64 = 128 << 10;
pub(super) const MOST: u64 = 64 << 20;
const TOLERANCE: Duration = Duration::from_micros(500);
/// A round lasts this many allowed delays, so that its rate does not depend on where a piece ends.
const DELAYS_PER_ROUND: u32 = 2;
/// Cloud volumes divide a larger transfer into operations of this size.
pub(super) const OPERATION_BYTES: u64 = 256 << 10;
const LATENCIES: usize = 32;
/// This many new latencies end a probe, so two probes replace all below the upper quartile.
const RENEWED: usize = 12;
/// A probe begins after the device was busy for this many rounds, or for this time.
const PROBE_AFTER_ROUNDS: u32 = 64;
const PROBE_AFTER: Duration = Duration::from_secs(2);
/// Or two rounds, if they take longer.
const RECENT: Duration = Duration::from_millis(100);

/// The transfers since the last measurement of the rate. Only those count that [show it](Window::shows_rate).
#[derive(Default)]
struct Round {
    bytes: u64,
    busy: Duration,
}

/// The bytes a second of the last rounds.
struct Rates([u64; 3]);

impl Default for Rates {
    /// A basic cloud volume.
    fn default() -> Rates {
        Rates([125_000_000; 3])
    }
}

#[derive(Default)]
pub(super) struct Window {
    /// A ring of the last operations that met the smallest window or less, and their number so far.
    latencies: [Duration; LATENCIES],
    latency_count: usize,
    usual_latency: Duration,
    spread: Duration,
    /// For how long the device was busy since the latencies were last renewed.
    busy_since_renewal: Duration,
    rates: Rates,
    round: Round,
    /// When the last transfer ended, and the recent bytes at that time.
    transferred_at: Duration,
    recent_bytes: u64,
}

impl Window {
    pub(super) fn bytes(&self, now: Duration) -> u64 {
        let wanted = if self.is_probing() { 0 } else { (self.bandwidth() * self.allowed_delay().as_secs_f64()) as u64 };
        wanted.clamp(self.smallest(), MOST).min(LEAST + self.recent_bytes(now))
    }

    /// The window of a probe: a power of two that the device transfers within [`TOLERANCE`].
    pub(super) fn smallest(&self) -> u64 {
        let bytes = (self.bandwidth() * TOLERANCE.as_secs_f64()) as u64;
        1 << bytes.clamp(LEAST, 2 * LARGEST_PIECE).ilog2()
    }

    fn bandwidth(&self) -> f64 {
        let [a, b, c] = self.rates.0;
        c.clamp(a.min(b), a.max(b)) as f64
    }

    pub(super) fn allowed_delay(&self) -> Duration {
        let operations = (self.bandwidth() * self.usual_latency.as_secs_f64()) as u64 / OPERATION_BYTES;
        self.usual_latency * 3 / 2 + self.spread * (2 * operations.max(1)).ilog2() + TOLERANCE
    }

    fn round_time(&self) -> Duration {
        DELAYS_PER_ROUND * self.allowed_delay()
    }

    /// Each transfer's bytes fade over [`RECENT`].
    fn recent_bytes(&self, now: Duration) -> u64 {
        let span = RECENT.max(2 * self.round_time());
        let left = span.saturating_sub(now.saturating_sub(self.transferred_at));
        (self.recent_bytes as f64 * left.div_duration_f64(span)) as u64
    }

    /// Whether a transfer that `took` this long has the rate of the device, and not that of the work. It has if more work `is_waiting`
    /// for the window, or if it has waited behind the bytes `in_flight`, because the window is too large to fill. One that is far faster than
    /// the usual latency has only found pages that the kernel had already written.
    pub(super) fn shows_rate(&self, took: Duration, in_flight: u64, is_waiting: bool) -> bool {
        if is_waiting {
            took >= self.usual_latency / 8
        } else {
            in_flight > self.smallest() && took > 2 * self.allowed_delay()
        }
    }

    /// Records a transfer that has ended at `now`. The device has had bulk IO in flight at least since `busy_since`.
    pub(super) fn note_transfer(&mut self, now: Duration, busy_since: Duration, bytes: u64, shows_rate: bool) {
        let busy = now.saturating_sub(busy_since.max(self.transferred_at));
        self.recent_bytes = self.recent_bytes(now) + bytes;
        self.transferred_at = now;
        self.busy_since_renewal += busy;
        if !shows_rate || self.is_probing() {
            return;
        }
        self.round.busy += busy;
        self.round.bytes += bytes;
        if self.round.busy >= self.round_time() {
            let round = std::mem::take(&mut self.round);
            self.rates.0.rotate_right(1);
            self.rates.0[0] = (round.bytes as f64 / round.busy.as_secs_f64()) as u64;
        }
    }

    fn is_probing(&self) -> bool {
        self.latency_count < RENEWED
            || self.busy_since_renewal >= PROBE_AFTER.min(PROBE_AFTER_ROUNDS * self.round_time())
    }

    /// Records an operation that met the smallest window or less.
    pub(super) fn note_latency(&mut self, latency: Duration) {
        self.latencies[self.latency_count % LATENCIES] = latency;
        self.latency_count += 1;
        if self.latency_count.is_multiple_of(RENEWED) {
            let mut latencies = self.latencies;
            let known = &mut latencies[..self.latency_count.min(LATENCIES)];
            known.sort_unstable();
            self.usual_latency = known[known.len() * 3 / 4 - 1];
            self.spread = self.usual_latency - known[known.len() / 4];
            self.busy_since_renewal = Duration::ZERO;
        }
    }
}

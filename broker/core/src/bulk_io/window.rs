//! How many bulk bytes may be in flight on a device.
//!
//! While there are small commits, their syncs steer the window. A sync is *late* if it takes [`TOLERANCE`] longer than the *baseline*.
//! A late sync shrinks the window by a quarter, and a timely one grows it a little if bulk IO wants more. So the window needs no
//! calibration, and follows a device whose limits change.
//!
//! The baseline is a high percentile of the syncs that met the smallest window or less. The fastest sync would leave a noisy device
//! idle, and a percentile of all syncs would include our own queue and grow without end. Now and then the window is at its smallest for
//! one sync, so that a baseline from a disturbance does not outlast it.
//!
//! Without small commits there is nothing to steer by. The window is then what the device transfers in [`IDLE_DELAY`], which is the
//! most that the next commit waits.
//!
//! Both describe the device as it was, and a cloud disk can lose most of its speed while it is idle. So the window is never more than
//! the smallest one plus what the device has [`RECENT`]ly transferred. After a pause it opens within a few pieces, or stays small.

use std::collections::VecDeque;
use std::time::Duration;

const MIB: u64 = 1 << 20;
const LEAST: u64 = 128 << 10;
const MOST: u64 = 16 * MIB;
const TOLERANCE: Duration = Duration::from_millis(2);
const GROWTH_SHARE: u64 = 64;
/// The syncs steer the window for this long after the last one.
const STEERED_FOR: Duration = Duration::from_millis(100);
const IDLE_DELAY: Duration = Duration::from_millis(10);
const IDLE_LEAST: u64 = MIB;
const RECENT: Duration = Duration::from_millis(100);
/// The baseline is the third slowest of this many syncs.
const BASELINE_SYNCS: usize = 32;
/// After this many syncs that do not count for the baseline, the next one does.
const PROBE_AFTER: u32 = 64;

#[derive(Default)]
pub(super) struct Window {
    steered: u64,
    synced_at: Option<Duration>,
    /// The durations of the last syncs that count for the baseline.
    unhindered: VecDeque<Duration>,
    syncs_since_unhindered: u32,
    /// Bulk IO has wanted more than the window since the last sync.
    has_demand: bool,
    /// A moving average of the time in which the device transfers one MiB.
    time_per_mib: Option<Duration>,
    /// When bulk bytes were last transferred, and the recent bytes at that time.
    recent: (Duration, u64),
}

impl Window {
    pub(super) fn bytes(&self, now: Duration) -> u64 {
        let wanted = if !self.is_steered(now) {
            self.transferred_in(IDLE_DELAY).unwrap_or(0).clamp(IDLE_LEAST, MOST)
        } else if self.syncs_since_unhindered >= PROBE_AFTER {
            LEAST
        } else {
            self.steered
        };
        wanted.min(LEAST + self.recent_bytes(now))
    }

    /// Each transfer's bytes fade over [`RECENT`].
    fn recent_bytes(&self, now: Duration) -> u64 {
        let (at, bytes) = self.recent;
        let left = RECENT.saturating_sub(now.saturating_sub(at));
        bytes * left.as_micros() as u64 / RECENT.as_micros() as u64
    }

    pub(super) fn note_transfer(&mut self, now: Duration, bytes: u64) {
        self.recent = (now, self.recent_bytes(now) + bytes);
    }

    fn is_steered(&self, now: Duration) -> bool {
        self.synced_at.is_some_and(|at| now < at + STEERED_FOR)
    }

    /// The bytes that the device transfers in this time; `None` before its first MiB.
    pub(super) fn transferred_in(&self, time: Duration) -> Option<u64> {
        let bytes = time.as_nanos() * u128::from(MIB) / self.time_per_mib?.as_nanos().max(1);
        Some(u64::try_from(bytes).unwrap_or(u64::MAX))
    }

    pub(super) fn note_time_per_mib(&mut self, time: Duration) {
        self.time_per_mib = Some(self.time_per_mib.map_or(time, |average| (average * 7 + time) / 8));
    }

    pub(super) fn note_demand(&mut self) {
        self.has_demand = true;
    }

    /// Records a sync that has ended at `now`, and met `bulk_bytes` in flight.
    pub(super) fn note_sync(&mut self, now: Duration, duration: Duration, bulk_bytes: u64) {
        let (was_steered, has_demand) = (self.is_steered(now.saturating_sub(duration)), self.has_demand);
        (self.synced_at, self.has_demand) = (Some(now), false);
        if bulk_bytes <= LEAST {
            if self.unhindered.len() == BASELINE_SYNCS {
                self.unhindered.pop_front();
            }
            self.unhindered.push_back(duration);
            self.syncs_since_unhindered = 0;
        } else {
            self.syncs_since_unhindered += 1;
        }
        if !was_steered {
            // This sync has met the idle window, so it shows nothing about the steered one.
            self.steered = self.steered.max(self.transferred_in(TOLERANCE).unwrap_or(0));
        } else if bulk_bytes > LEAST && duration > self.baseline() + TOLERANCE {
            self.steered -= self.steered / 4;
        } else if has_demand && self.steered <= LEAST + self.recent_bytes(now) {
            self.steered += self.steered / GROWTH_SHARE;
        }
        self.steered = self.steered.clamp(LEAST, MOST);
    }

    fn baseline(&self) -> Duration {
        let mut durations = Vec::from_iter(self.unhindered.iter().copied());
        durations.sort_unstable();
        durations.get(durations.len().saturating_sub(1) * 19 / 20).copied().unwrap_or_default()
    }
}

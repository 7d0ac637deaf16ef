//! Whether an error still recurs. Pure.

use std::time::Duration;

/// Errors that end sooner are a single event.
const MIN_SPAN: Duration = Duration::from_secs(5);
/// An error after a longer gap begins a new series. Some lines are logged once a minute.
const MAX_GAP: Duration = Duration::from_secs(70);
/// A series has ended after twice its longest gap, within these bounds. So a repair shows within a minute.
const MIN_SILENCE: Duration = Duration::from_secs(15);
const MAX_SILENCE: Duration = Duration::from_secs(50);

/// The latest series of one kind of error. Times are monotonic.
#[derive(Default)]
pub(super) struct Recurrence {
    pub(super) count: u64,
    pub(super) first: Duration,
    pub(super) last: Duration,
    longest_gap: Duration,
}

impl Recurrence {
    pub(super) fn add(&mut self, count: u64, now: Duration) {
        let gap = now.saturating_sub(self.last);
        if self.count == 0 || gap > MAX_GAP {
            *self = Recurrence { first: now, ..Recurrence::default() };
        } else {
            self.longest_gap = self.longest_gap.max(gap);
        }
        (self.count, self.last) = (self.count + count, now);
    }

    pub(super) fn continues(&self, now: Duration) -> bool {
        let silence = (2 * self.longest_gap).clamp(MIN_SILENCE, MAX_SILENCE);
        self.last >= self.first + MIN_SPAN && now < self.last + silence
    }
}

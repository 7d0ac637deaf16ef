//! What somebody used of late, as Kafka measures it. Time comes in, in milliseconds.

use std::collections::VecDeque;

/// How long is remembered: `quota.window.num` windows of `quota.window.size.seconds`, the last of which is not over.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) struct Windows {
    pub count: u64,
    pub size_ms: u64,
}

impl Windows {
    pub(crate) fn new(count: usize, seconds: usize) -> Windows {
        Windows { count: count.max(1) as u64, size_ms: (seconds.max(1) as u64).saturating_mul(1000) }
    }

    /// The time for which a quota may be used at once: all windows but the one that has just begun.
    pub(crate) fn whole_seconds(self) -> f64 {
        (self.count - 1) as f64 * self.size_ms as f64 / 1000.0
    }

    fn all_ms(self) -> u64 {
        self.count.saturating_mul(self.size_ms)
    }
}

/// Something that forgets.
pub(crate) trait Meter: Default {
    /// Whether a new one would say the same.
    fn is_idle(&mut self, now_ms: u64, windows: Windows, limit: f64) -> bool;
}

#[derive(Clone, Debug)]
struct Window {
    start_ms: u64,
    last_ms: u64,
    sum: f64,
}

/// A rate over the last windows. A window begins with the first use after the end of the one before.
#[derive(Clone, Debug, Default)]
pub(crate) struct Rate {
    windows: VecDeque<Window>,
}

impl Rate {
    /// Notes a use; one below zero takes it back.
    pub(crate) fn add(&mut self, used: f64, now_ms: u64, windows: Windows) {
        self.forget(now_ms, windows);
        match self.windows.back_mut().filter(|window| now_ms.saturating_sub(window.start_ms) < windows.size_ms) {
            Some(window) => {
                window.sum += used;
                window.last_ms = now_ms;
            }
            None => self.windows.push_back(Window { start_ms: now_ms, last_ms: now_ms, sum: used }),
        }
    }

    /// Uses a second, and the milliseconds that they were measured over. While there are fewer windows than there may be,
    /// those that lack count as unused.
    pub(crate) fn measure(&mut self, now_ms: u64, windows: Windows) -> (f64, f64) {
        self.forget(now_ms, windows);
        let sum: f64 = self.windows.iter().map(|window| window.sum).sum();
        let since = self.windows.front().map_or(0, |oldest| now_ms.saturating_sub(oldest.start_ms));
        let lacking = (windows.count - 1).saturating_sub(since / windows.size_ms);
        let span_ms = since.saturating_add(lacking.saturating_mul(windows.size_ms)).max(1) as f64;
        (sum * 1000.0 / span_ms, span_ms)
    }

    /// How long nothing may be used until the rate is at the limit again; 0 if it is not above.
    pub(crate) fn excess_ms(&mut self, limit: f64, now_ms: u64, windows: Windows) -> u64 {
        let (rate, span_ms) = self.measure(now_ms, windows);
        if rate > limit { ((rate - limit) / limit * span_ms).round() as u64 } else { 0 }
    }

    /// Notes a use that keeps to the limit. Another one is not noted, and may come after so many milliseconds; but a client that
    /// used nothing of late may go beyond: a batch that is larger than the quota could never be had else.
    pub(crate) fn add_within(&mut self, used: f64, limit: f64, now_ms: u64, windows: Windows) -> u64 {
        let (before, span_ms) = self.measure(now_ms, windows);
        let rate = before + used * 1000.0 / span_ms;
        if before > 0.0 && rate > limit {
            return ((rate - limit) / limit * span_ms).round().max(1.0) as u64;
        }
        self.add(used, now_ms, windows);
        0
    }

    /// A window that overlaps the time remembered counts whole.
    fn forget(&mut self, now_ms: u64, windows: Windows) {
        while self.windows.front().is_some_and(|oldest| now_ms.saturating_sub(oldest.last_ms) >= windows.all_ms()) {
            self.windows.pop_front();
        }
    }
}

impl Meter for Rate {
    fn is_idle(&mut self, now_ms: u64, windows: Windows, _: f64) -> bool {
        self.forget(now_ms, windows);
        self.windows.is_empty()
    }
}

/// A bucket that fills at the rate of the limit, up to what all windows together allow (KIP-599).
#[derive(Clone, Debug, Default)]
pub(crate) struct Bucket {
    /// What is missing to a full one.
    missing: f64,
    at_ms: u64,
}

impl Bucket {
    /// Takes so much out, even if it is not there; later uses wait for it.
    pub(crate) fn take(&mut self, wanted: f64, limit: f64, now_ms: u64) {
        self.fill(limit, now_ms);
        self.missing += wanted;
    }

    /// How long until there is something in it again; 0 if there is.
    pub(crate) fn excess_ms(&mut self, limit: f64, now_ms: u64, windows: Windows) -> u64 {
        self.fill(limit, now_ms);
        let owed = self.missing - limit * windows.all_ms() as f64 / 1000.0;
        if owed > 0.0 { (owed / limit * 1000.0).round().max(1.0) as u64 } else { 0 }
    }

    fn fill(&mut self, limit: f64, now_ms: u64) {
        let since = now_ms.saturating_sub(self.at_ms) as f64 / 1000.0;
        self.at_ms = self.at_ms.max(now_ms);
        self.missing = (self.missing - limit * since).max(0.0);
    }
}

impl Meter for Bucket {
    fn is_idle(&mut self, now_ms: u64, _: Windows, limit: f64) -> bool {
        self.fill(limit, now_ms);
        self.missing == 0.0
    }
}

#[cfg(test)]
mod tests;

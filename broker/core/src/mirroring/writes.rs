//! The writes to one partition of the source: those that this leader forwards, and when a client last wrote there directly.
//!
//! A direct write is an offset below the source's high watermark that no forwarded batch got. Timestamps would not do: a
//! producer may set any. A forwarded batch whose response is lost counts as direct.

use std::collections::BTreeMap;
use std::ops::Range;
use std::time::Duration;

/// For how long a partition has had no direct write.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct Quiet {
    /// `i64::MAX` if it never had one.
    pub for_ms: i64,
    /// Whether that time began with a write that this leader has seen. Otherwise the last write may be older.
    pub has_direct_write: bool,
}

/// Batches on their way to the source, with the source's high watermark when they set out. They get no offset below it.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct InFlight(i64);

/// What the leaders on one broker have seen of a partition.
#[derive(Debug, Default)]
pub struct Writes {
    leader_epoch: i32,
    /// Whether the source has responded in that leader epoch.
    is_watching: bool,
    high_watermark: i64,
    /// When the source reported it, in milliseconds since 1970.
    observed_ms: i64,
    /// The writes below this offset are known to be direct or forwarded.
    classified: i64,
    /// The forwarded offsets from there on: the end of each range by its start.
    forwarded: BTreeMap<i64, i64>,
    in_flight: Vec<InFlight>,
    /// When the quiet time began, and [`Quiet::has_direct_write`].
    since: Option<(i64, bool)>,
    /// A promotion delays forwarding until then, on the monotonic clock.
    pub delayed_until: Duration,
}

impl Writes {
    /// Records that this broker leads in `epoch`.
    pub fn lead(&mut self, epoch: i32) {
        if epoch > self.leader_epoch {
            (self.leader_epoch, self.is_watching) = (epoch, false);
        }
    }

    /// Records the source's high watermark.
    pub(super) fn observe(&mut self, high_watermark: i64, at_ms: i64) {
        if !self.is_watching {
            // The log may have been rewound.
            self.classified = self.classified.min(high_watermark);
        }
        (self.high_watermark, self.observed_ms) = (high_watermark, at_ms);
        self.classify();
        self.is_watching = true;
    }

    /// Records that batches are sent to the source. [`Writes::end`] must follow.
    pub fn begin(&mut self) -> InFlight {
        self.in_flight.push(InFlight(self.high_watermark));
        InFlight(self.high_watermark)
    }

    /// Records the offsets that the source has given to those batches.
    pub fn end(&mut self, ended: InFlight, offsets: impl IntoIterator<Item = Range<i64>>) {
        self.forwarded.extend(offsets.into_iter().map(|range| (range.start, range.end)));
        if let Some(index) = self.in_flight.iter().position(|it| *it == ended) {
            self.in_flight.swap_remove(index);
        }
        self.classify();
    }

    /// Whether batches are in flight.
    #[must_use]
    pub fn is_forwarding(&self) -> bool {
        !self.in_flight.is_empty()
    }

    fn classify(&mut self) {
        let limit = self.in_flight.iter().map(|it| it.0).fold(self.high_watermark, i64::min);
        while self.classified < limit {
            match self.forwarded.first_entry() {
                Some(range) if *range.key() <= self.classified => self.classified = self.classified.max(range.remove()),
                next => {
                    self.classified = next.map_or(limit, |range| limit.min(*range.key()));
                    self.since = Some((self.observed_ms, self.is_watching));
                }
            }
        }
    }

    /// The quiet time until the source's last response.
    pub(super) fn quiet(&self, responded_ms: i64) -> Option<Quiet> {
        let never = Quiet { for_ms: i64::MAX, has_direct_write: false };
        let since = |(at_ms, has_direct_write): (i64, bool)| Quiet {
            for_ms: responded_ms.saturating_sub(at_ms).max(0),
            has_direct_write,
        };
        self.is_watching.then(|| self.since.map_or(never, since))
    }
}

#[cfg(test)]
mod tests;

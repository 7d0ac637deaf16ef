//! When a client last wrote to a partition directly at the source. Times are milliseconds since 1970.
//!
//! The evidence is the growth of the source's high watermark. Timestamps would not do: a producer may set any.

/// For how long a partition has had no direct write.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct Quiet {
    /// `i64::MAX` if it never had a record.
    pub for_ms: i64,
    /// Whether that time began with a write that this leader has seen. Otherwise the last write may be older.
    pub has_direct_write: bool,
}

/// What the leaders on one broker have seen of a partition.
#[derive(Debug, Default)]
pub struct Writes {
    leader_epoch: i32,
    /// Whether the source has responded in that leader epoch.
    is_watching: bool,
    high_watermark: i64,
    /// When the quiet time began, and [`Quiet::has_direct_write`].
    since: Option<(i64, bool)>,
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
        if high_watermark > self.high_watermark {
            self.since = Some((at_ms, self.is_watching));
        }
        (self.high_watermark, self.is_watching) = (high_watermark, true);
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

//! `retention.ms` and `retention.bytes` of a tiered partition, by the rules of a local log.

use std::convert::Infallible;

use super::{Bounds, Facts, Hold, Reason, near_ms, plan, reason};
use crate::config::LogConfig;
use crate::log::{Dropped, Outlook, Retained};

/// Records that expire together: an object, or a local segment.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub struct Span {
    /// The offset after its last record.
    pub end_offset: i64,
    /// The bytes of its batches.
    pub bytes: u64,
    /// Its largest timestamp, or the time of its last write if no record has one.
    pub newest_ms: i64,
    /// When its last record [arrived](crate::Arrival).
    pub written_ms: i64,
}

impl Span {
    /// The time from which `retention.ms` counts.
    fn start_ms(&self, config: &LogConfig) -> i64 {
        if config.retention_from_arrival { self.newest_ms.max(self.written_ms) } else { self.newest_ms }
    }
}

/// The records of a partition in both tiers, each counted once.
#[derive(Debug, Clone, Default, PartialEq, Eq)]
pub struct History {
    /// The log start offset.
    pub log_start: i64,
    /// What may expire, oldest first. Each ends above the log start offset.
    pub spans: Vec<Span>,
    /// The bytes after the last span. They count towards the size, but may not expire yet.
    pub later_bytes: u64,
}

impl History {
    /// What is due or nearly due, and what may be deleted now within `hold`.
    pub fn expiry(&self, config: &LogConfig, now_ms: i64, hold: &Hold) -> (Outlook, Retained) {
        let spans = &self.spans;
        // The later bytes stand in as segments above the high watermark.
        let later = self.later_bytes.div_ceil(u32::MAX.into()).max(1) as usize;
        let facts = |i: usize| match spans.get(i) {
            Some(span) => Facts { end: span.end_offset, size: capped(span.bytes) },
            None => {
                let counted = (i - spans.len()) as u64 * u64::from(u32::MAX);
                Facts { end: i64::MAX, size: capped(self.later_bytes - counted) }
            }
        };
        let bounds = Bounds { log_start: self.log_start, high_watermark: i64::MAX - 1, now_ms };
        let time_ms = |i: usize| Ok::<_, Infallible>(spans[i].start_ms(config));
        let Ok(plan) = plan(spans.len() + later, facts, time_ms, |i| Ok(spans[i].written_ms), config, bounds, hold);

        let ages = spans.first().filter(|_| config.delete && config.retention_ms >= 0);
        let after_ms = |ms: i64| ages.map(|first| first.start_ms(config).saturating_add(ms));
        let outlook = Outlook {
            is_due: plan.due > 0,
            near_until: spans[..plan.near].last().map_or(self.log_start, |span| span.end_offset),
            goes_at_ms: after_ms(config.retention_ms).filter(|_| plan.near > 0),
            look_at_ms: after_ms(near_ms(config.retention_ms)).unwrap_or(i64::MAX),
        };
        let mut after = spans.iter().map(|span| span.bytes).sum::<u64>() + self.later_bytes;
        let mut start = self.log_start;
        let dropped = spans[..plan.drop].iter().map(|span| {
            after -= span.bytes;
            Dropped {
                base_offset: std::mem::replace(&mut start, span.end_offset),
                end_offset: span.end_offset,
                bytes: capped(span.bytes),
                reason: reason(config, after, now_ms.saturating_sub(span.start_ms(config))).unwrap_or(Reason::LogStart),
            }
        });
        (outlook, Retained { dropped: dropped.collect(), held_bytes: plan.held_bytes })
    }
}

/// No segment is larger.
fn capped(bytes: u64) -> u32 {
    u32::try_from(bytes).unwrap_or(u32::MAX)
}

//! Retention: deletes the oldest segments of a log when its retention settings no longer keep them.

use std::sync::Arc;

use super::Log;
use crate::config::LogConfig;
use crate::disk::unless_full;
use crate::error::StorageError;
use crate::retention::{Bounds, Facts, Hold, Plan, Reason, near_ms, plan, reason};
use crate::segment::Segment;

/// Timestamps less than this far in the future count as normal clock skew, and cause no warning.
const FUTURE_MIN_MS: i64 = 60_000;

/// A segment that retention dropped.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub struct Dropped {
    /// The segment's base offset.
    pub base_offset: i64,
    /// The offset after the segment's last record.
    pub end_offset: i64,
    /// The size of the segment's batches, in bytes.
    pub bytes: u32,
    /// Why the segment was deleted.
    pub reason: Reason,
}

/// What a round of retention did to one log.
#[derive(Debug, Clone, Default, PartialEq, Eq)]
pub struct Retained {
    /// The deleted segments, oldest first.
    pub dropped: Vec<Dropped>,
    /// The bytes that are past the retention limits but are kept for readers that have not reached them: see [`Hold`].
    pub held_bytes: u64,
}

/// How close the records of a log are to deletion by retention.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub struct Outlook {
    /// Whether retention has segments to delete, unless a [`Hold`] keeps them for lagging readers.
    pub is_due: bool,
    /// The records below this offset have reached at least 80 % of the size or time limit of retention. It is the log start
    /// offset if there are no such records.
    pub near_until: i64,
    /// When the first records near deletion will exceed `retention.ms`, in ms since the Unix epoch; `None` if there are no such
    /// records, or only the size limit applies.
    pub goes_at_ms: Option<i64>,
    /// If no records are near deletion yet, the earliest time at which some will be, unless the log changes; `i64::MAX` for
    /// never.
    pub look_at_ms: i64,
}

impl Log {
    /// Predicts what retention will delete next. Reads the disk at most once for each segment, and not at all if no segment can
    /// be due. Allocates nothing.
    pub fn retention_outlook(&self, now_ms: i64) -> Result<Outlook, StorageError> {
        if let Some(tiering) = self.tiering() {
            return self.local_outlook(tiering, now_ms);
        }
        let (config, segments) = (self.config.load(), self.segments.load());
        let plan = self.plan(&segments, &config, now_ms, &Hold::NONE)?;
        self.warn_of_future(plan, now_ms)?;
        let near_until = match plan.near.checked_sub(1) {
            Some(last) if plan.near > plan.start => segments[last].end().offset,
            _ => self.log_start_offset(),
        };
        let (mut goes_at_ms, mut look_at_ms) = (None, i64::MAX);
        // Only an empty active segment means an empty log. A first segment that compaction has emptied still counts, because
        // later segments are deleted only after it.
        let is_empty = match &segments[plan.start..] {
            [] => true,
            [active] => active.end().size == 0,
            _ => false,
        };
        if config.delete && config.retention_ms >= 0 && !is_empty {
            let start_ms = segments[plan.start].retention_start_ms(&config, i64::MIN)?;
            goes_at_ms = (plan.near > plan.start).then(|| start_ms.saturating_add(config.retention_ms));
            look_at_ms = start_ms.saturating_add(near_ms(config.retention_ms));
        }
        Ok(Outlook { is_due: plan.due > 0 || self.has_pending_removal(), near_until, goes_at_ms, look_at_ms })
    }

    /// Deletes the segments that exceed `retention.ms` or `retention.bytes`, unless `hold` keeps them for lagging readers, and
    /// those below the log start offset. Advances the log start offset past them. [`crate::LogDir::purge`] deletes their
    /// remaining files later.
    ///
    /// If no segment is due, this only checks in-memory state. Otherwise it waits for a flush in progress, and blocks appends
    /// only while the segment list is changed. A running compaction continues with the remaining segments: if it aborted each
    /// time, it would never finish a large log.
    ///
    /// For a tiered log, see [`Log::set_tiering`].
    pub fn retain(&self, now_ms: i64, hold: Hold) -> Result<Retained, StorageError> {
        self.retain_below(i64::MAX, now_ms, hold)
    }

    /// The offset up to which the local segments have expired under `config` and are not kept by `hold`; the local start offset if
    /// none has. Changes nothing. For a tiered log, it says that the records have expired in both tiers.
    pub fn expired_end(&self, config: &LogConfig, now_ms: i64, hold: Hold) -> Result<i64, StorageError> {
        self.with_segments(|segments| {
            let plan = self.plan_with(segments, config, now_ms, &hold)?;
            let last = segments[plan.start..plan.drop].last();
            Ok(last.map_or(self.local_start_offset(), |segment| segment.end().offset))
        })
    }

    /// [`Log::retain`], except that the size and time limits spare the segments that end above `limit`.
    pub fn retain_below(&self, limit: i64, now_ms: i64, hold: Hold) -> Result<Retained, StorageError> {
        if let Some(tiering) = self.tiering() {
            return self.retain_local(tiering, now_ms);
        }
        let plan_below = |segments: &[Arc<Segment>], config: &LogConfig| {
            let plan = self.plan(segments, config, now_ms, &hold)?;
            let below = segments[..plan.drop].partition_point(|segment| segment.end().offset <= limit);
            Ok::<_, StorageError>(Plan { drop: below.max(plan.start), ..plan })
        };
        let ahead = plan_below(&self.segments.load(), &self.config.load())?;
        self.warn_of_future(ahead, now_ms)?;
        if ahead.drop == 0 {
            self.retry_removal()?;
            return Ok(Retained { dropped: Vec::new(), held_bytes: ahead.held_bytes });
        }
        // Take the flush lock, because flushes and truncations also access the segment files by name.
        let flushing = self.flush_lock.lock();
        let mut writer = self.writer.lock();
        self.check_writable()?;
        let config = self.config.load();
        let segments = self.segments.load_full();
        let plan = plan_below(&segments, &config)?;
        let mut dropped = self.describe(&segments[..plan.drop], &segments, plan, &config, now_ms)?;
        if plan.drop == segments.len() && !unless_full(self.roll(&mut writer, &config))? {
            // The disk is too full to roll, so keep the active segment for now. Deleting the other segments frees space.
            dropped.pop();
        }
        let _flushing = self.remove_front(writer, flushing, plan.drop)?;
        Ok(Retained { dropped, held_bytes: plan.held_bytes })
    }

    fn plan(
        &self,
        segments: &[Arc<Segment>],
        config: &LogConfig,
        now_ms: i64,
        hold: &Hold,
    ) -> Result<Plan, StorageError> {
        // Disable size and time retention while records are only in tiered storage: deleting a local segment would move the log
        // start offset past all of them.
        let keep_all = self.has_remote_part().then(|| LogConfig { delete: false, ..config.clone() });
        self.plan_with(segments, keep_all.as_ref().unwrap_or(config), now_ms, hold)
    }

    fn plan_with(
        &self,
        segments: &[Arc<Segment>],
        config: &LogConfig,
        now_ms: i64,
        hold: &Hold,
    ) -> Result<Plan, StorageError> {
        let bounds = Bounds { log_start: self.local_start_offset(), high_watermark: self.high_watermark(), now_ms };
        let facts = |i: usize| {
            let end = segments[i].end();
            Facts { end: end.offset, size: end.size }
        };
        // Retention deletes only segments that are older than this time, so only their largest timestamps must be verified.
        let horizon_ms = now_ms.saturating_sub(config.retention_ms);
        let time_ms = |i: usize| segments[i].retention_start_ms(config, horizon_ms);
        plan(segments.len(), facts, time_ms, |i| segments[i].arrival_ms(), config, bounds, hold)
    }

    pub(super) fn describe(
        &self,
        dropped: &[Arc<Segment>],
        all: &[Arc<Segment>],
        plan: Plan,
        config: &LogConfig,
        now_ms: i64,
    ) -> Result<Vec<Dropped>, StorageError> {
        let mut after: u64 = all.iter().map(|s| u64::from(s.end().size)).sum();
        let describe = |(i, segment): (usize, &Arc<Segment>)| {
            let end = segment.end();
            after -= u64::from(end.size);
            let reason = if i < plan.start {
                Reason::LogStart
            } else {
                let age_ms = now_ms.saturating_sub(segment.newest_ms()?);
                reason(config, after, age_ms).unwrap_or(Reason::Time)
            };
            Ok(Dropped { base_offset: segment.base(), end_offset: end.offset, bytes: end.size, reason })
        };
        dropped.iter().enumerate().map(describe).collect()
    }

    /// Warns, once per segment, if timestamps far in the future delay its deletion by retention.
    fn warn_of_future(&self, plan: Plan, now_ms: i64) -> Result<(), StorageError> {
        let segments = self.segments.load();
        let Some(segment) = plan.future.and_then(|at| segments.get(at)) else { return Ok(()) };
        let newest_ms = segment.newest_ms()?;
        if newest_ms.saturating_sub(now_ms) >= FUTURE_MIN_MS && segment.tell_future_once() {
            tracing::warn!(
                topic = %self.topic, partition = self.partition, base_offset = segment.base(), newest_ms, now_ms,
                "a segment has timestamps in the future, which delays time-based retention of it and all later \
                 segments; limit producers' timestamps with message.timestamp.after.max.ms"
            );
        }
        let start_ms = segment.retention_start_ms(&self.config.load(), i64::MIN)?;
        if start_ms.saturating_sub(now_ms) >= FUTURE_MIN_MS && segment.tell_future_once() {
            tracing::warn!(
                topic = %self.topic, partition = self.partition, path = %segment.path("log").display(),
                arrival_ms = start_ms, now_ms,
                "a segment arrived in the future, which delays time-based retention of it and all later segments; correct \
                 this broker's clock, or else the modification time of the file"
            );
        }
        Ok(())
    }
}

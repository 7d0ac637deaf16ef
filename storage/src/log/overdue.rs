//! Rolls an active segment that has outlived `max.compaction.lag.ms`, because compaction never touches the active segment.

use super::Log;
use crate::error::StorageError;

/// The minimum time that a segment stays active, unless `max.compaction.lag.ms` is shorter. Without it, a stream of records with
/// old timestamps would cause a roll, and a rewrite of the whole log, in every round of the cleaner.
const MIN_ACTIVE_MS: i64 = 3_600_000;

impl Log {
    /// `max.compaction.lag.ms`, if it is set and the log is compacted.
    fn max_lag_ms(&self) -> Option<i64> {
        let config = self.config.load();
        Some(config.max_compaction_lag_ms).filter(|ms| config.compact && (1..i64::MAX).contains(ms))
    }

    /// Queues the log for [`crate::LogDir::roll_overdue_segments`], if it is compacted and sets `max.compaction.lag.ms`.
    pub(crate) fn queue_for_roll(&self) {
        if self.max_lag_ms().is_some()
            && let Some(shared) = self.shared.upgrade()
        {
            shared.queue_for_roll(self);
        }
    }

    /// Rolls the active segment if it has exceeded `max.compaction.lag.ms`. Returns whether it must be checked again later.
    pub(crate) fn roll_if_overdue(&self, now_ms: i64) -> Result<bool, StorageError> {
        let Some(lag_ms) = self.max_lag_ms().filter(|_| self.check_here().is_ok()) else { return Ok(false) };
        // If the lock is busy, check again later: an append may be about to add the segment's first record.
        let Some(mut writer) = self.writer.try_lock() else { return Ok(true) };
        if writer.end.size == 0 {
            return Ok(false);
        }
        self.check_writable()?;
        let active_ms = now_ms.saturating_sub(self.first_append_ms(&mut writer, now_ms)?);
        if active_ms <= lag_ms.min(MIN_ACTIVE_MS) || self.high_watermark() <= writer.active.base() {
            return Ok(true);
        }
        let first = writer.first_timestamp()?;
        // A timestamp in the future must not postpone the roll.
        let age_ms = if first >= 0 { now_ms.saturating_sub(first).max(active_ms) } else { active_ms };
        if age_ms <= lag_ms {
            return Ok(true);
        }
        self.roll(&mut writer, &self.config.load())?;
        drop(writer);
        self.seal_rolled().map(|()| false)
    }
}

//! Selects the logs whose active segment can outlive `max.compaction.lag.ms`, so that other idle logs cost nothing.
//!
//! A log with that setting is queued with the first append to a segment, and when it is loaded, truncated, moved or
//! reconfigured. It stays queued until its active segment is empty.

use super::LogDir;

impl LogDir {
    /// Rolls the active segments that are overdue for compaction. May block.
    pub fn roll_overdue_segments(&self, now_ms: i64) {
        // Take the queue before the checks, so that a concurrent change queues the log again.
        let keys = std::mem::take(&mut *self.shared.to_roll.lock());
        for key in keys {
            let Some(log) = self.shared.logs.lock().get(&key).cloned() else { continue };
            let is_pending = log.roll_if_overdue(now_ms).unwrap_or_else(|error| {
                // A full disk and an offline directory are reported where they are detected.
                tracing::debug!(topic = log.topic(), partition = log.partition(), %error, "cannot roll a segment to compact it");
                true
            });
            if is_pending {
                log.queue_for_roll();
            }
        }
    }
}

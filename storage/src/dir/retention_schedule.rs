//! Selects the logs that retention must check, so that an idle log costs nothing.
//!
//! A log is checked after an event that may bring records closer to deletion (its high watermark advanced, its policy
//! changed, it was truncated at either end or compacted), at the time when its oldest segment may be close to expiry, and in
//! every pass while it has data that is expired or close to expiry. The first pass checks all logs.

use std::cmp::Reverse;
use std::collections::BinaryHeap;
use std::sync::Arc;
use std::sync::atomic::Ordering;

use parking_lot::Mutex;

use super::shared::Shared;
use crate::error::StorageError;
use crate::log::{Log, Outlook};

type Key = (Arc<str>, i32);

/// The retention schedule of one directory.
#[derive(Default)]
pub(crate) struct RetentionSchedule {
    /// The logs that have changed since their last check. This lock is held only briefly.
    changed: Mutex<Vec<Key>>,
    plan: Mutex<Plan>,
}

#[derive(Default)]
struct Plan {
    begun: bool,
    /// When to check each log that has nothing close to expiry. Only the entry that matches `Log::retention_check_ms` counts.
    by_time: BinaryHeap<Reverse<(i64, Key)>>,
    /// The logs that the next pass checks in any case.
    next: Vec<Key>,
}

fn key_of(log: &Log) -> Key {
    (Arc::clone(log.topic_arc()), log.partition())
}

impl RetentionSchedule {
    /// Queues a changed log for a retention check. A log calls this at most once between two checks.
    pub(crate) fn add_changed(&self, log: &Log) {
        self.changed.lock().push(key_of(log));
    }
}

impl Shared {
    /// The logs with data that is expired or close to expiry, and those whose check failed.
    pub(super) fn retention_candidates(&self, now_ms: i64) -> Vec<(Arc<Log>, Result<Outlook, StorageError>)> {
        let mut plan = self.agenda.plan.lock();
        let mut found = Vec::new();
        for key in self.take_due(&mut plan, now_ms) {
            let Some(log) = self.logs.lock().get(&key).cloned() else { continue };
            log.due.begin_retention_check();
            if log.quarantine().is_some() || log.is_moved() {
                continue; // a quarantined or moved log must not be modified
            }
            let outlook = log.retention_outlook(now_ms);
            match &outlook {
                Ok(outlook) if !outlook.is_due && outlook.near_until <= log.log_start_offset() => {
                    plan.schedule(&log, key, outlook.look_at_ms);
                    continue;
                }
                _ => plan.next.push(key),
            }
            found.push((log, outlook));
        }
        found
    }

    fn take_due(&self, plan: &mut Plan, now_ms: i64) -> Vec<Key> {
        let mut keys = std::mem::take(&mut *self.agenda.changed.lock());
        if !std::mem::replace(&mut plan.begun, true) {
            return self.logs.lock().keys().cloned().collect();
        }
        keys.append(&mut plan.next);
        while plan.by_time.peek().is_some_and(|Reverse((at_ms, _))| *at_ms <= now_ms) {
            let Some(Reverse((at_ms, key))) = plan.by_time.pop() else { break };
            let log = self.logs.lock().get(&key).cloned();
            if log.is_some_and(|log| {
                log.retention_check_ms.compare_exchange(at_ms, i64::MAX, Ordering::AcqRel, Ordering::Relaxed).is_ok()
            }) {
                keys.push(key);
            }
        }
        keys.sort_unstable();
        keys.dedup();
        keys
    }
}

impl Plan {
    /// Schedules a check at `at_ms`, unless the log has an earlier one.
    fn schedule(&mut self, log: &Log, key: Key, at_ms: i64) {
        if log.retention_check_ms.fetch_min(at_ms, Ordering::AcqRel) > at_ms {
            self.by_time.push(Reverse((at_ms, key)));
        }
    }
}

//! Audits a log that has passed a gap, once it has caught up. The partition continues to copy meanwhile.
//!
//! The result is not stored. After a restart or another leader, a compacted log counts as unchecked until its next gap or a
//! promotion starts a recheck.

use std::sync::Arc;

use super::outcome::Next;
use super::{AUDIT_STATUS, Copier, Done, Entry};
use crate::mirror::led::{Key, Led, Task};
use crate::mirror::replica::is_unchecked;
use crate::spawn;

/// The recheck of one partition.
#[derive(Default)]
pub(super) struct Recheck {
    /// The source's log start offset and the local log end offset, when the log caught up after its last gap.
    due: Option<(i64, i64)>,
    /// The same offsets when it was last caught up.
    caught_up: Option<(i64, i64)>,
    is_running: bool,
}

impl Entry {
    /// The error of a partition that copies. Without the source's settings, only the recheck protects tombstones, so it
    /// delays a promotion.
    pub(super) fn recheck_status(&self) -> Option<Arc<str>> {
        (self.recheck.due.is_some() && self.led.watch.lock().retention_ms().is_none()).then(|| AUDIT_STATUS.into())
    }
}

impl Copier {
    /// Called when a log has caught up at `end`.
    pub(super) fn plan_recheck(&mut self, led: &Led, source_start: i64, end: i64) {
        let has_passed_gap = led.watch.lock().take_passed_gap();
        let Some(entry) = self.entries.get_mut(&led.key()).filter(|_| led.task == Task::Copy) else { return };
        entry.recheck.caught_up = Some((source_start, end));
        // The tracker outlasts a leadership, so a pause does not cancel a recheck.
        if led.partition.mirror().track(|tracker| tracker.needs_recheck)
            && (has_passed_gap || entry.recheck.due.is_none())
        {
            entry.recheck.due = Some((source_start, end));
            self.start_recheck(led.key());
        }
    }

    /// Starts the rechecks that had to wait, were interrupted, or were requested.
    pub(super) fn retry_rechecks(&mut self) {
        for Entry { led, recheck, .. } in self.entries.values_mut() {
            let is_requested =
                led.partition.mirror().track(|tracker| std::mem::take(&mut tracker.is_recheck_requested));
            if is_requested && is_unchecked(&led.partition) {
                recheck.due = recheck.due.or(recheck.caught_up);
            }
        }
        let due = self.entries.iter().filter(|(_, entry)| entry.recheck.due.is_some());
        for key in due.map(|(key, _)| *key).collect::<Vec<_>>() {
            self.start_recheck(key);
        }
    }

    fn start_recheck(&mut self, key: Key) {
        let (Some(auditor), Some(entry)) = (self.auditor(key), self.entries.get_mut(&key)) else { return };
        let Some((source_start, end)) = entry.recheck.due.filter(|_| !entry.recheck.is_running) else { return };
        entry.recheck.is_running = true;
        let rechecks = self.rechecks.clone();
        self.tasks.spawn(spawn::boxed(async move {
            let _permit = rechecks.acquire().await;
            let led = auditor.reader.led.clone();
            // Until its marker is copied, an aborted record would count as a value that the source lacks.
            let result = match spawn::blocking(move || led.partition.log().has_open_transaction_before(end)).await {
                Ok(false) => auditor.recheck(source_start, end).await.map(|()| end),
                _ => Err(Next::Continue),
            };
            Done::Recheck(auditor.reader.led, result)
        }));
    }

    /// Takes the offset below which the log is intact. After any error, the recheck stays due.
    pub(super) fn finish_recheck(&mut self, led: &Arc<Led>, result: Result<i64, Next>) {
        let Some(entry) = self.entries.get_mut(&led.key()).filter(|entry| Arc::ptr_eq(&entry.led, led)) else { return };
        entry.recheck.is_running = false;
        match result {
            Ok(checked) => {
                if entry.recheck.due.take_if(|(_, end)| *end == checked).is_some() {
                    led.partition.mirror().track(|tracker| {
                        tracker.needs_recheck = led.watch.lock().has_passed_gap();
                        tracker.gaps_known_in = tracker.gaps_known_in.max(Some(led.epoch));
                    });
                }
                if entry.failures == 0 && entry.pause.is_none() {
                    let status = entry.recheck_status();
                    led.partition.mirror().track(|tracker| tracker.set_error(status));
                }
            }
            Err(failure @ Next::Fail { .. }) => self.proceed(led, failure),
            Err(_) => {}
        }
    }
}

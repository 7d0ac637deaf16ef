//! Audits a log that may have passed a gap, once it has caught up. The partition continues to copy meanwhile.

use std::sync::Arc;

use super::outcome::Next;
use super::{Copier, Done, LOG_EVERY};
use crate::mirror::led::{Key, Led, Task};
use crate::spawn;

/// The recheck of one partition.
#[derive(Default)]
pub(super) struct Recheck {
    /// The source's log start offset and the local log end offset, when the log caught up after its last gap.
    due: Option<(i64, i64)>,
    is_running: bool,
}

impl Copier {
    /// Called when a log has caught up at `end`.
    pub(super) fn plan_recheck(&mut self, led: &Led, source_start: i64, end: i64) {
        let Some(entry) = self.entries.get_mut(&led.key()).filter(|_| led.task == Task::Copy) else { return };
        let needed = led.partition.mirror().track(|tracker| tracker.unchecked.caught_up(end));
        if needed > entry.recheck.due.map(|(_, planned)| planned) {
            entry.recheck.due = Some((source_start, end));
            self.start_recheck(led.key());
        }
    }

    /// Starts the rechecks that had to wait or were interrupted.
    pub(super) fn retry_rechecks(&mut self) {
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
            let result = auditor.recheck(source_start, end).await.map(|()| end);
            Done::Recheck(auditor.reader.led, result)
        }));
    }

    /// Takes the offset below which the log is intact. After any error, the recheck stays due.
    pub(super) fn finish_recheck(&mut self, led: &Arc<Led>, result: Result<i64, Next>) {
        let Some(entry) = self.entries.get_mut(&led.key()).filter(|entry| Arc::ptr_eq(&entry.led, led)) else { return };
        entry.recheck.is_running = false;
        match result {
            Ok(checked) => {
                entry.recheck.due.take_if(|(_, end)| *end == checked);
                led.partition.mirror().track(|tracker| tracker.unchecked.rechecked(checked));
                self.start_recheck(led.key());
            }
            Err(Next::Retry(reason)) if self.logged_at.is_none_or(|at| self.now() >= at + LOG_EVERY) => {
                self.logged_at = Some(self.now());
                let (mirror, topic, partition) = (&self.name, led.partition.topic(), led.partition.index());
                tracing::warn!(%mirror, %topic, partition, reason, "cannot compare a mirror partition with its source; retrying");
            }
            Err(failure @ Next::Fail { .. }) => self.proceed(led, failure),
            Err(_) => {}
        }
    }
}

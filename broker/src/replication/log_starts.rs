//! Makes the log start offsets of a fetcher's partitions durable, concurrently with its rounds.
//!
//! A follower reports only a durable log start offset, because the leader acknowledges DeleteRecords on that report. The follower
//! cannot distinguish DeleteRecords from retention, so it does not sync single partitions: it writes the checkpoint of the log
//! directory early, which serves all partitions and takes none of their locks. Only a full disk needs a sync for each partition.

use std::sync::Arc;
use std::time::Duration;

use foldhash::{HashMap, HashSet};
use tokio::task::JoinSet;

use super::assigned::dir_of;
use super::round::Key;
use crate::partition::Partition;
use crate::spawn;

/// The pause after a checkpoint job is this multiple of its duration, because a checkpoint's cost grows with the number of logs.
const PAUSE_FACTOR: u32 = 10;
const MIN_PAUSE: Duration = Duration::from_millis(200);
const MAX_PAUSE: Duration = Duration::from_secs(2);
/// The maximum wait of a Fetch while a checkpoint job runs, so that the leader learns the new log start offsets soon.
const POLL: Duration = Duration::from_millis(10);

/// The partitions whose log start offset is not durable yet.
#[derive(Default)]
pub(super) struct LogStarts {
    waiting: HashMap<Key, Arc<Partition>>,
    /// The running checkpoint job, if any. It returns the keys of its partitions.
    job: JoinSet<Vec<Key>>,
    started_at: Duration,
    paused_until: Duration,
}

impl LogStarts {
    /// Includes a partition in the next checkpoint job.
    pub(super) fn request_sync(&mut self, key: Key, partition: Arc<Partition>) {
        self.waiting.insert(key, partition);
    }

    /// Drops a partition that is no longer followed.
    pub(super) fn forget(&mut self, key: &Key) {
        self.waiting.remove(key);
    }

    /// The partitions of a finished checkpoint job. The caller checks them, and requests another sync for those that have failed.
    pub(super) fn take_ended(&mut self, now: Duration) -> Vec<Key> {
        if self.job.is_empty() {
            return Vec::new();
        }
        let Some(ended) = self.job.try_join_next() else { return Vec::new() };
        self.paused_until = now + (now.saturating_sub(self.started_at) * PAUSE_FACTOR).clamp(MIN_PAUSE, MAX_PAUSE);
        ended.unwrap_or_default()
    }

    pub(super) fn start_if_due(&mut self, now: Duration) {
        if self.waiting.is_empty() || !self.job.is_empty() || now < self.paused_until {
            return;
        }
        let (keys, partitions): (Vec<_>, Vec<_>) = std::mem::take(&mut self.waiting).into_iter().unzip();
        self.started_at = now;
        self.job.spawn(spawn::job(async move {
            // Ignore the error, because the panic hook logs any panic.
            let _ = spawn::blocking(move || sync(&partitions)).await;
            keys
        }));
    }

    /// The time until a job may have ended, or the next one is due.
    pub(super) fn next_check(&self, now: Duration) -> Option<Duration> {
        let is_idle = self.job.is_empty() && self.waiting.is_empty();
        (!is_idle).then(|| self.paused_until.saturating_sub(now).max(POLL))
    }
}

fn sync(partitions: &[Arc<Partition>]) {
    let starts: Vec<i64> = partitions.iter().map(|partition| partition.log().log_start_offset()).collect();
    let mut checkpointed = HashSet::default();
    for (partition, start) in partitions.iter().zip(starts) {
        let (log, handle) = (partition.log(), partition.dir_handle());
        let is_due = || log.durable_log_start() < start && !handle.dir().is_closing();
        if is_due()
            && checkpointed.insert(dir_of(partition))
            && let Err(error) = handle.dir().checkpoint()
        {
            tracing::debug!(dir = %handle.dir().path().display(), %error, "cannot checkpoint the log start offsets");
        }
        // If a full disk had no space for the checkpoint, sync this log alone. The log directory itself logs a full or failed
        // disk.
        if is_due()
            && let Err(error) = log.sync_log_start()
        {
            tracing::debug!(topic = %partition.topic(), partition = partition.index(), %error, "cannot sync the log start offset");
        }
    }
}

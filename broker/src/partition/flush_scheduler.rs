//! Selects the next job for the sync threads of a log directory from the waiting logs. No I/O.

use std::collections::VecDeque;

use jackdaw_broker_core::limits::SYNC_THREADS;

/// The most logs that one thread flushes before it reports their results.
const FLUSH_LOGS_MAX: usize = 64;

/// The kind of job that a sync thread runs.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(super) enum SyncJob {
    /// Syncs all waiting logs through the journal. Only one such job runs at a time, so logs that are queued meanwhile share the
    /// next sync.
    Journal,
    /// Syncs the files of each log that could not be synced through the journal. These logs are divided among the free threads.
    Flush,
}

/// The logs that wait for a sync, and the number of jobs in flight.
pub(super) struct FlushScheduler<T> {
    asked: Vec<T>,
    left: VecDeque<T>,
    /// The number of jobs in flight, indexed by [`SyncJob`].
    under_way: [usize; 2],
}

impl<T> Default for FlushScheduler<T> {
    fn default() -> FlushScheduler<T> {
        FlushScheduler { asked: Vec::new(), left: VecDeque::new(), under_way: [0; 2] }
    }
}

impl<T> FlushScheduler<T> {
    pub(super) fn ask(&mut self, log: T) {
        self.asked.push(log);
    }

    /// The kinds of job that can start. The journal comes first, because requests wait for it.
    fn possible(&self) -> impl Iterator<Item = SyncJob> {
        let count = |turn: SyncJob| self.under_way[turn as usize];
        let turns = [
            (SyncJob::Journal, !self.asked.is_empty() && count(SyncJob::Journal) == 0),
            (SyncJob::Flush, !self.left.is_empty() && count(SyncJob::Flush) < SYNC_THREADS),
        ];
        turns.into_iter().filter_map(|(turn, may)| may.then_some(turn))
    }

    /// How many kinds of job can start.
    pub(super) fn ready(&self) -> usize {
        self.possible().count()
    }

    /// The number of jobs in flight.
    pub(super) fn under_way(&self) -> usize {
        self.under_way.iter().sum()
    }

    /// Starts the next job, and returns its kind and its logs.
    pub(super) fn take(&mut self) -> Option<(SyncJob, Vec<T>)> {
        let turn = self.possible().next()?;
        let logs = match turn {
            SyncJob::Journal => std::mem::take(&mut self.asked),
            SyncJob::Flush => {
                let share = self.left.len().div_ceil(SYNC_THREADS - self.under_way[turn as usize]);
                self.left.drain(..share.min(FLUSH_LOGS_MAX)).collect()
            }
        };
        self.under_way[turn as usize] += 1;
        Some((turn, logs))
    }

    /// Ends a job, and queues the logs in `left` for a flush.
    pub(super) fn end(&mut self, turn: SyncJob, left: impl IntoIterator<Item = T>) {
        self.under_way[turn as usize] -= 1;
        self.left.extend(left);
    }
}

#[cfg(test)]
mod tests;

//! Selects the next job for the sync threads of a log directory from the waiting logs. No I/O.

use std::collections::VecDeque;
use std::sync::Arc;

use jackdaw_broker_core::limits::SYNC_THREADS;
use jackdaw_storage::heavy_topics;

/// The most logs that one thread flushes before it reports their results.
const FLUSH_LOGS_MAX: usize = 64;
/// The most bulk jobs of one topic, so that another one finds a thread.
const TOPIC_THREADS: usize = SYNC_THREADS / 2;

/// The kind of job that a sync thread runs.
#[derive(Debug, Clone, PartialEq, Eq)]
pub(super) enum SyncJob {
    /// Syncs the waiting logs through the journal. Only one such job runs at a time, so logs that are queued meanwhile share the
    /// next sync.
    Journal,
    /// Syncs the files of logs that could not be synced through the journal. These logs are divided among the free threads.
    Flush,
    /// The same for the logs of heavy topics. These jobs have their own threads, so they delay no small flush.
    /// One thread can fill the device's window, so a job takes all waiting logs of its topic. The threads that this leaves free write
    /// back the next logs during its sync. A job takes several topics only if more are waiting than threads are free.
    Bulk(Vec<Arc<str>>),
}

/// A log that needs a flush, with its topic and the bytes to write.
pub(super) type Unflushed<T> = (T, Arc<str>, u64);

/// The logs that wait for one kind of flush, and the number of its jobs in flight.
struct Flushes<T> {
    logs: VecDeque<T>,
    running: usize,
}

impl<T> Flushes<T> {
    fn new() -> Flushes<T> {
        Flushes { logs: VecDeque::new(), running: 0 }
    }

    fn can_start(&self, threads: usize) -> bool {
        !self.logs.is_empty() && self.running < threads
    }

    fn start(&mut self, most_logs: usize) -> impl Iterator<Item = T> {
        self.running += 1;
        self.logs.drain(..most_logs.min(self.logs.len()))
    }
}

/// The logs that wait for a sync, and the number of jobs in flight.
pub(super) struct FlushScheduler<T> {
    asked: Vec<T>,
    is_journal_running: bool,
    small: Flushes<T>,
    /// The topics with bulk flushes, in the order of their turns.
    bulk: VecDeque<(Arc<str>, Flushes<T>)>,
    bulk_running: usize,
}

impl<T> Default for FlushScheduler<T> {
    fn default() -> FlushScheduler<T> {
        let (asked, bulk) = (Vec::new(), VecDeque::new());
        FlushScheduler { asked, is_journal_running: false, small: Flushes::new(), bulk, bulk_running: 0 }
    }
}

impl<T> FlushScheduler<T> {
    pub(super) fn ask(&mut self, log: T) {
        self.asked.push(log);
    }

    fn can_journal(&self) -> bool {
        !self.asked.is_empty() && !self.is_journal_running
    }

    /// The position of the topic whose bulk job can start.
    fn next_bulk(&self) -> Option<usize> {
        let has_thread = self.bulk_running < SYNC_THREADS;
        has_thread.then(|| self.bulk.iter().position(|(_, flushes)| flushes.can_start(TOPIC_THREADS)))?
    }

    /// How many kinds of job can start.
    pub(super) fn ready(&self) -> usize {
        let kinds = [self.can_journal(), self.small.can_start(SYNC_THREADS), self.next_bulk().is_some()];
        kinds.into_iter().map(usize::from).sum()
    }

    /// The number of jobs in flight.
    pub(super) fn under_way(&self) -> usize {
        usize::from(self.is_journal_running) + self.small.running + self.bulk_running
    }

    /// Starts the next job, the smallest kind first, and returns its kind and its logs.
    pub(super) fn take(&mut self) -> Option<(SyncJob, Vec<T>)> {
        if self.can_journal() {
            self.is_journal_running = true;
            return Some((SyncJob::Journal, std::mem::take(&mut self.asked)));
        }
        if self.small.can_start(SYNC_THREADS) {
            let share = self.small.logs.len().div_ceil(SYNC_THREADS - self.small.running);
            return Some((SyncJob::Flush, self.small.start(share.min(FLUSH_LOGS_MAX)).collect()));
        }
        self.next_bulk()?;
        Some(self.take_bulk())
    }

    fn take_bulk(&mut self) -> (SyncJob, Vec<T>) {
        let waiting = self.bulk.iter().filter(|(_, flushes)| flushes.can_start(TOPIC_THREADS)).count();
        let share = waiting.div_ceil(SYNC_THREADS - self.bulk_running);
        let mut topics = Vec::new();
        let mut logs = Vec::new();
        while topics.len() < share
            && logs.len() < FLUSH_LOGS_MAX
            && let Some((topic, mut flushes)) = self.next_bulk().and_then(|at| self.bulk.remove(at))
        {
            logs.extend(flushes.start(FLUSH_LOGS_MAX - logs.len()));
            topics.push(topic.clone());
            self.bulk.push_back((topic, flushes));
        }
        self.bulk_running += 1;
        (SyncJob::Bulk(topics), logs)
    }

    /// Ends a job. The logs that it has `postponed` go first in the journal's next job, and those in `left` are queued for a flush.
    pub(super) fn end(&mut self, job: &SyncJob, postponed: Vec<T>, left: Vec<Unflushed<T>>) {
        match job {
            SyncJob::Journal => self.is_journal_running = false,
            SyncJob::Flush => self.small.running -= 1,
            SyncJob::Bulk(topics) => {
                self.bulk_running -= 1;
                self.bulk.retain_mut(|(other, flushes)| {
                    flushes.running -= usize::from(topics.contains(other));
                    flushes.running > 0 || !flushes.logs.is_empty()
                });
            }
        }
        self.asked.splice(..0, postponed);
        let heavy = heavy_topics(left.iter().map(|(_, topic, bytes)| (topic.clone(), *bytes)));
        for (log, topic, _) in left {
            let flushes = if heavy.contains_key(&topic) { self.bulk_of(topic) } else { &mut self.small };
            flushes.logs.push_back(log);
        }
    }

    /// A topic that has had no job yet goes first.
    fn bulk_of(&mut self, topic: Arc<str>) -> &mut Flushes<T> {
        let at = self.bulk.iter().position(|(other, _)| *other == topic).unwrap_or_else(|| {
            let at = self.bulk.iter().take_while(|(_, flushes)| flushes.running == 0).count();
            self.bulk.insert(at, (topic, Flushes::new()));
            at
        });
        &mut self.bulk[at].1
    }
}

#[cfg(test)]
mod tests;

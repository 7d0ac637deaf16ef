//! The creations and deletions of logs that wait for the threads of the log directories.
//!
//! A partition name has at most one of them in flight, in all directories together. So the log of a recreated topic or a
//! returning replica is created only after its predecessor is gone, and the queues are bounded by the number of partitions.

use std::collections::hash_map::Entry;
use std::collections::{HashMap, HashSet};
use std::sync::Arc;
use std::sync::mpsc::Sender;

use jackdaw_storage::Log;
use uuid::Uuid;

use crate::partition::Partition;

/// Names the log of one partition.
#[derive(Clone)]
pub(super) struct LogId {
    pub(super) topic: Arc<str>,
    pub(super) topic_id: Uuid,
    pub(super) index: usize,
}

impl LogId {
    pub(super) fn of(partition: &Partition) -> LogId {
        LogId { topic: partition.topic().clone(), topic_id: partition.topic_id(), index: partition.index() as usize }
    }

    fn name(&self) -> (Arc<str>, usize) {
        (self.topic.clone(), self.index)
    }
}

/// Work for the thread of a log directory.
pub(super) enum Job {
    Create(Vec<LogId>),
    Delete(Vec<Arc<Partition>>),
    /// Write these ids into outdated logs that are in use again.
    RenewCopyIds(Vec<(Arc<Log>, i64)>),
    /// Forget the suspect logs: the cluster counts on none of them.
    ClearSuspects,
    /// Finish the queued jobs, then end.
    Stop,
}

/// The work in flight, and the load of each log directory.
pub(super) struct LogQueues {
    workers: Vec<Sender<Job>>,
    /// The logs of each directory, including those that are being created or deleted.
    pub(super) loads: Vec<usize>,
    /// With the directory that has the job.
    busy_names: HashMap<(Arc<str>, usize), usize>,
    /// How many of those belong to each topic.
    by_topic: HashMap<Uuid, usize>,
    /// Counts the partitions that publications have settled.
    #[cfg(test)]
    pub(super) settled: usize,
}

impl LogQueues {
    pub(super) fn new(workers: Vec<Sender<Job>>) -> LogQueues {
        LogQueues {
            loads: vec![0; workers.len()],
            workers,
            busy_names: HashMap::new(),
            by_topic: HashMap::new(),
            #[cfg(test)]
            settled: 0,
        }
    }

    /// Whether no creation or deletion of that name is in flight.
    pub(super) fn is_free(&self, log: &LogId) -> bool {
        !self.busy_names.contains_key(&log.name())
    }

    /// Reserves a free name for a creation or deletion in the `dir`-th directory.
    pub(super) fn reserve(&mut self, log: &LogId, dir: usize) {
        let is_free = self.busy_names.insert(log.name(), dir).is_none();
        debug_assert!(is_free, "a name has one creation or deletion in flight");
        if is_free {
            *self.by_topic.entry(log.topic_id).or_default() += 1;
        }
    }

    /// The names that are reserved in the selected directories.
    pub(super) fn busy_in(&self, is_selected: impl Fn(usize) -> bool) -> HashSet<(Arc<str>, usize)> {
        self.busy_names.iter().filter(|(_, dir)| is_selected(**dir)).map(|(name, _)| name.clone()).collect()
    }

    /// Frees the name after the creation or deletion.
    pub(super) fn release(&mut self, log: &LogId) {
        self.busy_names.remove(&log.name());
        if let Entry::Occupied(mut count) = self.by_topic.entry(log.topic_id) {
            *count.get_mut() -= 1;
            if *count.get() == 0 {
                count.remove();
            }
        }
        if self.busy_names.is_empty() {
            self.busy_names.shrink_to_fit();
            self.by_topic.shrink_to_fit();
        }
    }

    pub(super) fn is_idle(&self) -> bool {
        self.busy_names.is_empty()
    }

    /// Whether a log of the topic is being created or deleted.
    pub(super) fn is_busy(&self, topic: Uuid) -> bool {
        self.by_topic.contains_key(&topic)
    }

    pub(super) fn send(&self, dir: usize, job: Job) {
        // It fails only after shutdown.
        let _ = self.workers[dir].send(job);
    }

    pub(super) fn stop_workers(&self) {
        (0..self.workers.len()).for_each(|dir| self.send(dir, Job::Stop));
    }
}

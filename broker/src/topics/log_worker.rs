//! The thread of a log directory that creates and deletes its logs. A slow disk delays only those.
//!
//! Jobs run in their order, except that creations pass deletions, which proceed in batches.

use std::collections::{HashMap, HashSet, VecDeque};
use std::sync::mpsc::Receiver;
use std::sync::{Arc, Weak};

use jackdaw_broker_core::config::{MirrorMode, TopicConfig};
use jackdaw_broker_core::controller::log_election::PartitionId;
use jackdaw_broker_core::metadata::image::Image;
use jackdaw_storage::discard::Reason;
use jackdaw_storage::{Log, LogConfig, StorageError};

use super::deleted_logs::{may_return, undeleted_log};
use super::hosting::Hosting;
use super::log_queues::{Job, LogId};
use super::registry::{Registry, Topic};
use super::update::Update;
use crate::partition::Partition;

/// A large job publishes its logs in batches of at least this size,
const MIN_BATCH: usize = 256;
/// and in at most this many batches, because each one copies the topic's list of partitions.
const MAX_BATCHES: usize = 32;

/// A creation waits for the deletion of at most this many logs.
const DELETION_BATCH: usize = 256;

/// The result of a creation; `None` if it was skipped.
type Created = Option<Result<Arc<Partition>, StorageError>>;

type UndeletedLogs = HashMap<PartitionId, Result<Arc<Log>, StorageError>>;

/// Runs the jobs of the `dir`-th directory, until shutdown or until `hosting` is dropped.
pub(super) fn run(hosting: &Weak<Hosting>, dir: usize, jobs: &Receiver<Job>) {
    let (mut received, mut is_stopping) = (VecDeque::new(), false);
    // A job may queue another one after `Stop`.
    while let Some(job) =
        received.pop_front().or_else(|| if is_stopping { jobs.try_recv().ok() } else { jobs.recv().ok() })
    {
        let Some(hosting) = hosting.upgrade() else { return };
        match job {
            Job::Create(logs) => hosting.create_logs(dir, &logs),
            Job::Delete(mut partitions) => {
                hosting.delete_logs(&partitions.split_off(partitions.len().saturating_sub(DELETION_BATCH)));
                if !partitions.is_empty() {
                    received.push_front(Job::Delete(partitions));
                }
                received.extend(jobs.try_iter());
                put_creations_first(&mut received);
            }
            Job::RenewCopyIds(logs) => hosting.renew_copy_ids(dir, logs),
            Job::ClearSuspects => hosting.clear_suspects(dir),
            Job::Stop => is_stopping = true,
        }
    }
}

/// No creation passes a deletion in its own topic: under another name, an undeleted topic would not find its logs.
fn put_creations_first(jobs: &mut VecDeque<Job>) {
    let mut passed = 0;
    for at in 0..jobs.len() {
        let topics = match &jobs[at] {
            Job::Delete(_) => continue,
            Job::Create(logs) => logs.iter().map(|log| log.topic_id).collect::<HashSet<_>>(),
            _ => return,
        };
        let is_awaited =
            |job: &Job| matches!(job, Job::Delete(logs) if logs.iter().any(|it| topics.contains(&it.topic_id())));
        if jobs.range(passed..at).any(is_awaited) {
            return;
        }
        jobs.make_contiguous()[passed..=at].rotate_right(1);
        passed += 1;
    }
}

impl Hosting {
    /// Retries the creations that failed, for example on a full disk, and waits for the results.
    pub(super) fn retry_failed_logs(&self) {
        let failed: Vec<_> = self.registry.load().unmade().collect();
        if failed.is_empty() {
            return;
        }
        let mut update = Update::begin(self);
        for id in &failed {
            let Some(before) = update.registry.topic_by_id(*id).cloned() else { continue };
            let mut topic = Topic::clone(&before);
            before.replicas.errors().for_each(|(index, _)| update.retry(&mut topic, index));
            update.put(topic);
        }
        update.publish();
        self.published.wait_for_logs(&failed, Some(self.request_timeout()));
    }

    fn create_logs(&self, dir: usize, logs: &[LogId]) {
        for batch in logs.chunks(logs.len().div_ceil(MAX_BATCHES).max(MIN_BATCH)) {
            let registry = self.registry.load_full();
            let wanted = batch.iter().filter(|log| wanting(&registry, log).is_some());
            let mut undeleted =
                self.undelete_logs(&registry.image, dir, wanted.map(|log| (log.topic_id, log.index as i32)));
            let results: Vec<_> =
                batch.iter().map(|log| (log, self.create_log(dir, log, &registry, &mut undeleted))).collect();
            let mut update = Update::begin(self);
            for of_topic in results.chunk_by(|(one, _), (other, _)| one.topic_id == other.topic_id) {
                open_created(&mut update, dir, of_topic);
            }
            update.publish();
        }
    }

    /// Brings back those of these logs that have an intact entry. It must be in the `dir`-th directory.
    pub(super) fn undelete_logs(
        &self,
        image: &Image,
        dir: usize,
        ids: impl Iterator<Item = PartitionId>,
    ) -> UndeletedLogs {
        let entries = ids.filter_map(|id| undeleted_log(&self.dirs, image, self.node_id, id));
        // An error does not show that segments are missing.
        let intact =
            entries.filter(|(own, log)| *own != dir || self.dirs[dir].dir().has_discarded(&log.kept).unwrap_or(true));
        let entries = Vec::from_iter(intact.map(|(_, log)| log));
        let mut results = UndeletedLogs::new();
        for of_topic in entries.chunk_by(|one, other| one.topic == other.topic) {
            let Some(topic) = image.topic(&of_topic[0].topic) else { continue };
            // Nothing may be deleted until the partition is open, with its own settings.
            let config = TopicConfig::resolve(&topic.configs, &self.config.load()).shared_log();
            let config = Arc::new(LogConfig { compact: false, delete: false, ..LogConfig::clone(&config) });
            let ids = of_topic.iter().map(|log| (topic.id, log.kept.entry.partition));
            match self.dirs[dir].dir().undelete(of_topic, &config) {
                Ok(logs) => {
                    logs.iter().for_each(|log| self.reset_compaction_of_copy(topic, log));
                    results.extend(ids.zip(logs.into_iter().map(Ok)));
                }
                Err(error) => results.extend(ids.map(|id| (id, Err(error.clone())))),
            }
        }
        results
    }

    /// Skips the log if its topic was deleted or its replica reassigned meanwhile, unless it is among `undeleted` already.
    fn create_log(&self, dir: usize, id: &LogId, before: &Registry, undeleted: &mut UndeletedLogs) -> Created {
        let (topic, undeleted) = (wanting(before, id)?, undeleted.remove(&(id.topic_id, id.index as i32)));
        if undeleted.is_none() {
            wanting(&self.registry.load(), id)?;
        }
        let index = id.index as i32;
        let log = match undeleted {
            Some(log) => log.inspect(|log| log.update_config(topic.config.shared_log())),
            None => self.new_log(dir, topic, index),
        };
        Some(log.map(|log| {
            if let Some(copy_id @ 1..) = self.copy_id((id.topic_id, index))
                && log.read_copy_id().ok() != Some(copy_id)
            {
                Hosting::write_copy_id(&log, copy_id);
            }
            topic.new_partition(id.index, log, &self.dirs[dir])
        }))
    }

    /// Takes logs out of service that are no longer in the registry. Housekeeping's `purge` removes their files.
    fn delete_logs(&self, partitions: &[Arc<Partition>]) {
        // From here on, none of them changes its directory.
        self.end_moves_of(partitions);
        let (image, mut groups) = (self.registry.load().image.clone(), HashMap::<_, Vec<_>>::new());
        for partition in partitions {
            let group = (self.dir_of(partition), reason_of_removal(&image, self.node_id, partition));
            groups.entry(group).or_default().push(partition.log().clone());
        }
        for ((dir, reason), logs) in groups {
            let handle = &self.dirs[dir];
            if let Err(error) = handle.dir().discard(&logs, reason) {
                let dir = handle.dir().path().display();
                tracing::error!(%dir, %error, "cannot delete obsolete logs");
            }
        }
        let mut update = Update::begin(self);
        for partition in partitions {
            // Again, for the requests that began to wait since the publication.
            partition.gone(&self.view);
            update.finish(self.dir_of(partition), &LogId::of(partition));
        }
        update.publish();
    }
}

/// Puts the results for one topic into the registry.
fn open_created(update: &mut Update<'_>, dir: usize, results: &[(&LogId, Created)]) {
    let mut topic = update.registry.topic_by_id(results[0].0.topic_id).map(|topic| Topic::clone(topic));
    let mut absent = Vec::new();
    for (log, result) in results {
        let (index, wanted) = (log.index, topic.as_mut().filter(|topic| awaits(topic, log)));
        match (result, wanted) {
            (Some(Ok(partition)), Some(topic)) => {
                update.open(topic, partition.clone(), true);
                update.opened(log);
            }
            (Some(Ok(partition)), None) => {
                update.opened(log);
                update.delete_log(partition.clone());
            }
            (Some(Err(error)), Some(topic)) => {
                if topic.replicas.fail(index, error.to_string().into()) {
                    tracing::error!(topic = %log.topic, partition = index, %error, "cannot open a partition; retrying");
                }
                absent.push(log);
            }
            (Some(Err(_)) | None, _) => absent.push(log),
        }
    }
    if let Some(topic) = topic {
        update.put(topic);
    }
    absent.into_iter().for_each(|log| update.finish(dir, log));
}

fn awaits(topic: &Topic, log: &LogId) -> bool {
    topic.replicas.awaits_log(log.index) && *topic.name() == log.topic
}

/// The topic that awaits this log.
fn wanting<'a>(registry: &'a Registry, log: &LogId) -> Option<&'a Arc<Topic>> {
    registry.topic_by_id(log.topic_id).filter(|topic| awaits(topic, log))
}

/// Why this broker no longer hosts `partition` in `image`.
fn reason_of_removal(image: &Image, node: i32, partition: &Partition) -> Reason {
    if may_return(image, node, (partition.topic_id(), partition.index())) {
        return Reason::SoftDeleted;
    }
    if image.topic_by_id(partition.topic_id()).is_some() {
        return Reason::Reassigned;
    }
    // A rewind removes a mirror topic and creates its successor in one command.
    let has_successor = image.topic(partition.topic()).is_some_and(|topic| image.mirrors.topic(topic.id).is_some());
    let was_mirror = partition.topic_config().mirror == MirrorMode::Following;
    if was_mirror && has_successor { Reason::MirrorRecreated } else { Reason::Deleted }
}

#[cfg(test)]
mod tests;

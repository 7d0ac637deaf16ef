//! One change of the registry: the next registry, and the logs to create and delete once it is published.

use std::sync::Arc;

use jackdaw_broker_core::config::balancer::Mode;
use jackdaw_broker_core::controller::balancer::Settings;
use parking_lot::MutexGuard;
use uuid::Uuid;

use super::deleted_logs::undeleted_log;
use super::hosting::Hosting;
use super::log_queues::{Job, LogId, LogQueues};
use super::placement::{Candidate, choose};
use super::registry::{Registry, Topic};
use super::replica_state::{State, StoredLog};
use crate::partition::{DirHandle, Partition};

/// A change of the registry in progress. There is one at a time.
pub(super) struct Update<'a> {
    pub(super) hosting: &'a Hosting,
    pub(super) queues: MutexGuard<'a, LogQueues>,
    /// The next registry.
    pub(super) registry: Registry,
    candidates: Vec<Candidate>,
    /// By log directory.
    creations: Vec<Vec<LogId>>,
    deletions: Vec<Arc<Partition>>,
    /// The topics that changed, or whose logs did.
    changed: Vec<Uuid>,
}

impl<'a> Update<'a> {
    pub(super) fn begin(hosting: &'a Hosting) -> Update<'a> {
        let queues = hosting.queues.lock();
        Update {
            hosting,
            queues,
            registry: Registry::clone(&hosting.registry.load()),
            candidates: Vec::new(),
            creations: vec![Vec::new(); hosting.dirs.len()],
            deletions: Vec::new(),
            changed: Vec::new(),
        }
    }

    pub(super) fn put(&mut self, topic: Topic) {
        self.note_change(topic.id());
        self.registry.put(topic);
    }

    /// Removes a topic, and deletes its logs.
    pub(super) fn remove(&mut self, id: Uuid) {
        let Some(topic) = self.registry.remove(id) else { return };
        self.note_change(id);
        (0..topic.replicas.hosted().len()).for_each(|index| self.discard_log(&topic, index));
    }

    /// Lets the log directories forget their suspect and lost logs, unless a replica is still withheld or waits for its copy id.
    pub(super) fn clear_suspects(&self) {
        if self.registry.withholding().len() == 0 && !self.hosting.copy_ids.is_any_awaited() {
            (0..self.hosting.dirs.len()).for_each(|dir| self.queues.send(dir, Job::ClearSuspects));
        }
    }

    /// Queues the deletion of a log that is not in the next registry.
    pub(super) fn delete_log(&mut self, partition: Arc<Partition>) {
        self.queues.reserve(&LogId::of(&partition), self.hosting.dir_of(&partition));
        self.deletions.push(partition);
    }

    /// Records that a log is open now.
    pub(super) fn opened(&mut self, log: &LogId) {
        self.queues.release(log);
        self.note_change(log.topic_id);
    }

    /// Records that the `dir`-th directory does not have the log, and queues the creation that waits for its name, if any.
    pub(super) fn finish(&mut self, dir: usize, log: &LogId) {
        self.queues.loads[dir] -= 1;
        self.queues.release(log);
        self.note_change(log.topic_id);
        let waiting = self.registry.topic(&log.topic).filter(|topic| topic.replicas.awaits_log(log.index));
        if let Some(topic_id) = waiting.map(|topic| topic.id()) {
            self.queue_creation(LogId { topic_id, ..log.clone() });
        }
    }

    /// Publishes the registry, and then hands the logs to the threads of their directories.
    pub(super) fn publish(self) {
        let Update { hosting, queues, registry, creations, deletions, changed, .. } = self;
        let registry = Arc::new(registry);
        hosting.registry.store(registry.clone());
        let mut deletions_by_dir = vec![Vec::new(); hosting.dirs.len()];
        for partition in deletions {
            // Waiting requests and fetchers must not depend on the disk.
            partition.gone(&hosting.view);
            deletions_by_dir[hosting.dir_of(&partition)].push(partition);
        }
        for (dir, partitions) in deletions_by_dir.into_iter().enumerate().filter(|(_, logs)| !logs.is_empty()) {
            queues.send(dir, Job::Delete(partitions));
        }
        for (dir, logs) in creations.into_iter().enumerate().filter(|(_, logs)| !logs.is_empty()) {
            queues.send(dir, Job::Create(logs));
        }
        let listeners = hosting.listeners.lock().clone();
        listeners.iter().for_each(|listener| listener(&registry));
        // Last, so that a caller that waited for the change finds it everywhere on this node.
        let is_pending =
            |id| queues.is_busy(id) || registry.topic_by_id(id).is_some_and(|topic| topic.replicas.awaits_any_log());
        hosting.published.advance(registry.image.version, changed.into_iter().map(|id| (id, is_pending(id))));
    }

    fn note_change(&mut self, id: Uuid) {
        if self.changed.last() != Some(&id) {
            self.changed.push(id);
        }
    }

    /// While the log's name is busy, [`Update::finish`] queues the creation later.
    fn queue_creation(&mut self, log: LogId) {
        if !self.queues.is_free(&log) {
            return;
        }
        let has_stray = |handle: &Arc<DirHandle>| handle.dir().has_strays_of(log.topic_id, log.index as i32);
        let wish = self.hosting.moves.take_wish(&log.topic, log.index as i32);
        let kept = undeleted_log(
            &self.hosting.dirs,
            &self.registry.image,
            self.hosting.node_id,
            (log.topic_id, log.index as i32),
        );
        let wish = kept.map(|(dir, _)| dir).or(wish).or_else(|| self.hosting.dirs.iter().position(has_stray));
        // If none is online, the creation fails with the error of the first one.
        let dir = choose(self.candidates(), wish).unwrap_or(0);
        self.queues.reserve(&log, dir);
        self.queues.loads[dir] += 1;
        self.creations[dir].push(log);
    }

    fn candidates(&mut self) -> &[Candidate] {
        let hosting = self.hosting;
        if self.candidates.is_empty() {
            let settings = Settings::of(&hosting.config.load(), &hosting.registry.load().image, hosting.clock.now_ms());
            self.candidates.extend(hosting.dirs.iter().enumerate().map(|(dir, handle)| {
                Candidate {
                    partitions: 0,
                    free: handle
                        .space()
                        .filter(|_| settings.mode >= Mode::Heal)
                        .map(|it| it.free_below(settings.disk_threshold)),
                    is_online: handle.dir().is_online(),
                    // One that hangs may return, so it is a last resort too.
                    is_full: handle.dir().is_full() || handle.health.is_hung(),
                    is_cordoned: hosting.is_cordoned(dir),
                }
            }));
        }
        for (candidate, load) in self.candidates.iter_mut().zip(&self.queues.loads) {
            candidate.partitions = *load;
        }
        &self.candidates
    }
}

/// The effects of a replica's [transitions](super::replica_state).
impl Update<'_> {
    /// Opens a replica as soon as the metadata names its copy: the log that startup has just `found`, a withheld one, or a new one.
    pub(super) fn open_when_recorded(&mut self, topic: &mut Topic, index: usize, found: Option<StoredLog>) {
        let log = found.or_else(|| topic.replicas.state(index).log());
        if self.hosting.request_copy_id_to_open(&self.registry.image, &topic.image, index, log.is_some()) {
            topic.replicas.await_copy_id(index, log);
        } else {
            self.open_or_create(topic, index, log);
        }
    }

    /// Continues with a replica that still awaits its copy id. Returns the log that was found, which must now get that id.
    pub(super) fn copy_id_recorded(&mut self, topic: &mut Topic, index: usize) -> Option<StoredLog> {
        let State::AwaitingCopyId { log, .. } = topic.replicas.state(index).clone() else { return None };
        self.open_or_create(topic, index, log.clone());
        log
    }

    /// Repeats a creation that has failed, unless a retry is in flight.
    pub(super) fn retry(&mut self, topic: &mut Topic, index: usize) {
        if !matches!(topic.replicas.state(index), State::Failed(_)) {
            return;
        }
        if self.hosting.request_copy_id_to_retry(&self.registry.image, (topic.id(), index as i32)) {
            topic.replicas.await_copy_id(index, None);
        } else {
            self.open_or_create(topic, index, None);
        }
    }

    fn open_or_create(&mut self, topic: &mut Topic, index: usize, log: Option<StoredLog>) {
        if let Some((dir, log)) = log {
            log.update_config(topic.config.shared_log());
            let is_new = log.learn_topic_id(topic.id());
            self.open(topic, topic.new_partition(index, log, &self.hosting.dirs[dir]), is_new);
        } else {
            topic.replicas.begin_creation(index);
            self.queue_creation(LogId { topic: topic.name().clone(), topic_id: topic.id(), index });
        }
    }

    /// Opens a partition, with the settings and the role that are published by now.
    pub(super) fn open(&self, topic: &mut Topic, partition: Arc<Partition>, needs_sync: bool) {
        let (index, image) = (partition.index() as usize, &self.registry.image);
        if !Arc::ptr_eq(&partition.topic_config(), &topic.config) {
            partition.update_config(topic.config.clone());
        }
        partition.tiered_replica().set_heads(&self.hosting.view, &image.tiered);
        partition.tiered_replica().set_uncertain_election(image);
        self.hosting.update_role(&partition, &topic.image.partitions[index]);
        if needs_sync {
            partition.sync_soon();
        }
        topic.replicas.open(index, partition);
    }

    /// Removes a replica that was reassigned, and deletes its log.
    pub(super) fn remove_replica(&mut self, topic: &mut Topic, index: usize) {
        self.discard_log(topic, index);
        topic.replicas.remove(index);
    }

    /// Queues the deletion of a replica's log. A log that is still being created is deleted when its creation ends.
    fn discard_log(&mut self, topic: &Topic, index: usize) {
        if let Some(open) = &topic.replicas.hosted()[index] {
            self.delete_log(open.clone());
        } else if let Some((dir, log)) = topic.replicas.state(index).log() {
            self.delete_log(topic.new_partition(index, log, &self.hosting.dirs[dir]));
        }
    }
}

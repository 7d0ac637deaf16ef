//! The life of a replica on this broker: its [`State`], the [`next_action`] that new metadata requires, and every transition.
//!
//! ```text
//!                 +--------+     suspect at startup      +----------+
//!                 | Absent |---------------------------->| Withheld |
//!                 +--------+                             +----------+
//!                      | assigned                              | out of the ISR and the ELR
//!                      +<--------------------------------------+
//!                      |
//!                      +----- needs a new copy id ----->+----------------+
//!                      |                                | AwaitingCopyId |<--+
//!                      +<---------- recorded -----------+----------------+   |
//!                      |                                                     | retry with a
//!      +-- has a log --+-- has none --+                                      | new copy id
//!      v                              v                                      |
//!  +------+       created       +----------+------ error ----->+--------+    |
//!  | Open |<--------------------| Creating |                   | Failed |----+
//!  +------+                     +----------+<----- retry ------+--------+
//! ```
//!
//! A reassignment or the topic's deletion returns a replica to `Absent`, and discards its log. No transition touches a disk:
//! [`Update`] queues that work for the threads of the log directories.

use std::collections::BTreeMap;
use std::sync::Arc;

use jackdaw_storage::Log;

use super::log_queues::LogId;
use super::registry::Topic;
use super::update::Update;
use crate::partition::Partition;

/// A log that startup has found, with the index of its directory.
pub(super) type StoredLog = (usize, Arc<Log>);

#[derive(Clone)]
pub(super) enum State {
    /// The replica is not assigned to this broker, or it is offline because its log may be in a missing directory.
    Absent,
    /// Its log is missing or may have lost records. It stays offline while the cluster counts on it.
    Withheld(Option<StoredLog>),
    /// The controller has yet to record the id of the log that was found, or that will be created.
    AwaitingCopyId { log: Option<StoredLog>, last_error: Option<Arc<str>> },
    /// The creation of its log is queued, or waits until an earlier log of that name is deleted.
    Creating { last_error: Option<Arc<str>> },
    /// Its log could not be created, for this reason.
    Failed(Arc<str>),
    /// It serves requests.
    Open,
}

impl State {
    /// The log of a replica that is not open.
    fn log(&self) -> Option<StoredLog> {
        match self {
            State::Withheld(log) | State::AwaitingCopyId { log, .. } => log.clone(),
            _ => None,
        }
    }

    /// Why the last creation failed. A replica stays offline during a retry.
    fn error(&self) -> Option<&Arc<str>> {
        match self {
            State::Failed(error) => Some(error),
            State::AwaitingCopyId { last_error, .. } | State::Creating { last_error } => last_error.as_ref(),
            _ => None,
        }
    }

    /// Whether the first attempt to create or open the log is in flight.
    pub(super) fn is_first_attempt(&self) -> bool {
        matches!(self, State::AwaitingCopyId { last_error: None, .. } | State::Creating { last_error: None })
    }
}

/// What a publication knows about one replica.
#[derive(Clone, Copy, Debug)]
pub(super) struct Facts {
    /// The metadata assigns the replica to this broker.
    pub(super) is_assigned: bool,
    /// So did the previous publication.
    pub(super) was_assigned: bool,
    /// Other replicas have all records and do not count on this one, and no log directory has failed to open.
    pub(super) is_replaceable: bool,
    /// The cluster still counts on a withheld replica, or may do so again.
    pub(super) must_withhold: bool,
    /// This is the first publication, which has the logs that were found on disk.
    pub(super) at_startup: bool,
}

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) enum Action {
    Keep,
    /// Check the log on disk. Its verdict decides between `Absent`, `Withheld` and [`Action::Open`].
    Inspect,
    /// Open the replica's log, or create one if it has none.
    Open,
    /// Discard the replica's log, if it has one.
    Remove,
}

pub(super) fn next_action(state: &State, facts: Facts) -> Action {
    match state {
        State::Withheld(_) if facts.must_withhold => Action::Keep,
        State::Absent if !facts.is_assigned => Action::Keep,
        _ if !facts.is_assigned => Action::Remove,
        State::Withheld(_) => Action::Open,
        // An empty log would hide a loss, unless other replicas can fill it.
        State::Absent if facts.was_assigned && !facts.is_replaceable => Action::Keep,
        State::Absent if facts.at_startup => Action::Inspect,
        State::Absent => Action::Open,
        State::AwaitingCopyId { .. } | State::Creating { .. } | State::Failed(_) | State::Open => Action::Keep,
    }
}

/// The states of a topic's replicas, by partition index.
#[derive(Clone, Default)]
pub(super) struct Replicas {
    /// The open ones, for the lookups of requests.
    hosted: Arc<[Option<Arc<Partition>>]>,
    /// Those that are neither open nor absent.
    waiting: BTreeMap<usize, State>,
}

impl Replicas {
    pub(super) fn hosted(&self) -> &Arc<[Option<Arc<Partition>>]> {
        &self.hosted
    }

    pub(super) fn state(&self, index: usize) -> &State {
        match self.hosted.get(index) {
            Some(Some(_)) => &State::Open,
            _ => self.waiting.get(&index).unwrap_or(&State::Absent),
        }
    }

    /// Adds absent replicas for new partitions.
    pub(super) fn grow_to(&mut self, count: usize) {
        if self.hosted.len() < count {
            self.hosted = (0..count).map(|index| self.hosted.get(index).cloned().flatten()).collect();
        }
    }

    /// The withheld replicas, and whether each has a log.
    pub(super) fn withheld(&self) -> impl Iterator<Item = (usize, bool)> {
        self.waiting.iter().filter_map(|(index, state)| match state {
            State::Withheld(log) => Some((*index, log.is_some())),
            _ => None,
        })
    }

    /// The replicas whose last creation failed, with the reasons.
    pub(super) fn errors(&self) -> impl DoubleEndedIterator<Item = (usize, &Arc<str>)> {
        self.waiting.iter().filter_map(|(index, state)| Some((*index, state.error()?)))
    }

    /// Whether the replica waits for a log directory's thread to create its log.
    pub(super) fn awaits_log(&self, index: usize) -> bool {
        matches!(self.waiting.get(&index), Some(State::Creating { .. }))
    }

    pub(super) fn awaits_any_log(&self) -> bool {
        self.waiting.values().any(|state| matches!(state, State::Creating { .. }))
    }

    pub(super) fn awaits_any_copy_id(&self) -> bool {
        self.waiting.values().any(|state| matches!(state, State::AwaitingCopyId { .. }))
    }

    /// `Absent` to `Withheld`.
    pub(super) fn withhold(&mut self, index: usize, log: Option<StoredLog>) {
        self.waiting.insert(index, State::Withheld(log));
    }

    /// `Creating` to `Failed`. Returns whether this was the first attempt.
    pub(super) fn fail(&mut self, index: usize, error: Arc<str>) -> bool {
        self.waiting.insert(index, State::Failed(error)).is_some_and(|before| before.is_first_attempt())
    }

    /// `Absent`, `Withheld` or `Failed` to `AwaitingCopyId`.
    fn await_copy_id(&mut self, index: usize, log: Option<StoredLog>) {
        let last_error = self.state(index).error().cloned();
        self.waiting.insert(index, State::AwaitingCopyId { log, last_error });
    }
}

/// The transitions that queue work, or that need the rest of the broker.
impl Update<'_> {
    /// Does [`Action::Open`], with the log that startup has just `found`, or else that of a withheld replica.
    pub(super) fn open_when_recorded(&mut self, topic: &mut Topic, index: usize, found: Option<StoredLog>) {
        let log = found.or_else(|| topic.replicas.state(index).log());
        if self.hosting.request_copy_id_to_open(&self.registry.image, &topic.image, index, log.is_some()) {
            topic.replicas.await_copy_id(index, log);
        } else {
            self.open_or_create(topic, index, log);
        }
    }

    /// Leaves `AwaitingCopyId`, if the replica is still in it. Returns the log that was found, which must now get its id.
    pub(super) fn copy_id_recorded(&mut self, topic: &mut Topic, index: usize) -> Option<StoredLog> {
        let State::AwaitingCopyId { log, .. } = topic.replicas.state(index).clone() else { return None };
        self.open_or_create(topic, index, log.clone());
        log
    }

    /// Leaves `Failed`, if the replica is in it.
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

    /// To `Open` with a log, and to `Creating` without one.
    fn open_or_create(&mut self, topic: &mut Topic, index: usize, log: Option<StoredLog>) {
        if let Some((dir, log)) = log {
            log.update_config(topic.config.shared_log());
            let is_new = log.learn_topic_id(topic.id());
            self.open(topic, topic.new_partition(index, log, &self.hosting.dirs[dir]), is_new);
        } else {
            let last_error = topic.replicas.state(index).error().cloned();
            topic.replicas.waiting.insert(index, State::Creating { last_error });
            self.queue_creation(LogId { topic: topic.name().clone(), topic_id: topic.id(), index });
        }
    }

    /// To `Open`, with the settings and the role that are published by now.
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
        topic.replicas.waiting.remove(&index);
        Arc::make_mut(&mut topic.replicas.hosted)[index] = Some(partition);
    }

    /// Does [`Action::Remove`]: from any state to `Absent`.
    pub(super) fn remove_replica(&mut self, topic: &mut Topic, index: usize) {
        self.discard_log(topic, index);
        if topic.replicas.waiting.remove(&index).is_none() {
            Arc::make_mut(&mut topic.replicas.hosted)[index] = None;
        }
    }

    /// Queues the deletion of a replica's log. A log that is still being created is deleted when its creation ends.
    pub(super) fn discard_log(&mut self, topic: &Topic, index: usize) {
        if let Some(open) = &topic.replicas.hosted[index] {
            self.delete_log(open.clone());
        } else if let Some((dir, log)) = topic.replicas.state(index).log() {
            self.delete_log(topic.new_partition(index, log, &self.hosting.dirs[dir]));
        }
    }
}

#[cfg(test)]
mod tests;

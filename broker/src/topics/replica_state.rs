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
//! A reassignment or the topic's deletion returns a replica to `Absent`, and discards its log. Nothing here does IO:
//! [`update`](super::update) carries out the actions, and queues the work for the threads of the log directories.

use std::collections::BTreeMap;
use std::sync::Arc;

use jackdaw_storage::Log;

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
    pub(super) fn log(&self) -> Option<StoredLog> {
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
}

/// The transitions.
impl Replicas {
    /// `Absent` to `Withheld`.
    pub(super) fn withhold(&mut self, index: usize, log: Option<StoredLog>) {
        self.waiting.insert(index, State::Withheld(log));
    }

    /// `Absent`, `Withheld` or `Failed` to `AwaitingCopyId`.
    pub(super) fn await_copy_id(&mut self, index: usize, log: Option<StoredLog>) {
        let last_error = self.state(index).error().cloned();
        self.waiting.insert(index, State::AwaitingCopyId { log, last_error });
    }

    /// Any state without a log to `Creating`.
    pub(super) fn begin_creation(&mut self, index: usize) {
        let last_error = self.state(index).error().cloned();
        self.waiting.insert(index, State::Creating { last_error });
    }

    /// `Creating` to `Failed`. Returns whether this was the first attempt.
    pub(super) fn fail(&mut self, index: usize, error: Arc<str>) -> bool {
        self.waiting.insert(index, State::Failed(error)).is_some_and(|before| before.is_first_attempt())
    }

    /// `Creating`, or any state with a log, to `Open`.
    pub(super) fn open(&mut self, index: usize, partition: Arc<Partition>) {
        self.waiting.remove(&index);
        Arc::make_mut(&mut self.hosted)[index] = Some(partition);
    }

    /// Any state to `Absent`.
    pub(super) fn remove(&mut self, index: usize) {
        if self.waiting.remove(&index).is_none() {
            Arc::make_mut(&mut self.hosted)[index] = None;
        }
    }
}

#[cfg(test)]
mod tests;

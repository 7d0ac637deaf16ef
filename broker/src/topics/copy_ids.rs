//! This broker's side of the [copy ids](copy_ids): the verdicts of startup, and the replicas and moves that wait until the controller
//! has recorded an id. `control_plane::copy_ids` sends the requests.
//!
//! A controller of an earlier release records nothing. Its brokers continue, and repeat their requests for a later one.

use std::collections::{BTreeMap, HashSet};
use std::sync::Arc;
use std::sync::atomic::{AtomicBool, Ordering};

use jackdaw_broker_core::controller::log_election::PartitionId;
use jackdaw_broker_core::metadata::copy_ids::{self, CHANGED_AT_ONCE, Copies, Findings, Verdict};
use jackdaw_broker_core::metadata::image::{Image, PartitionImage};
use jackdaw_storage::Log;
use parking_lot::Mutex;
use tokio::sync::Notify;

use super::Topics;
use super::found_logs::FoundLogs;
use super::hosting::Hosting;
use super::registry::{Topic, Withheld};
use super::update::Update;

/// Entries for the metadata.
pub(crate) type Entries = Vec<(PartitionId, Copies)>;

#[derive(Default)]
pub(super) struct CopyIds {
    /// Taken after `Hosting::queues`.
    state: Mutex<State>,
    /// Whether a task sends the requests. Otherwise nothing is requested, and nothing waits.
    is_enabled: AtomicBool,
    requested: Notify,
}

#[derive(Default)]
struct State {
    awaited: BTreeMap<PartitionId, Copies>,
    /// The requests that a controller has ignored.
    ignored: BTreeMap<PartitionId, Copies>,
    /// The ids of the logs that startup has found in place of the current copies, until they may be opened.
    found: BTreeMap<PartitionId, i64>,
    /// Those whose current copy may be in an absent directory.
    outdated: HashSet<PartitionId>,
    /// The metadata by which startup has checked the logs, until the registration.
    checked: Option<Arc<Image>>,
}

/// An id that no other copy has.
pub(super) fn new_id() -> i64 {
    rand::random::<i64>().rem_euclid(i64::MAX) + 1
}

impl CopyIds {
    /// Replaces any earlier request for this replica. Returns whether the caller must wait for it.
    pub(super) fn request(&self, id: PartitionId, copies: Copies) -> bool {
        let is_enabled = self.is_enabled.load(Ordering::Relaxed);
        if is_enabled {
            let mut state = self.state.lock();
            state.ignored.remove(&id);
            state.awaited.insert(id, copies);
            self.requested.notify_one();
        }
        is_enabled
    }

    pub(super) fn begin_checks(&self, image: &Arc<Image>) {
        self.state.lock().checked = Some(image.clone());
    }

    pub(super) fn is_awaited(&self, id: PartitionId) -> bool {
        self.state.lock().awaited.contains_key(&id)
    }

    pub(super) fn is_outdated(&self, id: PartitionId) -> bool {
        self.state.lock().outdated.contains(&id)
    }
}

impl Hosting {
    /// The id that the replica's log has or gets.
    pub(super) fn copy_id(&self, id: PartitionId) -> i64 {
        let state = self.copy_ids.state.lock();
        let requested = state.awaited.get(&id).or(state.ignored.get(&id)).copied();
        requested.or_else(|| copy_ids::of(&self.registry.load().image, self.node_id, id)).unwrap_or_default().id
    }

    /// Gives a log its id. Without it, the next startup does not take the log for the current one.
    pub(super) fn write_copy_id(log: &Log, copy_id: i64) {
        if let Err(error) = log.write_copy_id(copy_id) {
            tracing::warn!(path = %log.path().display(), %error, "cannot store the copy id; the next startup finds this log suspect");
        }
    }

    /// At startup, whether the log that was found in the `dir`-th directory is the current copy.
    pub(super) fn check_copy(
        &self,
        image: &Image,
        id: PartitionId,
        (dir, log): (usize, &Log),
        found: &FoundLogs,
    ) -> bool {
        let Some(recorded) = copy_ids::of(image, self.node_id, id) else { return true };
        let (others, lacks_dir) = (found.other_copies(id), !found.absent.is_empty());
        let has_lost_log = self.has_lost_log(log.topic(), log.partition());
        let (mut kept, verdict) = match log.read_copy_id() {
            Ok(kept) => (kept, recorded.verdict(Findings { kept, others, lacks_dir, has_lost_log })),
            Err(error) => {
                tracing::error!(path = %log.path().display(), %error, "cannot read the copy id; fix the cause and restart the broker");
                (new_id(), Verdict::Outdated)
            }
        };
        if verdict == Verdict::Current {
            if recorded.next.is_some() {
                self.copy_ids.request(id, Copies::of(kept));
            }
            return true;
        }
        // Every copy that has lost its file has the id 0.
        if kept == 0 && !recorded.contains(kept) {
            kept = new_id();
            Hosting::write_copy_id(log, kept);
        }
        let mut state = self.copy_ids.state.lock();
        state.found.insert(id, kept);
        if verdict == Verdict::Outdated && !found.accepting_dirs.contains(&dir) {
            state.outdated.insert(id);
        }
        false
    }

    /// The directories in which an operator has asked this startup not to wait for later copies.
    pub(super) fn accepting_dirs(&self) -> Vec<usize> {
        let accepts = |index: &usize| {
            let dir = self.dirs[*index].dir();
            let taken = dir.take_acceptance_of_outdated_logs();
            let path = dir.path().display();
            match &taken {
                Ok(false) => {}
                Ok(true) => {
                    tracing::warn!(dir = %path, "the file accept-outdated-logs ends the wait for later copies of this directory's logs")
                }
                Err(error) => tracing::warn!(dir = %path, %error, "ignoring the file accept-outdated-logs"),
            }
            taken.unwrap_or(false)
        };
        (0..self.dirs.len()).filter(accepts).collect()
    }
}

/// Whether a new log may not be the first one of this broker. A replica joins the ISR without a log only with a new partition, as
/// the only replica, or in an unclean election.
fn may_replace_a_copy(partition: &PartitionImage, node: i32) -> bool {
    partition.replicas.len() > 1 && (!partition.isr.contains(&node) || partition.is_recovering())
}

impl Update<'_> {
    /// Opens a replica with the log that was found, or with a new one, as soon as the metadata names that copy.
    pub(super) fn open_when_recorded(&mut self, topic: &mut Topic, index: usize, log: Withheld) {
        let (hosting, id) = (self.hosting, (topic.id(), index as i32));
        let copy_id = match &log {
            Some(_) => hosting.copy_ids.state.lock().found.remove(&id),
            None => may_replace_a_copy(&topic.image.partitions[index], hosting.node_id).then(new_id),
        };
        if copy_id.is_some_and(|copy_id| hosting.copy_ids.request(id, Copies::of(copy_id))) {
            topic.unrecorded.insert(index, log);
        } else {
            self.open_or_create(topic, index, log);
        }
    }

    /// Repeats a creation that has failed. That may have left an empty log without an id in another directory.
    pub(super) fn create_again(&mut self, topic: &mut Topic, index: usize) {
        let (hosting, id) = (self.hosting, (topic.id(), index as i32));
        if topic.unrecorded.contains_key(&index) {
            return;
        }
        let needs_id = hosting.dirs.len() > 1 && !topic.creating.contains(&index) && hosting.copy_id(id) == 0;
        if needs_id && hosting.copy_ids.request(id, Copies::of(new_id())) {
            topic.unrecorded.insert(index, None);
        } else {
            self.create_log(topic, index);
        }
    }
}

impl Topics {
    /// Makes replicas and moves wait for [`Topics::end_copy_id_requests`]. Must precede the hosting.
    pub(crate) fn enable_copy_ids(&self) {
        self.hosting.copy_ids.is_enabled.store(true, Ordering::Relaxed);
    }

    /// Completes after a request.
    pub(crate) async fn copy_id_requested(&self) {
        self.hosting.copy_ids.requested.notified().await;
    }

    pub(crate) fn awaits_copy_ids(&self) -> bool {
        !self.hosting.copy_ids.state.lock().awaited.is_empty()
    }

    /// Waits for the logs that are being created, including those of requests that have just ended, for at most the request timeout.
    pub(crate) fn wait_for_queued_logs(&self) {
        drop(self.hosting.queues.lock());
        self.hosting.published.wait_for_all_logs(Some(self.hosting.request_timeout()));
    }

    /// After the registration, undoes the requests of the previous process that have arrived since the logs were checked. That
    /// process has not acted on them.
    pub(crate) fn undo_late_copy_ids(&self) {
        let Some(checked) = self.hosting.copy_ids.state.lock().checked.take() else { return };
        for (id, copies) in copy_ids::replaced(&checked, &self.image(), self.hosting.node_id) {
            self.hosting.copy_ids.state.lock().awaited.entry(id).or_insert(copies);
        }
    }

    /// The next requests to send: those that something waits for, or else those that were ignored.
    pub(crate) fn copy_id_requests(&self) -> Entries {
        let state = self.hosting.copy_ids.state.lock();
        let requests = if state.awaited.is_empty() { &state.ignored } else { &state.awaited };
        requests.iter().take(CHANGED_AT_ONCE).map(|(id, copies)| (*id, *copies)).collect()
    }

    /// Continues what waits for these requests: they are published, or the controller has ignored them. Waits for the publisher.
    pub(crate) fn end_copy_id_requests(&self, mut entries: Entries, are_recorded: bool) {
        let mut update = Update::begin(&self.hosting);
        {
            let state = &mut *self.hosting.copy_ids.state.lock();
            entries.retain(|(id, copies)| {
                let is_awaited = state.awaited.get(id) == Some(copies) && state.awaited.remove(id).is_some();
                if are_recorded && state.ignored.get(id) == Some(copies) {
                    state.ignored.remove(id);
                } else if is_awaited && !are_recorded {
                    state.ignored.insert(*id, *copies);
                }
                is_awaited
            });
        }
        let mut has_changed = false;
        for of_topic in entries.chunk_by(|(one, _), (other, _)| one.0 == other.0) {
            let before = update.registry.topic_by_id(of_topic[0].0.0).filter(|topic| !topic.unrecorded.is_empty());
            let Some(mut topic) = before.map(|topic| Topic::clone(topic)) else { continue };
            for index in of_topic.iter().map(|((_, index), _)| *index as usize) {
                if let Some(log) = topic.unrecorded.remove(&index) {
                    update.open_or_create(&mut topic, index, log);
                }
            }
            update.put(topic);
            has_changed = true;
        }
        if has_changed {
            update.publish();
        }
        self.hosting.moves.wake();
    }
}

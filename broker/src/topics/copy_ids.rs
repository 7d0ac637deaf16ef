//! This broker's side of the [copy ids](copy_ids): the replicas and moves that wait until the controller has recorded an id.
//! `control_plane::copy_ids` sends the requests, and [`verdict`](super::verdict) compares the ids at startup.
//!
//! A controller of an earlier release records nothing. Its brokers continue, and repeat their requests for a later one.

use std::collections::{BTreeMap, HashSet};
use std::sync::Arc;
use std::sync::atomic::{AtomicBool, AtomicI64, Ordering};

use jackdaw_broker_core::controller::log_election::PartitionId;
use jackdaw_broker_core::metadata::copy_ids::{self, CHANGED_AT_ONCE, Copies};
use jackdaw_broker_core::metadata::image::{Image, PartitionImage, TopicImage};
use jackdaw_storage::Log;
use parking_lot::Mutex;
use tokio::sync::Notify;

use super::Topics;
use super::deleted_logs::undeleted_log;
use super::hosting::Hosting;
use super::log_queues::Job;
use super::registry::Topic;
use super::update::Update;

const IDS_PER_MS: i64 = 1_000;

/// Entries for the metadata.
pub(crate) type Entries = Vec<(PartitionId, Copies)>;

#[derive(Default)]
pub(super) struct CopyIds {
    /// Taken after `Hosting::queues`.
    state: Mutex<State>,
    /// Whether a task sends the requests. Otherwise nothing is requested, and nothing waits.
    is_enabled: AtomicBool,
    requested: Notify,
    /// The highest id that this process has read or made.
    highest: AtomicI64,
}

#[derive(Default)]
struct State {
    awaited: BTreeMap<PartitionId, Copies>,
    /// The requests that a controller has ignored.
    ignored: BTreeMap<PartitionId, Copies>,
    /// The logs that startup has found in place of the current copies, until they are opened.
    superseded: HashSet<PartitionId>,
    /// The metadata by which startup has checked the logs, until the registration.
    checked: Option<Arc<Image>>,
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

    /// Makes all new ids higher than this one.
    pub(super) fn note_id(&self, id: i64) {
        self.highest.fetch_max(id, Ordering::Relaxed);
    }

    pub(super) fn begin_checks(&self, image: &Arc<Image>) {
        self.state.lock().checked = Some(image.clone());
    }

    pub(super) fn is_awaited(&self, id: PartitionId) -> bool {
        self.state.lock().awaited.contains_key(&id)
    }

    pub(super) fn is_any_awaited(&self) -> bool {
        !self.state.lock().awaited.is_empty()
    }

    /// Gives the replica a new id before its log is opened.
    pub(super) fn supersede(&self, id: PartitionId) {
        self.state.lock().superseded.insert(id);
    }
}

impl Hosting {
    /// The id that the replica's log has or gets, if the metadata names it or will.
    pub(super) fn copy_id(&self, id: PartitionId) -> Option<i64> {
        let state = self.copy_ids.state.lock();
        let requested = state.awaited.get(&id).or(state.ignored.get(&id)).copied();
        requested.or_else(|| copy_ids::of(&self.registry.load().image, self.node_id, id)).map(|it| it.id)
    }

    /// An id above those of all copies of the replica. The clock covers the ones that neither the metadata nor a present disk has.
    pub(super) fn new_copy_id(&self, image: &Image, id: PartitionId) -> i64 {
        let recorded = copy_ids::of(image, self.node_id, id).map_or(0, Copies::latest);
        self.copy_ids.note_id(recorded.max(self.clock.now_ms().saturating_mul(IDS_PER_MS)));
        self.copy_ids.highest.fetch_add(1, Ordering::Relaxed) + 1
    }

    /// Gives a log its id, and returns whether it could.
    pub(super) fn write_copy_id(log: &Log, copy_id: i64) -> bool {
        let written = log.write_copy_id(copy_id);
        if let Err(error) = &written {
            tracing::warn!(path = %log.path().display(), %error, "cannot store the copy id; the next startup may find this log suspect");
        }
        written.is_ok()
    }

    /// Gives outdated logs of the `dir`-th directory the ids under which they are in use again.
    pub(super) fn renew_copy_ids(&self, dir: usize, mut logs: Vec<(Arc<Log>, i64)>) {
        logs.retain(|(log, copy_id)| Hosting::write_copy_id(log, *copy_id));
        // A full or failed directory reports itself.
        drop(self.dirs[dir].dir().flush_many(&Vec::from_iter(logs.into_iter().map(|(log, _)| log))));
    }
}

/// Whether a new log may not be the first one of this broker. A replica joins the ISR without a log only with a new partition, as
/// the only replica, or in an unclean election.
fn may_replace_a_copy(partition: &PartitionImage, node: i32) -> bool {
    partition.replicas.len() > 1 && (!partition.isr.contains(&node) || partition.is_recovering())
}

impl Hosting {
    /// Requests a new id if the replica needs one before its log is opened or created. Returns whether it must wait for that.
    pub(super) fn request_copy_id_to_open(
        &self,
        image: &Image,
        topic: &TopicImage,
        index: usize,
        has_log: bool,
    ) -> bool {
        let id = (topic.id, index as i32);
        let needs_id = if has_log {
            self.copy_ids.state.lock().superseded.remove(&id)
        } else {
            undeleted_log(&self.dirs, image, self.node_id, id).is_none()
                && may_replace_a_copy(&topic.partitions[index], self.node_id)
        };
        needs_id && self.copy_ids.request(id, Copies::of(self.new_copy_id(image, id)))
    }

    /// The same after a failed creation, which may have left an empty log without an id in another directory.
    pub(super) fn request_copy_id_to_retry(&self, image: &Image, id: PartitionId) -> bool {
        let needs_id = self.dirs.len() > 1 && self.copy_id(id).unwrap_or(0) == 0;
        needs_id && self.copy_ids.request(id, Copies::of(self.new_copy_id(image, id)))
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
        self.hosting.copy_ids.is_any_awaited()
    }

    /// Waits for the logs that are being created, including those of requests that have just ended, for at most the request timeout.
    pub(crate) fn wait_for_queued_logs(&self) {
        drop(self.hosting.queues.lock());
        self.hosting.published.wait_for_all_logs(Some(self.hosting.request_timeout()));
    }

    /// After the registration, undoes the requests of the previous process that have arrived since the logs were checked.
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
        let (mut has_changed, mut renewals) = (false, vec![Vec::new(); self.hosting.dirs.len()]);
        for of_topic in entries.chunk_by(|(one, _), (other, _)| one.0 == other.0) {
            let before =
                update.registry.topic_by_id(of_topic[0].0.0).filter(|topic| topic.replicas.awaits_any_copy_id());
            let Some(mut topic) = before.map(|topic| Topic::clone(topic)) else { continue };
            for (id, copies) in of_topic {
                if let Some((dir, log)) = update.copy_id_recorded(&mut topic, id.1 as usize) {
                    renewals[dir].push((log, copies.id));
                }
            }
            update.put(topic);
            has_changed = true;
        }
        // Only now, because an outdated log would be current by its new id. A crash before the write leaves it outdated.
        for (dir, logs) in renewals.into_iter().enumerate().filter(|(_, logs)| !logs.is_empty()) {
            update.queues.send(dir, Job::RenewCopyIds(logs));
        }
        update.clear_suspects();
        if has_changed {
            update.publish();
        }
        self.hosting.moves.wake();
    }
}

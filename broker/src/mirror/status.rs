//! What this node's poller and offset copier report for each mirror, and the way to request a copy of offsets.

use std::collections::{BTreeMap, BTreeSet, HashMap};
use std::sync::Arc;
use std::time::Duration;

use parking_lot::Mutex;
use tokio::sync::{mpsc, oneshot};

/// The most skipped topics, and groups, that are listed for a mirror.
pub(crate) const MAX_SKIPPED: usize = 1000;
/// The requests for a copy that may wait for one mirror.
const MAX_WAITING: usize = 16;

/// The state of one mirror that is not in the metadata.
#[derive(Clone, Debug, Default)]
pub(crate) struct MirrorStatus {
    /// Why the last poll of the source failed. Only the active controller polls.
    pub(crate) poll_error: Option<String>,
    /// The topics whose settings the principal may not read at the source.
    pub(crate) without_settings: BTreeSet<String>,
    /// Matching topics that are not followed, with the reasons.
    pub(crate) skipped_topics: BTreeMap<String, String>,
    /// Matching groups of this node's coordinator whose offsets are not copied, with the reasons.
    pub(crate) skipped_groups: BTreeMap<String, String>,
    /// When the last complete copy of offsets began, on the monotonic clock.
    pub(crate) offsets_copied_at: Option<Duration>,
    /// Why the last copy was incomplete.
    pub(crate) offsets_error: Option<String>,
    /// The groups of this node's coordinator that use mirroring topics, and those that use stopped ones.
    pub(crate) active_groups: [Arc<[ActiveGroup]>; 2],
}

/// A group of the source that has members in either cluster.
#[derive(Debug)]
pub(crate) struct ActiveGroup {
    pub(crate) name: Arc<str>,
    pub(crate) has_source_members: bool,
    pub(crate) has_local_members: bool,
    /// The mirror topics in which it has offsets at the source. Without any, it may use all.
    pub(crate) topics: BTreeSet<Arc<str>>,
}

/// A request to copy the offsets in these topics exactly, as a promotion needs.
pub(crate) struct CopyRequest {
    pub(crate) topics: Vec<Arc<str>>,
    /// Patterns of the groups that stay at the source.
    pub(crate) left_groups: Vec<String>,
    pub(crate) result: oneshot::Sender<Result<(), String>>,
}

/// The status of all mirrors, by name.
#[derive(Default)]
pub(crate) struct MirrorStatuses(Mutex<HashMap<String, (MirrorStatus, mpsc::Sender<CopyRequest>)>>);

impl MirrorStatuses {
    pub(crate) fn of(&self, mirror: &str) -> MirrorStatus {
        self.0.lock().get(mirror).map(|(status, _)| status.clone()).unwrap_or_default()
    }

    /// Starts a mirror's status afresh, and returns the queue of its offset copier.
    pub(crate) fn open(&self, mirror: &str) -> mpsc::Receiver<CopyRequest> {
        let (requests, queue) = mpsc::channel(MAX_WAITING);
        self.0.lock().insert(mirror.to_owned(), (MirrorStatus::default(), requests));
        queue
    }

    pub(crate) fn close(&self, mirror: &str) {
        self.0.lock().remove(mirror);
    }

    pub(crate) fn update(&self, mirror: &str, change: impl FnOnce(&mut MirrorStatus)) {
        if let Some((status, _)) = self.0.lock().get_mut(mirror) {
            change(status);
        }
    }

    /// Waits for a copy of offsets that begins after this call, for the groups that this broker coordinates.
    ///
    /// # Errors
    /// Why some group may lack its latest offsets.
    pub(crate) async fn copy_offsets(
        &self,
        mirror: &str,
        topics: Vec<Arc<str>>,
        left_groups: Vec<String>,
    ) -> Result<(), String> {
        let (result, copied) = oneshot::channel();
        if let Some((_, requests)) = self.0.lock().get(mirror) {
            // A full queue drops the request, which is reported below.
            let _ = requests.try_send(CopyRequest { topics, left_groups, result });
        } else {
            drop(result);
        }
        copied.await.unwrap_or_else(|_| Err("the offset copier is starting or busy".to_owned()))
    }
}

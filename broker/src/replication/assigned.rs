//! The partitions that are assigned to a fetcher, and the changes that it has not applied yet.

use std::collections::{HashMap, HashSet};
use std::sync::Arc;

use parking_lot::Mutex;
use tokio::sync::{Notify, mpsc};
use uuid::Uuid;

use super::round::{Followed, Key};
use crate::partition::{DirHandle, Partition, Rechecks};

/// Identifies a log directory, by the address of its handle.
pub(super) type DirId = usize;

/// The directory that the partition's log is in now.
pub(super) fn dir_of(partition: &Partition) -> DirId {
    Arc::as_ptr(partition.log().dir_handle()).addr()
}

/// Why a partition needs another fetcher.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) enum Move {
    /// The partition's log has moved to another directory, or a setting has changed.
    Reconfigured,
    /// The replica has started or finished catching up.
    To(Traffic),
    /// The partition's topic was heavy in a response, with these bytes, so it may need a [lane](super::lanes).
    Heavy(u64),
}

/// The class of a fetcher. Heavy topics, and replicas that are far behind, have their own fetchers, so that their large responses
/// delay no other replica.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, Hash)]
pub(super) enum Traffic {
    #[default]
    InSync,
    /// In-sync replicas of the heavy topics in this [lane](super::lanes).
    Lane(u8),
    CatchUp,
    /// In-sync replicas of diskless topics, whose rounds wait for downloads.
    Diskless,
}

impl Traffic {
    /// Chooses `Diskless` or another class by the current settings of `partition`. `CatchUp` stays unchanged.
    pub(super) fn of(self, partition: &Partition) -> Traffic {
        match self {
            Traffic::CatchUp => Traffic::CatchUp,
            _ if partition.is_diskless() => Traffic::Diskless,
            Traffic::Diskless => Traffic::InSync,
            other => other,
        }
    }
}

#[derive(Default)]
struct State {
    partitions: HashMap<Key, Followed>,
    /// The partitions that were added, replaced or removed since the fetcher last took the changes.
    changed: HashSet<Key>,
    /// Some change must not wait for the end of a long poll.
    is_urgent: bool,
}

/// The partitions that are assigned to one fetcher.
#[derive(Default)]
pub(super) struct Assigned {
    state: Mutex<State>,
    urgent: Notify,
    rechecks: Arc<Rechecks>,
    /// The fetcher's log directory, and the channel on which it reports partitions that need another fetcher.
    home: Option<(DirId, mpsc::UnboundedSender<(Key, Move)>)>,
    pub(super) traffic: Traffic,
}

impl Assigned {
    pub(super) fn for_dir(dir: DirId, traffic: Traffic, report_move: mpsc::UnboundedSender<(Key, Move)>) -> Assigned {
        Assigned { home: Some((dir, report_move)), traffic, ..Assigned::default() }
    }

    /// Requests a move of the partition to a fetcher of class `traffic`, unless neither that class nor this fetcher's is
    /// `CatchUp`. The partition stays assigned here until [`Assigned::take`].
    pub(super) fn report_traffic(&self, key: Key, traffic: Traffic) {
        let may_move = traffic == Traffic::CatchUp || self.traffic == Traffic::CatchUp;
        if let Some((_, report_move)) = self.home.as_ref().filter(|_| may_move) {
            // Sending fails only during shutdown.
            let _ = report_move.send((key, Move::To(traffic)));
        }
    }

    /// Reports the bytes of a topic that was heavy in a response.
    pub(super) fn report_heavy(&self, topic: Uuid, bytes: u64) {
        if let Some((_, report_move)) = &self.home {
            // Sending fails only during shutdown.
            let _ = report_move.send(((topic, 0), Move::Heavy(bytes)));
        }
    }

    /// Requests a move of the partition to another fetcher if its log has moved to another directory, or `diskless.enable` has
    /// changed. The partition stays assigned here until [`Assigned::take`].
    pub(super) fn report_if_moved(&self, key: Key, partition: &Partition) {
        if let Some((dir, report_move)) = &self.home
            && (*dir != dir_of(partition) || self.traffic != self.traffic.of(partition))
        {
            // Sending fails only during shutdown.
            let _ = report_move.send((key, Move::Reconfigured));
        }
    }

    /// The handle of the fetcher's log directory, selected from `all`.
    pub(super) fn dir_handle<'a>(&self, all: &'a [Arc<DirHandle>]) -> Option<&'a Arc<DirHandle>> {
        all.iter().find(|it| self.home.as_ref().is_some_and(|(dir, _)| *dir == Arc::as_ptr(it).addr()))
    }

    /// The partition with this key, if it is assigned to the fetcher.
    pub(super) fn partition(&self, key: &Key) -> Option<Arc<Partition>> {
        self.state.lock().partitions.get(key).map(|followed| followed.partition.clone())
    }

    /// Adds or replaces a partition.
    pub(super) fn put(&self, key: Key, followed: Followed) {
        followed.partition.link_fetcher(&self.rechecks);
        let mut state = self.state.lock();
        state.partitions.insert(key, followed);
        self.note(&mut state, key, true);
    }

    /// Passes all partitions to a fetcher that replaces a failed one. The new fetcher waits for its predecessor's append and
    /// truncation jobs, as it does when a partition moves between fetchers.
    pub(super) fn assign_again(&self) {
        let State { partitions, changed, .. } = &mut *self.state.lock();
        for (key, followed) in partitions {
            followed.turn = followed.turn.next();
            changed.insert(*key);
        }
    }

    /// Removes and returns a partition that moves to another fetcher. This interrupts the current long poll.
    pub(super) fn take(&self, key: &Key) -> Option<Followed> {
        let mut state = self.state.lock();
        let taken = state.partitions.remove(key)?;
        self.note(&mut state, *key, true);
        Some(taken)
    }

    /// Removes a partition without interrupting the long poll for the others. The fetcher ignores any response data for it.
    pub(super) fn forget(&self, key: &Key) {
        let mut state = self.state.lock();
        if state.partitions.remove(key).is_some() {
            let was_last = state.partitions.is_empty();
            self.note(&mut state, *key, was_last);
        }
    }

    /// Removes a partition unless it was assigned again meanwhile: in another leader epoch, or as a recreated replica.
    pub(super) fn remove_same(&self, key: &Key, old: &Followed) {
        let mut state = self.state.lock();
        let is_old = |now: &Followed| now.epoch == old.epoch && Arc::ptr_eq(&now.partition, &old.partition);
        if state.partitions.get(key).is_some_and(is_old) {
            state.partitions.remove(key);
            self.note(&mut state, *key, false);
        }
    }

    fn note(&self, state: &mut State, key: Key, is_urgent: bool) {
        state.changed.insert(key);
        if is_urgent {
            state.is_urgent = true;
            self.urgent.notify_one();
        }
    }

    /// The changes since the last call; `None` for a partition that was removed.
    pub(super) fn take_changes(&self) -> Vec<(Key, Option<Followed>)> {
        let mut state = self.state.lock();
        state.is_urgent = false;
        let changed = std::mem::take(&mut state.changed);
        changed.into_iter().map(|key| (key, state.partitions.get(&key).cloned())).collect()
    }

    /// The partitions that have reported a change since the last call.
    pub(super) fn take_rechecks(&self) -> HashSet<Key> {
        std::mem::take(&mut *self.rechecks.lock())
    }

    /// Returns when there is a change that must not wait for the end of a poll.
    pub(super) async fn urgent_change(&self) {
        while !self.state.lock().is_urgent {
            self.urgent.notified().await;
        }
    }

    #[cfg(test)]
    pub(super) fn all(&self) -> Vec<Followed> {
        self.state.lock().partitions.values().cloned().collect()
    }

    #[cfg(test)]
    pub(super) fn pending_changes(&self) -> usize {
        self.state.lock().changed.len()
    }

    #[cfg(test)]
    pub(super) fn len(&self) -> usize {
        self.state.lock().partitions.len()
    }
}

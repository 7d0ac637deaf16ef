//! A follower's side of a fetch session (KIP-227), without IO. The first request names all partitions, and later ones only the
//! changes.

use std::collections::{HashMap, HashSet};
use std::hash::Hash;

use jackdaw_broker_core::fetch::session::{INITIAL_EPOCH, NO_SESSION, Params};

/// The session fields and partitions of one Fetch request.
#[derive(Debug, PartialEq, Eq)]
pub(crate) struct Ask<K> {
    /// The session id; 0 requests a new session.
    pub session_id: i32,
    /// The session epoch.
    pub session_epoch: i32,
    /// The partitions that are new or changed since the last request; all of them in a full request.
    pub partitions: Vec<(K, Params)>,
    /// The partitions that the leader must remove from the session.
    pub forgotten: Vec<K>,
}

/// A follower's fetch session with one leader.
#[derive(Debug)]
pub(crate) struct FetchSession<K> {
    id: i32,
    epoch: i32,
    wanted: HashMap<K, Params>,
    /// The partitions that were added, changed or removed since the last request.
    changed: HashSet<K>,
    /// The partitions whose data in the last response was discarded.
    discarded: HashSet<K>,
}

impl<K> Default for FetchSession<K> {
    fn default() -> Self {
        FetchSession {
            id: NO_SESSION,
            epoch: INITIAL_EPOCH,
            wanted: HashMap::new(),
            changed: HashSet::new(),
            discarded: HashSet::new(),
        }
    }
}

impl<K: Copy + Eq + Hash> FetchSession<K> {
    /// Adds a partition, or updates its fetch parameters.
    pub(crate) fn set(&mut self, key: K, params: Params) {
        if self.wanted.insert(key, params) != Some(params) {
            self.changed.insert(key);
        }
    }

    /// Removes a partition. If it is added again, the next request names it.
    pub(crate) fn remove(&mut self, key: &K) {
        if self.wanted.remove(key).is_some() {
            self.changed.insert(*key);
        }
    }

    /// Removes a partition whose part of a response was discarded. The leader sends the high watermark and the log start offset
    /// again only after a request has removed the partition from its session. So the session restarts if the partition is added
    /// again before that request.
    pub(crate) fn discard(&mut self, key: K) {
        self.remove(&key);
        self.discarded.insert(key);
    }

    /// The offset from which a partition is requested.
    pub(crate) fn fetch_offset(&self, key: &K) -> Option<i64> {
        self.wanted.get(key).map(|params| params.fetch_offset)
    }

    /// Whether there is no partition to request.
    pub(crate) fn is_empty(&self) -> bool {
        self.wanted.is_empty()
    }

    /// Builds the next request, at a cost proportional to the changes since the last one. The caller must then either record the
    /// response or reset the session.
    pub(crate) fn next_request(&mut self) -> Ask<K> {
        let changed = std::mem::take(&mut self.changed);
        let (mut partitions, mut forgotten) = (Vec::new(), Vec::new());
        if std::mem::take(&mut self.discarded).iter().any(|key| self.wanted.contains_key(key)) {
            self.restart();
        }
        if self.epoch == INITIAL_EPOCH {
            // Shuffle the partitions by collecting them in a new map, because a leader without a session favors the first ones.
            let shuffled: HashMap<K, Params> = self.wanted.iter().map(|(key, params)| (*key, *params)).collect();
            partitions.extend(shuffled);
        } else {
            for key in changed {
                match self.wanted.get(&key) {
                    Some(params) => partitions.push((key, *params)),
                    None => forgotten.push(key),
                }
            }
        }
        Ask { session_id: self.id, session_epoch: self.epoch, partitions, forgotten }
    }

    /// Records a successful response with this session id, and advances the session epoch.
    pub(crate) fn answered(&mut self, session_id: i32) {
        if session_id == NO_SESSION {
            self.forget();
            return;
        }
        self.id = session_id;
        self.epoch = if self.epoch == i32::MAX { 1 } else { self.epoch + 1 };
    }

    /// Makes the next request a full one that also closes the session, which would otherwise occupy the leader's cache.
    pub(crate) fn restart(&mut self) {
        self.epoch = INITIAL_EPOCH;
    }

    /// Resets the session when it is lost or its state at the leader is unknown. The next request is a full one.
    pub(crate) fn forget(&mut self) {
        (self.id, self.epoch) = (NO_SESSION, INITIAL_EPOCH);
    }
}

#[cfg(test)]
mod tests;

//! Pure: a follower's side of a fetch session (KIP-227): all partitions once, then what changed.

use std::collections::HashMap;
use std::hash::Hash;

use jackdaw_broker_core::fetch::session::{INITIAL_EPOCH, NO_SESSION, Params};

/// What goes into one request.
#[derive(Debug, PartialEq, Eq)]
pub struct Ask<K> {
    /// The session's id; 0 asks for a new one.
    pub session_id: i32,
    /// Its epoch.
    pub session_epoch: i32,
    /// What the leader does not know yet.
    pub partitions: Vec<(K, Params)>,
    /// What it shall not answer any more.
    pub forgotten: Vec<K>,
}

/// One session with one leader.
#[derive(Debug)]
pub struct FetchSession<K> {
    id: i32,
    epoch: i32,
    known: HashMap<K, Params>,
}

impl<K> Default for FetchSession<K> {
    fn default() -> Self {
        FetchSession { id: NO_SESSION, epoch: INITIAL_EPOCH, known: HashMap::new() }
    }
}

impl<K: Copy + Eq + Hash> FetchSession<K> {
    /// The request for what is wanted now. One of its answers must come, or the session be forgotten.
    pub fn ask(&mut self, wanted: &HashMap<K, Params>) -> Ask<K> {
        let forgotten: Vec<K> = match self.id {
            NO_SESSION => Vec::new(),
            _ => self.known.keys().filter(|key| !wanted.contains_key(key)).copied().collect(),
        };
        let is_new = |key: &K, params: &Params| self.id == NO_SESSION || self.known.get(key) != Some(params);
        let partitions = wanted.iter().filter(|(key, params)| is_new(key, params));
        let partitions = partitions.map(|(key, params)| (*key, *params)).collect();
        self.known.clone_from(wanted);
        Ask { session_id: self.id, session_epoch: self.epoch, partitions, forgotten }
    }

    /// The answer came, under this session id.
    pub fn answered(&mut self, session_id: i32) {
        if session_id == NO_SESSION {
            self.forget();
            return;
        }
        self.id = session_id;
        self.epoch = if self.epoch == i32::MAX { 1 } else { self.epoch + 1 };
    }

    /// The session is lost, or nobody knows what the leader knows.
    pub fn forget(&mut self) {
        *self = FetchSession::default();
    }
}

#[cfg(test)]
mod tests;

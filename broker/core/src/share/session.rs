//! The share sessions of one broker: one for each member that fetches from it.
//!
//! ShareFetch and ShareAcknowledge count one epoch. A session belongs to the connection of its latest request, and ends
//! with it. Sessions hold locks, so a full cache evicts none.

use std::collections::{HashMap, HashSet};
use std::sync::Arc;

use super::partition::Owner;

/// The epoch that opens a session, or replaces its partitions.
pub const INITIAL_EPOCH: i32 = 0;
/// The epoch that closes a session.
pub const FINAL_EPOCH: i32 = -1;
/// The partitions of all sessions together, not counting the reserved ones.
pub const MAX_PARTITIONS: usize = 500_000;
/// Each session can have this many partitions regardless of the others, so large sessions cannot lock out ordinary members.
const RESERVED_PARTITIONS: usize = 100;

/// Identifies a session.
#[derive(Clone, Debug, PartialEq, Eq, Hash)]
pub struct SessionKey {
    /// The share group.
    pub group: Arc<str>,
    /// The member's id.
    pub member: Arc<str>,
}

/// Why a request has no session.
#[derive(Clone, Copy, Debug, PartialEq, Eq, thiserror::Error)]
pub enum SessionError {
    /// It was never opened, or has ended.
    #[error("The share session was not found: open a new one with epoch 0.")]
    NotFound,
    /// A request was lost or repeated.
    #[error("The share session expects epoch {expected}, not {received}: open a new one with epoch 0.")]
    InvalidEpoch {
        /// The epoch of the next request.
        expected: i32,
        /// The epoch of this request.
        received: i32,
    },
    /// The cache is full.
    #[error("This broker has {0} share sessions: close consumers, or raise group.share.max.share.sessions.")]
    TooManySessions(usize),
    /// The sessions have too many partitions.
    #[error("The share sessions of this broker would exceed {MAX_PARTITIONS} partitions: fetch fewer.")]
    TooManyPartitions,
}

struct Entry<S> {
    next_epoch: i32,
    connection: u64,
    /// Those above [`RESERVED_PARTITIONS`].
    partitions: usize,
    state: S,
}

/// The sessions, each with a state `S` that is cheap to clone.
pub struct Sessions<S> {
    entries: HashMap<SessionKey, Entry<S>>,
    by_connection: HashMap<u64, HashSet<SessionKey>>,
    partitions: usize,
    opened: u64,
}

impl<S> Default for Sessions<S> {
    fn default() -> Self {
        Sessions { entries: HashMap::new(), by_connection: HashMap::new(), partitions: 0, opened: 0 }
    }
}

impl<S: Clone> Sessions<S> {
    /// Opens a session. One that exists keeps its state, and so its locks.
    pub fn open(
        &mut self,
        key: &SessionKey,
        connection: u64,
        max_sessions: usize,
        create: impl FnOnce(Owner) -> S,
    ) -> Result<S, SessionError> {
        if !self.entries.contains_key(key) {
            if self.entries.len() >= max_sessions {
                return Err(SessionError::TooManySessions(self.entries.len()));
            }
            self.opened += 1;
            let state = create(Owner(self.opened));
            self.entries.insert(key.clone(), Entry { next_epoch: INITIAL_EPOCH, connection, partitions: 0, state });
            self.by_connection.entry(connection).or_default().insert(key.clone());
        }
        self.step(key, connection, INITIAL_EPOCH)
    }

    /// Continues a session with the next epoch.
    pub fn resume(&mut self, key: &SessionKey, connection: u64, epoch: i32) -> Result<S, SessionError> {
        let expected = self.entries.get(key).ok_or(SessionError::NotFound)?.next_epoch;
        if epoch != expected {
            return Err(SessionError::InvalidEpoch { expected, received: epoch });
        }
        self.step(key, connection, epoch)
    }

    fn step(&mut self, key: &SessionKey, connection: u64, epoch: i32) -> Result<S, SessionError> {
        let entry = self.entries.get_mut(key).ok_or(SessionError::NotFound)?;
        entry.next_epoch = epoch.checked_add(1).unwrap_or(1);
        let (previous, state) = (std::mem::replace(&mut entry.connection, connection), entry.state.clone());
        if previous != connection {
            self.unlink(key, previous);
            self.by_connection.entry(connection).or_default().insert(key.clone());
        }
        Ok(state)
    }

    fn unlink(&mut self, key: &SessionKey, connection: u64) {
        if let Some(keys) = self.by_connection.get_mut(&connection)
            && keys.remove(key)
            && keys.is_empty()
        {
            self.by_connection.remove(&connection);
        }
    }

    /// Records how many partitions a session is going to have, if they fit.
    pub fn resize(&mut self, key: &SessionKey, partitions: usize) -> Result<(), SessionError> {
        let entry = self.entries.get_mut(key).ok_or(SessionError::NotFound)?;
        let partitions = partitions.saturating_sub(RESERVED_PARTITIONS);
        let total = self.partitions - entry.partitions + partitions;
        if total > MAX_PARTITIONS {
            return Err(SessionError::TooManyPartitions);
        }
        (self.partitions, entry.partitions) = (total, partitions);
        Ok(())
    }

    /// Removes a session. The caller releases its locks.
    pub fn close(&mut self, key: &SessionKey) -> Result<S, SessionError> {
        let entry = self.entries.remove(key).ok_or(SessionError::NotFound)?;
        self.partitions -= entry.partitions;
        self.unlink(key, entry.connection);
        Ok(entry.state)
    }

    /// Removes the sessions of a connection. The caller releases their locks.
    pub fn connection_closed(&mut self, connection: u64) -> Vec<S> {
        let keys = self.by_connection.remove(&connection).unwrap_or_default();
        keys.iter().filter_map(|key| self.close(key).ok()).collect()
    }
}

#[cfg(test)]
mod tests;

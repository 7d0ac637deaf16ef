//! The share sessions of one broker: one for each member that fetches from it.
//!
//! ShareFetch and ShareAcknowledge count one epoch. A session belongs to the connection of its latest request, and ends
//! with it. Sessions hold locks, so a full cache evicts none; each principal has a share of it instead.

use std::collections::{HashMap, HashSet};
use std::sync::Arc;

use super::partition::Owner;
use crate::budget::{Claim, Shares};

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
    #[error(
        "The share sessions of this broker would exceed {MAX_PARTITIONS} partitions, or the principal's share: fetch fewer."
    )]
    TooManyPartitions,
}

struct Entry<S> {
    next_epoch: i32,
    connection: u64,
    /// Those above [`RESERVED_PARTITIONS`].
    partitions: usize,
    claims: Option<Claims>,
    state: S,
}

/// What a session counts for the principal that opened it.
struct Claims {
    session: Claim,
    partitions: Claim,
}

/// The sessions, each with a state `S` that is cheap to clone.
pub struct Sessions<S> {
    entries: HashMap<SessionKey, Entry<S>>,
    by_connection: HashMap<u64, HashSet<SessionKey>>,
    partitions: usize,
    opened: u64,
    session_shares: Arc<Shares>,
    partition_shares: Arc<Shares>,
}

impl<S> Default for Sessions<S> {
    fn default() -> Self {
        Sessions {
            entries: HashMap::new(),
            by_connection: HashMap::new(),
            partitions: 0,
            opened: 0,
            session_shares: Arc::default(),
            partition_shares: Arc::default(),
        }
    }
}

impl<S: Clone> Sessions<S> {
    /// Opens a session within the share of `principal`, whose first session may take the last slot. A session that exists keeps its
    /// state, and so its locks.
    pub fn open(
        &mut self,
        principal: Option<&str>,
        key: &SessionKey,
        connection: u64,
        max_sessions: usize,
        create: impl FnOnce(Owner) -> S,
    ) -> Result<S, SessionError> {
        if !self.entries.contains_key(key) {
            let (shares, used) = (&self.session_shares, self.entries.len());
            let is_over_share = |name: &str| !shares.allows(name, 1, used, max_sessions) && shares.held(name) > 0;
            if used >= max_sessions || principal.is_some_and(is_over_share) {
                return Err(SessionError::TooManySessions(used));
            }
            let claims = principal.map(|name| Claims {
                session: shares.claim(name, 1),
                partitions: self.partition_shares.claim(name, 0),
            });
            self.opened += 1;
            let state = create(Owner(self.opened));
            self.entries
                .insert(key.clone(), Entry { next_epoch: INITIAL_EPOCH, connection, partitions: 0, claims, state });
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
        if let Some(claims) = &mut entry.claims {
            let needed = partitions.saturating_sub(entry.partitions);
            if !self.partition_shares.allows(claims.session.principal(), needed, self.partitions, MAX_PARTITIONS) {
                return Err(SessionError::TooManyPartitions);
            }
            claims.partitions.set(partitions);
        }
        (self.partitions, entry.partitions) = (total, partitions);
        Ok(())
    }

    /// Names the principals that hold the most, for a throttled log line.
    pub fn holders(&self) -> String {
        format!("sessions: {}; partitions: {}", self.session_shares.largest(), self.partition_shares.largest())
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

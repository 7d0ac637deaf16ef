//! Incremental fetch sessions (KIP-227): a client names its partitions once, and from then on only what changes.
//!
//! Pure: time comes in as `now_ms`. [`Sessions`] is the cache: ids, epochs and eviction. The state of a session is the
//! caller's, which merges requests into its [`Partitions`](super::partitions::Partitions) without the cache's lock.
//!
//! A session is created with the response to a *full* request (epoch 0), so that it starts from what the client was sent.
//!
//! Memory is bounded by the number of slots (`max.incremental.fetch.session.cache.slots`) and by
//! [`MAX_CACHED_PARTITIONS`]. A client that gets no session (id 0) continues with full requests.

mod shards;

use std::any::Any;
use std::collections::{BTreeSet, HashMap};
use std::sync::Arc;

use parking_lot::Mutex;
use uuid::Uuid;

use shards::Shards;

/// Session id of "no session".
pub const NO_SESSION: i32 = 0;
/// Epoch of a full request that asks for a new session.
pub const INITIAL_EPOCH: i32 = 0;
/// Epoch of a full request that wants no session, and closes the one it names.
pub const FINAL_EPOCH: i32 = -1;
/// A session used within this time is not evicted for being idle; one older than this may be evicted by a larger one.
pub(crate) const EVICTION_MS: i64 = 120_000;
/// Partitions remembered over all sessions together. Without it a client could park a hundred megabytes of names in
/// each slot. About 300 bytes each.
pub const MAX_CACHED_PARTITIONS: usize = 500_000;

/// How a request names a topic: by id from version 13 on, by name below.
#[derive(Clone, Debug, PartialEq, Eq, Hash, PartialOrd, Ord)]
pub enum TopicKey {
    Name(Arc<str>),
    Id(Uuid),
}

/// What a client asks of one partition. Values as on the wire, -1 for "not given".
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct Params {
    pub fetch_offset: i64,
    /// The offset below which a follower has synced its log; the fetch offset for any other client.
    pub synced_offset: i64,
    pub log_start_offset: i64,
    pub max_bytes: i32,
    pub current_leader_epoch: i32,
    pub last_fetched_epoch: i32,
}

/// One partition to read.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Wanted {
    pub topic: TopicKey,
    pub partition: i32,
    pub params: Params,
}

/// What reading one partition came to, as far as sessions care.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct ReadSummary {
    pub has_records: bool,
    /// As sent, -1 with an error.
    pub high_watermark: i64,
    /// As sent, -1 with an error.
    pub log_start_offset: i64,
    pub has_error: bool,
    /// The response names a preferred read replica or a diverging epoch.
    pub has_redirect: bool,
}

/// The whole response is this error, without partitions.
#[derive(Clone, Copy, Debug, PartialEq, Eq, thiserror::Error)]
pub enum SessionError {
    #[error("no such fetch session")]
    NotFound,
    #[error("the fetch session expects another epoch")]
    InvalidEpoch {
        /// What to put in the response: the session's id if the epoch moved while the request was served, else 0.
        session_id: i32,
    },
    #[error("the fetch session was created with topic ids and the request uses names, or the reverse")]
    TopicIdMismatch,
}

#[derive(Debug)]
struct Session {
    privileged: bool,
    created_ms: i64,
    /// To within a second.
    last_used_ms: i64,
    /// The number of its partitions.
    size: usize,
}

impl Session {
    fn worth(&self, id: i32) -> Worth {
        Worth { privileged: self.privileged, size: self.size, id }
    }
}

/// What a session is worth keeping: a follower's above a consumer's, a large one above a small one.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
struct Worth {
    privileged: bool,
    size: usize,
    id: i32,
}

#[derive(Debug, Default)]
struct Cache {
    sessions: HashMap<i32, Session>,
    /// The sessions that were removed since the lock was taken.
    removed: Vec<i32>,
    /// The session that ends with each connection.
    by_connection: HashMap<u64, i32>,
    by_last_use: BTreeSet<(i64, i32)>,
    evictable_by_all: BTreeSet<Worth>,
    evictable_by_privileged: BTreeSet<Worth>,
    partitions: usize,
    evictions: u64,
    random: u64,
}

/// All fetch sessions of this broker. The lock of the cache is held for a few map operations, whatever the size of a session, and
/// an incremental request takes it once a second at most.
#[derive(Debug)]
pub struct Sessions {
    slots: usize,
    max_partitions: usize,
    cache: Mutex<Cache>,
    shards: Shards,
}

impl Sessions {
    /// `slots` is `max.incremental.fetch.session.cache.slots`; `seed` makes session ids differ between runs, so that a
    /// client of an earlier run meets "not found" rather than somebody's session.
    pub fn new(slots: usize, seed: u64) -> Sessions {
        Sessions::with_partition_limit(slots, seed, MAX_CACHED_PARTITIONS)
    }

    fn with_partition_limit(slots: usize, seed: u64, max_partitions: usize) -> Sessions {
        Sessions {
            slots,
            max_partitions,
            cache: Mutex::new(Cache { random: seed, ..Cache::default() }),
            shards: Shards::new(),
        }
    }

    /// Number of sessions (metric `NumIncrementalFetchSessions`).
    pub fn len(&self) -> usize {
        self.cache.lock().sessions.len()
    }

    /// Whether there is no session.
    pub fn is_empty(&self) -> bool {
        self.len() == 0
    }

    /// Partitions remembered over all sessions (metric `NumIncrementalFetchPartitionsCached`).
    pub fn cached_partitions(&self) -> usize {
        self.cache.lock().partitions
    }

    /// Sessions that had to make room since start (metric `IncrementalFetchSessionEvictions`).
    pub fn evictions(&self) -> u64 {
        self.cache.lock().evictions
    }

    /// Checks an incremental request against its session, advances the session's epoch, and returns its state.
    pub fn resume<S: Any + Send + Sync>(
        &self,
        id: i32,
        epoch: i32,
        by_topic_id: bool,
        now_ms: i64,
    ) -> Result<Arc<S>, SessionError> {
        let (state, is_report_due) = self.shards.resume(id, epoch, by_topic_id, now_ms)?;
        if is_report_due {
            let mut cache = self.cache.lock();
            let size = cache.sessions.get(&id).ok_or(SessionError::NotFound)?.size;
            cache.unfile(id);
            cache.file(id, size, now_ms);
        }
        Ok(state)
    }

    /// Records that a resumed session now has `size` partitions. It is closed if there is no capacity for them.
    pub fn resize(&self, id: i32, size: usize, now_ms: i64) -> Result<(), SessionError> {
        self.change(|cache| {
            let privileged = cache.sessions.get(&id).ok_or(SessionError::NotFound)?.privileged;
            cache.unfile(id);
            if !cache.make_room(privileged, size, self.max_partitions, now_ms) {
                cache.remove(id);
                return Err(SessionError::NotFound);
            }
            cache.file(id, size, now_ms);
            Ok(())
        })
    }

    /// Closes a session, if it exists.
    pub fn close(&self, id: i32) {
        if id != NO_SESSION {
            self.change(|cache| cache.remove(id));
        }
    }

    /// Ends a session when this connection closes. A follower abandons a request by closing its connection, so it may never
    /// learn the id of its session.
    pub fn bind_to_connection(&self, id: i32, connection: u64) {
        self.cache.lock().by_connection.insert(connection, id);
    }

    /// The state of the session that is bound to a connection.
    pub fn of_connection<S: Any + Send + Sync>(&self, connection: u64) -> Option<Arc<S>> {
        let id = *self.cache.lock().by_connection.get(&connection)?;
        self.shards.state(id)?.downcast().ok()
    }

    /// Closes the session that is bound to a connection, if there is one.
    pub fn connection_closed(&self, connection: u64) {
        let id = self.cache.lock().by_connection.remove(&connection);
        self.close(id.unwrap_or(NO_SESSION));
    }

    /// Creates a session of `size` partitions and returns its id, or [`NO_SESSION`] if there is no capacity. A
    /// `privileged` session, which is a follower's, is not evicted for a consumer's.
    pub fn create<S: Any + Send + Sync>(
        &self,
        state: &Arc<S>,
        size: usize,
        by_topic_id: bool,
        privileged: bool,
        now_ms: i64,
    ) -> i32 {
        self.change(|cache| {
            if !cache.make_room(privileged, size, self.max_partitions, now_ms)
                || (cache.sessions.len() >= self.slots && !cache.evict_for(privileged, size, now_ms))
            {
                return NO_SESSION;
            }
            let id = cache.new_id();
            cache.sessions.insert(id, Session { privileged, created_ms: now_ms, last_used_ms: now_ms, size });
            self.shards.insert(id, state.clone(), by_topic_id, now_ms);
            cache.file(id, size, now_ms);
            id
        })
    }

    fn change<T>(&self, change: impl FnOnce(&mut Cache) -> T) -> T {
        let mut cache = self.cache.lock();
        let result = change(&mut cache);
        let removed: Vec<_> = cache.removed.drain(..).map(|id| self.shards.remove(id)).collect();
        drop(cache);
        drop(removed);
        result
    }
}

impl Cache {
    fn new_id(&mut self) -> i32 {
        loop {
            // splitmix64: ids need to differ, not to be secret.
            self.random = self.random.wrapping_add(0x9E37_79B9_7F4A_7C15);
            let mut mixed = self.random;
            mixed = (mixed ^ (mixed >> 30)).wrapping_mul(0xBF58_476D_1CE4_E5B9);
            mixed = (mixed ^ (mixed >> 27)).wrapping_mul(0x94D0_49BB_1331_11EB);
            let id = ((mixed ^ (mixed >> 31)) & 0x7FFF_FFFF) as i32;
            if id != NO_SESSION && !self.sessions.contains_key(&id) && !self.removed.contains(&id) {
                return id;
            }
        }
    }

    /// Enters a session into the indexes for eviction, under its current use, size and age.
    fn file(&mut self, id: i32, size: usize, now_ms: i64) {
        let Some(session) = self.sessions.get_mut(&id) else { return };
        (session.last_used_ms, session.size) = (now_ms, size);
        self.partitions += size;
        self.by_last_use.insert((now_ms, id));
        let seasoned = now_ms - session.created_ms > EVICTION_MS;
        if !session.privileged || seasoned {
            self.evictable_by_privileged.insert(session.worth(id));
        }
        if seasoned {
            self.evictable_by_all.insert(session.worth(id));
        }
    }

    fn unfile(&mut self, id: i32) {
        if let Some(session) = self.sessions.get(&id)
            && self.by_last_use.remove(&(session.last_used_ms, id))
        {
            self.partitions -= session.size;
            self.evictable_by_all.remove(&session.worth(id));
            self.evictable_by_privileged.remove(&session.worth(id));
        }
    }

    fn remove(&mut self, id: i32) {
        self.unfile(id);
        self.removed.extend(self.sessions.remove(&id).map(|_| id));
    }

    /// Whether `wanted` partitions more may be remembered, of `most` in all. Stale sessions give way to everybody,
    /// those of consumers to a follower's, the largest first: without one, its leader cannot tell that it is followed.
    fn make_room(&mut self, privileged: bool, wanted: usize, most: usize, now_ms: i64) -> bool {
        while self.partitions + wanted > most
            && let Some(&(last_used_ms, idlest)) = self.by_last_use.first()
            && now_ms - last_used_ms > EVICTION_MS
        {
            self.remove(idlest);
            self.evictions += 1;
        }
        if self.partitions + wanted <= most {
            return true;
        }
        let least_follower = Worth { privileged: true, size: 0, id: 0 };
        let of_consumers: usize = self.evictable_by_privileged.range(..least_follower).map(|worth| worth.size).sum();
        if !privileged || self.partitions - of_consumers + wanted > most {
            return false;
        }
        while self.partitions + wanted > most {
            let largest = self.evictable_by_privileged.range(..least_follower).next_back().map(|worth| worth.id);
            let Some(largest) = largest else { return false };
            self.remove(largest);
            self.evictions += 1;
        }
        true
    }

    /// Makes room for a session of this worth: the longest idle one if it is stale, else a less valuable one.
    fn evict_for(&mut self, privileged: bool, size: usize, now_ms: i64) -> bool {
        let Some(&(last_used_ms, idlest)) = self.by_last_use.first() else { return false };
        let victim = if now_ms - last_used_ms > EVICTION_MS {
            Some(idlest)
        } else {
            let evictable = if privileged { &self.evictable_by_privileged } else { &self.evictable_by_all };
            let candidate = Worth { privileged, size, id: 0 };
            evictable.first().filter(|least| candidate >= **least).map(|least| least.id)
        };
        let Some(victim) = victim else { return false };
        self.remove(victim);
        self.evictions += 1;
        true
    }
}

#[cfg(test)]
mod tests;

//! What every incremental request needs of its session, in shards, so that requests do not wait for the lock of the cache.

use std::any::Any;
use std::collections::HashMap;
use std::sync::Arc;

use parking_lot::Mutex;

use super::{INITIAL_EPOCH, NO_SESSION, SessionError};

const SHARDS: usize = 64;
/// The cache learns of a session's use at most this often. It evicts by minutes.
const REPORT_INTERVAL_MS: u64 = 1_000;

/// The state of a session. Dropping it may take long, so that happens without a lock.
pub(super) type State = Arc<dyn Any + Send + Sync>;

#[derive(Debug)]
struct Entry {
    by_topic_id: bool,
    /// The epoch that the next request must carry.
    epoch: i32,
    reported_ms: i64,
    state: State,
}

#[derive(Debug, Default)]
#[repr(align(128))]
struct Shard(Mutex<HashMap<i32, Entry>>);

#[derive(Debug)]
pub(super) struct Shards(Box<[Shard]>);

impl Shards {
    pub(super) fn new() -> Shards {
        Shards((0..SHARDS).map(|_| Shard::default()).collect())
    }

    fn of(&self, id: i32) -> &Mutex<HashMap<i32, Entry>> {
        &self.0[id.cast_unsigned() as usize % SHARDS].0
    }

    pub(super) fn insert(&self, id: i32, state: State, by_topic_id: bool, now_ms: i64) {
        let entry = Entry { by_topic_id, epoch: next_epoch(INITIAL_EPOCH), reported_ms: now_ms, state };
        self.of(id).lock().insert(id, entry);
    }

    pub(super) fn remove(&self, id: i32) -> Option<State> {
        self.of(id).lock().remove(&id).map(|entry| entry.state)
    }

    pub(super) fn state(&self, id: i32) -> Option<State> {
        self.of(id).lock().get(&id).map(|entry| entry.state.clone())
    }

    /// Checks a request and advances the epoch. Returns the state, and whether the cache must learn of this use.
    pub(super) fn resume<S: Any + Send + Sync>(
        &self,
        id: i32,
        epoch: i32,
        by_topic_id: bool,
        now_ms: i64,
    ) -> Result<(Arc<S>, bool), SessionError> {
        let mut shard = self.of(id).lock();
        let entry = shard.get_mut(&id).ok_or(SessionError::NotFound)?;
        if entry.epoch != epoch {
            return Err(SessionError::InvalidEpoch { session_id: NO_SESSION });
        }
        if entry.by_topic_id != by_topic_id {
            return Err(SessionError::TopicIdMismatch);
        }
        let state = entry.state.clone().downcast().map_err(|_| SessionError::NotFound)?;
        entry.epoch = next_epoch(epoch);
        let is_due = now_ms.abs_diff(entry.reported_ms) >= REPORT_INTERVAL_MS;
        if is_due {
            entry.reported_ms = now_ms;
        }
        Ok((state, is_due))
    }
}

/// The epoch that follows: wraps to 1, because 0 and -1 mean full requests.
pub(super) fn next_epoch(epoch: i32) -> i32 {
    if epoch == i32::MAX { 1 } else { epoch + 1 }
}

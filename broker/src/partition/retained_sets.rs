//! Keeps the [`FetchSet`] of a connection that fetches without a session until its next request, which usually names
//! the same partitions.

use std::collections::HashMap;
use std::sync::Arc;
use std::sync::atomic::{AtomicUsize, Ordering};

use jackdaw_broker_core::fetch::session::MAX_CACHED_PARTITIONS;
use parking_lot::Mutex;

use super::fetch_set::FetchSet;

const SHARDS: usize = 32;
/// A larger set is not retained, so that one connection cannot take the whole budget.
pub(crate) const PARTITIONS_PER_CONNECTION: usize = MAX_CACHED_PARTITIONS / 10;
/// How long a set is kept without a request.
const IDLE_MS: u64 = 60_000;

pub(crate) type SharedSet = Arc<Mutex<FetchSet>>;

struct Retained {
    set: SharedSet,
    /// The number of partitions in the set.
    size: usize,
    since_ms: u64,
}

/// The sets of all connections, with at most [`MAX_CACHED_PARTITIONS`] partitions together.
#[derive(Default)]
pub(crate) struct RetainedSets {
    /// The retained sets, keyed and sharded by connection id.
    shards: [Mutex<HashMap<u64, Retained>>; SHARDS],
    partitions: AtomicUsize,
}

impl RetainedSets {
    /// Removes a connection's set, for a request or because the connection is closed. A pipelined request finds none.
    pub(crate) fn take(&self, connection: u64) -> Option<SharedSet> {
        let retained = self.shards[connection as usize % SHARDS].lock().remove(&connection)?;
        self.partitions.fetch_sub(retained.size, Ordering::Relaxed);
        Some(retained.set)
    }

    /// Retains a set of `size` partitions if there is capacity, and returns whether it did. `now_ms` comes from the coarse clock.
    pub(crate) fn put(&self, connection: u64, set: SharedSet, size: usize, now_ms: u64) -> bool {
        if size > PARTITIONS_PER_CONNECTION {
            return false;
        }
        if self.partitions.fetch_add(size, Ordering::Relaxed) + size > MAX_CACHED_PARTITIONS {
            self.partitions.fetch_sub(size, Ordering::Relaxed);
            return false;
        }
        let retained = Retained { set, size, since_ms: now_ms };
        let replaced = self.shards[connection as usize % SHARDS].lock().insert(connection, retained);
        if let Some(replaced) = replaced {
            self.partitions.fetch_sub(replaced.size, Ordering::Relaxed);
        }
        true
    }

    /// Removes the sets that no request has used for [`IDLE_MS`]. Dropping them may take long.
    pub(crate) fn take_idle(&self, now_ms: u64) -> Vec<SharedSet> {
        let mut idle = Vec::new();
        for shard in &self.shards {
            shard.lock().retain(|_, retained| {
                let is_idle = now_ms.saturating_sub(retained.since_ms) >= IDLE_MS;
                if is_idle {
                    self.partitions.fetch_sub(retained.size, Ordering::Relaxed);
                    idle.push(retained.set.clone());
                }
                !is_idle
            });
        }
        idle
    }
}

#[cfg(test)]
mod tests;

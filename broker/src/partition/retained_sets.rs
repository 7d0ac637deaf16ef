//! Keeps the [`FetchSet`] of a connection that fetches without a session until its next request, which usually names
//! the same partitions.

use std::collections::HashMap;
use std::sync::Arc;
use std::sync::atomic::{AtomicUsize, Ordering};

use jackdaw_broker_core::fetch::session::MAX_CACHED_PARTITIONS;
use parking_lot::Mutex;

use super::fetch_set::FetchSet;

const SHARDS: usize = 32;

pub(crate) type SharedSet = Arc<Mutex<FetchSet>>;

/// The sets of all connections, with at most [`MAX_CACHED_PARTITIONS`] partitions together.
#[derive(Default)]
pub(crate) struct RetainedSets {
    /// By connection id, each with its number of partitions.
    shards: [Mutex<HashMap<u64, (SharedSet, usize)>>; SHARDS],
    partitions: AtomicUsize,
}

impl RetainedSets {
    /// Removes a connection's set, for a request or because the connection is closed. A pipelined request finds none.
    pub(crate) fn take(&self, connection: u64) -> Option<SharedSet> {
        let (set, size) = self.shards[connection as usize % SHARDS].lock().remove(&connection)?;
        self.partitions.fetch_sub(size, Ordering::Relaxed);
        Some(set)
    }

    /// Keeps a set of `size` partitions, if there is capacity.
    pub(crate) fn put(&self, connection: u64, set: SharedSet, size: usize) {
        if self.partitions.fetch_add(size, Ordering::Relaxed) + size > MAX_CACHED_PARTITIONS {
            self.partitions.fetch_sub(size, Ordering::Relaxed);
            return;
        }
        let replaced = self.shards[connection as usize % SHARDS].lock().insert(connection, (set, size));
        if let Some((_, size)) = replaced {
            self.partitions.fetch_sub(size, Ordering::Relaxed);
        }
    }
}

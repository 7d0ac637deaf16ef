//! The cache of a broker: three quarters for blocks of records, and one quarter for manifests, pages and indexes.
//!
//! The shares are separate, so that responses which hold all blocks cannot evict what the next reads need first. In both,
//! concurrent readers share one download, which continues if they are dropped.

pub(crate) mod blocks;
pub(crate) mod metadata;

use std::time::Duration;

use tokio::sync::watch;

use crate::error::{Error, Result};

/// How long a failed download stays in the cache, so that clients which retry at once cannot flood the store.
const FAILURE_KEPT: Duration = Duration::from_millis(250);

/// The counters of the cache.
#[derive(Debug, Clone, Copy, Default, PartialEq, Eq)]
pub struct CacheStats {
    /// The budget in bytes.
    pub capacity: u64,
    /// The bytes that are cached, being downloaded or held by responses.
    pub used: u64,
    /// Reads of a block that was cached or already being downloaded.
    pub hits: u64,
    /// Reads of a block that started a download.
    pub misses: u64,
}

/// The outcome of a download, which is `None` while it is in flight.
type Outcome<T> = watch::Receiver<Option<Result<T>>>;

/// Waits for a download. It is ready at the first poll if the download has ended.
async fn wait<T: Clone>(mut outcome: Outcome<T>) -> Result<T> {
    loop {
        let current = outcome.borrow_and_update().clone();
        if let Some(result) = current {
            return result;
        }
        if outcome.changed().await.is_err() {
            return Err(Error::unavailable("a cached object", "the download was cancelled"));
        }
    }
}

//! Diskless topics: followers get new batches through the object store, so that replication sends no records between zones.
//!
//! - Layer 1, with partitions. `windows` (pure): the offsets that a leader withholds from its followers, and the pointers that
//!   replace them. `queue`: the partitions that wait for an upload. `leader`: connects both to appends and reads.
//! - Layer 2: the broker's handle, with `stats`.
//! - Layer 4, with the whole broker. `uploader`: copies batches into shared objects. `follower`: downloads them for a fetcher.
//!   `sweeper`: deletes the objects.
//!
//! A leader appends as for any topic. Its followers have separate fetchers for diskless partitions, whose requests accept
//! *pointers* (`storage/tiered/src/diskless.rs`). Such a fetch waits until the next batches are uploaded. The follower then replaces the
//! pointers in the response with those batches, and handles it like any other.
//!
//! # Invariants
//!
//! - An object commits nothing, and no record depends on one. Only a follower's fetch offset advances the high watermark.
//! - Pointers exist only in the state of one leader epoch, so a deposed leader leaves only garbage.
//! - Every withheld offset has a deadline, after which the leader sends it directly. A fetch that does not accept pointers
//!   never waits for an upload, so brokers may differ in their releases, settings and access to the store.
//! - Only offsets at or above the high watermark have pointers. Compaction, retention, tiering and throttles apply below it.
//! - A follower that has everything but the withheld offsets counts as caught up, and a download ends well within
//!   `replica.stall.time.max.ms`. So a failing store does not change the ISR.
//! - A follower appends only bytes that match the leader's checksum in the pointer.
//! - acks=1 waits like acks=all. Otherwise each change of leader would lose the acknowledged records of an upload interval.

pub(crate) mod follower;
pub(crate) mod leader;
pub(crate) mod queue;
pub(crate) mod stats;
pub(crate) mod sweeper;
pub(crate) mod uploader;
pub(crate) mod windows;

use std::sync::Arc;

use jackdaw_tiered::StoreConfig;
use jackdaw_tiered::diskless::SharedStore;
use tokio::sync::{OnceCell, Semaphore};

use crate::spawn;
use stats::Stats;

/// The memory for the downloads of all fetchers. Joining a partition's slices briefly needs as much again.
const DOWNLOAD_BYTES: u32 = 48 << 20;

/// What the leaders and the followers of diskless partitions on one broker share.
pub(crate) struct Diskless {
    pub(crate) stats: Stats,
    config: StoreConfig,
    cluster_id: String,
    store: OnceCell<SharedStore>,
    download_memory: Arc<Semaphore>,
}

impl Diskless {
    pub(crate) fn new(config: StoreConfig, cluster_id: &str) -> Diskless {
        Diskless {
            stats: Stats::default(),
            config,
            cluster_id: cluster_id.to_owned(),
            store: OnceCell::new(),
            download_memory: Arc::new(Semaphore::new(DOWNLOAD_BYTES as usize)),
        }
    }

    /// Opens the client at its first use, so that a broker without diskless topics has none of its threads.
    async fn store(&self) -> Result<&SharedStore, String> {
        let open = || async {
            let (config, cluster_id) = (self.config.clone(), self.cluster_id.clone());
            let opened = spawn::blocking(move || SharedStore::open(&config, &cluster_id)).await;
            opened.map_err(|error| error.to_string())?.map_err(|error| error.to_string())
        };
        self.store.get_or_try_init(open).await
    }
}

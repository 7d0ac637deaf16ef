//! Tiered storage, and the broker's handle on it.
//!
//! - Layer 1, with partitions. `reads`: reads of the records that only the object store has. `head_check` (pure): compares a
//!   log with its head. `state`: what each partition keeps. `replica`: brings its log in line with its head.
//!   `backup`: compares a log with its backup. `reader`: the handle that only reads the store.
//! - Layer 2, in the handle. `progress`: the pending uploads. `checkpoints`: the state of checkpoints and of the sweeper.
//!   `timeline`: when records were appended. `gate`: withholds the handle from a restore drill.
//!   `stored` (pure): the heads of existing and of soft-deleted topics.
//! - Layer 4, with the whole broker. `tasks`: uploads, retention and the upkeep of logs and the bucket. `heads`: proposes
//!   changes of heads to the active controller. `disabling`: compares the replicas before tiering is disabled.
//!   `coverage`: what a restore would lose.
//!
//! The older records of a tiered partition are immutable objects in a store, and the quorum decides which of them
//! count. For each partition the metadata holds one *head* (`broker/core/src/metadata/tiered.rs`): a generation, the
//! log start offset, the tiered end, and the id of a manifest that lists the objects. Without `remote.log.storage.url`,
//! neither this handle nor any task, thread or cache of tiered storage exists.

mod backup;
pub(crate) mod catch_up;
pub(crate) mod checkpoints;
pub(crate) mod coverage;
pub(crate) mod disabling;
pub(crate) mod gate;
pub mod head_check;
pub(crate) mod heads;
pub(crate) mod progress;
pub(crate) mod reader;
pub(crate) mod reads;
pub(crate) mod replica;
pub(crate) mod state;
pub mod stored;
pub(crate) mod tasks;
mod timeline;

use std::path::Path;
use std::sync::Arc;
use std::sync::atomic::AtomicU64;
use std::time::Duration;

use jackdaw_broker_core::config::Config;
use jackdaw_broker_core::metadata::tiered::{Head, Series, Tiered};
use jackdaw_tiered::copy_marker::CopyMarker;
use jackdaw_tiered::{Error, PartitionId, Purpose, Remote, Store, StoreConfig, View};
use uuid::Uuid;

use crate::diskless::Diskless;
use checkpoints::CheckpointStatus;
use progress::Progress;
use timeline::Timelines;

/// The object store with its cache, and what this broker has done with it.
pub(crate) struct Tiering {
    /// Its keys are relative to the cluster's directory.
    pub(crate) remote: Remote,
    pub(crate) progress: Progress,
    pub(crate) checkpoints: CheckpointStatus,
    pub(crate) timelines: Timelines,
    pub(crate) copy_marker: CopyMarker,
    pub(crate) diskless: Diskless,
    /// The bytes of the batches in committed uploads.
    pub(crate) uploaded_bytes: AtomicU64,
    /// The segment objects in committed uploads.
    pub(crate) uploaded_objects: AtomicU64,
    /// The attempts that failed before their commit.
    pub(crate) upload_errors: AtomicU64,
    /// The commits that were rejected, or got no response.
    pub(crate) commit_errors: AtomicU64,
    /// The bytes that total retention has deleted.
    pub(crate) expired_bytes: AtomicU64,
}

impl Tiering {
    /// Sends no request, so a store that is down does not delay startup.
    pub(crate) fn open(config: &Config, cluster_id: &str, quorum_dir: &Path) -> Result<Option<Arc<Tiering>>, Error> {
        let Some(store) = store_config(config) else { return Ok(None) };
        Ok(Some(Arc::new(Tiering {
            remote: Remote::new(Store::open(&store)?.within(cluster_id), config.remote.cache_bytes)
                .with_upload_memory(config.remote.upload_buffer_bytes),
            progress: Progress::default(),
            checkpoints: CheckpointStatus::default(),
            timelines: Timelines::default(),
            copy_marker: CopyMarker::of(quorum_dir),
            diskless: Diskless::new(store, cluster_id),
            uploaded_bytes: AtomicU64::default(),
            uploaded_objects: AtomicU64::default(),
            upload_errors: AtomicU64::default(),
            commit_errors: AtomicU64::default(),
            expired_bytes: AtomicU64::default(),
        })))
    }
}

/// The object store that a configuration names; none if tiered storage is off.
pub fn store_config(config: &Config) -> Option<StoreConfig> {
    let settings = &config.remote;
    Some(StoreConfig {
        url: settings.url.clone()?,
        endpoint: settings.endpoint.clone(),
        region: settings.region.clone(),
        access_key: settings.access_key_id.clone(),
        secret_key: config.remote.secret_access_key().map(str::to_owned),
        timeout: Duration::from_millis(settings.request_timeout_ms),
        retries_until_deadline: false,
    })
}

/// What a head refers to in the store; none if it is empty, or its manifest id is not of this release's format.
pub(crate) fn view(topic_id: Uuid, partition: i32, head: &Head) -> Option<View> {
    view_of(PartitionId::tiered(topic_id, partition), head)
}

/// Like [`view`], for backups too.
pub fn view_of(partition: PartitionId, head: &Head) -> Option<View> {
    let manifest = head.manifest.as_deref()?.parse().ok()?;
    Some(View { partition, manifest, start_offset: head.log_start })
}

/// The series that is stored under this id.
pub fn series_of(id: PartitionId) -> Series {
    match id.purpose {
        Purpose::Backup => Series::Backup(id.partition),
        Purpose::Tiered => Series::Tiered(id.partition),
    }
}

/// The head of the objects that are stored under this id.
pub fn head_of(tiered: &Tiered, id: PartitionId) -> Option<&Head> {
    tiered.head_in(id.topic_id, series_of(id))
}

/// The heads of tiered records and of backups, with the ids under which their objects are stored.
pub fn heads_in_store(tiered: &Tiered) -> impl Iterator<Item = (PartitionId, &Head)> {
    tiered.all_heads().map(|(topic_id, series, head)| match series {
        Series::Backup(partition) => (PartitionId::backup(topic_id, partition), head),
        Series::Tiered(partition) => (PartitionId::tiered(topic_id, partition), head),
    })
}

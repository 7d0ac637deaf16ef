//! The final check of the bucket: every record is uploaded, every object is intact, and the sweeper has left no orphan.

use std::collections::BTreeSet;
use std::time::{Duration, Instant};

use jackdaw_client::{ClientError, EARLIEST, READ_COMMITTED};
use jackdaw_log_tools::bucket::{self, Audit, AuditBucket, Depth};
use jackdaw_terminal::output::CliError;
use jackdaw_tiered::checkpoint::{CheckpointId, OffsetsId};
use jackdaw_tiered::{Store, StoreConfig};
use serde::Serialize;

use super::loss;
use crate::run::admin::Admin;
use crate::run::faults::cluster_changes::numbers;
use crate::run::workloads::load::{Key, key_name};
use crate::run::workloads::side_topics::PATIENCE;

/// A topic that is deleted at the end, so that the sweeper must remove all of its objects.
const DELETED: &str = "deleted";
/// How long the last uploads, a checkpoint and two grace periods may take.
const SETTLE: Duration = Duration::from_secs(90);
const PAUSE: Duration = Duration::from_millis(500);
/// Twice the checkpoints of two grace periods, which is how long the sweeper keeps one.
const MAX_CHECKPOINTS: usize = 16;
/// The timestamp with which ListOffsets returns the local start offset.
const EARLIEST_LOCAL: i64 = -4;

/// The objects of the cluster, other than its claim.
struct Objects {
    audit: Audit,
    checkpoints: usize,
    offsets: Vec<OffsetsId>,
}

impl Objects {
    async fn read(audit: AuditBucket, store: &Store, depth: Depth) -> Result<Objects, CliError> {
        let failed = |error: jackdaw_tiered::Error| CliError::Failed(error.to_string());
        let mut audit = audit(store, None, depth).await?;
        let store = store.within(&audit.cluster_id);
        // No follower needs these once the load has ended.
        audit.unreferenced.extend(store.list("diskless").await.map_err(failed)?);
        let checkpoints = CheckpointId::list(&store).await.map_err(failed)?.len();
        Ok(Objects { audit, checkpoints, offsets: OffsetsId::list(&store).await.map_err(failed)? })
    }
}

/// What the bucket holds at the end.
#[derive(Debug, Default, Serialize)]
pub(crate) struct Contents {
    /// The tiered and backed-up partitions, by the names of their directories.
    #[serde(skip)]
    pub(crate) partitions: Vec<String>,
    pub(crate) segments: u64,
    pub(crate) bytes: u64,
    pub(crate) orphans: usize,
}

/// Creates and fills the topic that [`delete_topic`] deletes.
pub(crate) async fn create_topic(admin: &mut Admin, configs: &[(String, String)]) -> Result<(), ClientError> {
    admin.create(DELETED, 1, 3, configs, PATIENCE).await?;
    admin.send(DELETED, 0, &numbers(0..100, 100, None), PATIENCE).await.map(drop)
}

/// Also purges it, so that the sweeper has to delete its objects.
pub(crate) async fn delete_topic(admin: &mut Admin) -> Result<(), ClientError> {
    let id = admin.insist(PATIENCE, async |client| client.get().await?.topic(DELETED).await).await?.id;
    admin.delete(&[DELETED.to_owned()], PATIENCE).await?;
    admin.insist(PATIENCE, async |client| client.get().await?.controller().await?.purge_topic(id).await).await.map(drop)
}

/// What the run has not exercised, unless one of these partitions has records that are only in the bucket.
pub(crate) async fn not_exercised(admin: &mut Admin, keys: &[Key]) -> Option<String> {
    for key in keys {
        let mut starts = Vec::new();
        for time in [EARLIEST, EARLIEST_LOCAL] {
            let wanted = [(key.partition, time)];
            let found = admin
                .insist(PATIENCE, async |client| {
                    client.get().await?.list_offsets(&key.topic, &wanted, READ_COMMITTED).await
                })
                .await;
            match found {
                Ok(found) => starts.extend(found.into_values()),
                Err(error) => {
                    return Some(format!("remote reads, possibly: cannot list the offsets of {}: {error}", key.name));
                }
            }
        }
        if matches!(starts[..], [start, local_start] if start < local_start) {
            return None;
        }
    }
    Some("remote reads: no leader has deleted a local segment".to_owned())
}

/// Waits until the bucket is in order, and adds a complaint for what is not. `ends` has the high watermarks of the
/// tiered and backed-up partitions.
pub(crate) async fn check(
    audit: AuditBucket,
    config: &StoreConfig,
    ends: &[(String, i64)],
    complaints: &mut Vec<String>,
) -> Contents {
    let partitions = ends.iter().map(|(name, _)| name.clone()).collect();
    let objects = match settled(audit, config, ends).await {
        Ok(objects) => objects,
        Err(error) => {
            complaints.push(format!("cannot check the bucket: {error}"));
            return Contents { partitions, ..Contents::default() };
        }
    };
    complaints.extend(unfinished(&objects, ends));
    let audit = objects.audit;
    complaints.extend(audit.partitions.iter().flat_map(|partition| &partition.problems).map(|problem| {
        if bucket::is_damage(problem) { loss::mark(problem) } else { format!("cannot check the bucket: {problem}") }
    }));
    Contents {
        partitions,
        segments: audit.partitions.iter().map(|partition| partition.segments).sum(),
        bytes: audit.partitions.iter().map(|partition| partition.bytes).sum(),
        orphans: audit.unreferenced.len(),
    }
}

async fn settled(audit: AuditBucket, config: &StoreConfig, ends: &[(String, i64)]) -> Result<Objects, CliError> {
    let store = Store::open(config).map_err(|error| CliError::Failed(error.to_string()))?;
    let deadline = Instant::now() + SETTLE;
    loop {
        let is_late = Instant::now() > deadline;
        let is_finished = |objects: &Objects| unfinished(objects, ends).is_empty();
        if is_late || Objects::read(audit, &store, Depth::Manifests).await.as_ref().is_ok_and(is_finished) {
            let objects = Objects::read(audit, &store, Depth::Records).await;
            // Retention may have expired another object since the first pass.
            if is_late || objects.as_ref().is_ok_and(is_finished) {
                return objects;
            }
        }
        tokio::time::sleep(PAUSE).await;
    }
}

/// What the uploaders and the sweeper have left to do.
fn unfinished(objects: &Objects, ends: &[(String, i64)]) -> Vec<String> {
    let Objects { audit, checkpoints, offsets } = objects;
    let mut left = Vec::new();
    for (name, end) in ends {
        let found = audit.partitions.iter().find(|it| key_name(&it.topic, it.id.partition) == *name);
        let tiered = found.map_or(0, |partition| partition.end_offset);
        if tiered < *end {
            left.push(format!("the uploads of {name} are stalled at offset {tiered} of {end}"));
        }
    }
    if audit.partitions.iter().any(|partition| partition.topic.starts_with(DELETED)) {
        left.push(format!("the bucket's checkpoint still has the deleted topic '{DELETED}'"));
    }
    if let Some(first) = audit.unreferenced.first() {
        left.push(format!("the sweeper has left {} orphans, such as {}", audit.unreferenced.len(), first.key));
    }
    if *checkpoints > MAX_CHECKPOINTS {
        left.push(format!("the sweeper has left {checkpoints} checkpoints"));
    }
    let partitions: BTreeSet<i32> = offsets.iter().map(|copy| copy.partition).collect();
    if offsets.len() > partitions.len() {
        left.push(format!(
            "the sweeper has left {} outdated copies of group offsets",
            offsets.len() - partitions.len()
        ));
    }
    left
}

#[cfg(test)]
mod tests;

//! The final check of a tiered run: every record is uploaded, every object is intact, and the sweeper has left no orphan.

use std::time::{Duration, Instant};

use jackdaw_tiered::{Store, StoreConfig};
use serde::Serialize;

use super::loss;
use crate::chaos::run::admin::Admin;
use crate::chaos::run::faults::cluster_changes::numbers;
use crate::chaos::run::workloads::load::key_name;
use crate::chaos::run::workloads::side_topics::PATIENCE;
use crate::client::ClientError;
use crate::log::bucket::{self, Audit, Depth};
use crate::output::CliError;

/// A tiered topic that is deleted at the end, so that the sweeper must remove all of its objects.
const DELETED: &str = "deleted";
/// How long the last uploads, a checkpoint and two grace periods may take.
const SETTLE: Duration = Duration::from_secs(90);
const PAUSE: Duration = Duration::from_millis(500);

/// What the bucket holds at the end.
#[derive(Debug, Default, Serialize)]
pub(crate) struct Contents {
    /// The tiered partitions, by the names of their directories.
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

pub(crate) async fn delete_topic(admin: &mut Admin) -> Result<(), ClientError> {
    admin.delete(&[DELETED.to_owned()], PATIENCE).await
}

/// Waits until the bucket is in order, and adds a complaint for what is not. `ends` has the high watermarks of the
/// tiered partitions.
pub(crate) async fn check(config: &StoreConfig, ends: &[(String, i64)], complaints: &mut Vec<String>) -> Contents {
    let partitions = ends.iter().map(|(name, _)| name.clone()).collect();
    let audit = match settled(config, ends).await {
        Ok(audit) => audit,
        Err(error) => {
            complaints.push(format!("cannot check the bucket: {error}"));
            return Contents { partitions, ..Contents::default() };
        }
    };
    complaints.extend(unfinished(&audit, ends));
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

async fn settled(config: &StoreConfig, ends: &[(String, i64)]) -> Result<Audit, CliError> {
    let store = Store::open(config).map_err(|error| CliError::Failed(error.to_string()))?;
    let deadline = Instant::now() + SETTLE;
    loop {
        let is_late = Instant::now() > deadline;
        let is_finished = |audit: &Audit| unfinished(audit, ends).is_empty();
        if is_late || bucket::audit(&store, None, Depth::Manifests).await.as_ref().is_ok_and(is_finished) {
            let audit = bucket::audit(&store, None, Depth::Records).await;
            // Retention may have expired another object since the first pass.
            if is_late || audit.as_ref().is_ok_and(is_finished) {
                return audit;
            }
        }
        tokio::time::sleep(PAUSE).await;
    }
}

/// What the uploaders and the sweeper have left to do.
fn unfinished(audit: &Audit, ends: &[(String, i64)]) -> Vec<String> {
    let mut left = Vec::new();
    for (name, end) in ends {
        let found = audit.partitions.iter().find(|it| key_name(&it.topic, it.id.partition) == *name);
        let tiered = found.map_or(0, |partition| partition.end_offset);
        if tiered < *end {
            left.push(format!("the uploads of {name} are stalled at offset {tiered} of {end}"));
        }
    }
    if audit.partitions.iter().any(|partition| partition.topic == DELETED) {
        left.push(format!("the bucket's checkpoint still has the deleted topic '{DELETED}'"));
    }
    if let Some(first) = audit.unreferenced.first() {
        left.push(format!("the sweeper has left {} orphans, such as {}", audit.unreferenced.len(), first.key));
    }
    left
}

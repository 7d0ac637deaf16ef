//! Checks the bucket of tiered storage against its newest checkpoint, for `log verify --remote` and for chaos runs. It only
//! reads, so the cluster may be running.

use std::collections::HashSet;

use futures_util::{StreamExt, stream};
use jackdaw_log_tools::bucket::{Audit, Depth, RemotePartition};
use jackdaw_log_tools::verify::remote::RemoteArgs;
use jackdaw_terminal::output::CliError;
use jackdaw_terminal::runtime::BoxedWork;
use jackdaw_tiered::{Error, PartitionId, Remote, Store, TOPICS_DIR, parse_key};

use crate::cluster::restore;
use crate::cluster::restore::source::{self, Checkpoint};

/// The cache holds only manifests, because verification bypasses it.
const CACHE_BYTES: usize = 32 << 20;
const CONCURRENT_PARTITIONS: usize = 8;
/// How often a partition is checked again because the sweeper may have deleted its expired objects meanwhile.
const RECHECKS: usize = 3;

/// Checks the bucket of `log verify --remote`.
pub(super) fn remote(url: &str, args: &RemoteArgs, depth: Depth) -> Result<Audit, CliError> {
    let runtime = tokio::runtime::Builder::new_current_thread().enable_all().build();
    let runtime = runtime.map_err(CliError::io("cannot start the runtime"))?;
    let store = restore::open_store(&restore::load_config(url, args.config.clone(), args.overrides.clone())?)?;
    runtime.block_on(bucket(&store, args.cluster_id.as_deref(), depth))
}

/// Checks the cluster with this id, or the only one in the bucket.
pub(crate) fn bucket<'a>(store: &'a Store, cluster_id: Option<&'a str>, depth: Depth) -> BoxedWork<'a, Audit> {
    Box::pin(audit(store, cluster_id, depth))
}

async fn audit(bucket: &Store, cluster_id: Option<&str>, depth: Depth) -> Result<Audit, CliError> {
    let (cluster_id, store) = source::open_cluster(bucket, cluster_id).await?;
    let mut unreferenced = store.list(TOPICS_DIR).await.map_err(|error| CliError::Failed(error.to_string()))?;
    let (checkpoint, remote) = (source::checkpoint(&store, None).await?, Remote::new(store, CACHE_BYTES));
    unreferenced.extend(checkpoint.unused_restore_points(remote.store()).await?);
    let (mut partitions, mut checked) = (check(&remote, &checkpoint, depth, |_| true).await, checkpoint.id);
    for _ in 0..RECHECKS {
        let lacks_object = |it: &&RemotePartition| it.problems.iter().any(|it| matches!(it, Error::NotFound { .. }));
        let doubtful: Vec<PartitionId> = partitions.iter().filter(lacks_object).map(|it| it.id).collect();
        if doubtful.is_empty() {
            break;
        }
        let newest = source::checkpoint(remote.store(), None).await?;
        if std::mem::replace(&mut checked, newest.id) == newest.id {
            break;
        }
        partitions.retain(|it| !doubtful.contains(&it.id));
        partitions.extend(check(&remote, &newest, depth, |id| doubtful.contains(&id)).await);
    }
    partitions.sort_by(|one, other| (&one.topic, one.id.partition).cmp(&(&other.topic, other.id.partition)));
    let referenced: HashSet<&String> = partitions.iter().filter_map(|it| it.keys.as_ref()).flatten().collect();
    let is_unread = |id: PartitionId| partitions.iter().any(|it| it.keys.is_none() && it.id == id);
    unreferenced.retain(|it| !referenced.contains(&it.key) && !parse_key(&it.key).is_some_and(|key| is_unread(key.0)));
    Ok(Audit { cluster_id, checkpoint_time_ms: checkpoint.time_ms, partitions, unreferenced })
}

async fn check(
    remote: &Remote,
    checkpoint: &Checkpoint,
    depth: Depth,
    is_wanted: impl Fn(PartitionId) -> bool,
) -> Vec<RemotePartition> {
    let mut checks = Vec::new();
    for (id, head) in checkpoint.heads() {
        let is_deleted_backup = id.is_backup() && head.end == 0;
        let Some(topic) = checkpoint.topic_label(id).filter(|_| is_wanted(id) && !is_deleted_backup) else {
            continue;
        };
        let mut found = RemotePartition {
            id,
            topic,
            start_offset: head.log_start,
            end_offset: head.next_offset(),
            segments: 0,
            bytes: 0,
            problems: Vec::new(),
            keys: head.is_empty().then(Vec::new),
        };
        checks.push(async move {
            if let Some(manifest) = &head.manifest
                && let Err(error) = found.check(remote, manifest, depth).await
            {
                found.problems.push(error);
            }
            found
        });
    }
    stream::iter(checks).buffer_unordered(CONCURRENT_PARTITIONS).collect().await
}

//! Checks the bucket of tiered storage against its newest checkpoint, for `log verify --remote` and for chaos runs. It only
//! reads, so the cluster may be running.

use std::collections::HashSet;

use futures_util::{StreamExt, stream};
use jackdaw_tiered::{Error, Listed, PartitionId, Remote, Store, TOPICS_DIR, View, parse_key};

use crate::cluster::restore::source::{self, Checkpoint};
use crate::output::CliError;

/// The cache holds only manifests, because verification bypasses it.
const CACHE_BYTES: usize = 32 << 20;
const CONCURRENT_PARTITIONS: usize = 8;
/// How often a partition is checked again because the sweeper may have deleted its expired objects meanwhile.
const RECHECKS: usize = 3;

/// How much of each partition is downloaded.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(crate) enum Depth {
    Manifests,
    Footers,
    Records,
}

/// What a check of a bucket found.
#[derive(Debug)]
pub(crate) struct Audit {
    pub(crate) cluster_id: String,
    /// When the checkpoint was uploaded, in milliseconds since the epoch.
    pub(crate) checkpoint_time_ms: i64,
    pub(crate) partitions: Vec<RemotePartition>,
    /// The objects of partitions that the checkpoint does not refer to: garbage, or uploads since the checkpoint.
    pub(crate) unreferenced: Vec<Listed>,
}

/// The remote part of a partition.
#[derive(Debug)]
pub(crate) struct RemotePartition {
    pub(crate) id: PartitionId,
    pub(crate) topic: String,
    pub(crate) start_offset: i64,
    /// The offset at which the next upload begins.
    pub(crate) end_offset: i64,
    pub(crate) segments: u64,
    pub(crate) bytes: u64,
    pub(crate) problems: Vec<Error>,
    /// The keys of its objects; none if a manifest could not be read.
    keys: Option<Vec<String>>,
}

/// Whether an error shows that records are lost, and not only that they could not be checked.
pub(crate) fn is_damage(error: &Error) -> bool {
    matches!(error, Error::NotFound { .. } | Error::Corrupt { .. })
}

/// Checks the cluster with this id, or the only one in the bucket.
pub(crate) async fn audit(bucket: &Store, cluster_id: Option<&str>, depth: Depth) -> Result<Audit, CliError> {
    let (cluster_id, store) = source::open_cluster(bucket, cluster_id).await?;
    let mut unreferenced = store.list(TOPICS_DIR).await.map_err(|error| CliError::Failed(error.to_string()))?;
    let (checkpoint, remote) = (source::checkpoint(&store, None).await?, Remote::new(store, CACHE_BYTES));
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
    for (topic_id, partition, head) in checkpoint.image.tiered.heads() {
        let id = PartitionId { topic_id, partition };
        let Some(topic) = checkpoint.image.topic_by_id(topic_id).filter(|_| is_wanted(id)) else { continue };
        let mut found = RemotePartition {
            id,
            topic: topic.name.to_string(),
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

impl RemotePartition {
    /// Adds the problems of segments. Returns an error that ends the check of this partition.
    async fn check(&mut self, remote: &Remote, manifest: &str, depth: Depth) -> Result<(), Error> {
        let dir = self.id.dir();
        let corrupt = |reason: String| Error::Corrupt { key: format!("{dir}/{manifest}.manifest"), reason };
        let id = manifest.parse().map_err(|_| corrupt("the checkpoint has an invalid name for it".to_owned()))?;
        let view = View { partition: self.id, manifest: id, start_offset: self.start_offset };
        let segments = remote.segments(view).await?;
        self.keys = Some(remote.reachable(view).await?);
        (self.segments, self.bytes) = (segments.len() as u64, segments.iter().map(|segment| segment.bytes).sum());
        let mut next = self.start_offset;
        for segment in &segments {
            if segment.base_offset > next {
                self.problems.push(corrupt(format!("it lacks offsets {next} to {}", segment.base_offset - 1)));
            }
            next = segment.end_offset;
            if depth != Depth::Manifests {
                match remote.verify(self.id, segment, depth == Depth::Records).await {
                    Err(error @ Error::Unavailable { .. }) => return Err(error),
                    result => self.problems.extend(result.err()),
                }
            }
        }
        if next != self.end_offset {
            return Err(corrupt(format!("it ends at offset {next}, but the checkpoint at {}", self.end_offset)));
        }
        Ok(())
    }
}

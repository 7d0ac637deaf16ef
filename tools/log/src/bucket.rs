//! What a check of the bucket of tiered storage finds.

use jackdaw_terminal::runtime::BoxedWork;
use jackdaw_tiered::{Error, Listed, PartitionId, Remote, Store, View};

/// Checks the cluster with this id, or the only one in the bucket. It needs the broker's code to decode a checkpoint, so the
/// binary passes it in.
pub type AuditBucket = for<'a> fn(&'a Store, Option<&'a str>, Depth) -> BoxedWork<'a, Audit>;

/// How much of each partition is downloaded.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum Depth {
    Manifests,
    Footers,
    Records,
}

/// What a check of a bucket found.
#[derive(Debug)]
pub struct Audit {
    pub cluster_id: String,
    /// When the checkpoint was uploaded, in milliseconds since the epoch.
    pub checkpoint_time_ms: i64,
    pub partitions: Vec<RemotePartition>,
    /// The objects of partitions that the checkpoint does not refer to: garbage, or uploads since the checkpoint.
    pub unreferenced: Vec<Listed>,
}

/// The remote part of a partition.
#[derive(Debug)]
pub struct RemotePartition {
    pub id: PartitionId,
    pub topic: String,
    pub start_offset: i64,
    /// The offset at which the next upload begins.
    pub end_offset: i64,
    pub segments: u64,
    pub bytes: u64,
    pub problems: Vec<Error>,
    /// The keys of its objects; none if a manifest could not be read.
    pub keys: Option<Vec<String>>,
}

/// Whether an error shows that records are lost, and not only that they could not be checked.
pub fn is_damage(error: &Error) -> bool {
    matches!(error, Error::NotFound { .. } | Error::Corrupt { .. })
}

impl RemotePartition {
    /// Adds the problems of segments. Returns an error that ends the check of this partition.
    pub async fn check(&mut self, remote: &Remote, manifest: &str, depth: Depth) -> Result<(), Error> {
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

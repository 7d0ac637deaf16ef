//! Reads the checkpoints, group offsets and broker settings of a cluster from its bucket.

use std::collections::{BTreeMap, BTreeSet};

use futures_util::future::{join_all, try_join_all};
use jackdaw_broker::tiering::{stored, view_of};
use jackdaw_broker_core::config::saved::SavedSettings;
use jackdaw_broker_core::group::records::Record;
use jackdaw_broker_core::metadata::checkpoint::offsets::{Header, OffsetsCopy};
use jackdaw_broker_core::metadata::image::Image;
use jackdaw_broker_core::metadata::names::CONSUMER_OFFSETS;
use jackdaw_broker_core::metadata::tiered::Head;
use jackdaw_broker_core::metadata::{backups, snapshot};
use jackdaw_client::human;
use jackdaw_terminal::output::CliError;
use jackdaw_tiered::checkpoint::{CheckpointId, OffsetsId, SettingsId};
use jackdaw_tiered::ownership::{Claim, Owners};
use jackdaw_tiered::restore_point::RestorePoints;
use jackdaw_tiered::{Error, Listed, PartitionId, Remote, Store, owner};

/// How often a read starts over because the sweeper of a running cluster has deleted a listed object.
pub(super) const ATTEMPTS: usize = 5;

/// The metadata of a cluster at one time.
pub(crate) struct Checkpoint {
    pub(crate) id: CheckpointId,
    /// When it was uploaded, in milliseconds since the epoch.
    pub(crate) time_ms: i64,
    pub(crate) image: Image,
    /// The owners of the bucket when it was selected.
    pub(super) owners: Owners,
    /// All checkpoints in the bucket with their times, oldest first.
    pub(super) available: Vec<(CheckpointId, i64)>,
}

impl Checkpoint {
    /// The heads of its tiered records and backups, those of soft-deleted topics too.
    pub(crate) fn heads(&self) -> impl Iterator<Item = (PartitionId, &Head)> {
        stored::heads(&self.image)
    }

    /// The name of the topic of such a head, for a report.
    pub(crate) fn topic_label(&self, id: PartitionId) -> Option<String> {
        stored::label(&self.image, id.topic_id)
    }

    pub(super) fn writer(&self) -> Claim {
        Claim { number: self.id.owner, token: self.image.tiered.owner.token }
    }

    /// Whether the objects with this owner number are of the cluster that wrote it.
    pub(super) fn shares_cluster_with(&self, number: u32) -> bool {
        self.owners.is_written_by(number, self.writer())
    }

    /// The restore points of the cluster that wrote it.
    pub(super) fn restore_points<'a>(&self, store: &'a Store) -> RestorePoints<'a> {
        RestorePoints::of(store, self.id.owner, self.image.tiered.owner.token)
    }

    /// The objects of restore points that the sweeper has yet to delete.
    pub(crate) async fn unused_restore_points(&self, store: &Store) -> Result<Vec<Listed>, CliError> {
        self.restore_points(store).unused(&backups::reporters(&self.image)).await.map_err(failed)
    }
}

/// Committed offsets by their partition of `__consumer_offsets`.
pub(super) type GroupOffsets = BTreeMap<i32, Vec<Record>>;

pub(crate) fn failed(error: impl std::fmt::Display) -> CliError {
    CliError::Failed(error.to_string())
}

/// The id and the objects of the cluster with this id, or of the only cluster that has a checkpoint in `bucket`.
pub(crate) async fn open_cluster(bucket: &Store, cluster_id: Option<&str>) -> Result<(String, Store), CliError> {
    let mut ids = Vec::new();
    for id in bucket.list_dirs("").await.map_err(failed)? {
        if !CheckpointId::list(&bucket.within(&id)).await.map_err(failed)?.is_empty() {
            ids.push(id);
        }
    }
    let (url, all) = (bucket.url(), ids.join(", "));
    let id = match (cluster_id, &ids[..]) {
        (_, []) => Err(format!("{url} contains no checkpoint: pass the remote.log.storage.url of the cluster")),
        (Some(wanted), _) if ids.iter().any(|id| id == wanted) => Ok(wanted.to_owned()),
        (Some(wanted), _) => Err(format!("{url} contains no checkpoint of cluster {wanted}, only of {all}")),
        (None, [only]) => Ok(only.clone()),
        (None, _) => {
            let all = join_all(ids.iter().map(|id| describe_cluster(bucket, id))).await.join(", ");
            Err(format!("{url} contains several clusters: select one of {all} with --cluster-id"))
        }
    };
    let id = id.map_err(CliError::Failed)?;
    let store = bucket.within(&id);
    Ok((id, store))
}

/// The id of a cluster, with what distinguishes it for an operator whose copy of the id was on the lost disks.
async fn describe_cluster(bucket: &Store, id: &str) -> String {
    match checkpoint(&bucket.within(id), None).await {
        Ok(it) => {
            format!("{id} (topics: {}; last checkpoint: {})", it.image.topics().count(), human::time_text(it.time_ms))
        }
        Err(error) => format!("{id} ({error})"),
    }
}

/// The checkpoint with this id, or the newest that is not of an abandoned cluster.
pub(crate) async fn checkpoint(store: &Store, wanted: Option<CheckpointId>) -> Result<Checkpoint, CliError> {
    let (mut attempt, mut abandoned) = (1, Vec::new());
    loop {
        let available = CheckpointId::list(store).await.map_err(failed)?;
        // After the checkpoints, because an owner object precedes them.
        let owners = owner::list(store).await.map_err(failed)?;
        let is_wanted = |id: &CheckpointId| wanted.map_or(!abandoned.contains(id), |wanted| wanted == *id);
        let Some(&(id, time_ms)) = available.iter().rev().find(|(id, _)| is_wanted(id)) else {
            let problem = if abandoned.is_empty() {
                "the checkpoint does not exist"
            } else {
                "all checkpoints are of an abandoned cluster"
            };
            return Err(failed(format!("{problem}{}", alternatives(&available, wanted))));
        };
        match image(store, id).await {
            Ok(image) => {
                let found = Checkpoint { id, time_ms, image, owners, available };
                if wanted.is_some() || found.owners.counts(found.writer()) {
                    return Ok(found);
                }
                abandoned.push(id);
            }
            Err(Error::NotFound { .. }) if attempt < ATTEMPTS => attempt += 1,
            Err(error @ Error::Unavailable { .. }) => return Err(failed(error)),
            Err(error) => {
                return Err(failed(format!(
                    "cannot read checkpoint {id}: {error}{}",
                    alternatives(&available, Some(id))
                )));
            }
        }
    }
}

/// The metadata in a checkpoint.
pub(super) async fn image(store: &Store, id: CheckpointId) -> Result<Image, Error> {
    snapshot::decode(&id.get(store).await?).map_err(|error| Error::Invalid(error.to_string()))
}

/// The topics for which a cluster lists objects that are deleted.
#[derive(Default)]
pub(crate) struct SweptTopics {
    /// Those that lack records.
    pub(crate) lost: BTreeSet<String>,
    /// Those that lack a manifest that can be rebuilt.
    pub(crate) unlisted: BTreeSet<String>,
    /// The [`stored_offsets`] of all its topics.
    pub(crate) listed: BTreeMap<uuid::Uuid, i64>,
}

/// Compares the encoded `metadata` with the bucket.
pub(crate) async fn swept_topics(remote: &Remote, metadata: &[u8]) -> Result<SweptTopics, CliError> {
    let image = snapshot::decode(metadata).map_err(failed)?;
    let views = stored::heads(&image).filter_map(|(id, head)| view_of(id, head)).collect();
    let listed = image.topics().map(|topic| (topic.id, stored_offsets(&image, topic.id))).collect();
    let mut topics = SweptTopics { listed, ..SweptTopics::default() };
    for id in remote.swept(views, false).await.map_err(failed)? {
        if let Some(topic) = stored::label(&image, id.topic_id)
            && let Some(head) = stored::head(&image, id)
            && let Some(view) = view_of(id, head)
        {
            // The first check is the one with which the cluster accepts the bucket.
            let can_rebuild = remote.swept(vec![view], true).await.map_err(failed)?.is_empty()
                && remote.rebuild_segments(view, head.end).await.map_err(failed)?.is_some();
            let names = if can_rebuild { &mut topics.unlisted } else { &mut topics.lost };
            names.insert(topic);
        }
    }
    Ok(topics)
}

/// The settings of the checkpoint's brokers, as far as they are intact. Brokers of earlier releases saved none.
pub(super) async fn settings(store: &Store, checkpoint: &Checkpoint) -> Result<Vec<SavedSettings>, CliError> {
    let mut found = Vec::new();
    for broker in checkpoint.image.brokers.keys() {
        let id = SettingsId { owner: checkpoint.id.owner, broker: *broker };
        let bytes = match id.get(store).await {
            Err(Error::NotFound { .. } | Error::Corrupt { .. }) => continue,
            result => result.map_err(failed)?,
        };
        found.push(
            serde_json::from_slice(&bytes).map_err(|error| failed(format!("cannot parse {}: {error}", id.key())))?,
        );
    }
    Ok(found)
}

/// The end of an error message that names the newest checkpoints other than `except`.
fn alternatives(available: &[(CheckpointId, i64)], except: Option<CheckpointId>) -> String {
    let others = available.iter().rev().filter(|(id, _)| Some(*id) != except);
    let others: Vec<String> = others.take(5).map(|(id, _)| id.to_string()).collect();
    if others.is_empty() {
        return String::new();
    }
    format!("; `jackdaw cluster restore --checkpoint` can use another: {}", others.join(", "))
}

/// The group offsets of the cluster that wrote the checkpoint: the latest, or, for a `selected` checkpoint that is not the
/// newest, those of its time. An offset that was first uploaded later has its earliest value, so that no group skips records.
pub(super) async fn group_offsets(
    store: &Store,
    checkpoint: &Checkpoint,
    selected: bool,
) -> Result<Vec<(OffsetsId, OffsetsCopy)>, CliError> {
    let Some(topic) = checkpoint.image.topic(CONSUMER_OFFSETS) else { return Ok(Vec::new()) };
    let is_earlier = selected
        && checkpoint.available.iter().any(|(id, _)| *id > checkpoint.id && checkpoint.shares_cluster_with(id.owner));
    let as_of_ms = if is_earlier { checkpoint.time_ms } else { i64::MAX };
    let mut attempt = 1;
    loop {
        let mut copies = OffsetsId::list_with_times(store).await.map_err(failed)?;
        let has_partition =
            |id: &OffsetsId| usize::try_from(id.partition).is_ok_and(|index| index < topic.partitions.len());
        copies
            .retain(|(id, _)| id.topic_id == topic.id && checkpoint.shares_cluster_with(id.owner) && has_partition(id));
        copies.sort_unstable();
        let partitions = copies.chunk_by(|one, other| one.0.partition == other.0.partition);
        match try_join_all(partitions.map(|copies| partition_offsets(store, copies, as_of_ms))).await {
            Ok(offsets) => return Ok(offsets),
            Err(Error::NotFound { .. }) if attempt < ATTEMPTS => attempt += 1,
            Err(error @ Error::Corrupt { .. }) => {
                return Err(failed(format!("{error}: delete that object to restore without the group offsets in it")));
            }
            Err(error) => return Err(failed(error)),
        }
    }
}

pub(super) async fn offsets_copy(store: &Store, id: OffsetsId) -> Result<OffsetsCopy, Error> {
    let copy = OffsetsCopy::decode(&id.get(store).await?);
    copy.map_err(|error| Error::Invalid(format!("cannot parse {}: {error}", id.key())))
}

/// Merges the ordered `copies` of one partition, from the last one before `as_of_ms` on. The first value of an offset applies.
async fn partition_offsets(
    store: &Store,
    copies: &[(OffsetsId, i64)],
    as_of_ms: i64,
) -> Result<(OffsetsId, OffsetsCopy), Error> {
    let first = copies.iter().rposition(|(_, time_ms)| *time_ms < as_of_ms).unwrap_or(0);
    let (id, time_ms) = copies[first];
    let mut merged = offsets_copy(store, id).await?;
    merged.header.get_or_insert(Header { time_ms, resets_since_ms: time_ms, scanned_end: 0 });
    for (later, _) in &copies[first + 1..] {
        merged.add_new_offsets(offsets_copy(store, *later).await?);
    }
    Ok((id, merged))
}

/// The number of offsets of a topic that are tiered or in a backup.
pub(crate) fn stored_offsets(image: &Image, topic: uuid::Uuid) -> i64 {
    let heads = image.tiered.heads_of(topic).chain(backups::of_topic(&image.tiered, topic));
    heads.map(|(_, head)| head.next_offset() - head.log_start).sum()
}

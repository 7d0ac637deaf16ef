//! Reads the checkpoints and group offsets of a cluster from its bucket.

use std::collections::BTreeMap;

use futures_util::future::try_join_all;
use jackdaw_broker_core::group::records::Record;
use jackdaw_broker_core::metadata::image::Image;
use jackdaw_broker_core::metadata::names::CONSUMER_OFFSETS;
use jackdaw_broker_core::metadata::{checkpoint, snapshot};
use jackdaw_terminal::output::CliError;
use jackdaw_tiered::checkpoint::{CheckpointId, OffsetsId};
use jackdaw_tiered::{Error, Store};

/// How often a read starts over because the sweeper of a running cluster has deleted a listed object.
const ATTEMPTS: usize = 5;

/// The metadata of a cluster at one time.
pub(crate) struct Checkpoint {
    pub(crate) id: CheckpointId,
    /// When it was uploaded, in milliseconds since the epoch.
    pub(crate) time_ms: i64,
    pub(crate) image: Image,
    /// All checkpoints in the bucket with their times, oldest first.
    pub(super) available: Vec<(CheckpointId, i64)>,
}

/// Committed offsets by their partition of `__consumer_offsets`.
pub(super) type GroupOffsets = BTreeMap<i32, Vec<Record>>;

pub(super) fn failed(error: impl std::fmt::Display) -> CliError {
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
        (None, _) => Err(format!("{url} contains several clusters: select one of {all} with --cluster-id")),
    };
    let id = id.map_err(CliError::Failed)?;
    let store = bucket.within(&id);
    Ok((id, store))
}

/// The checkpoint with this id, or the newest.
pub(crate) async fn checkpoint(store: &Store, wanted: Option<CheckpointId>) -> Result<Checkpoint, CliError> {
    let mut attempt = 1;
    loop {
        let available = CheckpointId::list(store).await.map_err(failed)?;
        let found = available.iter().rev().find(|(id, _)| wanted.is_none_or(|wanted| wanted == *id));
        let Some(&(id, time_ms)) = found else {
            return Err(failed(format!("the checkpoint does not exist{}", alternatives(&available, wanted))));
        };
        let unreadable = |error: &dyn std::fmt::Display| {
            failed(format!("cannot read checkpoint {id}: {error}{}", alternatives(&available, Some(id))))
        };
        match id.get(store).await {
            Ok(bytes) => {
                let image = snapshot::decode(&bytes).map_err(|error| unreadable(&error))?;
                return Ok(Checkpoint { id, time_ms, image, available });
            }
            Err(Error::NotFound { .. }) if attempt < ATTEMPTS => attempt += 1,
            Err(error @ Error::Unavailable { .. }) => return Err(failed(error)),
            Err(error) => return Err(unreadable(&error)),
        }
    }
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

/// The latest group offsets of the cluster that wrote the checkpoint.
pub(super) async fn group_offsets(store: &Store, checkpoint: &Checkpoint) -> Result<GroupOffsets, CliError> {
    let Some(topic) = checkpoint.image.topic(CONSUMER_OFFSETS) else { return Ok(GroupOffsets::new()) };
    let mut attempt = 1;
    let (latest, objects) = loop {
        let copies = OffsetsId::list(store).await.map_err(failed)?;
        let mut latest = OffsetsId::latest(&copies, topic.id, checkpoint.id.owner);
        latest.retain(|partition, _| usize::try_from(*partition).is_ok_and(|index| index < topic.partitions.len()));
        let downloads: Vec<_> = latest.values().map(|id| id.get(store)).collect();
        match try_join_all(downloads).await {
            Ok(objects) => break (latest, objects),
            Err(Error::NotFound { .. }) if attempt < ATTEMPTS => attempt += 1,
            Err(error @ Error::Corrupt { .. }) => {
                return Err(failed(format!("{error}: delete that object to restore without the group offsets in it")));
            }
            Err(error) => return Err(failed(error)),
        }
    };
    let mut offsets = GroupOffsets::new();
    for (id, bytes) in latest.values().zip(objects) {
        let records = checkpoint::decode_offsets(&bytes);
        offsets.insert(id.partition, records.map_err(|error| failed(format!("cannot parse {}: {error}", id.key())))?);
    }
    Ok(offsets)
}

//! The sweeper, on the active controller. It scans the bucket once per grace period, and deletes what two scans in a row
//! have found to be garbage. No other code deletes data.

use std::sync::Arc;
use std::sync::atomic::Ordering;
use std::time::Duration;

use jackdaw_broker_core::metadata::image::Image;
use jackdaw_broker_core::metadata::names::CONSUMER_OFFSETS;
use jackdaw_broker_core::metadata::{backups, deleted_topics, stamps};
use jackdaw_tiered::PartitionId;
use jackdaw_tiered::checkpoint::CheckpointId;
use jackdaw_tiered::restore_point::RestorePoints;
use jackdaw_tiered::sweep::{Committed, Inventory, Scan, Swept};

use super::{POLL, checkpoint_interval, may_delete, renewal};
use crate::broker::Broker;
use crate::tiering::{Tiering, stored, view_of};

const JOB: &str = "delete unused objects";

pub(super) async fn run(broker: &Arc<Broker>, tiering: &Tiering) {
    // The last scan, and the monotonic time from which its garbage may be deleted.
    let mut marked: Option<(Scan, Duration)> = None;
    let mut marked_by = broker.topics.image().tiered.owner;
    loop {
        let grace = Duration::from_millis(broker.config().remote.sweep_grace_ms);
        let is_active = broker.cluster.is_active_controller() && may_delete(broker, tiering);
        let owner = broker.topics.image().tiered.owner;
        if std::mem::replace(&mut marked_by, owner) != owner {
            marked = None;
        }
        let is_due = marked.as_ref().is_none_or(|(_, due)| *due <= broker.clock.monotonic());
        let mut pause = grace.min(POLL);
        if !is_active {
            tiering.checkpoints.record(JOB, Ok(()));
        } else if is_due {
            match round(broker, tiering, marked.as_ref().map(|(scan, _)| scan)).await {
                Ok(Some(mut scan)) => {
                    tiering
                        .checkpoints
                        .record(JOB, scan.unreadable.take().map_or(Ok(()), |error| Err(error.to_string())));
                    marked = Some((scan, broker.clock.monotonic() + grace));
                }
                Ok(None) => pause = checkpoint_interval(broker).min(grace),
                Err(error) => {
                    tiering.checkpoints.record(JOB, Err(error.to_string()));
                    pause = checkpoint_interval(broker).min(grace);
                }
            }
        }
        tokio::time::sleep(pause).await;
    }
}

/// Why a round failed.
#[derive(Debug, thiserror::Error)]
enum SweepError {
    #[error(transparent)]
    Store(#[from] jackdaw_tiered::Error),
    #[error(transparent)]
    Fenced(jackdaw_tiered::owner::Fenced),
    #[error(
        "checkpoint {0} is newer than this cluster's metadata, which must have been recovered from an older copy: \
         consider `jackdaw cluster restore`"
    )]
    RolledBack(CheckpointId),
    #[error("cannot renew the claim to the bucket: {0}")]
    Renewal(String),
}

/// Scans, and deletes what `previous` has marked too. `None` if the round has to be repeated.
async fn round(broker: &Arc<Broker>, tiering: &Tiering, previous: Option<&Scan>) -> Result<Option<Scan>, SweepError> {
    let store = tiering.remote.store();
    let newest = CheckpointId::list(store).await?.pop();
    let mut inventory = Inventory::take(store).await?;
    // A deposed controller would take a topic that its successor has created for a deleted one.
    if !broker.topics.quorum().is_confirmed().await {
        return Ok(None);
    }
    let image = broker.topics.quorum().catalog().image().clone();
    let owner = image.tiered.owner;
    let as_of = CheckpointId { owner: owner.number, version: stamps::content_version(&image) };
    if let Some((newest, _)) = newest.filter(|(id, _)| id.owner == as_of.owner && id.version > image.version) {
        return Err(SweepError::RolledBack(newest));
    }
    let points = RestorePoints::of(store, owner.number, owner.token);
    inventory.apply_restore_points(&points, as_of, &backups::reporters(&image)).await?;
    let offsets_topic = image.topic(CONSUMER_OFFSETS).map(|topic| topic.id);
    let mut scan = inventory.scan(&tiering.remote, as_of, offsets_topic, previous, |id| committed(&image, id)).await?;
    if scan.backlog() > 0 {
        tracing::warn!(
            objects = scan.backlog(),
            "more objects are unused than one sweep deletes; if this repeats, lower remote.log.sweep.grace.ms"
        );
    }
    let Some(previous) = previous else { return Ok(Some(scan)) };
    renewal::renew(broker, tiering, owner).await.map_err(SweepError::Renewal)?;
    match previous.sweep(store, owner.token, &mut scan).await? {
        Swept::Deleted(objects) => {
            if objects > 0 {
                tracing::info!(objects, "deleted unused objects from the bucket");
            }
            tiering.checkpoints.swept_objects.fetch_add(objects as u64, Ordering::Relaxed);
            Ok(Some(scan))
        }
        Swept::NoCheckpoint => Ok(None),
        Swept::Fenced(reason) => Err(SweepError::Fenced(reason)),
    }
}

fn committed(image: &Image, id: PartitionId) -> Committed {
    let index = usize::try_from(id.partition).ok();
    let leader_epoch = match (image.topic_by_id(id.topic_id), deleted_topics::get(image, id.topic_id)) {
        (Some(topic), _) => index.and_then(|index| Some(topic.partitions.get(index)?.leader_epoch)),
        // The deletion has ended the last leader's epoch.
        (_, Some(topic)) => index.and_then(|index| Some(topic.partitions.get(index)?.leader_epoch.saturating_add(1))),
        (None, None) => return Committed::Deleted,
    };
    // A partition that this version lacks may be added later, and then starts in epoch 0.
    let leader_epoch = leader_epoch.unwrap_or(0);
    let head = stored::head(image, id).cloned().unwrap_or_default();
    let view = view_of(id, &head);
    if view.is_none() && !head.is_empty() {
        return Committed::Unknown;
    }
    Committed::Partition { leader_epoch, generation: head.generation, view }
}

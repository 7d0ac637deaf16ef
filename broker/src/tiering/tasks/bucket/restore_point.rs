//! Maintains the restore point (`storage/tiered/src/restore_point.rs`) while the cluster has backups. In each checkpoint interval, every
//! broker uploads a report, and the active controller combines them (`tracker`).

mod tracker;

use futures_util::future::try_join_all;
use jackdaw_broker_core::metadata::image::Image;
use jackdaw_broker_core::metadata::{backups, stamps};
use jackdaw_tiered::Error;
use jackdaw_tiered::checkpoint::CheckpointId;
use jackdaw_tiered::restore_point::{Report, RestorePoints, TopicReport};

use super::{checkpoint_interval, renewal};
use crate::broker::Broker;
use crate::partition::Partition;
use crate::tiering::Tiering;
use crate::tiering::coverage::Cover;
use tracker::Tracker;

pub(super) async fn run(broker: &Broker, tiering: &Tiering) {
    let (mut tracker, mut owner) = (Tracker::default(), broker.topics.image().tiered.owner);
    loop {
        broker.pause(checkpoint_interval(broker)).await;
        let image = broker.topics.image();
        let has_other_owner = std::mem::replace(&mut owner, image.tiered.owner) != owner;
        let is_needed = tiering.checkpoints.is_confirmed(owner) && backups::exist_in_cluster(&image.tiered);
        if has_other_owner || !is_needed {
            tracker = Tracker::default();
            *tiering.timelines.restore_point_ms.lock() = None;
        }
        let result = if is_needed { round(broker, tiering, &image, &mut tracker).await } else { Ok(()) };
        tiering.checkpoints.record("update the restore point", result.map_err(|error| error.to_string()));
    }
}

async fn round(broker: &Broker, tiering: &Tiering, image: &Image, tracker: &mut Tracker) -> Result<(), Error> {
    let (store, owner, is_broker) = (tiering.remote.store(), image.tiered.owner, broker.cluster.roles().broker);
    let is_controller = broker.cluster.is_active_controller();
    // A restore would take the times of a copy of the cluster for the owner's.
    if !(is_broker || is_controller) || renewal::is_behind(broker, store, owner).await? {
        return Ok(());
    }
    let points = RestorePoints::of(store, owner.number, owner.token);
    if is_broker {
        points.put_report(broker.node_id(), &broker.blocking(|| report(broker, tiering))).await?;
    }
    if is_controller {
        let reports = try_join_all(image.brokers.keys().map(|id| points.report(*id))).await?;
        let now_ms = broker.clock.now_ms();
        // A deposed controller lacks the newest topics and leaders.
        if broker.topics.quorum().is_confirmed().await {
            let catalog = broker.topics.quorum().catalog();
            let time_ms = broker.blocking(|| tracker.advance(catalog.image(), &reports, now_ms));
            points.raise(stamps::content_version(catalog.image()), time_ms, now_ms).await?;
        }
    }
    if is_broker && let Some((newest, _)) = CheckpointId::list(store).await?.pop() {
        let time_ms = points.at(newest.version).await?.filter(|_| newest.owner == owner.number);
        *tiering.timelines.restore_point_ms.lock() = time_ms.or(Some(0));
    }
    Ok(())
}

/// Topics without uploads are listed too, because only this broker knows its default for backups.
fn report(broker: &Broker, tiering: &Tiering) -> Report {
    let (now_ms, registry) = (broker.clock.now_ms(), broker.topics.registry());
    let (image, mut topics) = (&registry.image, Vec::new());
    for topic in registry.topics() {
        let has_uploads = match Cover::of(image, topic) {
            Some(Cover::Backup) => true,
            Some(Cover::Tiering) => topic.config.remote.uploads(),
            Some(Cover::Copies) | None => false,
        };
        let mut report = TopicReport { id: topic.id(), time_ms: now_ms, partitions: Vec::new() };
        for partition in topic.partitions() {
            let leader_epoch = partition.leader_epoch();
            if partition.leads_in(leader_epoch) {
                report.partitions.push((partition.index(), leader_epoch));
                if has_uploads && let Some(since_ms) = incomplete_since(tiering, image, partition) {
                    report.time_ms = report.time_ms.min(since_ms);
                }
            }
        }
        topics.extend((!report.partitions.is_empty()).then_some(report));
    }
    Report { version: image.version, topics }
}

/// Since when a restore of `image` lacks records of the partition, or 0 if that is unknown; none if it has all.
fn incomplete_since(tiering: &Tiering, image: &Image, partition: &Partition) -> Option<i64> {
    let (id, index, log) = (partition.topic_id(), partition.index(), partition.log());
    let backup = backups::of(&image.tiered, id, index);
    if backup.is_some_and(|head| partition.tier().with_backup(|state| state.is_diverged(head))) {
        return Some(0);
    }
    let end = backup.or(image.tiered.head(id, index)).map_or(0, |head| head.end).max(log.log_start_offset());
    let sampled = || tiering.timelines.with(partition, |timeline| timeline.before(end));
    (end < log.log_end_offset()).then(|| sampled().max(backup.map(|head| head.uploaded_ms)).unwrap_or(0))
}

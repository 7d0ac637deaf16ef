//! What a restore would lose now of each led partition. It never understates: a record counts as safe only once a checkpoint
//! in the bucket lists it, and times are those of the broker's clock.

use std::collections::VecDeque;
use std::ops::Range;
use std::sync::Arc;
use std::time::Duration;

use jackdaw_broker_core::metadata::image::Image;
use jackdaw_broker_core::metadata::names::CONSUMER_OFFSETS;
use jackdaw_broker_core::metadata::tiered::{Head, Series, Tiered};
use jackdaw_broker_core::metadata::{backups, stamps};
use jackdaw_tiered::checkpoint::CheckpointId;
use jackdaw_tiered::restore_point::AGE_PER_GAP;

use super::Tiering;
use super::replica::has_copies;
use crate::broker::Broker;
use crate::partition::Partition;
use crate::topics::Topic;

/// The most versions of the heads that wait for a checkpoint.
const MAX_PENDING: usize = 32;
const POLLS_PER_CHECKPOINT: u64 = 6;
const MIN_POLL_MS: u64 = 50;

/// The records of a partition that a restore would lose.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) enum Loss {
    Everything,
    /// At most those that were appended since this time, in milliseconds since the epoch.
    Since(i64),
    Nothing,
    Unknown,
}

/// How the records of a topic reach the bucket.
#[derive(Clone, Copy, PartialEq, Eq)]
pub(crate) enum Cover {
    Tiering,
    Backup,
    /// Group offsets and schemas.
    Copies,
}

impl Cover {
    pub(crate) fn of(image: &Image, topic: &Topic) -> Option<Cover> {
        if image.mirrors.read_only(topic.id()).is_some() {
            None
        } else if topic.config.remote.enabled {
            Some(Cover::Tiering)
        } else if has_copies(image, &topic.image) {
            Some(Cover::Copies)
        } else {
            let is_wanted = topic.config.backup || backups::exist(&image.tiered, topic.id());
            (is_wanted && backups::are_accepted(image, &topic.image)).then_some(Cover::Backup)
        }
    }
}

/// What a restore would lose now of a partition that this broker leads. Reads only memory.
pub(crate) fn loss(broker: &Broker, partition: &Partition) -> Loss {
    let (registry, log) = (broker.topics.registry(), partition.log());
    let heads = &registry.image.tiered;
    let cover = registry.topic_by_id(partition.topic_id()).and_then(|topic| Cover::of(&registry.image, topic));
    let (Some(tiering), Some(cover), false) = (broker.tiering.as_deref(), cover, heads.owner.fenced) else {
        return Loss::Everything;
    };
    let (start, end) = (log.log_start_offset(), log.log_end_offset());
    if end <= start {
        return Loss::Nothing;
    }
    let loss = missing_records(tiering, heads, partition, cover, start..end);
    if !follows_restore_point(&registry.image, partition.topic()) {
        return loss;
    }
    let Some(point_ms) = *tiering.timelines.restore_point_ms.lock() else { return Loss::Unknown };
    let now_ms = broker.clock.now_ms();
    let rewound_ms = now_ms.saturating_sub(offsets_age_ms(broker, now_ms - point_ms));
    match loss {
        _ if point_ms == 0 => Loss::Everything,
        _ if tiering.timelines.with(partition, |timeline| timeline.copied_ms < point_ms) => loss,
        Loss::Nothing => Loss::Since(rewound_ms),
        Loss::Since(since_ms) => Loss::Since(since_ms.min(rewound_ms)),
        Loss::Everything | Loss::Unknown => loss,
    }
}

/// Whether a restore takes the topic's state from before the restore point.
pub(crate) fn follows_restore_point(image: &Image, topic: &str) -> bool {
    topic == CONSUMER_OFFSETS && backups::exist_in_cluster(&image.tiered)
}

/// The greatest age of the last copy of group offsets before a restore point of this age.
pub(crate) fn offsets_age_ms(broker: &Broker, point_age_ms: i64) -> i64 {
    let interval_ms = broker.config().remote.checkpoint_interval_ms;
    point_age_ms.saturating_add(point_age_ms / AGE_PER_GAP).saturating_add_unsigned(interval_ms)
}

/// What the bucket lacks of a log that has these offsets.
fn missing_records(
    tiering: &Tiering,
    heads: &Tiered,
    partition: &Partition,
    cover: Cover,
    offsets: Range<i64>,
) -> Loss {
    let Range { start, end } = offsets;
    let Some((safe_end, complete_ms)) = restorable(tiering, heads, partition, cover) else { return Loss::Unknown };
    if end <= safe_end {
        return Loss::Nothing;
    }
    match tiering.timelines.with(partition, |timeline| timeline.before(safe_end.max(start))).max(complete_ms) {
        Some(since_ms) => Loss::Since(since_ms),
        None if safe_end <= start => Loss::Everything,
        None => Loss::Unknown,
    }
}

/// The offset up to which a restore would find the log, if that is known, and the time up to which its backup is complete.
fn restorable(tiering: &Tiering, heads: &Tiered, partition: &Partition, cover: Cover) -> Option<(i64, Option<i64>)> {
    let (id, index) = (partition.topic_id(), partition.index());
    let checkpointed = tiering.timelines.checkpointed.lock().clone().filter(|it| it.owner == heads.owner)?;
    if cover == Cover::Copies {
        return Some((tiering.timelines.with(partition, |timeline| timeline.copied_end)?, None));
    }
    // The next checkpoint may be in the bucket already, without the heads that were emptied since.
    let end_in = |heads: &Tiered| {
        let end = |series| heads.head_in(id, series).map_or(0, Head::next_offset);
        end(Series::Tiered(index)).max(end(Series::Backup(index)))
    };
    let (end, backup) = (end_in(&checkpointed).min(end_in(heads)), backups::of(&checkpointed, id, index));
    if backup.is_some_and(|head| partition.tier().with_backup(|state| state.is_diverged(head))) {
        return None;
    }
    Some((end, backup.filter(|head| head.end <= end && head.uploaded_ms > 0).map(|head| head.uploaded_ms)))
}

/// Samples the end offsets of the covered partitions that this broker leads, and returns the hosted ones of topics with backups.
/// `previous` has the metadata and the time of the last call.
pub(super) fn sample(
    broker: &Broker,
    tiering: &Tiering,
    previous: &mut Option<(Arc<Image>, i64)>,
) -> Vec<Arc<Partition>> {
    let (now_ms, registry) = (broker.clock.now_ms(), broker.topics.registry());
    let (image, mut backed_up) = (&registry.image, Vec::new());
    for topic in registry.topics() {
        let Some(cover) = Cover::of(image, topic) else { continue };
        let created = previous.as_ref().filter(|(before, _)| before.topic_by_id(topic.id()).is_none());
        for partition in topic.partitions().filter(|partition| partition.is_leader()) {
            let safe_end = restorable(tiering, &image.tiered, partition, cover).map_or(0, |(end, _)| end);
            tiering.timelines.with(partition, |timeline| {
                if let Some((_, before_ms)) = created.filter(|_| timeline.leader_epoch == 0) {
                    timeline.add(0, *before_ms);
                }
                timeline.add(partition.log().log_end_offset(), now_ms);
                timeline.forget_before(safe_end);
            });
        }
        if cover == Cover::Backup || backups::exist(&image.tiered, topic.id()) {
            backed_up.extend(topic.partitions().cloned());
        }
    }
    tiering.timelines.retain(|id, index| broker.topics.partition_by_id(id, index).is_some_and(|it| it.is_leader()));
    // Before its registration, a broker may still be learning of old topics.
    *previous = (broker.lifecycle.epoch() >= 0).then(|| (image.clone(), now_ms));
    backed_up
}

/// Learns which heads are in a checkpoint. It sends requests only while some are not.
pub(super) async fn watch_checkpoints(broker: &Broker, tiering: &Tiering) {
    let (mut pending, mut latest) = (VecDeque::<(u64, Tiered)>::new(), None::<Tiered>);
    loop {
        let pause_ms = (broker.config().remote.checkpoint_interval_ms / POLLS_PER_CHECKPOINT).max(MIN_POLL_MS);
        broker.pause(Duration::from_millis(pause_ms)).await;
        let image = broker.topics.image();
        let (heads, owner) = (&image.tiered, image.tiered.owner);
        // Removed heads count too, because an undeletion brings them back.
        if latest.as_ref() != Some(heads) {
            pending.truncate(MAX_PENDING - 1);
            pending.push_back((stamps::content_version(&image), latest.insert(heads.clone()).clone()));
        }
        if pending.is_empty() || !tiering.checkpoints.is_confirmed(owner) {
            continue;
        }
        // The store reports its own errors, and the loss grows meanwhile.
        let Ok(listed) = CheckpointId::list(tiering.remote.store()).await else { continue };
        let Some((newest, _)) = listed.last().filter(|(id, _)| id.owner == owner.number) else { continue };
        if let Some((_, heads)) = pending.drain(..pending.partition_point(|it| it.0 <= newest.version)).next_back() {
            *tiering.timelines.checkpointed.lock() = Some(heads);
        }
    }
}

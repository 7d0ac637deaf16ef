//! What a restore would lose of each topic, over the partitions that this broker leads. Without a store there are no series.
//! DescribeTiering reports the same values.

use jackdaw_broker_core::limits;
use jackdaw_broker_core::metadata::image::PartitionImage;
use jackdaw_broker_core::metadata::names::is_internal;
use jackdaw_protocol::store_report::{LOSES_EVERYTHING, LOSES_NOTHING, PartitionLoss};

use super::controller::reports_for_cluster;
use crate::broker::Broker;
use crate::metrics::scrape::{Labels, Scrape};
use crate::tiering::coverage::{self, Cover, Loss};
use crate::topics::{Registry, Topic};

const LOSS: &str = "jackdaw_restore_loss_seconds";
const TARGET: &str = "jackdaw_restore_loss_target_seconds";
const UNKNOWN: &str = "jackdaw_restore_unknown_partitions";
/// A leader reports, the controller combines the reports, and a broker reads the result, each once in a checkpoint interval.
const RESTORE_POINT_STEPS: u64 = 3;

struct Row {
    /// The greatest that is known.
    loss_ms: Option<i64>,
    target_ms: Option<i64>,
    unknown: usize,
}

pub(super) fn collect(scrape: &mut Scrape, broker: &Broker, hosted: &Registry) {
    let mut rows = if broker.tiering.is_some() { read(broker, hosted) } else { Vec::new() };
    // The limit must not hide the topics that need attention.
    rows.sort_by_key(|(_, it)| std::cmp::Reverse((it.target_ms.is_some() && it.loss_ms > it.target_ms, it.loss_ms)));
    let (rows, omitted) = rows.split_at(rows.len().min(limits::METRIC_TOPICS));
    let seconds = |ms: i64| if ms == LOSES_EVERYTHING { f64::INFINITY } else { ms as f64 / 1000.0 };
    scrape.gauge_rows(LOSS, "Age of the oldest record that a restore would lose", rows, |it| it.loss_ms.map(seconds));
    scrape.gauge_rows(TARGET, "The loss that the topic's settings allow", rows, |it| it.target_ms.map(seconds));
    scrape.gauge_rows(UNKNOWN, "Partitions whose loss in a restore is unknown", rows, |it| it.unknown);
    scrape.omit(LOSS, omitted.iter().filter(|(_, it)| it.loss_ms.is_some()).count());
    scrape.omit(TARGET, omitted.iter().filter(|(_, it)| it.target_ms.is_some()).count());
    scrape.omit(UNKNOWN, omitted.len());
}

fn read(broker: &Broker, hosted: &Registry) -> Vec<(Labels, Row)> {
    let (node, is_reporter) = (broker.node_id(), reports_for_cluster(broker, &hosted.image));
    let reports = |it: &&PartitionImage| it.leader == node || (is_reporter && it.leader == PartitionImage::NO_LEADER);
    let mut rows = Vec::new();
    let has_series = |name: &str| !is_internal(name) || coverage::follows_restore_point(&hosted.image, name);
    for image in hosted.image.topics().filter(|image| has_series(&image.name)) {
        let reported = image.partitions.iter().filter(reports).count();
        if reported == 0 {
            continue;
        }
        let topic = hosted.topic_by_id(image.id);
        let known = topic.map(|topic| known_losses(broker, topic)).unwrap_or_default();
        let row = Row {
            loss_ms: known.iter().map(|partition| partition.loss_ms).max(),
            target_ms: topic.and_then(|topic| target_ms(broker, topic)),
            unknown: reported.saturating_sub(known.len()),
        };
        rows.push((Labels::new(&[("topic", &image.name)]), row));
    }
    rows
}

/// The led partitions of a topic whose loss is known. A broker without a store knows none.
pub(crate) fn known_losses(broker: &Broker, topic: &Topic) -> Vec<PartitionLoss> {
    let now_ms = broker.clock.now_ms();
    let led = topic.partitions().filter(|partition| broker.tiering.is_some() && partition.is_leader());
    let known = led.filter_map(|partition| {
        let loss_ms = match coverage::loss(broker, partition) {
            Loss::Everything => LOSES_EVERYTHING,
            Loss::Since(since_ms) => now_ms.saturating_sub(since_ms).max(1),
            Loss::Nothing => LOSES_NOTHING,
            Loss::Unknown => return None,
        };
        Some(PartitionLoss::default().with_index(partition.index()).with_loss_ms(loss_ms))
    });
    known.collect()
}

/// The loss that a topic's settings allow while the store is available; none if nothing bounds it.
pub(crate) fn target_ms(broker: &Broker, topic: &Topic) -> Option<i64> {
    let (config, store, registry) = (&topic.config, &broker.config().remote, broker.topics.registry());
    if coverage::follows_restore_point(&registry.image, topic.name()) {
        let others = registry.topics().filter(|other| other.name() != topic.name());
        let slowest_ms = others.filter_map(|other| target_ms(broker, other)).max()?;
        let delay_ms = store.checkpoint_interval_ms.saturating_mul(RESTORE_POINT_STEPS);
        return Some(coverage::offsets_age_ms(broker, slowest_ms.saturating_add_unsigned(delay_ms)));
    }
    let age_ms = match Cover::of(&registry.image, topic)? {
        Cover::Tiering => Some(config.remote.upload_max_age_ms).filter(|ms| *ms >= 0 && !config.remote.copy_disabled),
        Cover::Backup => Some(config.backup_interval_ms),
        Cover::Copies => None,
    };
    Some(age_ms?.saturating_add_unsigned(store.task_interval_ms).saturating_add_unsigned(store.checkpoint_interval_ms))
}

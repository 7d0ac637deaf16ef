//! The metrics of mirrors. The leader reports the progress of a partition, and the
//! [cluster's reporter](super::controller::reports_for_cluster) the states of topics. The active controller reports its
//! polls of the source, and each coordinator its copies of group offsets.

use jackdaw_broker_core::metadata::mirrors::MirrorState;
use jackdaw_broker_core::mirroring::progress::MirrorProgress;

use super::controller::reports_for_cluster;
use crate::broker::Broker;
use crate::metrics::scrape::{Labels, Scrape};
use crate::mirror::replica::mirror_progress;
use crate::mirror::status::MirrorStatus;
use crate::topics::Registry;

/// A mirror partition that this broker leads.
struct Led {
    progress: MirrorProgress,
    lost_offsets: i64,
    is_mirroring: bool,
}

pub(super) fn collect(scrape: &mut Scrape, broker: &Broker, hosted: &Registry) {
    let (image, now_ms) = (&hosted.image, broker.clock.now_ms());
    let is_reporter = reports_for_cluster(broker, image);
    let (mut states, mut led) = (Vec::new(), Vec::new());
    for (id, mirrored) in image.mirrors.topics.iter() {
        let Some(topic) = image.topic_by_id(*id) else { continue };
        let labels = Labels::new(&[("mirror", &mirrored.mirror), ("topic", &topic.name)]);
        if is_reporter {
            states.push((labels.with("state", &mirrored.state), ()));
        }
        let Some(local) = hosted.topic_by_id(*id).filter(|_| !mirrored.state.is_final()) else { continue };
        for (index, _) in (0..).zip(&topic.partitions).filter(|(_, state)| state.leader == broker.node_id()) {
            let Ok(partition) = local.partition(index) else { continue };
            let row = Led {
                progress: mirror_progress(partition, now_ms),
                lost_offsets: mirrored.partition(index).lost_offsets.unwrap_or(0),
                is_mirroring: mirrored.state == MirrorState::Mirroring,
            };
            led.push((labels.with("partition", &index), row));
        }
    }
    scrape.gauge_rows("jackdaw_mirror_topic_state", "1 for the current state of a mirror topic", &states, |()| true);
    collect_partitions(scrape, &led);
    collect_statuses(scrape, broker, hosted);
}

fn collect_partitions(scrape: &mut Scrape, led: &[(Labels, Led)]) {
    let seconds = |ms: Option<i64>| ms.map(|ms| ms as f64 / 1000.0);
    scrape.gauge_rows("jackdaw_mirror_lag", "Offsets that were left to copy at the last contact", led, |it| {
        it.progress.lag()
    });
    let help = "How far the partition is behind its source";
    scrape.gauge_rows("jackdaw_mirror_lag_seconds", help, led, |it| seconds(it.progress.lag_ms));
    let help = "Time since the source last responded for the partition";
    scrape.gauge_rows("jackdaw_mirror_last_contact_seconds", help, led, |it| seconds(it.progress.last_contact_ms));
    let help = "Whether the last attempt to copy the partition failed";
    scrape.gauge_rows("jackdaw_mirror_fetch_failing", help, led, |it| it.is_mirroring && it.progress.error.is_some());
    let help = "Offsets that the source deleted or lost before they were copied";
    scrape.gauge_rows("jackdaw_mirror_lost_offsets", help, led, |it| it.lost_offsets);
    let mut bytes = scrape.counters("jackdaw_mirror_bytes_total", "Bytes copied from the source");
    led.iter().for_each(|(labels, it)| bytes.add(labels, it.progress.bytes));
    let mut records = scrape.counters("jackdaw_mirror_records_total", "Records copied from the source");
    led.iter().for_each(|(labels, it)| records.add(labels, it.progress.records));
}

fn collect_statuses(scrape: &mut Scrape, broker: &Broker, hosted: &Registry) {
    let running = hosted.image.mirrors.by_name.iter().filter(|(_, mirror)| mirror.state == MirrorState::Mirroring);
    let rows: Vec<(Labels, MirrorStatus)> =
        running.map(|(name, _)| (Labels::new(&[("mirror", name)]), broker.mirror_status.of(name))).collect();
    let polled = if broker.cluster.is_active_controller() { &rows[..] } else { &[] };
    let help = "Whether the controller's last poll of the source failed";
    scrape.gauge_rows("jackdaw_mirror_poll_failing", help, polled, |it| it.poll_error.is_some());
    let help = "Matching source topics that are not copied";
    scrape.gauge_rows("jackdaw_mirror_skipped_topics", help, polled, |it| it.skipped_topics.len());
    let help = "Whether this coordinator's last copy of group offsets was incomplete";
    scrape.gauge_rows("jackdaw_mirror_offsets_failing", help, &rows, |it| it.offsets_error.is_some());
    let (help, now) = ("Time since this coordinator last copied all group offsets", broker.clock.monotonic());
    scrape.gauge_rows("jackdaw_mirror_offsets_age_seconds", help, &rows, |it| {
        it.offsets_copied_at.map(|at| now.saturating_sub(at).as_secs_f64())
    });
}

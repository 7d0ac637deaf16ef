//! The [`StoreReport`]: what a restore would lose, the failures of diskless topics, and what more of them would save.

use std::sync::atomic::Ordering;

use jackdaw_broker_core::config::schemas;
use jackdaw_broker_core::metadata::names::is_internal;
use jackdaw_protocol::store_report::{StoreReport, TopicReport};

use crate::api::shared::group::wire;
use crate::api::shared::response_budget::ResponseLimit;
use crate::broker::Broker;
use crate::http::metrics::restore;
use crate::partition::traffic::{Cause, Flow};
use crate::topics::Topic;

/// The report. If its topics exceed `limit`, it has none and the reason, so the rest of the response stays usable.
pub(super) fn of(
    broker: &Broker,
    is_wanted: impl Fn(&Topic) -> bool,
    limit: &mut ResponseLimit,
) -> Option<StoreReport> {
    let config = broker.config();
    let mut report = StoreReport::default()
        .with_backup_default(i8::from(config.topic_defaults.backup))
        .with_uptime_ms(broker.clients.now_ms().cast_signed())
        .with_upload_interval_ms(config.diskless_upload_interval_ms.try_into().ok()?);
    if let Some(tiering) = broker.tiering.as_ref() {
        let stats = &tiering.diskless.stats;
        report.uploaded_objects = stats.uploaded_objects.load(Ordering::Relaxed).cast_signed();
        report.fallback_bytes = stats.fallback_bytes.load(Ordering::Relaxed).cast_signed();
        report.diskless_error = stats.error(broker.clock.monotonic()).as_deref().map(wire);
        report.is_suspended = broker.topics.view().uploads.is_suspended();
        report.diskless_default = i8::from(config.topic_defaults.is_diskless());
        report.sweep_error = stats.sweep_error.lock().as_deref().map(wire);
    }
    if broker.bucket_reader.is_some() || broker.clients.rack.is_some() {
        let registry = broker.topics.registry();
        let topics = registry.topics().filter(|topic| is_wanted(topic)).map(|topic| describe(broker, topic));
        match limit
            .collect(topics.filter(|it| !it.partitions.is_empty() || it.bytes_in > 0 || !it.downloading.is_empty()))
        {
            Ok(topics) => report.topics = topics,
            Err(too_large) => report.topics_error = Some(wire(&too_large.message())),
        }
    }
    Some(report)
}

fn describe(broker: &Broker, topic: &Topic) -> TopicReport {
    let (config, traffic) = (&topic.config, topic.traffic().read());
    let may_become_diskless = !config.is_diskless()
        && !is_internal(topic.name())
        && !schemas::is_managed(&topic.image.configs)
        && broker.topics.image().mirrors.read_only(topic.id()).is_none();
    let avoidable_bytes = if may_become_diskless { traffic.cross_rack(Cause::Replication) } else { 0 };
    let downloads = topic.partitions().filter_map(|it| Some((it.index(), it.tier().download(it.leader_epoch())?)));
    let (downloading, results): (Vec<_>, Vec<_>) = downloads.unzip();
    TopicReport::default()
        .with_downloading(downloading)
        .with_download_error(results.into_iter().find_map(Result::err).as_deref().map(wire))
        .with_name(wire(topic.name()))
        .with_partitions(restore::known_losses(broker, topic))
        .with_backup_target_ms(restore::target_ms(broker, topic).filter(|_| !config.remote.enabled).unwrap_or(-1))
        .with_bytes_in(traffic[Flow::BytesIn].cast_signed())
        .with_avoidable_bytes(avoidable_bytes.cast_signed())
}

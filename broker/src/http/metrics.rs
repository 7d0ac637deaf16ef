//! Renders the Prometheus metrics: the counters, and the current state of logs and log directories.

use std::collections::BTreeSet;
use std::sync::atomic::{AtomicU64, Ordering};

use jackdaw_broker_core::limits;
use jackdaw_security::text::escape;
use prometheus_client::encoding::EncodeLabelSet;
use prometheus_client::metrics::counter::Counter;
use prometheus_client::metrics::family::Family;
use prometheus_client::metrics::gauge::Gauge;
use prometheus_client::registry::{Registry, Unit};

use crate::broker::Broker;
use crate::cleaner::CleanerStats;
use crate::metrics::PartitionLabels;
pub use crate::metrics::scrape::older_text;
use crate::metrics::scrape::{Format, Scrape};
use crate::metrics::{syncs, traffic};

#[derive(Clone, Debug, Hash, PartialEq, Eq, EncodeLabelSet)]
struct OfTopic {
    topic: String,
}

#[derive(Clone, Debug, Hash, PartialEq, Eq, EncodeLabelSet)]
struct OfDir {
    dir: String,
}

#[derive(Clone, Debug, Hash, PartialEq, Eq, EncodeLabelSet)]
struct OfQuota {
    quota: String,
    user: String,
    client_id: String,
}

/// All metrics in the OpenMetrics format.
///
/// # Errors
/// A metric cannot be encoded.
pub fn text(broker: &Broker) -> Result<String, std::fmt::Error> {
    render(broker, Format::OpenMetrics)
}

/// Collects the metrics of every part of the broker.
pub(crate) fn render(broker: &Broker, format: Format) -> Result<String, std::fmt::Error> {
    let mut scrape = Scrape::new(format);
    register(scrape.registry(), broker);
    // One line for each part: `broker.part.collect(&mut scrape);`.
    broker.requests.collect(&mut scrape);
    broker.worker_load.collect(broker.clock.monotonic(), &mut scrape);
    broker.connections.collect(&mut scrape);
    broker.clients.collect(&mut scrape);
    traffic::collect(&broker.topics.registry(), &mut scrape);
    syncs::collect(&broker.topics, &mut scrape);
    scrape.finish()
}

fn register(registry: &mut Registry, broker: &Broker) {
    broker.metrics.register_retention(registry);
    register_logs(registry, broker);
    register_dirs(registry, broker);
    register_cleaner(registry, &broker.cleaner.stats);
    register_quotas(registry, broker);
    gauge(registry, "connections", "Open client connections", broker.connections.count());
    registry.register("logins", "Successful authentications", broker.authentication.logins.clone());
    let help = "Connections closed because authentication failed or timed out, or the session expired";
    registry.register("logins_refused", help, broker.authentication.refused.clone());
}

/// Sizes and offsets of the first topics by name, all partitions of a topic together.
fn register_logs(registry: &mut Registry, broker: &Broker) {
    let sizes = Family::<OfTopic, Gauge>::default();
    let records = Family::<OfTopic, Gauge>::default();
    let ends = Family::<OfTopic, Counter>::default();
    let hosted = broker.topics.registry();
    let mut partitions = 0;
    for topic in hosted.topics() {
        partitions += topic.partitions().count();
    }
    for image in hosted.image.topics().take(limits::METRIC_TOPICS) {
        let Some(topic) = hosted.topic(&image.name) else { continue };
        let labels = OfTopic { topic: image.name.to_string() };
        let (mut bytes, mut span, mut end) = (0, 0, 0);
        for partition in topic.partitions() {
            let log = partition.log();
            bytes += log.size_bytes();
            end += log.log_end_offset();
            span += log.log_end_offset() - log.log_start_offset();
        }
        sizes.get_or_create(&labels).set(i64::try_from(bytes).unwrap_or(i64::MAX));
        records.get_or_create(&labels).set(span);
        ends.get_or_create(&labels).inc_by(u64::try_from(end).unwrap_or(0));
    }
    registry.register_with_unit(
        "log_size",
        "Size of the record batches in the topic's logs on this broker",
        Unit::Bytes,
        sizes,
    );
    registry.register(
        "log_offset_span",
        "Log end offset minus log start offset, summed over the topic's partitions",
        records,
    );
    registry.register(
        "log_end_offset",
        "Sum of the log end offsets of the topic's partitions: total records written",
        ends,
    );
    gauge(registry, "partitions", "Online partition replicas on this broker", partitions);
}

fn register_dirs(registry: &mut Registry, broker: &Broker) {
    let usable = Family::<OfDir, Gauge>::default();
    let (mut offline, mut full) = (0, 0);
    for flusher in broker.flushers() {
        let dir = flusher.dir();
        offline += usize::from(!dir.is_online());
        full += usize::from(dir.is_full());
        if let Ok((_, bytes)) = dir.total_and_usable_bytes() {
            let labels = OfDir { dir: dir.path().display().to_string() };
            usable.get_or_create(&labels).set(i64::try_from(bytes).unwrap_or(i64::MAX));
        }
    }
    register_damage(registry, broker);
    registry.register_with_unit(
        "log_dir_usable",
        "Free disk space on the log directory's file system",
        Unit::Bytes,
        usable,
    );
    gauge(registry, "log_dirs_offline", "Log directories that are offline after a failure", offline);
    gauge(registry, "log_dirs_full", "Log directories that reject appends because the disk is full", full);
}

fn register_cleaner(registry: &mut Registry, stats: &CleanerStats) {
    let counter = |value: &AtomicU64| {
        let counter: Counter = Counter::default();
        counter.inc_by(value.load(Ordering::Relaxed));
        counter
    };
    let size = |value: &AtomicU64| usize::try_from(value.load(Ordering::Relaxed)).unwrap_or(usize::MAX);
    registry.register("cleaner_rounds", "Completed log compaction passes", counter(&stats.rounds));
    let read = counter(&stats.read_bytes);
    registry.register_with_unit("cleaner_read", "Bytes read by log compaction", Unit::Bytes, read);
    let help = "Partitions marked uncleanable after a compaction failure";
    gauge(registry, "cleaner_uncleanable_partitions", help, size(&stats.uncleanable_partitions));
    let help = "Highest dirty ratio of any compacted log at the last check, in percent";
    gauge(registry, "cleaner_max_dirty_percent", help, size(&stats.max_dirty_percent));
}

/// Of those who used something with a quota of late.
fn register_quotas(registry: &mut Registry, broker: &Broker) {
    let rates = Family::<OfQuota, Gauge<f64, AtomicU64>>::default();
    let most = Family::<OfQuota, Gauge<f64, AtomicU64>>::default();
    let throttled = Family::<OfQuota, Counter<f64, AtomicU64>>::default();
    let now_ms = broker.clock.monotonic().as_millis() as u64;
    for used in broker.quotas.used(now_ms).into_iter().take(limits::METRIC_SERIES) {
        let labels =
            OfQuota { quota: used.kind.key().to_owned(), user: escape(&used.user), client_id: escape(&used.client_id) };
        if let Some(rate) = used.rate {
            rates.get_or_create(&labels).set(rate);
        }
        most.get_or_create(&labels).set(used.limit);
        throttled.get_or_create(&labels).inc_by(used.throttled_ms as f64 / 1000.0);
    }
    registry.register("quota_rate", "Quota usage per second, by user and client id", rates);
    registry.register("quota_limit", "Quota limit per second, by user and client id", most);
    registry.register_with_unit(
        "quota_throttled",
        "Total throttle time, by user and client id",
        Unit::Seconds,
        throttled,
    );
}

fn register_damage(registry: &mut Registry, broker: &Broker) {
    let damaged = Family::<PartitionLabels, Gauge>::default();
    let mut quarantined = BTreeSet::new();
    for range in broker.flushers().iter().flat_map(|flusher| flusher.dir().damaged_ranges()).take(limits::METRIC_SERIES)
    {
        let labels = PartitionLabels { topic: range.topic.to_string(), partition: range.partition };
        damaged.get_or_create(&labels).inc();
        if range.quarantined {
            quarantined.insert((range.topic, range.partition));
        }
    }
    registry.register("log_damaged_ranges", "Offset ranges that are unreadable because of corruption", damaged);
    let help = "Partitions that reject writes because corruption was found at startup";
    gauge(registry, "partitions_quarantined", help, quarantined.len());
}

fn gauge(registry: &mut Registry, name: &str, help: &str, value: usize) {
    let gauge: Gauge = Gauge::default();
    gauge.set(i64::try_from(value).unwrap_or(i64::MAX));
    registry.register(name, help, gauge);
}

#[cfg(test)]
mod tests;

//! The metrics of tiered storage. The leader reports the sizes and the upload lag of a partition, each node its own
//! requests to the store and its cache, and the active controller the checkpoints. Without a store there are no series.

use std::sync::atomic::{AtomicU64, Ordering};

use jackdaw_broker_core::metadata::image::Image;

use crate::broker::Broker;
use crate::metrics::scrape::{Labels, Scrape};
use crate::tiering::Tiering;
use crate::topics::Registry;

/// A tiered partition that this broker leads.
struct Led {
    local_bytes: u64,
    remote_bytes: u64,
    lag_bytes: u64,
    lag_ms: i64,
    untiered_ms: i64,
    is_failing: bool,
}

pub(super) fn collect(scrape: &mut Scrape, broker: &Broker, hosted: &Registry) {
    let tiering = broker.tiering.as_deref();
    let led = tiering.map(|tiering| led_partitions(broker, tiering, hosted)).unwrap_or_default();
    scrape.gauge_rows("jackdaw_tiered_local_bytes", "Size of the leader's local log", &led, |it| it.local_bytes);
    scrape.gauge_rows("jackdaw_tiered_remote_bytes", "Size of the records in the store", &led, |it| it.remote_bytes);
    scrape.gauge_rows("jackdaw_tiered_upload_lag_bytes", "Bytes that wait for an upload", &led, |it| it.lag_bytes);
    let help = "How long the oldest segment that is due for upload has waited";
    scrape.gauge_rows("jackdaw_tiered_upload_lag_seconds", help, &led, |it| seconds(it.lag_ms));
    let help = "Age of the oldest record that is not uploaded";
    scrape.gauge_rows("jackdaw_tiered_not_uploaded_age_seconds", help, &led, |it| seconds(it.untiered_ms));
    scrape.gauge_rows("jackdaw_tiered_upload_failing", "Whether the last upload failed", &led, |it| it.is_failing);
    collect_totals(scrape, tiering);
    collect_store(scrape, tiering);
    collect_checkpoints(scrape, broker, &hosted.image);
}

fn seconds(ms: i64) -> f64 {
    ms.max(0) as f64 / 1000.0
}

fn led_partitions(broker: &Broker, tiering: &Tiering, hosted: &Registry) -> Vec<(Labels, Led)> {
    let (tiered, now_ms) = (&hosted.image.tiered, broker.clock.now_ms());
    let mut rows = Vec::new();
    for topic in tiered.topics().filter_map(|id| hosted.topic_by_id(id)).filter(|topic| topic.config.remote.enabled) {
        let labels = Labels::new(&[("topic", topic.name())]);
        for (index, _) in (0..).zip(&topic.image.partitions).filter(|(_, state)| state.leader == broker.node_id()) {
            let Ok(partition) = topic.partition(index) else { continue };
            let progress = tiering.progress.partition(topic.id(), index);
            let row = Led {
                local_bytes: partition.log().size_bytes(),
                remote_bytes: tiered.head(topic.id(), index).map_or(0, |head| head.bytes),
                lag_bytes: progress.as_ref().map_or(0, |progress| progress.lag_bytes),
                lag_ms: progress.as_ref().map_or(0, |progress| now_ms.saturating_sub(progress.pending_since_ms)),
                untiered_ms: partition.tier().untiered_since_ms().map_or(0, |since_ms| now_ms.saturating_sub(since_ms)),
                is_failing: progress.is_some_and(|progress| progress.error.is_some()),
            };
            rows.push((labels.with("partition", &index), row));
        }
    }
    rows
}

fn collect_totals(scrape: &mut Scrape, tiering: Option<&Tiering>) {
    let mut total = |name: &str, help: &str, counter: fn(&Tiering) -> &AtomicU64| {
        scrape.counter(name, help, tiering.map(|tiering| counter(tiering).load(Ordering::Relaxed)));
    };
    total("jackdaw_tiered_uploaded_bytes_total", "Bytes of uploaded records", |it| &it.uploaded_bytes);
    total("jackdaw_tiered_uploaded_segments_total", "Uploaded segments", |it| &it.uploaded_objects);
    total("jackdaw_tiered_upload_errors_total", "Failed uploads", |it| &it.upload_errors);
    total("jackdaw_tiered_commit_errors_total", "Failed commits of uploads", |it| &it.commit_errors);
    total("jackdaw_tiered_expired_bytes_total", "Remote bytes that retention expired", |it| &it.expired_bytes);
    total("jackdaw_tiered_swept_objects_total", "Objects that the sweeper deleted", |it| &it.checkpoints.swept_objects);
}

fn collect_store(scrape: &mut Scrape, tiering: Option<&Tiering>) {
    let stats = tiering.map(|tiering| tiering.remote.store().stats());
    let stats = stats.as_ref();
    let operations =
        stats.iter().flat_map(|it| [("get", it.gets), ("put", it.puts), ("list", it.lists), ("delete", it.deletes)]);
    let mut requests = scrape.counters("jackdaw_tiered_store_requests_total", "Requests to the store");
    operations.for_each(|(operation, count)| requests.add(&Labels::new(&[("operation", &operation)]), count));
    scrape.counter("jackdaw_tiered_store_errors_total", "Failed requests to the store", stats.map(|it| it.errors));
    let help = "Downloads that failed their checksum";
    scrape.counter("jackdaw_tiered_store_corrupt_reads_total", help, stats.map(|it| it.corrupt));
    scrape.counter("jackdaw_tiered_store_read_bytes_total", "Downloaded bytes", stats.map(|it| it.bytes_read));
    scrape.counter("jackdaw_tiered_store_written_bytes_total", "Uploaded bytes", stats.map(|it| it.bytes_written));
    let cache = tiering.map(|tiering| tiering.remote.cache_stats());
    let cache = cache.as_ref();
    scrape.gauge("jackdaw_tiered_cache_used_bytes", "Memory that the cache holds", cache.map(|it| it.used));
    scrape.gauge("jackdaw_tiered_cache_capacity_bytes", "The cache's limit", cache.map(|it| it.capacity));
    scrape.counter("jackdaw_tiered_cache_hits_total", "Lookups that the cache served", cache.map(|it| it.hits));
    scrape.counter("jackdaw_tiered_cache_misses_total", "Lookups that needed a download", cache.map(|it| it.misses));
}

fn collect_checkpoints(scrape: &mut Scrape, broker: &Broker, image: &Image) {
    let tiering = broker.tiering.as_deref().filter(|_| broker.cluster.is_active_controller());
    let age = tiering.and_then(|tiering| tiering.checkpoints.age_ms(broker.clock.now_ms()));
    let help = "Time since the store's checkpoint was last current";
    scrape.gauge("jackdaw_tiered_checkpoint_age_seconds", help, age.map(seconds));
    // Every coordinator uploads group offsets.
    let is_failing = broker.tiering.as_deref().map(|tiering| tiering.checkpoints.error().is_some());
    let help = "Whether this node's last checkpoint, upload of group offsets or sweep failed";
    scrape.gauge("jackdaw_tiered_checkpoint_failing", help, is_failing);
    let is_fenced = tiering.map(|_| image.tiered.owner.fenced);
    scrape.gauge("jackdaw_tiered_fenced", "Whether the cluster is fenced from the store", is_fenced);
}

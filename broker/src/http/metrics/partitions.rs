//! The metrics of topics and partitions, under the names of Kafka's JMX metrics and of kafka_exporter.
//!
//! The state of a partition is reported by its leader, and that of an offline partition by the
//! [cluster's reporter](super::controller::reports_for_cluster). Log sizes are reported by every replica.

use std::sync::atomic::Ordering;

use jackdaw_broker_core::limits;
use jackdaw_broker_core::metadata::image::PartitionImage;

use super::controller::reports_for_cluster;
use crate::broker::Broker;
use crate::metrics::scrape::{Labels, MAX_SERIES, Scrape};
use crate::topics::{FindError, Registry};
use crate::transactions::blocking::Blocking;

/// A partition whose state this node reports.
struct Reported<'a> {
    state: &'a PartitionImage,
    /// The effective `min.insync.replicas`; `None` for an offline partition.
    min_isr: Option<usize>,
    /// The log start offset and the high watermark; `None` for an offline partition.
    offsets: Option<(i64, i64)>,
    /// The offsets between the last stable offset and the high watermark; `None` for an offline partition.
    unstable: Option<i64>,
    has_late_transaction: bool,
}

impl Reported<'_> {
    fn is_offline(&self) -> bool {
        self.state.leader == PartitionImage::NO_LEADER
    }

    /// As in Kafka, replicas that a reassignment adds do not count until they are in the ISR.
    fn is_under_replicated(&self) -> bool {
        self.is_offline() || self.state.isr.len() + self.state.adding().len() < self.state.replicas.len()
    }

    fn is_under_min_isr(&self) -> Option<bool> {
        Some(self.state.isr.len() < self.min_isr?)
    }

    fn is_at_min_isr(&self) -> Option<bool> {
        Some(self.state.isr.len() == self.min_isr?)
    }
}

/// The sums over a topic's logs on this broker.
#[derive(Default)]
struct TopicLogs {
    bytes: u64,
    offset_span: i64,
    end_offsets: i64,
}

/// What one pass over the metadata finds.
#[derive(Default)]
struct Rows<'a> {
    partition_counts: Vec<(Labels, usize)>,
    topic_logs: Vec<(Labels, TopicLogs)>,
    reported: Vec<(Labels, Reported<'a>)>,
    log_sizes: Vec<(Labels, u64)>,
    offline_replicas: usize,
}

impl<'a> Rows<'a> {
    fn read(broker: &Broker, hosted: &'a Registry) -> Rows<'a> {
        let (node, is_reporter) = (broker.node_id(), reports_for_cluster(broker, &hosted.image));
        let reports =
            |state: &PartitionImage| state.leader == node || (is_reporter && state.leader == PartitionImage::NO_LEADER);
        let mut rows = Rows::default();
        for image in hosted.image.topics() {
            let (topic, mut sums) = (hosted.topic_by_id(image.id), TopicLogs::default());
            let topic_labels = Labels::new(&[("topic", &image.name)]);
            for (index, state) in (0..).zip(&image.partitions) {
                let local = topic.map(|topic| topic.partition(index));
                rows.offline_replicas += usize::from(matches!(local, Some(Err(FindError::Offline))));
                let local = local.and_then(Result::ok);
                let log = local.map(|partition| partition.log());
                if log.is_none() && !reports(state) {
                    continue;
                }
                let labels = topic_labels.with("partition", &index);
                if reports(state) {
                    let leads = state.leader == node;
                    let configured = topic.and_then(|topic| usize::try_from(topic.config.min_insync_replicas).ok());
                    let min_isr = configured.filter(|_| leads).map(|min_isr| min_isr.min(state.replicas.len()));
                    let offsets =
                        log.as_ref().filter(|_| leads).map(|log| (log.log_start_offset(), log.high_watermark()));
                    // The high watermark is read first, so that a concurrent append does not look like a transaction.
                    let unstable =
                        offsets.zip(log.as_ref()).map(|((_, end), log)| (end - log.last_stable_offset()).max(0));
                    let has_late_transaction = local.and_then(|it| Blocking::of(broker, it)) == Some(Blocking::Late);
                    rows.reported
                        .push((labels.clone(), Reported { state, min_isr, offsets, unstable, has_late_transaction }));
                }
                if let Some(log) = log {
                    let (bytes, end) = (log.size_bytes(), log.log_end_offset());
                    sums.bytes += bytes;
                    sums.end_offsets += end;
                    sums.offset_span += end - log.log_start_offset();
                    rows.log_sizes.push((labels, bytes));
                }
            }
            if image.partitions.first().is_some_and(reports) {
                rows.partition_counts.push((topic_labels.clone(), image.partitions.len()));
            }
            if topic.is_some() {
                rows.topic_logs.push((topic_labels, sums));
            }
        }
        if rows.reported.len() > MAX_SERIES {
            // The limit must not hide the partitions that need attention.
            rows.reported.sort_by_key(|(_, partition)| {
                (!partition.is_offline(), !partition.has_late_transaction, !partition.is_under_replicated())
            });
        }
        rows
    }
}

pub(super) fn collect(scrape: &mut Scrape, broker: &Broker, hosted: &Registry) {
    let rows = Rows::read(broker, hosted);
    collect_totals(scrape, broker, &rows);
    collect_topic_logs(scrape, &rows.topic_logs);
    scrape.gauge_rows("kafka_topic_partitions", "Partitions of the topic", &rows.partition_counts, |count| *count);
    scrape.gauge_rows("kafka_log_log_size", "Size of this replica's log, in bytes", &rows.log_sizes, |bytes| *bytes);
    collect_states(scrape, &rows.reported);
}

fn collect_totals(scrape: &mut Scrape, broker: &Broker, rows: &Rows<'_>) {
    scrape.gauge("jackdaw_partitions", "Online partition replicas on this broker", rows.log_sizes.len());
    // Dashboards count the brokers by these series, so a controller has none.
    let is_broker = broker.cluster.roles().broker;
    let mut gauge = |name: &str, help: &str, count: usize| {
        scrape.gauge(&format!("kafka_server_replicamanager_{name}"), help, is_broker.then_some(count));
    };
    let led = || rows.reported.iter().map(|(_, partition)| partition).filter(|partition| !partition.is_offline());
    gauge("partitioncount", "Partition replicas on this broker", rows.log_sizes.len() + rows.offline_replicas);
    gauge("offlinereplicacount", "Replicas on this broker that are offline", rows.offline_replicas);
    gauge("leadercount", "Partitions that this broker leads", led().count());
    let count = led().filter(|it| it.is_under_replicated()).count();
    gauge("underreplicatedpartitions", "Led partitions with a replica outside the ISR", count);
    let count = led().filter(|it| it.is_under_min_isr() == Some(true)).count();
    gauge("underminisrpartitioncount", "Led partitions whose ISR is smaller than min.insync.replicas", count);
    let count = led().filter(|it| it.is_at_min_isr() == Some(true)).count();
    gauge("atminisrpartitioncount", "Led partitions whose ISR size is min.insync.replicas", count);
    let count = led().filter(|it| !it.state.adding().is_empty() || !it.state.removing().is_empty()).count();
    gauge("reassigningpartitions", "Led partitions that are being reassigned", count);
    let count = led().filter(|it| it.has_late_transaction).count();
    gauge(
        "partitionswithlatetransactionscount",
        "Led partitions with a transaction that has outlived every timeout",
        count,
    );

    let changes = broker.topics.changes();
    for (name, help, counter) in [
        ("kafka_server_replicamanager_isrshrinks_total", "ISR shrinks of led partitions", &changes.isr_shrinks),
        ("kafka_server_replicamanager_isrexpands_total", "ISR expansions of led partitions", &changes.isr_expands),
        (
            "kafka_controller_controllerstats_uncleanleaderelections_total",
            "Unclean elections that made this broker a leader",
            &changes.unclean_elections,
        ),
    ] {
        scrape.counter(name, help, counter.load(Ordering::Relaxed));
    }
    let mut series = scrape.counters("jackdaw_isr_removals_total", "Replicas that have left an ISR, by reason");
    changes.removals().for_each(|(reason, count)| series.add(&Labels::new(&[("reason", &reason)]), count));
}

/// Covers the first [`limits::METRIC_TOPICS`] topics by name.
fn collect_topic_logs(scrape: &mut Scrape, rows: &[(Labels, TopicLogs)]) {
    const SIZE: &str = "jackdaw_log_size_bytes";
    const SPAN: &str = "jackdaw_log_offset_span";
    const END: &str = "jackdaw_log_end_offset_total";
    let (rows, omitted) = rows.split_at(rows.len().min(limits::METRIC_TOPICS));
    scrape.gauge_rows(SIZE, "Size of the record batches in the topic's logs on this broker", rows, |it| it.bytes);
    let help = "Log end offset minus log start offset, summed over the topic's partitions";
    scrape.gauge_rows(SPAN, help, rows, |it| it.offset_span);
    let mut series =
        scrape.counters(END, "Sum of the log end offsets of the topic's partitions: total records written");
    for (labels, sums) in rows {
        series.add(labels, sums.end_offsets);
    }
    for name in [SIZE, SPAN, END] {
        scrape.omit(name, omitted.len());
    }
}

fn collect_states(scrape: &mut Scrape, rows: &[(Labels, Reported<'_>)]) {
    scrape.gauge_rows("kafka_topic_partition_leader", "The leader's id; -1 if offline", rows, |it| it.state.leader);
    let help = "Whether the preferred replica is the leader";
    scrape.gauge_rows("kafka_topic_partition_leader_is_preferred", help, rows, |it| {
        it.state.replicas.first() == Some(&it.state.leader)
    });
    for name in ["kafka_topic_partition_replicas", "kafka_cluster_partition_replicascount"] {
        scrape.gauge_rows(name, "Replicas of the partition", rows, |it| it.state.replicas.len());
    }
    scrape.gauge_rows("kafka_topic_partition_in_sync_replica", "Size of the ISR", rows, |it| it.state.isr.len());
    let help = "Whether the partition is offline or has a replica outside the ISR";
    scrape.gauge_rows("kafka_topic_partition_under_replicated_partition", help, rows, |it| it.is_under_replicated());
    let help = "Whether the ISR is smaller than min.insync.replicas";
    scrape.gauge_rows("kafka_cluster_partition_underminisr", help, rows, |it| it.is_under_min_isr());
    let help = "Whether the ISR size is min.insync.replicas";
    scrape.gauge_rows("kafka_cluster_partition_atminisr", help, rows, |it| it.is_at_min_isr());
    scrape.gauge_rows("kafka_topic_partition_oldest_offset", "The log start offset", rows, |it| Some(it.offsets?.0));
    scrape.gauge_rows("kafka_topic_partition_current_offset", "The high watermark", rows, |it| Some(it.offsets?.1));
    let help = "Offsets between the last stable offset and the high watermark";
    scrape.gauge_rows("kafka_cluster_partition_laststableoffsetlag", help, rows, |it| it.unstable);
}

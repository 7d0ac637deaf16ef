//! Kafka's `BrokerTopicMetrics`: the traffic of each topic, and without a label that of the whole broker. Also each topic's
//! back-pressure.

use jackdaw_broker_core::limits;

use super::scrape::{Labels, Scrape};
use crate::partition::traffic::Flow;
use crate::topics::Registry;

const BACK_PRESSURE: &str = "jackdaw_topic_backpressure_seconds_total";

const METRICS: [(Flow, &str, &str); 9] = [
    (Flow::BytesIn, "kafka_server_brokertopicmetrics_bytesin_total", "Bytes of batches appended as the leader"),
    (Flow::MessagesIn, "kafka_server_brokertopicmetrics_messagesin_total", "Records appended as the leader"),
    (Flow::BytesOut, "kafka_server_brokertopicmetrics_bytesout_total", "Bytes of batches sent to consumers"),
    (
        Flow::ReplicationBytesIn,
        "kafka_server_brokertopicmetrics_replicationbytesin_total",
        "Bytes of batches appended as a follower",
    ),
    (
        Flow::ReplicationBytesOut,
        "kafka_server_brokertopicmetrics_replicationbytesout_total",
        "Bytes of batches sent to followers",
    ),
    (
        Flow::ProduceRequests,
        "kafka_server_brokertopicmetrics_totalproducerequests_total",
        "Partitions in Produce requests",
    ),
    (
        Flow::FailedProduceRequests,
        "kafka_server_brokertopicmetrics_failedproducerequests_total",
        "Partitions in Produce requests whose batch was rejected",
    ),
    (
        Flow::FetchRequests,
        "kafka_server_brokertopicmetrics_totalfetchrequests_total",
        "Partitions read for Fetch and ShareFetch responses",
    ),
    (
        Flow::FailedFetchRequests,
        "kafka_server_brokertopicmetrics_failedfetchrequests_total",
        "Partitions that could not be read for Fetch and ShareFetch responses",
    ),
];

/// Adds the totals, and the series of the [`limits::METRIC_TOPICS`] topics that have had the most bytes.
///
/// A hosted topic without traffic has series too, so that `rate()` sees its first records.
pub(crate) fn collect(registry: &Registry, scrape: &mut Scrape) {
    let mut topics: Vec<_> = registry
        .topics()
        .map(|topic| (topic, topic.traffic().read()))
        .filter(|(topic, totals)| !totals.is_empty() || topic.partitions().next().is_some())
        .collect();
    let omitted = topics.len().saturating_sub(limits::METRIC_TOPICS);
    topics.sort_unstable_by_key(|&(topic, totals)| {
        let bytes = totals[Flow::BytesIn] + totals[Flow::BytesOut] + totals[Flow::ReplicationBytesIn];
        (std::cmp::Reverse(bytes), topic.name())
    });
    topics.truncate(limits::METRIC_TOPICS);
    let labels: Vec<_> = topics.iter().map(|(topic, _)| Labels::new(&[("topic", topic.name())])).collect();
    let all = registry.traffic();
    for (flow, name, help) in METRICS {
        scrape.omit(name, omitted);
        let mut series = scrape.counters(name, help);
        series.add(Labels::NONE, all[flow]);
        labels.iter().zip(&topics).for_each(|(labels, (_, totals))| series.add(labels, totals[flow]));
    }
    scrape.omit(BACK_PRESSURE, omitted);
    let mut series =
        scrape.counters(BACK_PRESSURE, "Time that the topic's writers were held back, summed over its partitions");
    for (labels, (_, totals)) in labels.iter().zip(&topics) {
        series.add(labels, totals[Flow::HeldBackMicros] as f64 / 1e6);
    }
}

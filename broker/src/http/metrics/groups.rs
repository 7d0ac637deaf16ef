//! The metrics of groups, under the names of kafka_exporter where it has them. Each group is reported by its coordinator.

use jackdaw_broker_core::metadata::image::Image;
use jackdaw_broker_core::metadata::names::CONSUMER_OFFSETS;
use jackdaw_protocol::placement::partition_for;

use super::lag::{GroupLag, Lag, PartitionLag, TopicLag};
use crate::broker::Broker;
use crate::metrics::scrape::{Scrape, Value};

const MEMBERS: &str = "kafka_consumergroup_members";
const LAG: &str = "kafka_consumergroup_lag";
const LAG_SUM: &str = "kafka_consumergroup_lag_sum";
const LAG_SECONDS: &str = "jackdaw_consumergroup_lag_seconds";

pub(super) fn collect(scrape: &mut Scrape, broker: &Broker, image: &Image, lag: Option<&Lag>) {
    let age = lag.map(|lag| broker.clock.monotonic().saturating_sub(lag.read_at).as_secs_f64());
    scrape.gauge("jackdaw_group_metrics_age_seconds", "Time since the offsets and lag in this scrape were read", age);
    // The reading may be older than a change of coordinator.
    let node = broker.node_id();
    let groups =
        lag.into_iter().flat_map(|lag| &lag.groups).filter(|group| coordinator(image, &group.id) == Some(node));
    let (share, consumer): (Vec<&GroupLag>, Vec<&GroupLag>) = groups.partition(|group| group.is_share_group);

    members(scrape, MEMBERS, &consumer);
    by_partition(scrape, "kafka_consumergroup_current_offset", "The committed offset", &consumer, |it| it.position.1);
    by_partition(scrape, LAG, "Records between the committed offset and the high watermark", &consumer, |it| {
        it.records
    });
    by_partition(scrape, LAG_SECONDS, "Age of the oldest unread record", &consumer, |it| it.seconds);
    let help = "Sum of the committed offsets in the topic";
    by_topic(scrape, "kafka_consumergroup_current_offset_sum", help, &consumer, |it| Some(it.sums.offsets));
    by_topic(scrape, LAG_SUM, "Sum of the lag in the topic", &consumer, |it| it.sums.records);

    members(scrape, "jackdaw_sharegroup_members", &share);
    by_partition(scrape, "jackdaw_sharegroup_lag", "Records that the group has not finished", &share, |it| it.records);
    let help = "Age of the oldest unfinished record";
    by_partition(scrape, "jackdaw_sharegroup_lag_seconds", help, &share, |it| it.seconds);
    by_topic(scrape, "jackdaw_sharegroup_topic_lag", "Sum of the lag in the topic", &share, |it| it.sums.records);

    if let Some(lag) = lag {
        scrape.omit(MEMBERS, lag.omitted_groups);
        scrape.omit(LAG_SUM, lag.omitted_topics);
        scrape.omit(LAG, lag.omitted_partitions);
        scrape.omit(LAG_SECONDS, lag.omitted_partitions + lag.omitted_lookups);
    }
}

fn coordinator(image: &Image, group: &str) -> Option<i32> {
    let partitions = &image.topic(CONSUMER_OFFSETS)?.partitions;
    Some(partitions.get(partition_for(group, partitions.len()))?.leader)
}

fn members(scrape: &mut Scrape, name: &str, groups: &[&GroupLag]) {
    let mut series = scrape.gauges(name, "Members of the group");
    for group in groups {
        series.add(&group.labels, group.members);
    }
}

fn by_partition<V: Value>(
    scrape: &mut Scrape,
    name: &str,
    help: &str,
    groups: &[&GroupLag],
    value: impl Fn(&PartitionLag) -> V,
) {
    let mut series = scrape.gauges(name, help);
    for partition in groups.iter().flat_map(|group| &group.topics).flat_map(|topic| &topic.partitions) {
        series.add(&partition.labels, value(partition));
    }
}

fn by_topic(scrape: &mut Scrape, name: &str, help: &str, groups: &[&GroupLag], value: fn(&TopicLag) -> Option<i64>) {
    let mut series = scrape.gauges(name, help);
    for topic in groups.iter().flat_map(|group| &group.topics) {
        series.add(&topic.labels, value(topic));
    }
}

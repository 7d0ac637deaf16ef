//! The bytes between racks, as `clients::racks` counts them. A broker without `broker.rack` has no series.

use std::cmp::Reverse;

use jackdaw_broker_core::limits;

use super::scrape::{Labels, Scrape};
use crate::partition::traffic::{Cause, TrafficTotals};
use crate::topics::Registry;

const CAUSES: [(Cause, &str); 6] = [
    (Cause::Produce, "produce"),
    (Cause::Consume, "consume"),
    (Cause::Replication, "replication"),
    (Cause::CatchUp, "catch_up"),
    (Cause::DisklessFallback, "diskless_fallback"),
    (Cause::DisklessPointers, "diskless_pointers"),
];

type Count = fn(&TrafficTotals, Cause) -> u64;

const METRICS: [(&str, &str, Count); 2] = [
    ("cross_rack", "Bytes of batches and pointers exchanged with other racks", TrafficTotals::cross_rack),
    ("unknown_rack", "Bytes of batches and pointers exchanged with peers of unknown rack", TrafficTotals::unknown_rack),
];

/// Adds the totals, and the series of the [`limits::METRIC_TOPICS`] topics with the most such bytes.
pub(crate) fn collect(registry: &Registry, has_rack: bool, scrape: &mut Scrape) {
    let all = has_rack.then(|| registry.traffic());
    for (stem, help, count) in METRICS {
        let name = format!("jackdaw_{stem}_bytes_total");
        let mut series = scrape.counters(&name, help);
        for (cause, label) in CAUSES {
            series.add(&Labels::new(&[("cause", &label)]), all.map(|all| count(&all, cause)));
        }

        let topics = registry.topics().take_while(|_| has_rack).map(|topic| {
            let totals = topic.traffic().read();
            (topic.name(), CAUSES.map(|(cause, _)| count(&totals, cause)))
        });
        let mut topics: Vec<_> = topics.filter(|(_, bytes)| *bytes != [0; CAUSES.len()]).collect();
        topics.sort_unstable_by_key(|&(topic, bytes)| (Reverse(bytes.iter().sum::<u64>()), topic));
        let (listed, omitted) = topics.split_at(topics.len().min(limits::METRIC_TOPICS));
        let name = format!("jackdaw_topic_{stem}_bytes_total");
        scrape.omit(&name, omitted.len() * CAUSES.len());
        let mut series = scrape.counters(&name, help);
        for (topic, bytes) in listed {
            for ((_, cause), bytes) in CAUSES.iter().zip(bytes) {
                series.add(&Labels::new(&[("topic", topic), ("cause", cause)]), *bytes);
            }
        }
    }
}

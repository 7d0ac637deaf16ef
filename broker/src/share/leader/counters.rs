//! Counts the acknowledgements, expired locks and archived records of each share group, by topic.
//!
//! The task of a share partition adds to its counter, so a request takes no lock for metrics. A counter outlives its share
//! partitions, which are unloaded whenever they have no member, until the table is full.

use std::collections::BTreeMap;
use std::sync::Arc;

use jackdaw_broker_core::share::partition::Counts;
use parking_lot::Mutex;

use crate::metrics::scrape::{Labels, MAX_SERIES, Scrape};

/// The most pairs of a group and a topic. Each has up to four series in one metric, and one more pair stands for the others.
const MAX_COUNTERS: usize = MAX_SERIES / 4 - 1;
const OTHERS: &str = "(others)";

pub(crate) type Counter = Arc<Mutex<Counts>>;

#[derive(Default)]
pub(crate) struct Counters {
    by_labels: Mutex<BTreeMap<Labels, Counter>>,
}

fn labels(group: &str, topic: &str) -> Labels {
    Labels::new(&[("sharegroup", &group), ("topic", &topic)])
}

impl Counters {
    /// The counter for the share partitions of a group in a topic.
    pub(crate) fn of(&self, group: &str, topic: &str) -> Counter {
        let mut own = labels(group, topic);
        let mut counters = self.by_labels.lock();
        if counters.len() >= MAX_COUNTERS && !counters.contains_key(&own) {
            counters.retain(|_, counter| Arc::strong_count(counter) > 1);
            if counters.len() >= MAX_COUNTERS {
                own = labels(OTHERS, OTHERS);
            }
        }
        counters.entry(own).or_default().clone()
    }

    pub(crate) fn collect(&self, scrape: &mut Scrape) {
        let rows: Vec<(Labels, Counts)> =
            self.by_labels.lock().iter().map(|(labels, counter)| (labels.clone(), *counter.lock())).collect();

        let help = "Records that members have acknowledged";
        let mut series = scrape.counters("jackdaw_sharegroup_acknowledgements_total", help);
        for (labels, counts) in &rows {
            series.add(&labels.with("type", &"accept"), counts.accepted);
            series.add(&labels.with("type", &"release"), counts.released);
            series.add(&labels.with("type", &"reject"), counts.rejected);
            series.add(&labels.with("type", &"renew"), counts.renewed);
        }

        let help = "Records whose lock expired before their acknowledgement";
        let mut series = scrape.counters("jackdaw_sharegroup_expired_locks_total", help);
        for (labels, counts) in &rows {
            series.add(labels, counts.expired_locks);
        }

        let help = "Records that were archived without being accepted";
        let mut series = scrape.counters("jackdaw_sharegroup_archived_records_total", help);
        for (labels, counts) in &rows {
            for (has_dead_letter, archived) in [(true, counts.dead_letters), (false, counts.dropped)] {
                let labels = labels.with("dead_letter", &has_dead_letter);
                series.add(&labels.with("reason", &"rejected"), archived.rejected);
                series.add(&labels.with("reason", &"delivery_limit"), archived.delivery_limit);
            }
        }
    }
}

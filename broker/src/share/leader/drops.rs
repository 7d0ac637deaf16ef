//! The records that share groups have *dropped*: archived at the delivery limit, without a dead letter.
//!
//! No member has decided their fate, and the lag does not show them, so the log, a metric and `doctor` report them. The report
//! of a share partition ends a day after its last dropped record, or when this broker loads it after a reset. It is not stored.

use std::collections::hash_map::Entry;
use std::collections::{BTreeMap, HashMap};
use std::sync::Arc;

use jackdaw_broker_core::budget::LogThrottle;
use jackdaw_broker_core::share::state::ShareKey;
use parking_lot::Mutex;

use crate::metrics::scrape::{Labels, Scrape};

const REPORT_PERIOD_MS: u64 = 24 * 3_600_000;
/// The most share partitions that are reported. Another one replaces the oldest.
const MAX_REPORTS: usize = 1_000;

/// The dropped records of one share partition.
#[derive(Clone, Debug, PartialEq, Eq)]
pub(crate) struct Dropped {
    pub(crate) topic: Arc<str>,
    /// A reset changes it.
    pub(crate) state_epoch: i32,
    pub(crate) records: u64,
    /// The lowest of their offsets.
    pub(crate) first_offset: i64,
}

struct Report {
    dropped: Dropped,
    ends_at_ms: u64,
    log: LogThrottle,
}

#[derive(Default)]
pub(crate) struct Drops {
    reports: Mutex<HashMap<ShareKey, Report>>,
}

impl Drops {
    /// Adds to the report of a share partition, and logs it at most once a minute.
    pub(crate) fn add(&self, key: &ShareKey, more: Dropped, now_ms: u64) {
        let mut reports = self.reports.lock();
        if reports.len() >= MAX_REPORTS
            && !reports.contains_key(key)
            && let Some(oldest) = reports.iter().min_by_key(|(_, report)| report.ends_at_ms).map(|(key, _)| key.clone())
        {
            reports.remove(&oldest);
        }
        let report = match reports.entry(key.clone()) {
            Entry::Occupied(entry) if now_ms < entry.get().ends_at_ms => {
                let report = entry.into_mut();
                report.dropped.records += more.records;
                report.dropped.first_offset = report.dropped.first_offset.min(more.first_offset);
                report
            }
            entry => entry.insert_entry(Report { dropped: more, ends_at_ms: 0, log: LogThrottle::new() }).into_mut(),
        };
        report.ends_at_ms = now_ms + REPORT_PERIOD_MS;
        if report.log.is_due(now_ms) {
            let Dropped { topic, records, first_offset, .. } = report.dropped.clone();
            drop(reports);
            tracing::warn!(
                group = ?key.group, %topic, partition = key.partition, first_offset, records_so_far = records,
                "a share group is dropping records that reached share.delivery.count.limit, because it has no dead-letter \
                 topic: `jackdaw doctor` prints their number, and the `group reset` that delivers them again"
            );
        }
    }

    /// Ends the report of a share partition that was loaded with another state epoch.
    pub(crate) fn forget_if_reset(&self, key: &ShareKey, state_epoch: i32) {
        let mut reports = self.reports.lock();
        if reports.get(key).is_some_and(|report| report.dropped.state_epoch != state_epoch) {
            reports.remove(key);
        }
    }

    /// The reports that have not ended, in no order.
    pub(crate) fn current(&self, now_ms: u64) -> Vec<(ShareKey, Dropped)> {
        let mut reports = self.reports.lock();
        reports.retain(|_, report| now_ms < report.ends_at_ms);
        reports.iter().map(|(key, report)| (key.clone(), report.dropped.clone())).collect()
    }

    pub(crate) fn collect(&self, now_ms: u64, scrape: &mut Scrape) {
        let mut sums = BTreeMap::<Labels, u64>::new();
        for (key, dropped) in self.current(now_ms) {
            let labels = Labels::new(&[("sharegroup", &key.group), ("topic", &dropped.topic)]);
            *sums.entry(labels).or_default() += dropped.records;
        }
        let help = "Records that were recently archived at the delivery limit without a dead letter";
        let mut series = scrape.gauges("jackdaw_sharegroup_dropped_records", help);
        for (labels, records) in &sums {
            series.add(labels, *records);
        }
    }
}

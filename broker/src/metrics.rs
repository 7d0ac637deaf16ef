//! What the broker counts as things happen, and the `scrape` to which each part adds its metrics. `http::metrics` has
//! those that are read at scrape time.
//!
//! This file has the metrics of retention, with at most [`limits::METRIC_SERIES`] series each. Labels that clients choose go
//! through [`escape`]: the text format escapes no control character except the newline.

pub(crate) mod commit_phases;
pub(crate) mod racks;
pub(crate) mod requests;
pub(crate) mod scrape;
pub(crate) mod symptoms;
pub(crate) mod syncs;
pub(crate) mod traffic;
pub(crate) mod workers;

use std::sync::Arc;
use std::sync::atomic::{AtomicU64, Ordering};

use jackdaw_broker_core::limits;
use jackdaw_security::text::escape;
use jackdaw_storage::Reason;
use parking_lot::Mutex;
use prometheus_client::encoding::{EncodeLabelSet, EncodeLabelValue};
use prometheus_client::metrics::counter::Counter;
use prometheus_client::metrics::family::Family;
use prometheus_client::metrics::gauge::Gauge;
use prometheus_client::registry::{Registry, Unit};

/// What a group loses, or may lose, in one partition.
#[derive(Clone, Debug)]
pub(crate) struct AtRisk {
    /// The group.
    pub group: Arc<str>,
    /// The topic.
    pub topic: Arc<str>,
    /// The partition.
    pub partition: i32,
    /// How many records.
    pub records: i64,
}

#[derive(Clone, Debug, Hash, PartialEq, Eq, EncodeLabelSet)]
struct GroupPartition {
    group: String,
    topic: String,
    partition: i32,
}

#[derive(Clone, Debug, Hash, PartialEq, Eq, EncodeLabelSet)]
struct PartitionLabels {
    topic: String,
    partition: i32,
}

#[derive(Clone, Debug, Hash, PartialEq, Eq, EncodeLabelSet)]
struct OfReason {
    reason: Why,
}

#[derive(Clone, Copy, Debug, Hash, PartialEq, Eq, EncodeLabelValue)]
enum Why {
    #[allow(non_camel_case_types, reason = "the label's value")]
    log_start,
    #[allow(non_camel_case_types, reason = "the label's value")]
    size,
    #[allow(non_camel_case_types, reason = "the label's value")]
    time,
}

/// Stands for what would go beyond the bound of series.
const OTHERS: &str = "(others)";

/// Groups with longer ids are counted together, because each series has a copy of the id.
const MAX_GROUP_BYTES: usize = 255;

fn group_label(group: &str) -> String {
    escape(if group.len() > MAX_GROUP_BYTES { OTHERS } else { group })
}

/// The counters.
#[derive(Default)]
pub struct Metrics {
    deleted_segments: Family<OfReason, Counter>,
    deleted_bytes: Family<OfReason, Counter>,
    lost_records: Family<GroupPartition, Counter>,
    lost_series: AtomicU64,
    /// As of the last round of retention.
    retention: Mutex<RetentionState>,
}

#[derive(Default)]
struct RetentionState {
    at_risk: Vec<AtRisk>,
    held: Vec<(Arc<str>, i32, u64)>,
}

impl Metrics {
    /// Retention dropped a segment.
    pub(crate) fn segment_deleted(&self, reason: Reason, bytes: u32) {
        let reason = match reason {
            Reason::LogStart => Why::log_start,
            Reason::Size => Why::size,
            Reason::Time => Why::time,
        };
        self.deleted_segments.get_or_create(&OfReason { reason }).inc();
        self.deleted_bytes.get_or_create(&OfReason { reason }).inc_by(u64::from(bytes));
    }

    /// Retention deleted records that a group had not consumed.
    pub(crate) fn records_lost(&self, group: &str, topic: &str, partition: i32, records: i64) {
        let records = u64::try_from(records).unwrap_or(0);
        let labels = GroupPartition { group: group_label(group), topic: topic.to_owned(), partition };
        if let Some(counter) = self.lost_records.get(&labels) {
            counter.inc_by(records);
            return;
        }
        let labels = if self.lost_series.fetch_add(1, Ordering::Relaxed) < limits::METRIC_SERIES as u64 {
            labels
        } else {
            GroupPartition { group: OTHERS.to_owned(), topic: OTHERS.to_owned(), partition: -1 }
        };
        self.lost_records.get_or_create(&labels).inc_by(records);
    }

    /// A round of retention ended: what is near its end and not consumed, and the bytes that are held, by partition.
    pub(crate) fn retention_round(&self, mut at_risk: Vec<AtRisk>, mut held: Vec<(Arc<str>, i32, u64)>) {
        at_risk.truncate(limits::METRIC_SERIES);
        held.truncate(limits::METRIC_SERIES);
        *self.retention.lock() = RetentionState { at_risk, held };
    }

    pub(crate) fn register_retention(&self, registry: &mut Registry) {
        registry.register(
            "retention_deleted_segments",
            "Log segments deleted by retention",
            self.deleted_segments.clone(),
        );
        registry.register_with_unit(
            "retention_deleted",
            "Bytes deleted by retention",
            Unit::Bytes,
            self.deleted_bytes.clone(),
        );
        registry.register(
            "retention_lost_records",
            "Records that retention deleted before the group had consumed them",
            self.lost_records.clone(),
        );
        let at_risk = Family::<GroupPartition, Gauge>::default();
        let held = Family::<PartitionLabels, Gauge>::default();
        let state = self.retention.lock();
        for risk in &state.at_risk {
            let AtRisk { group, topic, partition, records } = risk;
            let labels = GroupPartition { group: group_label(group), topic: topic.to_string(), partition: *partition };
            at_risk.get_or_create(&labels).inc_by(*records);
        }
        for (topic, partition, bytes) in &state.held {
            let labels = PartitionLabels { topic: topic.to_string(), partition: *partition };
            held.get_or_create(&labels).set(i64::try_from(*bytes).unwrap_or(i64::MAX));
        }
        registry.register(
            "retention_records_at_risk",
            "Records that the group has not consumed and that are past retention or in its last 20 %",
            at_risk,
        );
        registry.register_with_unit(
            "retention_held",
            "Bytes past retention that are kept for the topic's retention.hold.groups",
            Unit::Bytes,
            held,
        );
    }
}

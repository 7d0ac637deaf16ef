//! Tiered storage: the local and remote sizes of partitions, their upload lag, and the state of the object store.

use std::collections::BTreeMap;
use std::ops::Range;

use jackdaw_client::{Client, ClientError, EARLIEST, LATEST, Topic, pattern, topic_name};
use jackdaw_protocol::extensions::fields::{self, Extended};
use jackdaw_protocol::messages::describe_tiering_response::DescribedTieredPartition;
use jackdaw_protocol::messages::{DescribeTieringRequest, DescribeTieringResponse};
use jackdaw_protocol::store_report::StoreReport;
use serde::Serialize;

use crate::coverage::{Coverage, Loss};
use crate::offsets;
use crate::survey::{Cause, Survey, Unknown};

/// What the brokers report.
#[derive(Debug, Clone, Default, Serialize)]
pub struct Tiering {
    /// Whether the cluster is fenced from the store.
    pub fenced: bool,
    /// Why the last request of a broker to the store failed.
    pub(crate) store_errors: BTreeMap<i32, String>,
    /// Whether any broker has a store.
    #[serde(skip)]
    pub(crate) has_store: bool,
    /// The brokers that have no store.
    pub(crate) without_store: Vec<i32>,
    /// The time since the checkpoint was last current. A controller without the broker role does not report it.
    pub checkpoint_age_seconds: Option<f64>,
    /// Why a checkpoint, an upload of group offsets or a sweep fails.
    pub checkpoint_error: Option<String>,
    pub topics: BTreeMap<String, TieredTopic>,
    pub unknown: Vec<Unknown>,
    /// By broker. An earlier release sends none.
    #[serde(skip)]
    pub(crate) reports: BTreeMap<i32, StoreReport>,
    #[serde(skip)]
    coverage: Coverage,
}

/// A topic with `remote.storage.enable=true`.
#[derive(Debug, Clone, Default, Serialize)]
pub struct TieredTopic {
    pub copy_disabled: bool,
    /// The partitions whose leaders responded.
    pub partitions: BTreeMap<i32, TieredPartition>,
}

/// The two tiers of a partition, as its leader reports them.
#[derive(Debug, Clone, Default, Serialize)]
pub struct TieredPartition {
    pub local_start_offset: Option<i64>,
    /// The offset after the last tiered record; none if no record is tiered.
    pub tiered_end_offset: Option<i64>,
    pub local_bytes: Option<u64>,
    pub remote_bytes: Option<u64>,
    /// The part of the local bytes that is not uploaded yet, including the active segment.
    pub pending_bytes: Option<u64>,
    /// How long the oldest segment that is due for upload has waited.
    pub upload_lag_seconds: Option<f64>,
    pub upload_error: Option<String>,
}

impl TieredPartition {
    fn new(reported: &DescribedTieredPartition) -> TieredPartition {
        let offset = |offset: i64| (offset >= 0).then_some(offset);
        TieredPartition {
            local_start_offset: offset(reported.local_start_offset),
            tiered_end_offset: offset(reported.tiered_end_offset),
            local_bytes: reported.local_bytes.try_into().ok(),
            remote_bytes: reported.remote_bytes.try_into().ok(),
            pending_bytes: reported.pending_bytes.try_into().ok(),
            upload_lag_seconds: seconds(reported.lag_ms),
            upload_error: reported.error.as_ref().map(ToString::to_string),
        }
    }

    /// The size of all records, each counted once.
    pub fn total_bytes(&self) -> Option<u64> {
        Some(self.remote_bytes?.saturating_add(self.pending_bytes?))
    }
}

impl TieredTopic {
    /// The partition that has waited longest for an upload.
    pub(crate) fn most_lagging(&self) -> Option<(i32, f64)> {
        let lags = self.partitions.iter().filter_map(|(index, it)| Some((*index, it.upload_lag_seconds?)));
        lags.max_by(|one, other| one.1.total_cmp(&other.1))
    }

    /// The first partition whose last upload failed, with the error.
    pub(crate) fn first_error(&self) -> Option<(i32, &str)> {
        self.partitions.iter().find_map(|(index, it)| Some((*index, it.upload_error.as_deref()?)))
    }

    /// The totals of a topic with this many partitions. They are unknown unless every partition was reported.
    pub fn summary(&self, partitions: usize) -> TieredSummary {
        let is_complete = self.partitions.len() >= partitions;
        let sum = |bytes: fn(&TieredPartition) -> Option<u64>| {
            let sum = self.partitions.values().try_fold(0_u64, |sum, it| Some(sum.saturating_add(bytes(it)?)));
            sum.filter(|_| is_complete)
        };
        TieredSummary {
            copy_disabled: self.copy_disabled,
            local_bytes: sum(|it| it.local_bytes),
            remote_bytes: sum(|it| it.remote_bytes),
            pending_bytes: sum(|it| it.pending_bytes),
            upload_lag_seconds: self.most_lagging().map(|(_, lag)| lag).filter(|_| is_complete),
            upload_error: self.first_error().map(|(index, error)| format!("partition {index}: {error}")),
        }
    }
}

/// The totals of a topic's partitions.
#[derive(Debug, Clone, Default, Serialize)]
pub struct TieredSummary {
    pub copy_disabled: bool,
    pub local_bytes: Option<u64>,
    pub remote_bytes: Option<u64>,
    pub pending_bytes: Option<u64>,
    /// The longest lag of a partition.
    pub upload_lag_seconds: Option<f64>,
    pub upload_error: Option<String>,
}

fn seconds(ms: i64) -> Option<f64> {
    (ms >= 0).then(|| ms as f64 / 1000.0)
}

impl Tiering {
    /// What a restore would lose of a topic. None unless a broker has reported that it has a store.
    pub fn loss(&self, topic: &Topic) -> Option<Loss> {
        self.has_store.then(|| self.coverage.of(topic))
    }

    /// Whether the topic has a backup, or is `__consumer_offsets` in a cluster with backups.
    pub(crate) fn has_backup_target(&self, topic: &str) -> bool {
        self.reports.values().flat_map(|it| &it.topics).any(|it| it.name.as_str() == topic && it.backup_target_ms >= 0)
    }

    /// The partitions that are offline until their backups are downloaded.
    pub fn downloading(&self) -> Option<String> {
        let topics = self.reports.values().flat_map(|report| &report.topics);
        let partitions =
            topics.flat_map(|it| it.downloading.iter().map(|index| format!("{}-{index}", it.name.as_str())));
        let names: Vec<String> = partitions.collect();
        (!names.is_empty()).then(|| pattern::some(&names.iter().map(String::as_str).collect::<Vec<_>>()))
    }

    /// Why one of those downloads fails.
    pub fn download_error(&self) -> Option<String> {
        let mut topics =
            self.reports.iter().flat_map(|(id, report)| report.topics.iter().map(move |topic| (id, topic)));
        topics.find_map(|(id, it)| {
            Some(format!("{} on broker {id}: {}", it.name.as_str(), it.download_error.as_deref()?))
        })
    }

    /// Why followers of diskless topics may have to fetch directly.
    pub(crate) fn fallback_cause(&self) -> Option<String> {
        let lacking = self.without_store.first().filter(|_| self.has_store);
        lacking.map(|broker| format!("broker {broker} lacks remote.log.storage.url")).or_else(|| {
            self.reports.iter().find_map(|(id, it)| Some(format!("broker {id}: {}", it.diskless_error.as_deref()?)))
        })
    }

    /// Set if the cluster has a store, but no broker has reported the state of its checkpoints.
    pub(crate) fn unknown_checkpoint(&self) -> Option<Unknown> {
        let is_unknown = self.has_store && self.checkpoint_age_seconds.is_none() && self.checkpoint_error.is_none();
        let reason = "the active controller is not a broker, or has not written one yet: see its metrics";
        is_unknown.then(|| Unknown::because("the state of the checkpoints", Cause::Unsupported, reason))
    }

    fn add(&mut self, node: i32, response: &DescribeTieringResponse) {
        self.fenced |= response.is_fenced;
        self.has_store |= response.is_enabled;
        self.without_store.extend((!response.is_enabled).then_some(node));
        self.store_errors.extend(response.store_error.as_ref().map(|error| (node, error.to_string())));
        self.checkpoint_age_seconds = self.checkpoint_age_seconds.or(seconds(response.checkpoint_age_ms));
        if let Some(error) = &response.checkpoint_error {
            self.checkpoint_error = Some(format!("broker {node}: {}", error.as_str()));
        }
        for reported in &response.topics {
            let topic = self.topics.entry(reported.name.to_string()).or_default();
            topic.copy_disabled = reported.is_copy_disabled;
            topic.partitions.extend(reported.partitions.iter().map(|it| (it.index, TieredPartition::new(it))));
        }
        let Some(report) = response.tags().get(&fields::STORE_REPORT.tag) else { return };
        let what = format!("the backups and the traffic between racks of broker {node}");
        match fields::STORE_REPORT.decode(report) {
            Ok(report) => {
                self.unknown
                    .extend(report.topics_error.as_deref().map(|it| Unknown::because(what, Cause::Limited, it)));
                report.topics.iter().for_each(|topic| self.coverage.add(topic));
                self.reports.insert(node, report);
            }
            Err(error) => self.unknown.push(Unknown::because(what, Cause::Unavailable, error.to_string())),
        }
    }
}

/// The state of these topics, or of all if there are none, from these brokers.
pub async fn describe(client: &Client, brokers: &[i32], topics: &[&str]) -> Tiering {
    gather(&Survey::new(client), brokers, topics).await
}

/// The log start and end offsets of the partitions whose leaders respond.
pub async fn log_ranges(client: &Client, topics: &BTreeMap<String, Topic>) -> BTreeMap<(String, i32), Range<i64>> {
    let lookups = offsets::everywhere(topics, &[EARLIEST, LATEST]);
    let listed = offsets::list(&Survey::new(client), topics, &lookups).await;
    let starts = listed.offsets(EARLIEST);
    let ends = listed.offsets(LATEST).into_iter();
    ends.filter_map(|(key, end)| starts.get(&key).map(|start| (key, *start..end))).collect()
}

/// [`describe`] as part of a survey.
pub(crate) async fn gather(survey: &Survey<'_>, brokers: &[i32], topics: &[&str]) -> Tiering {
    let request = DescribeTieringRequest::default()
        .with_topics(topics.iter().copied().map(topic_name).collect())
        .with_field(fields::WANTS_STORE_REPORT, ());
    let mut tiering = Tiering::default();
    for (node, response) in survey.send_to_each(brokers, &request).await {
        match response.and_then(|it| ClientError::check("tiered storage", it.error_code, None).map(|()| it)) {
            Ok(response) => tiering.add(node, &response),
            Err(error) => tiering.unknown.push(Unknown::new(format!("the tiered storage of broker {node}"), &error)),
        }
    }
    tiering
}

//! The statistics that a Jackdaw broker reports about its process and its traffic (DescribeNode).

use std::collections::BTreeMap;

use jackdaw_client::ClientError;
use jackdaw_protocol::extensions::fields::{self, Extended};
use jackdaw_protocol::messages::describe_node_response::{self, ApiStatistics, ListenerCertificate, TopicTraffic};
use jackdaw_protocol::messages::{DescribeNodeRequest, DescribeNodeResponse};
use serde::Serialize;

use crate::survey::Survey;

/// The state of a broker's process. Counters are totals since its startup.
#[derive(Debug, Clone, Default, Serialize)]
pub struct NodeStats {
    /// With the commit as build metadata, if the broker knows it: `0.2.0+1a2b3c4d`.
    pub version: String,
    pub uptime_ms: u64,
    pub(crate) open_descriptors: Option<u64>,
    pub(crate) max_descriptors: Option<u64>,
    pub resident_memory_bytes: Option<u64>,
    pub total_memory_bytes: Option<u64>,
    pub(crate) cpu_time_ms: Option<u64>,
    pub(crate) cpu_count: Option<u64>,
    pub connections: u64,
    pub(crate) max_connections: Option<u64>,
    pub certificates: Vec<Certificate>,
    pub traffic: Counters,
    /// The topics with traffic. Only a `Sample` has them.
    pub topics: BTreeMap<String, Counters>,
    /// The number of topics with traffic that are missing from `topics`.
    pub(crate) omitted_topics: u64,
    /// The inclusive upper bounds of the latency buckets.
    pub(crate) latency_bounds_us: Vec<u64>,
    /// The APIs that have had a request, by name.
    pub(crate) apis: BTreeMap<String, ApiCounters>,
    /// By log directory. Only the doctor reports them.
    #[serde(skip)]
    pub(crate) discard_incidents: Vec<DiscardIncident>,
    /// The same for records that may have been committed.
    #[serde(skip)]
    pub(crate) unconfirmed_discards: Vec<DiscardIncident>,
    /// The log directories that have stray partitions.
    #[serde(skip)]
    pub(crate) strays: Vec<describe_node_response::StrayPartitions>,
    /// The end of a hold on deletions that is in effect; negative if the controller has not set it yet.
    #[serde(skip)]
    pub(crate) deletion_hold_until_ms: Option<i64>,
    /// Whether `process.roles` includes `controller`.
    #[serde(skip)]
    pub(crate) is_controller: bool,
    /// Whether its cluster is a restore drill.
    #[serde(skip)]
    pub(crate) is_drill: bool,
    /// Whether its object store has accepted a conditional write to an existing object.
    #[serde(skip)]
    pub(crate) store_ignores_conditions: bool,
    /// The number of the cluster's ACLs, if it has any and this broker has no authorizer.
    #[serde(skip)]
    pub(crate) unenforced_acls: Option<i64>,
    /// The last write time of a log directory that this startup found rolled back; 1 if it has none.
    #[serde(skip)]
    pub(crate) rolled_back_to_ms: Option<i64>,
    /// The number of partitions in its report of possible losses, if there are any.
    #[serde(skip)]
    pub(crate) possible_losses: Option<i64>,
    /// The number of its partitions with corrupt records, if there are any.
    #[serde(skip)]
    pub(crate) corrupt_partitions: Option<i64>,
    /// The absent log directories that may have the logs of its eligible replicas.
    #[serde(skip)]
    pub(crate) absent_dirs: Option<String>,
}

/// Committed records that a broker has discarded.
#[derive(Debug, Clone, Default)]
pub(crate) struct DiscardIncident {
    pub(crate) log_dir: String,
    /// `None` if the principal may not describe it.
    pub(crate) topic: Option<String>,
    pub(crate) partition: i32,
    pub(crate) reason: String,
    pub(crate) time_ms: i64,
    pub(crate) first_offset: i64,
    pub(crate) end_offset: i64,
    pub(crate) kept_from: i64,
}

/// The certificate of a listener.
#[derive(Debug, Clone, Serialize)]
pub struct Certificate {
    pub(crate) listener: String,
    pub(crate) subject: String,
    /// Milliseconds since 1970.
    pub(crate) expires_ms: i64,
}

/// The record traffic of clients, without replication.
#[derive(Debug, Clone, Copy, Default, Serialize)]
pub struct Counters {
    pub messages_in: u64,
    pub bytes_in: u64,
    pub(crate) bytes_out: u64,
}

/// The requests of one API.
#[derive(Debug, Clone, Default, Serialize)]
pub(crate) struct ApiCounters {
    pub(crate) requests: u64,
    pub(crate) errors: u64,
    pub(crate) latency_sum_us: u64,
    /// The requests in each bucket alone. The last element counts those above the highest bound.
    pub(crate) latency_buckets: Vec<u64>,
}

/// The node reports -1 for a number that it cannot determine.
fn known(number: impl Into<i64>) -> Option<u64> {
    u64::try_from(number.into()).ok()
}

pub(crate) fn count(number: impl Into<i64>) -> u64 {
    known(number).unwrap_or(0)
}

fn counters(messages_in: i64, bytes_in: i64, bytes_out: i64) -> Counters {
    Counters { messages_in: count(messages_in), bytes_in: count(bytes_in), bytes_out: count(bytes_out) }
}

fn in_response(response: &DescribeNodeResponse) -> Result<NodeStats, ClientError> {
    ClientError::check("node statistics", response.error_code, response.error_message.as_deref())?;
    let certificate = |it: &ListenerCertificate| Certificate {
        listener: it.listener.to_string(),
        subject: it.subject.to_string(),
        expires_ms: it.expires_ms,
    };
    let topic = |it: &TopicTraffic| (it.name.to_string(), counters(it.messages_in, it.bytes_in, it.bytes_out));
    let api = |it: &ApiStatistics| {
        let errors = it.errors.iter().filter(|error| error.error_code != 0);
        let counters = ApiCounters {
            requests: count(it.requests),
            errors: errors.map(|error| count(error.count)).fold(0, u64::saturating_add),
            latency_sum_us: count(it.latency_sum_us),
            latency_buckets: it.latency_buckets.iter().copied().map(count).collect(),
        };
        (it.name.to_string(), counters)
    };
    let incident = |it: &describe_node_response::DiscardIncident| DiscardIncident {
        log_dir: it.log_dir.to_string(),
        topic: it.topic.as_ref().map(ToString::to_string),
        partition: it.partition,
        reason: it.reason.to_string(),
        time_ms: it.time_ms,
        first_offset: it.first_offset,
        end_offset: it.end_offset,
        kept_from: it.kept_from,
    };
    Ok(NodeStats {
        version: response.version.to_string(),
        uptime_ms: count(response.uptime_ms),
        open_descriptors: known(response.open_descriptors),
        max_descriptors: known(response.max_descriptors),
        resident_memory_bytes: known(response.resident_memory_bytes),
        total_memory_bytes: known(response.total_memory_bytes),
        cpu_time_ms: known(response.cpu_time_ms),
        cpu_count: known(response.cpu_count),
        connections: count(response.connections),
        max_connections: known(response.max_connections),
        certificates: response.certificates.iter().map(certificate).collect(),
        traffic: counters(response.messages_in, response.bytes_in, response.bytes_out),
        topics: response.topics.iter().map(topic).collect(),
        omitted_topics: count(response.omitted_topics),
        latency_bounds_us: response.latency_bounds_us.iter().copied().map(count).collect(),
        apis: response.apis.iter().map(api).collect(),
        discard_incidents: response.discard_incidents.iter().map(incident).collect(),
        unconfirmed_discards: response.unconfirmed_discards.iter().map(incident).collect(),
        strays: response.strays.iter().filter(|it| it.partitions > 0).cloned().collect(),
        deletion_hold_until_ms: response.field(fields::DELETION_HOLD),
        is_controller: response.is_controller,
        is_drill: response.has_field(fields::DRILL),
        store_ignores_conditions: response.has_field(fields::IGNORED_CONDITIONS),
        unenforced_acls: response.field(fields::UNENFORCED_ACLS),
        rolled_back_to_ms: response.field(fields::ROLLED_BACK),
        possible_losses: response.field(fields::POSSIBLE_LOSSES),
        corrupt_partitions: response.field(fields::CORRUPT_PARTITIONS),
        absent_dirs: response.field(fields::ABSENT_DIRS),
    })
}

/// What is unknown if a broker does not respond to DescribeNode.
pub(crate) fn subject(node: i32) -> String {
    format!("the version and statistics of node {node}")
}

/// The statistics of each of these brokers that reports them.
pub(crate) async fn describe(survey: &Survey<'_>, brokers: &[i32], with_topics: bool) -> BTreeMap<i32, NodeStats> {
    let request = DescribeNodeRequest::default();
    let request = if with_topics { request } else { request.with_max_topics(0) };
    let mut stats = BTreeMap::new();
    for (node, response) in survey.send_to_each(brokers, &request).await {
        match response.and_then(|response| in_response(&response)) {
            Ok(found) => drop(stats.insert(node, found)),
            Err(error) => survey.failed(subject(node), &error),
        }
    }
    stats
}

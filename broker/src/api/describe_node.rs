//! DescribeNode, 0: the process, traffic and request counters of this node. The API is specific to Jackdaw.
//!
//! The response is built on a blocking thread. Topics that the principal may not describe are left out, but count in
//! the node's totals.

mod problems;

use std::cmp::Reverse;
use std::time::Duration;

use jackdaw_broker_core::config::remote::HOLD_NOT_STARTED;
use jackdaw_broker_core::config::schemas::TOPIC;
use jackdaw_broker_core::controller::{balancer, deleted_topics};
use jackdaw_broker_core::latency::BOUNDS_MICROS;
use jackdaw_broker_core::metadata::features::is_drill;
use jackdaw_broker_core::version;
use jackdaw_protocol::delay_report::DegradedDirectory;
use jackdaw_protocol::extensions::fields::{self, Extended, Json};
use jackdaw_protocol::messages::describe_node_response::{
    ApiStatistics, DiscardIncident, ErrorCount, ListenerCertificate, StrayPartitions, TopicTraffic,
};
use jackdaw_protocol::messages::{DescribeNodeRequest, DescribeNodeResponse, ResponseError, StrBytes, TopicName};
use jackdaw_security::acl::{CLUSTER, Operation, ResourceType};
use jackdaw_storage::discard::{Entry, Reason, Severity};
use jackdaw_storage::{LogDir, ProcessUsage};

use super::shared::group::wire;
use super::shared::response_budget::ResponseLimit;
use super::{Context, Handler, Reply};
use crate::broker::Broker;
use crate::budgets;
use crate::errors;
use crate::metrics::requests::ApiTotals;
use crate::metrics::symptoms;
use crate::partition::traffic::{Flow, TrafficTotals};
use crate::schemas::audit;
use crate::topics::{Registry, Topic};

/// The most topics in a response.
const MAX_TOPICS: usize = 100_000;
/// The most incidents of one log directory in a response.
const MAX_INCIDENTS: usize = 20;
/// For how long a degraded directory and discarded records of acks=1 are reported afterwards.
const REPORT_PERIOD: Duration = Duration::from_secs(24 * 3600);

impl Handler for DescribeNodeRequest {
    fn handle(self, ctx: &Context<'_>) -> Reply<DescribeNodeResponse> {
        let failed = |error: ResponseError| DescribeNodeResponse::default().with_error_code(error.code());
        if let Err(denied) = ctx.check_cluster(Operation::Describe) {
            return Reply::Now(failed(denied.error));
        }
        let max_topics = usize::try_from(self.max_topics).unwrap_or(0).min(MAX_TOPICS);
        let wants_budgets = self.has_field(fields::WANTS_FULL_BUDGETS);
        let wants_problems = self.has_field(fields::WANTS_PROBLEMS);
        let response = ctx.offload(move |ctx| {
            let problems = wants_problems.then(|| Json::of(&problems::report(ctx)));
            let budgets = wants_budgets.then(|| Json::of(&budgets::nearly_full(ctx.broker)));
            describe(ctx, max_topics).with_field(fields::FULL_BUDGETS, budgets).with_field(fields::PROBLEMS, problems)
        });
        let audit = self.has_field(fields::WANTS_SCHEMA_AUDIT).then(|| {
            // The examples quote schemas, all of which this permission reveals.
            audit::report(ctx.broker.clone(), ctx.would_be_allowed(Operation::Read, ResourceType::Topic, TOPIC))
        });
        Reply::later(async move {
            let Some(response) = response.await else { return failed(errors::job_failed()) };
            let Some(audit) = audit else { return response };
            response.with_field(fields::SCHEMA_AUDIT, audit.await.as_ref().map(Json::of))
        })
    }
}

fn describe(ctx: &Context<'_>, max_topics: usize) -> DescribeNodeResponse {
    let (broker, usage) = (ctx.broker, ProcessUsage::read());
    let (registry, config) = (broker.topics.registry(), broker.config());
    let (uptime_ms, total) = (broker.clients.now_ms(), registry.traffic());
    let (topics, omitted_topics) = topics(&registry, max_topics, ctx);
    let known = |value: Option<u64>| value.map_or(-1, |value| i64::try_from(value).unwrap_or(i64::MAX));
    let certificates = broker.tls.certificates().into_iter().map(|certificate| {
        ListenerCertificate::default()
            .with_listener(wire(&certificate.listener))
            .with_subject(wire(&certificate.subject))
            .with_expires_ms(known(certificate.expires_s.checked_mul(1_000)))
    });
    safeguards(ctx)
        .with_node_id(config.node_id)
        .with_version(StrBytes::from_string(version::full()))
        .with_uptime_ms(uptime_ms.cast_signed())
        .with_is_broker(config.process_roles.broker)
        .with_is_controller(config.process_roles.controller)
        .with_open_descriptors(known(usage.open_descriptors))
        .with_max_descriptors(known(usage.max_descriptors))
        .with_resident_memory_bytes(known(usage.resident_bytes))
        .with_total_memory_bytes(known(ProcessUsage::memory_limit()))
        .with_cpu_time_ms(known(usage.cpu_ms))
        .with_cpu_count(std::thread::available_parallelism().map_or(-1, |count| clamp(count.get())))
        .with_certificates(certificates.collect())
        .with_connections(clamp(broker.connections.count()))
        .with_max_connections(clamp(config.max_connections))
        .with_bytes_in(total[Flow::BytesIn].cast_signed())
        .with_bytes_out(total[Flow::BytesOut].cast_signed())
        .with_messages_in(total[Flow::MessagesIn].cast_signed())
        .with_topics(topics)
        .with_omitted_topics(clamp(omitted_topics))
        .with_latency_bounds_us(BOUNDS_MICROS.map(u64::cast_signed).to_vec())
        .with_apis(broker.requests.read().iter().map(api).collect())
        .with_discard_incidents(discarded(ctx, |entry| entry.severity == Severity::Incident))
        .with_unconfirmed_discards(discarded(ctx, |entry| entry.reason == Reason::Displaced))
        .with_strays(broker.dir_handles().iter().map(|handle| strays(handle.dir())).collect())
}

/// A response with only the fields for `doctor`.
fn safeguards(ctx: &Context<'_>) -> DescribeNodeResponse {
    let broker = ctx.broker;
    let until_ms = broker.config().log_deletion_hold_until_ms;
    let is_held = until_ms == HOLD_NOT_STARTED || broker.clock.now_ms() < until_ms;
    let acls = if broker.authorizer.is_none() { broker.topics.image().access.acls.len() } else { 0 };
    let rolled_back_ms = broker.topics.rolled_back_to_ms().map_or(0, |time| time.max(1));
    let corrupt: usize = broker.dir_handles().iter().map(|handle| handle.dir().corrupt_partitions()).sum();
    let has_conditions = broker.tiering.as_ref().and_then(|it| it.checkpoints.has_conditional_writes.get().copied());
    let (image, config) = (broker.topics.image(), broker.config());
    let failed_tasks = Vec::from_iter(broker.supervisor.reports().into_iter().filter(|task| task.failures > 0));
    let degraded = broker.lifecycle.delays.lock().degraded.clone();
    let recovered = recovered_dirs(broker);
    let discarded = Some(broker.topics.view().discarded_acks());
    let discarded = discarded.filter(|it| broker.clock.monotonic() < it.last_at + REPORT_PERIOD);
    // A log message may name anything, and only this permission lets a principal grant itself all others.
    let may_read_log = ctx.would_be_allowed(Operation::Alter, ResourceType::Cluster, CLUSTER);
    DescribeNodeResponse::default()
        .with_field(fields::CLOCK, broker.clock.now_ms())
        .with_field(fields::SYMPTOMS, Json::of(&symptoms::report(may_read_log, config.timer_caps.symptom_silence)))
        .with_nondefault(fields::DISCARDED_ACKS, discarded.map_or(0, |it| it.records))
        .with_field(fields::DEGRADED_DIRS, (!degraded.is_empty()).then(|| Json::of(&degraded)))
        .with_field(fields::RECOVERED_DIRS, (!recovered.is_empty()).then(|| Json::of(&recovered)))
        .with_field(fields::FAILED_TASKS, (!failed_tasks.is_empty()).then(|| Json::of(&failed_tasks)))
        .with_field(fields::UNDELETION_OFF, deleted_topics::is_off_by_default(&image, &config).then_some(()))
        .with_field(fields::HEALING_OFF, balancer::Settings::plans_by_default(&config, &image).then_some(()))
        .with_nondefault(fields::ROLLED_BACK, rolled_back_ms)
        .with_nondefault(fields::POSSIBLE_LOSSES, clamp(broker.topics.loss_report().partitions()).into())
        .with_nondefault(fields::CORRUPT_PARTITIONS, clamp(corrupt).into())
        .with_nondefault(fields::DELETION_HOLD, if is_held { until_ms } else { 0 })
        .with_nondefault(fields::UNENFORCED_ACLS, clamp(acls).into())
        .with_nondefault(fields::DRILL, is_drill(&broker.topics.image()).into())
        .with_nondefault(fields::IGNORED_CONDITIONS, (has_conditions == Some(false)).into())
        .with_field(fields::ABSENT_DIRS, broker.topics.missing_logs().awaited_dirs().cloned())
}

fn recovered_dirs(broker: &Broker) -> Vec<DegradedDirectory> {
    let recent = |(ended_at, dir): &(Duration, DegradedDirectory)| {
        let age = Some(broker.clock.monotonic().saturating_sub(*ended_at)).filter(|age| *age < REPORT_PERIOD)?;
        Some(DegradedDirectory { ended_ms_ago: age.as_millis().try_into().ok(), ..dir.clone() })
    };
    broker.lifecycle.delays.lock().recovered.iter().filter_map(recent).collect()
}

fn discarded(ctx: &Context<'_>, is_wanted: impl Fn(&Entry) -> bool) -> Vec<DiscardIncident> {
    let mut incidents = Vec::new();
    for dir in ctx.broker.dir_handles().iter().map(|handle| handle.dir()) {
        let all = dir.discarded();
        let mut entries: Vec<_> = all.iter().map(|kept| &kept.entry).filter(|it| is_wanted(it)).collect();
        entries.sort_by_key(|entry| entry.time_ms);
        incidents.extend(entries.into_iter().take(MAX_INCIDENTS).map(|entry| {
            let is_visible = ctx.would_be_allowed(Operation::Describe, ResourceType::Topic, &entry.topic);
            DiscardIncident::default()
                .with_log_dir(wire(&dir.path().to_string_lossy()))
                .with_topic(is_visible.then(|| wire(&entry.topic)))
                .with_partition(entry.partition)
                .with_reason(StrBytes::from_static_str(entry.reason.name()))
                .with_time_ms(entry.time_ms)
                .with_first_offset(entry.first_offset)
                .with_end_offset(entry.end_offset)
                .with_kept_from(entry.kept_from)
        }));
    }
    incidents
}

fn strays(dir: &LogDir) -> StrayPartitions {
    let mut strays = dir.discarded();
    strays.retain(|kept| kept.entry.reason == Reason::Stray);
    StrayPartitions::default()
        .with_log_dir(wire(&dir.path().to_string_lossy()))
        .with_partitions(clamp(strays.len()))
        .with_bytes(strays.iter().map(|kept| kept.bytes.cast_signed()).sum())
}

fn clamp(count: usize) -> i32 {
    i32::try_from(count).unwrap_or(i32::MAX)
}

/// The topics with the most bytes, and the number of other topics with traffic.
fn topics(registry: &Registry, max_topics: usize, ctx: &Context<'_>) -> (Vec<TopicTraffic>, usize) {
    let bytes = |totals: &TrafficTotals| totals[Flow::BytesIn] + totals[Flow::BytesOut];
    let mut active: Vec<_> = registry
        .topics()
        .map(|topic| (topic, topic.traffic().read()))
        .filter(|(topic, totals)| {
            bytes(totals) > 0 && ctx.would_be_allowed(Operation::Describe, ResourceType::Topic, topic.name())
        })
        .collect();
    active.sort_unstable_by_key(|&(topic, totals)| (Reverse(bytes(&totals)), topic.name()));
    let mut limit = ResponseLimit::new(ctx);
    let busiest = active.iter().take(max_topics);
    let listed: Vec<_> = busiest.map_while(|(topic, totals)| limit.admit(|| traffic(topic, totals)).ok()).collect();
    let omitted = active.len() - listed.len();
    (listed, omitted)
}

fn traffic(topic: &Topic, totals: &TrafficTotals) -> TopicTraffic {
    TopicTraffic::default()
        .with_name(TopicName(wire(topic.name())))
        .with_bytes_in(totals[Flow::BytesIn].cast_signed())
        .with_bytes_out(totals[Flow::BytesOut].cast_signed())
        .with_messages_in(totals[Flow::MessagesIn].cast_signed())
}

fn api(totals: &ApiTotals) -> ApiStatistics {
    let errors = totals.errors.iter();
    let errors =
        errors.map(|(code, count)| ErrorCount::default().with_error_code(*code).with_count(count.cast_signed()));
    ApiStatistics::default()
        .with_api_key(totals.key)
        .with_name(StrBytes::from_static_str(totals.name))
        .with_requests(totals.requests.cast_signed())
        .with_errors(errors.collect())
        .with_latency_sum_us(totals.latencies.sum_micros.cast_signed())
        .with_latency_buckets(totals.latencies.counts.map(u64::cast_signed).to_vec())
}

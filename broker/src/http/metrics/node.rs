//! The metrics of a node's cleaner, memory budgets, quotas, connections, fetch sessions, certificates and background tasks.

use std::sync::atomic::{AtomicU64, Ordering};

use jackdaw_broker_core::config::Roles;

use crate::broker::Broker;
use crate::budgets::{self, BudgetUsage};
use crate::cleaner::CleanerStats;
use crate::metrics::scrape::{Labels, Scrape};
use crate::net::tls::Certificate;

pub(super) fn collect(scrape: &mut Scrape, broker: &Broker) {
    let roles = match broker.cluster.roles() {
        Roles { broker: true, controller: true } => "broker,controller",
        Roles { broker: true, .. } => "broker",
        Roles { .. } => "controller",
    };
    let node = Labels::new(&[("cluster_id", &broker.cluster_id()), ("node_id", &broker.node_id()), ("roles", &roles)]);
    scrape.gauges("jackdaw_node_info", "The cluster, id and roles of this node; always 1").add(&node, 1);
    collect_cleaner(scrape, &broker.cleaner.stats);
    collect_budgets(scrape, broker);
    collect_quotas(scrape, broker);
    collect_connections(scrape, broker);
    collect_fetch_sessions(scrape, broker);
    collect_tasks(scrape, broker);
}

fn collect_tasks(scrape: &mut Scrape, broker: &Broker) {
    let tasks =
        Vec::from_iter(broker.supervisor.reports().into_iter().map(|it| (Labels::new(&[("task", &it.name)]), it)));
    let mut failures = scrape.counters("jackdaw_task_failures_total", "Panics of a background task and of its jobs");
    tasks.iter().for_each(|(labels, task)| failures.add(labels, task.failures));
    let help = "Whether a background task has failed, and stays stopped until the node restarts";
    let mut stopped = scrape.gauges("jackdaw_task_stopped", help);
    tasks.iter().for_each(|(labels, task)| stopped.add(labels, task.is_stopped));
}

fn collect_fetch_sessions(scrape: &mut Scrape, broker: &Broker) {
    let sessions = &broker.fetch_sessions;
    let name = "kafka_server_fetchsessioncache_numincrementalfetchsessions";
    scrape.gauge(name, "Fetch sessions of consumers and followers", sessions.len() as u64);
    let name = "kafka_server_fetchsessioncache_numincrementalfetchpartitionscached";
    scrape.gauge(name, "Partitions in all fetch sessions", sessions.cached_partitions() as u64);
    let name = "kafka_server_fetchsessioncache_incrementalfetchsessionevictions_total";
    scrape.counter(name, "Fetch sessions evicted from the full cache", sessions.evictions());
}

fn collect_cleaner(scrape: &mut Scrape, stats: &CleanerStats) {
    let read = |value: &AtomicU64| value.load(Ordering::Relaxed);
    scrape.counter("jackdaw_cleaner_rounds_total", "Completed log compaction passes", read(&stats.rounds));
    scrape.counter("jackdaw_cleaner_read_bytes_total", "Bytes read by log compaction", read(&stats.read_bytes));
    let help = "Partitions marked uncleanable after a compaction failure";
    scrape.gauge("jackdaw_cleaner_uncleanable_partitions", help, read(&stats.uncleanable_partitions));
    let help = "Highest dirty ratio of any compacted log at the last check, in percent";
    scrape.gauge("jackdaw_cleaner_max_dirty_percent", help, read(&stats.max_dirty_percent));
}

fn collect_budgets(scrape: &mut Scrape, broker: &Broker) {
    let budgets = [
        ("group.state.max.bytes", broker.groups.budget().usage()),
        ("transaction.state.max.bytes", broker.transactions.shards.outside.full.budget.usage()),
    ];
    let mut series = scrape.gauges("jackdaw_state_used_bytes", "Estimated memory that counts towards the setting");
    for (setting, usage) in budgets {
        for (part, bytes) in [("stored", usage.stored), ("active", usage.active)] {
            series.add(&Labels::new(&[("setting", &setting), ("part", &part)]), bytes);
        }
    }
    let mut series = scrape.gauges("jackdaw_budget_used_ratio", "The share of a memory budget that is in use");
    for BudgetUsage { setting, contents, ratio, .. } in budgets::usage(broker) {
        series.add(&Labels::new(&[("setting", &setting), ("contents", &contents)]), ratio);
    }
}

/// Covers the clients that have a quota and were active recently.
fn collect_quotas(scrape: &mut Scrape, broker: &Broker) {
    let now_ms = broker.clock.monotonic().as_millis() as u64;
    let mut rows = Vec::new();
    for used in broker.quotas.used(now_ms) {
        let labels = Labels::new(&[("quota", &used.kind.key()), ("user", &used.user), ("client_id", &used.client_id)]);
        rows.push((labels, used));
    }
    scrape.gauge_rows("jackdaw_quota_rate", "Quota usage per second, by user and client id", &rows, |it| it.rate);
    scrape.gauge_rows("jackdaw_quota_limit", "Quota limit per second, by user and client id", &rows, |it| it.limit);
    let mut series =
        scrape.counters("jackdaw_quota_throttled_seconds_total", "Total throttle time, by user and client id");
    for (labels, used) in &rows {
        series.add(labels, used.throttled_ms as f64 / 1000.0);
    }
}

fn collect_connections(scrape: &mut Scrape, broker: &Broker) {
    scrape.gauge("jackdaw_connections", "Open client connections", broker.connections.count());
    scrape.counter("jackdaw_logins_total", "Successful authentications", broker.authentication.logins.get());
    let help = "Connections closed because authentication failed or timed out, or the session expired";
    scrape.counter("jackdaw_logins_refused_total", help, broker.authentication.refused.get());
    let help = "Time of the first expiry in the listener's certificate chain, since 1970";
    let mut series = scrape.gauges("jackdaw_certificate_expiry_timestamp_seconds", help);
    for Certificate { listener, subject, expires_s } in broker.tls.certificates() {
        series.add(&Labels::new(&[("listener", &listener), ("subject", &subject)]), expires_s);
    }
    let help = "Whether the listener has rejected its current keystore, truststore or revocation list";
    let mut series = scrape.gauges("jackdaw_certificate_rejected", help);
    for (listener, rejection) in broker.tls.rejections() {
        series.add(&Labels::new(&[("listener", &listener)]), rejection.is_some());
    }
}

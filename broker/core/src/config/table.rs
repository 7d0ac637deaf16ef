//! Every setting once, by area. A setting that is not in these tables does not exist.

mod balancer;
mod client_metrics;
mod diskless;
mod group;
mod group_kinds;
mod group_resource;
mod log;
mod own;
mod quorum;
mod remote;
mod replication;
mod rows;
pub mod schemas;
mod security;
mod server;
mod synonyms;
mod timer_caps;
mod tls;
mod topic;
mod transaction;

use std::collections::BTreeMap;
use std::sync::LazyLock;

use super::definition::Def;

pub use own::METRICS_LISTENER;
pub(crate) use own::{
    CHECK_COMPRESSED_RECORDS, DELETION_PROTECTION, RETENTION_FROM_ARRIVAL, RETENTION_HOLD_GROUPS,
    RETENTION_HOLD_MAX_BYTES, RETENTION_HOLD_MAX_MS, WRITE_CACHING,
};
pub use synonyms::{Synonym, Unit};
pub(crate) use synonyms::{broker_synonyms, group_synonym, topic_synonyms};

type Table = BTreeMap<&'static str, &'static Def>;

fn table(parts: &[&'static [Def]]) -> Table {
    parts.iter().flat_map(|part| part.iter()).map(|def| (def.name, def)).collect()
}

static BROKER: LazyLock<Table> = LazyLock::new(|| {
    table(&[
        balancer::BROKER_DEFS,
        diskless::BROKER_DEFS,
        group::DEFS,
        group_kinds::DEFS,
        log::DEFS,
        own::BROKER_DEFS,
        own::RUN_TIME_DEFS,
        quorum::DEFS,
        remote::DEFS,
        replication::DEFS,
        schemas::BROKER_DEFS,
        security::DEFS,
        server::DEFS,
        timer_caps::DEFS,
        tls::DEFS,
        transaction::DEFS,
    ])
});

static TOPIC: LazyLock<Table> = LazyLock::new(|| {
    table(&[topic::DEFS, own::TOPIC_DEFS, balancer::TOPIC_DEFS, diskless::TOPIC_DEFS, schemas::TOPIC_DEFS])
});

static GROUP: LazyLock<Table> = LazyLock::new(|| table(&[group_resource::DEFS]));

static CLIENT_METRICS: LazyLock<Table> = LazyLock::new(|| table(&[client_metrics::DEFS]));

/// Every broker setting, by name.
pub fn broker() -> &'static BTreeMap<&'static str, &'static Def> {
    &BROKER
}

/// Every topic setting, by name.
pub fn topic() -> &'static BTreeMap<&'static str, &'static Def> {
    &TOPIC
}

/// Every group setting, by name.
pub fn group() -> &'static BTreeMap<&'static str, &'static Def> {
    &GROUP
}

/// Every setting of a subscription to client metrics, by name.
pub fn client_metrics() -> &'static BTreeMap<&'static str, &'static Def> {
    &CLIENT_METRICS
}

/// The known name most like `name`, if any is like it.
pub(crate) fn nearest(name: &str, table: &BTreeMap<&'static str, &'static Def>) -> Option<&'static str> {
    const LIKE: f64 = 0.85;
    /// No longer one is so like a known one. A request may have thousands of 32 KiB, and to compare one of those takes half a second.
    const LONGEST: usize = 300;
    if name.len() > LONGEST {
        return None;
    }
    let (score, best) =
        table.keys().map(|known| (strsim::jaro_winkler(name, known), *known)).max_by(|a, b| a.0.total_cmp(&b.0))?;
    (score >= LIKE).then_some(best)
}

const MECHANISMS: &[&str] = &["gssapi", "plain", "scram-sha-256", "scram-sha-512", "oauthbearer"];

/// The setting behind a name that may be prefixed for one listener (`listener.name.NAME.`) and,
/// for SASL, one mechanism.
pub(in crate::config) fn base_name(name: &str) -> &str {
    let Some(rest) = name.strip_prefix("listener.name.").and_then(|rest| rest.split_once('.')).map(|(_, rest)| rest)
    else {
        return name;
    };
    let per_mechanism = [
        "sasl.jaas.config",
        "sasl.login.callback.handler.class",
        "sasl.login.class",
        "sasl.server.callback.handler.class",
        "connections.max.reauth.ms",
    ];
    let of_mechanism = |name: &str| rest.strip_prefix(name)?.strip_prefix('.');
    let base = per_mechanism.into_iter().find(|base| rest.ends_with(base));
    base.or_else(|| MECHANISMS.iter().copied().find_map(of_mechanism)).unwrap_or(rest)
}

/// Whether the value of a broker setting may contain a secret. So may that of an unknown setting, and a URL.
pub(crate) fn may_be_secret(name: &str) -> bool {
    name.ends_with(".url")
        || name.ends_with(".urls")
        || broker().get(base_name(name)).is_none_or(|def| def.is_sensitive())
}

#[cfg(test)]
mod tests;

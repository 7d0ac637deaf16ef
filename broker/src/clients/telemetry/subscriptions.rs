//! Matches a client against the subscriptions, which are stored as CLIENT_METRICS configs.

use std::collections::{BTreeMap, BTreeSet};
use std::net::SocketAddr;
use std::sync::Arc;

use base64::prelude::{BASE64_URL_SAFE_NO_PAD, Engine as _};
use jackdaw_broker_core::config::definition::list;
use jackdaw_broker_core::metadata::image::{Configs, NamedConfigs};
use jackdaw_protocol::crc::crc32c;
use regex_lite::Regex;
use uuid::Uuid;

use crate::net::Software;

/// The default of `interval.ms`. As in Kafka, no client gets a longer interval.
const DEFAULT_INTERVAL_MS: i32 = 300_000;
const ALL_METRICS: &str = "*";

/// The properties by which a subscription selects a client.
pub(crate) struct Client {
    pub(crate) instance_id: Uuid,
    pub(crate) principal: Arc<str>,
    pub(crate) client_id: Arc<str>,
    pub(crate) software: Option<Software>,
    pub(crate) address: SocketAddr,
}

impl Client {
    /// The instance id as Kafka's clients and tools print it.
    pub(super) fn instance_name(&self) -> String {
        BASE64_URL_SAFE_NO_PAD.encode(self.instance_id)
    }

    fn property(&self, name: &str) -> Option<String> {
        let software = self.software.as_ref();
        Some(match name {
            "client_instance_id" => self.instance_name(),
            "client_id" => self.client_id.to_string(),
            "client_software_name" => software.map_or("unknown", |software| &software.name).to_owned(),
            "client_software_version" => software.map_or("unknown", |software| &software.version).to_owned(),
            "client_source_address" => self.address.ip().to_string(),
            "client_source_port" => self.address.port().to_string(),
            _ => return None,
        })
    }
}

/// The union of the subscriptions that match one client.
#[derive(Debug, PartialEq, Eq)]
pub(crate) struct Subscription {
    /// It changes with the other fields, and is the same on every broker.
    pub(crate) id: i32,
    pub(crate) interval_ms: i32,
    /// Prefixes of metric names, or only `*`.
    pub(crate) metrics: Vec<String>,
}

impl Subscription {
    pub(super) fn includes(&self, metric: &str) -> bool {
        self.metrics.iter().any(|prefix| prefix == ALL_METRICS || metric.starts_with(prefix.as_str()))
    }
}

/// One stored subscription.
struct Rule {
    /// By property. A client must match all of them.
    patterns: BTreeMap<String, Regex>,
    interval_ms: i32,
    metrics: Vec<String>,
}

impl Rule {
    fn compile(configs: &Configs) -> Result<Rule, regex_lite::Error> {
        let items = |key: &str| list(configs.get(key).map_or("", String::as_str)).into_iter();
        let pattern = |(property, pattern): (&str, &str)| {
            Regex::new(&format!("^(?:{})$", pattern.trim())).map(|regex| (property.trim().to_owned(), regex))
        };
        let patterns = items("match").filter_map(|item| item.trim_end_matches('=').split_once('=')).map(pattern);
        Ok(Rule {
            patterns: patterns.collect::<Result<_, _>>()?,
            interval_ms: configs
                .get("interval.ms")
                .and_then(|ms| ms.trim().parse().ok())
                .unwrap_or(DEFAULT_INTERVAL_MS),
            metrics: items("metrics").map(str::to_owned).collect(),
        })
    }

    fn matches(&self, client: &Client) -> bool {
        self.patterns.iter().all(|(name, regex)| client.property(name).is_some_and(|value| regex.is_match(&value)))
    }
}

/// The stored subscriptions, compiled.
#[derive(Default)]
pub(super) struct Subscriptions {
    source: Arc<NamedConfigs>,
    rules: BTreeMap<String, Rule>,
}

impl Subscriptions {
    /// Compiles the subscriptions that have changed.
    pub(super) fn follow(&mut self, configs: &Arc<NamedConfigs>) {
        if Arc::ptr_eq(&self.source, configs) {
            return;
        }
        let before = std::mem::replace(&mut self.source, configs.clone());
        self.rules.retain(|name, _| configs.get(name) == before.get(name));
        for (name, config) in configs.iter().filter(|(name, config)| before.get(*name) != Some(*config)) {
            match Rule::compile(config) {
                Ok(rule) => drop(self.rules.insert(name.clone(), rule)),
                Err(error) => tracing::warn!(
                    subscription = name.as_str(),
                    %error,
                    "a client metrics subscription matches no client: rewrite its match without syntax that only Java supports"
                ),
            }
        }
    }

    /// What a client is to push.
    pub(super) fn of(&self, client: &Client) -> Subscription {
        let (mut prefixes, mut interval_ms) = (BTreeSet::new(), DEFAULT_INTERVAL_MS);
        for rule in self.rules.values().filter(|rule| rule.matches(client)) {
            prefixes.extend(rule.metrics.iter().map(String::as_str));
            interval_ms = interval_ms.min(rule.interval_ms);
        }
        if prefixes.contains(ALL_METRICS) {
            prefixes = BTreeSet::from([ALL_METRICS]);
        }
        let metrics: Vec<String> = prefixes.into_iter().map(str::to_owned).collect();
        let id = crc32c(format!("{} {interval_ms} {}", client.instance_id, metrics.join(",")).as_bytes());
        Subscription { id: id.cast_signed(), interval_ms, metrics }
    }
}

#[cfg(test)]
pub(super) mod tests;

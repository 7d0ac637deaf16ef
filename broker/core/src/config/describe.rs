//! What DescribeConfigs shows: every setting with its value, where that comes from, and what else could give it.

use std::collections::{BTreeMap, BTreeSet};

use super::authorization::ALLOWS_UNRULED;
use super::broker::Config;
use super::default_min_isr::{self, MIN_ISR};
use super::definition::Def;
use super::dynamic;
use super::memory::scaled_default;
use super::table;
use super::topic;
use super::values::{REPLICA_FETCH_MAX_BYTES, Values};

/// Where a value comes from, with the code DescribeConfigs gives it (KIP-226, KIP-412, KIP-1043).
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Source {
    Topic = 1,
    DynamicBroker = 2,
    DynamicDefaultBroker = 3,
    StaticBroker = 4,
    Default = 5,
    DynamicBrokerLogger = 6,
    ClientMetrics = 7,
    Group = 8,
}

/// One way to give the value.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Synonym {
    pub name: String,
    /// None where it may not be shown.
    pub value: Option<String>,
    pub source: Source,
}

/// One setting of a resource.
#[derive(Clone, Debug, PartialEq)]
pub struct Entry {
    pub name: String,
    /// None where it is null, or may not be shown.
    pub value: Option<String>,
    pub read_only: bool,
    pub sensitive: bool,
    pub source: Source,
    /// The ways to give the value that are in use, the strongest first.
    pub synonyms: Vec<Synonym>,
    /// None where the setting is not one of ours.
    pub def: Option<&'static Def>,
}

impl Entry {
    /// The type's code; 0 where it is unknown.
    pub fn kind(&self) -> i8 {
        self.def.map_or(0, |def| def.kind as i8)
    }

    fn new(name: &str, value: Option<String>, synonyms: Vec<Synonym>, def: Option<&'static Def>) -> Self {
        // An unknown setting may be a secret.
        let sensitive = def.is_none_or(Def::is_sensitive);
        Self {
            name: name.to_owned(),
            value: value.filter(|_| !sensitive),
            read_only: false,
            sensitive,
            source: synonyms.first().map_or(Source::Default, |synonym| synonym.source),
            synonyms,
            def,
        }
    }
}

/// Every setting of a topic.
pub fn topic(overrides: &BTreeMap<String, String>, broker: &Config) -> Vec<Entry> {
    let shown = table::topic().values().filter(|def| !def.internal || overrides.contains_key(def.name));
    shown.map(|def| topic_entry(def, overrides, &broker.values)).collect()
}

/// The entries of [`topic()`] with these names. Only those of its overrides differ from a topic's without any.
pub fn topic_settings(
    names: impl IntoIterator<Item: AsRef<str>>,
    overrides: &BTreeMap<String, String>,
    broker: &Config,
) -> Vec<Entry> {
    let known = names.into_iter().filter_map(|name| table::topic().get(name.as_ref()));
    known.map(|def| topic_entry(def, overrides, &broker.values)).collect()
}

fn topic_entry(def: &'static Def, overrides: &BTreeMap<String, String>, values: &Values) -> Entry {
    let value = topic::effective(def.name, overrides, values).map(|value| def.display(&value));
    if def.name == MIN_ISR && default_min_isr::is_in_effect(overrides) {
        let default = Synonym { name: def.name.to_owned(), value: value.clone(), source: Source::Default };
        return Entry::new(def.name, value, vec![default], Some(def));
    }
    // Kafka looks through the settings of the same meaning as the first synonym, and only from that one on.
    let first = table::topic_synonyms(def.name).first();
    let mut synonyms = first.map_or_else(Vec::new, |first| broker_synonyms(first.name, values, None));
    if overrides.contains_key(def.name) {
        synonyms.insert(0, Synonym { name: def.name.to_owned(), value: value.clone(), source: Source::Topic });
    }
    Entry::new(def.name, value, synonyms, Some(def))
}

/// What the defaults of some broker settings depend on, besides the configuration.
#[derive(Clone, Copy, Debug)]
pub struct ClusterState {
    /// The largest batch that any broker or topic accepts, which an automatic `replica.fetch.max.bytes` follows.
    pub largest_batch: usize,
    /// The replication factor of a topic that is created without one.
    pub replication_factor: i16,
}

impl Default for ClusterState {
    fn default() -> Self {
        ClusterState { largest_batch: 0, replication_factor: 1 }
    }
}

/// Every setting of this broker, those of unknown name included.
pub fn broker(config: &Config, cluster: ClusterState) -> Vec<Entry> {
    let values = &config.values;
    let known = table::broker().values().filter(|def| !def.internal).map(|def| def.name);
    let given = values.fixed.keys().chain(values.dynamic_default.keys()).chain(values.dynamic.keys());
    let names: BTreeSet<&str> = known.chain(given.map(String::as_str)).collect();
    let fetch_bytes = config.effective_replica_fetch_max_bytes(cluster.largest_batch).to_string();
    let factor = cluster.replication_factor.to_string();
    let entry = |name: &str| {
        let def = table::broker().get(table::base_name(name)).copied();
        let derived = match name {
            REPLICA_FETCH_MAX_BYTES => Some(fetch_bytes.as_str()),
            "default.replication.factor" if !config.is_default_replication_factor_set => Some(factor.as_str()),
            _ => None,
        };
        let value = derived.or_else(|| values.given(name)).or_else(|| values.fallback(name));
        let value = value.map(|value| def.map_or_else(|| value.to_owned(), |def| def.display(value)));
        let mut entry = Entry::new(name, value.clone(), broker_synonyms(name, values, derived), def);
        // Kafka hides this setting, like any that its table lacks. `acl add` needs it to know whether an ACL can lock others out.
        if name == ALLOWS_UNRULED {
            entry = Entry { value, sensitive: false, ..entry };
        }
        Entry { read_only: def.is_none_or(|def| !dynamic::is_dynamic(def)), ..entry }
    };
    names.into_iter().map(entry).collect()
}

/// The settings made at run time for all brokers.
pub fn all_brokers(config: &Config) -> Vec<Entry> {
    let entry = |(name, value): (&String, &String)| {
        let def = table::broker().get(table::base_name(name)).copied();
        let value = def.map_or_else(|| value.clone(), |def| def.display(value));
        let mut synonyms = broker_synonyms(name, &config.values, None);
        synonyms.retain(|synonym| synonym.source == Source::DynamicDefaultBroker);
        let entry = Entry::new(name, Some(value), synonyms, def);
        Entry { read_only: def.is_none_or(|def| !dynamic::is_dynamic(def)), ..entry }
    };
    config.values.dynamic_default.iter().map(entry).collect()
}

/// Every setting of a group.
pub fn group(overrides: &BTreeMap<String, String>, broker: &Config) -> Vec<Entry> {
    let shown = table::group().values().filter(|def| !def.internal || overrides.contains_key(def.name));
    shown.map(|def| group_entry(def, overrides, &broker.values)).collect()
}

/// The entries of [`group`] that differ from those of a group without overrides.
pub fn group_overrides(overrides: &BTreeMap<String, String>, broker: &Config) -> Vec<Entry> {
    let known = overrides.keys().filter_map(|name| table::group().get(name.as_str()));
    known.map(|def| group_entry(def, overrides, &broker.values)).collect()
}

fn group_entry(def: &'static Def, overrides: &BTreeMap<String, String>, values: &Values) -> Entry {
    let behind = table::group_synonym(def.name);
    let own = overrides.get(def.name).map(String::as_str);
    let value = own.or_else(|| behind.as_deref().and_then(|name| values.effective(name))).or(def.default);
    let value = value.map(|value| def.display(value));
    let mut synonyms = behind.as_deref().map_or_else(
        || vec![Synonym { name: def.name.to_owned(), value: def.default.map(str::to_owned), source: Source::Default }],
        |name| broker_synonyms(name, values, None),
    );
    if own.is_some() {
        synonyms.insert(0, Synonym { name: def.name.to_owned(), value: value.clone(), source: Source::Group });
    }
    Entry::new(def.name, value, synonyms, Some(def))
}

/// Every setting of a subscription to client metrics.
pub fn client_metrics(overrides: &BTreeMap<String, String>) -> Vec<Entry> {
    let entry = |def: &&'static Def| {
        let own = overrides.get(def.name);
        let value = own.map(String::as_str).or(def.default).map(|value| def.display(value));
        let synonym = |_| Synonym { name: def.name.to_owned(), value: value.clone(), source: Source::ClientMetrics };
        Entry::new(def.name, value.clone(), own.map(synonym).into_iter().collect(), Some(def))
    };
    table::client_metrics().values().map(entry).collect()
}

/// Layer by layer, the strongest first, the settings of the same meaning as `name`; those before `name` itself are
/// dropped, as Kafka does. `derived` replaces the default.
fn broker_synonyms(name: &str, values: &Values, derived: Option<&str>) -> Vec<Synonym> {
    let base = table::base_name(name);
    let alone = [name, base];
    let chain = match table::broker_synonyms(name) {
        [] if base == name => &alone[..1],
        [] => &alone[..],
        chain => chain,
    };
    let sensitive = table::broker().get(base).is_none_or(|def| def.is_sensitive());
    let scaled = scaled_default(values, name);
    let fixed = |name: &str| values.fixed.get(name).filter(|_| scaled.is_none()).map(|given| given.value.as_str());
    let mut found = Vec::new();
    let mut layer = |source, get: &dyn Fn(&str) -> Option<String>| {
        for name in chain {
            if let Some(value) = get(name) {
                let value = (!sensitive).then_some(value);
                found.push(Synonym { name: (*name).to_owned(), value, source });
            }
        }
    };
    layer(Source::DynamicBroker, &|name| values.dynamic.get(name).cloned());
    layer(Source::DynamicDefaultBroker, &|name| values.dynamic_default.get(name).cloned());
    layer(Source::StaticBroker, &|name| fixed(name).map(str::to_owned));
    layer(Source::Default, &|name| derived.or(scaled).or_else(|| values.fallback(name)).map(str::to_owned));
    let first = found.iter().position(|synonym| synonym.name == name).unwrap_or(found.len());
    found.split_off(first)
}

#[cfg(test)]
mod tests;

//! From what is given to a configuration that holds: names, types, bounds, and what settings demand of each other.
//!
//! Everything wrong is found in one go. A setting that is merely odd becomes a warning: Kafka's files carry settings of
//! plugins and of times gone by, and must load.

use std::collections::{BTreeMap, BTreeSet};

use jackdaw_security::sasl::jaas::file::JaasFile;

use super::advertised;
use super::authorization;
use super::broker::Config;
use super::checks;
use super::error::{ConfigError, ConfigErrors};
use super::hints;
use super::images;
use super::listener;
use super::memory;
use super::providers;
use super::quorum;
use super::sasl;
use super::size_rule;
use super::sources::{self, ConfigSources};
use super::table;
use super::values::{Given, Origin, Values};

/// A configuration that holds, and what its owner should know about it.
#[derive(Clone, Debug)]
pub struct Loaded {
    pub config: Config,
    /// Probably mistakes: unknown names, values without effect.
    pub warnings: Vec<String>,
    /// Worth a line in the log.
    pub notes: Vec<String>,
}

impl Default for Config {
    /// A broker without a file: node 1, plaintext on 127.0.0.1:9092, data in `jackdaw-data`, a quorum of one.
    fn default() -> Self {
        match Self::load(&ConfigSources::default()) {
            Ok(loaded) => loaded.config,
            Err(errors) => unreachable!("the defaults are valid: {errors}"),
        }
    }
}

impl Config {
    /// Reads and checks everything.
    ///
    /// # Errors
    /// All that is wrong, at once.
    pub fn load(sources: &ConfigSources) -> Result<Loaded, ConfigErrors> {
        let mut errors = Vec::new();
        let sources = &ConfigSources { env: images::variables::resolve(&sources.env, &mut errors), ..sources.clone() };
        let collected = sources::collect(sources);
        let mut warnings = collected.warnings;
        errors.extend(collected.errors);
        let mut values = Values { fixed: collected.values, ..Values::default() };
        providers::resolve(&mut values, &sources.env, &mut errors, &mut warnings);
        if errors.iter().any(|error| values.fixed.contains_key(&error.key)) {
            // The checks below would report the unresolved references again, as invalid values.
            return Err(ConfigErrors(errors));
        }
        hints::warn_of_quotes(&values, &mut warnings);
        check_names(&values.fixed, &mut warnings);
        drop_placeholders(&mut values);
        check_types(&values, &mut errors);
        settle_node_id(&mut values, &mut errors);
        images::apply_initial_controllers(&mut values, &sources.env, &mut errors);
        images::ignored_controllers::check(&values, &sources.env, collected.cluster_id.is_some(), &mut errors);
        images::apply_internal_topic_defaults(&mut values, &sources.env);
        let advertised = advertised::complete(&mut values, &sources.env);
        let listeners = listener::read(&values, &mut errors);
        let jaas_path = JaasFile::path_in(&sources.env).or_else(|| images::mounted_jaas_file(&sources.env));
        let scram_users =
            images::apply_security(&mut values, &sources.env, &listeners, jaas_path.is_some(), &mut errors);
        check_listener_prefixes(&values, &listeners, &mut warnings);
        checks::check(&values, &mut errors);
        checks::check_start(&values, &mut errors, &mut warnings);
        errors.extend(super::schemas::Endpoint::read(&values, &listeners.clients, &listeners.controllers).err());
        quorum::check(&values, &listeners, &mut errors, &mut warnings);
        let jaas_file = jaas_path.map(|path| JaasFile::load(&path, &sources.env, sources::read_named_file));
        let mut sasl = sasl::read(&values, jaas_file.as_ref(), &listeners, &mut errors, &mut warnings);
        sasl::add_users_of_image(&mut sasl, scram_users);
        sasl::add_first_users(&mut sasl, &sources.add_scram, &mut errors);
        if !errors.is_empty() {
            hints::explain(&values, &mut errors);
            return Err(ConfigErrors(errors));
        }
        let opened = quorum::opened(&values, &listeners.controllers);
        let mut notes = notes(&values, &listeners.controllers, &opened);
        notes.extend(advertised);
        notes.extend(memory::scale_defaults(&mut values, sources.memory_bytes));
        notes.extend(size_rule::notes(&values));
        let bootstrap = quorum::bootstrap(&values, &listeners.controllers);
        let mut config = Config::from_values(values, listeners.clients, opened);
        config.controller_quorum_bootstrap_servers = bootstrap;
        config.memory.unflushed_bytes = memory::unflushed_bytes(&config.values, sources.memory_bytes);
        config.inter_broker_listener_name = listeners.inter_broker;
        config.cluster_id = collected.cluster_id;
        config.sasl = sasl;
        notes.extend(advertised::notes_for_joining_brokers(&config));
        Ok(Loaded { config, warnings, notes })
    }
}

/// Settings that were Kafka's once: found in files that have come a long way.
const OF_OLD: &[&str] = &[
    "auto.include.jmx.reporter",
    "broker.id.generation.enable",
    "control.plane.listener.name",
    "controlled.shutdown.max.retries",
    "controlled.shutdown.retry.backoff.ms",
    "delegation.token.master.key",
    "inter.broker.protocol.version",
    "leader.imbalance.per.broker.percentage",
    "log.message.downconversion.enable",
    "log.message.format.version",
    "log.message.timestamp.difference.max.ms",
    "offsets.commit.required.acks",
    "reserved.broker.max.id",
];
const OF_OLD_PREFIXES: &[&str] = &["zookeeper.", "password.encoder."];

/// Settings of plugins, whose names no table can know.
const OF_PLUGINS: &[&str] = &["rlmm.config.", "rsm.config."];

fn check_names(given: &BTreeMap<String, Given>, warnings: &mut Vec<String>) {
    let is_judged = given.get("authorizer.class.name").is_some_and(|class| !class.value.trim().is_empty());
    for (name, Given { origin, .. }) in given {
        let base = table::base_name(name);
        if table::broker().contains_key(base)
            || providers::is_declaration(name)
            || is_judged && authorization::SETTINGS.contains(&base)
        {
            continue;
        }
        let warning = if OF_OLD.contains(&base) || OF_OLD_PREFIXES.iter().any(|prefix| base.starts_with(prefix)) {
            format!("{name} was removed in Kafka 4 and has no effect; remove it")
        } else if OF_PLUGINS.iter().any(|prefix| base.starts_with(prefix)) {
            format!("{name} configures a JVM plugin and has no effect")
        } else if authorization::SETTINGS.contains(&base) {
            format!("{name} has no effect without authorizer.class.name")
        } else {
            match table::nearest(base, table::broker()) {
                Some(known) => format!("unknown setting {name} has no effect; did you mean {known}?"),
                None => format!("unknown setting {name} has no effect; remove it"),
            }
        };
        warnings.push(format!("{warning} ({origin})"));
    }
}

/// A setting whose prefix matches no listener is ignored, as in Kafka. The listener that it was meant to secure stays open.
fn check_listener_prefixes(values: &Values, listeners: &listener::Listeners, warnings: &mut Vec<String>) {
    let own = listeners.clients.iter().chain(&listeners.controllers).map(|listener| &*listener.name);
    let dialled = listeners.to_controllers.iter().map(|(name, _)| name.as_str());
    let names = own.chain(dialled).chain([listeners.inter_broker.as_str()]).filter(|name| !name.is_empty());
    let names: BTreeSet<String> = names.map(str::to_ascii_lowercase).collect();
    let prefixes: Vec<String> = names.iter().map(|name| format!("listener.name.{name}.")).collect();
    for (key, Given { origin, .. }) in &values.fixed {
        if key.starts_with("listener.name.") && !prefixes.iter().any(|prefix| key.starts_with(prefix)) {
            warnings.push(format!(
                "{key} has no effect, because its prefix matches no listener of this node; write one of {} in lower case ({origin})",
                prefixes.join(" or ")
            ));
        }
    }
}

fn check_types(values: &Values, errors: &mut Vec<ConfigError>) {
    for (name, Given { value, origin }) in &values.fixed {
        if let Err(error) = check_type(name, value) {
            errors.push(error.at(origin));
        }
    }
}

/// Checks type and bounds of one broker setting; unknown ones pass.
pub(crate) fn check_type(name: &str, value: &str) -> Result<(), ConfigError> {
    let Some(def) = table::broker().get(table::base_name(name)) else { return Ok(()) };
    // An empty text where the default is none is as good as none.
    if value.trim().is_empty() && def.default.is_none() && def.kind.is_text() {
        return Ok(());
    }
    def.validate(name, value)
}

/// Defaults with which some version of Kafka means "unset": the setting, the value, and what a valid file then has instead.
const PLACEHOLDERS: &[(&str, &str, Option<&str>)] = &[
    ("broker.id", "-1", Some("node.id")),
    ("node.id", "-1", Some("broker.id")),
    ("process.roles", "", Some("zookeeper.connect")),
    ("remote.log.manager.copier.thread.pool.size", "-1", None),
    ("remote.log.manager.expiration.thread.pool.size", "-1", None),
];

fn drop_placeholders(values: &mut Values) {
    for &(name, placeholder, instead) in PLACEHOLDERS {
        if values.given(name) == Some(placeholder) && instead.is_none_or(|other| values.given(other).is_some()) {
            values.fixed.remove(name);
        }
    }
}

/// `node.id` and its old name `broker.id` are one: whichever is given stands for both.
fn settle_node_id(values: &mut Values, errors: &mut Vec<ConfigError>) {
    const NODE: &str = "node.id";
    const BROKER: &str = "broker.id";
    let derived = |given: &Given, from| Given { value: given.value.trim().to_owned(), origin: Origin::Derived(from) };
    match (values.fixed.get(NODE), values.fixed.get(BROKER)) {
        (Some(node), Some(broker)) if node.value.trim() != broker.value.trim() => errors.push(ConfigError::new(
            NODE,
            Some(&node.value),
            format!(
                "{NODE}={} ({}) and {BROKER}={} ({}) are the same setting: remove {BROKER}.",
                node.value, node.origin, broker.value, broker.origin
            ),
        )),
        (Some(node), None) => {
            let broker = derived(node, NODE);
            values.fixed.insert(BROKER.to_owned(), broker);
        }
        (None, Some(broker)) => {
            let node = derived(broker, BROKER);
            if let Err(error) = check_type(NODE, &node.value) {
                errors.push(error.at(&broker.origin));
            }
            values.fixed.insert(NODE.to_owned(), node);
        }
        (None, None) => {
            let broker = Given { value: values.int(NODE).to_string(), origin: Origin::Derived(NODE) };
            values.fixed.insert(BROKER.to_owned(), broker);
        }
        (Some(_), Some(_)) => {}
    }
}

fn notes(values: &Values, controllers: &[listener::Listener], opened: &[listener::Listener]) -> Vec<String> {
    let is_closed = |listener: &&listener::Listener| !opened.contains(listener);
    let note = |listener| format!("Controller listener {listener} is not opened: a single node does not need one.");
    let mut notes: Vec<_> = controllers.iter().filter(is_closed).map(note).collect();
    for name in [
        "offsets.topic.replication.factor",
        "transaction.state.log.replication.factor",
        "share.coordinator.state.topic.replication.factor",
    ] {
        if let Some(asked) = values.given(name).filter(|asked| *asked != "1" && quorum::is_alone(values, controllers)) {
            notes.push(format!(
                "{name}={asked} is more than a single node can hold: the topic gets as many replicas as there are \
                 brokers."
            ));
        }
    }
    notes
}

#[cfg(test)]
mod tests;

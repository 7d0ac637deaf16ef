//! The settings of the Schema Registry, of its topic, and of the validation of records.

use std::cmp::Reverse;
use std::collections::BTreeMap;

use super::definition;
use super::error::ConfigError;
use super::listener::{Listener, http_address};
use super::table::schemas::{LISTENER, MANAGED, SECURITY_LISTENER};
use super::values::Values;

/// The topic that stores the registry.
pub const TOPIC: &str = "_schemas";
const CLEANUP_POLICY: &str = "cleanup.policy";

/// What the registry sets on its topic. With other values, it could lose a schema and assign its id again.
pub const TOPIC_SETTINGS: [(&str, &str); 4] = [
    (CLEANUP_POLICY, "compact"),
    (MANAGED, "true"),
    ("unclean.leader.election.enable", "false"),
    ("write.caching", "false"),
];
/// Why a client's change of the topic is rejected.
pub const PROTECTED: &str = "_schemas belongs to the built-in Schema Registry: use its API. To release the topic, remove \
     schema.registry.listener from all nodes, and then set the topic's schema.registry.managed=false.";

type Overrides = BTreeMap<String, String>;

pub fn is_managed(topic: &Overrides) -> bool {
    topic.get(MANAGED).is_some_and(|it| it.trim().eq_ignore_ascii_case("true"))
}

/// Checks the change of a topic's own settings. One change cannot both release the topic and weaken it, as a client that
/// replaces all settings would.
pub fn check_topic(topic: &str, before: &Overrides, after: &Overrides) -> Result<(), ConfigError> {
    if !is_managed(before) && !is_managed(after) {
        return Ok(());
    }
    if topic != TOPIC {
        return Err(ConfigError::invalid(MANAGED, "true", format!("false for every topic but {TOPIC}")));
    }
    let is_kept = |name: &str, value| match after.get(name) {
        Some(given) => definition::list(&given.to_ascii_lowercase()) == [value],
        // An import adds the settings one by one.
        None => name != CLEANUP_POLICY && !before.contains_key(name),
    };
    match TOPIC_SETTINGS.into_iter().find(|(name, value)| *name != MANAGED && !is_kept(name, *value)) {
        Some((name, value)) => Err(ConfigError::new(name, None, format!("{name} must stay {value}. {PROTECTED}"))),
        None => Ok(()),
    }
}

/// Where and how the HTTP API is served.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Endpoint {
    pub host: String,
    pub port: u16,
    pub has_tls: bool,
    /// The listener whose TLS settings and users apply.
    pub security: Listener,
}

impl Endpoint {
    /// `None` if the registry is off. Only a dedicated controller uses one of its controller listeners.
    pub(super) fn read(
        values: &Values,
        clients: &[Listener],
        controllers: &[Listener],
    ) -> Result<Option<Self>, ConfigError> {
        let Some(given) = values.given(LISTENER).filter(|it| !it.is_empty()) else { return Ok(None) };
        let (scheme, address) = given.split_once("://").unwrap_or(("", given));
        let invalid = |allowed: &str| ConfigError::invalid(LISTENER, given, allowed);
        let malformed = || invalid("one [http://|https://]HOST:PORT, such as 127.0.0.1:8081, or empty");
        let address = http_address(address.trim_end_matches('/')).filter(|(host, _)| !host.contains([',', '/']));
        let (host, port) = address.ok_or_else(malformed)?;

        let name = values.given(SECURITY_LISTENER).unwrap_or_default();
        let listeners = if clients.is_empty() { controllers } else { clients };
        let named = listeners.iter().filter(|it| name.is_empty() || it.name.eq_ignore_ascii_case(name));
        let security = named.min_by_key(|it| Reverse((it.protocol.has_sasl(), it.protocol.has_tls())));
        let security = security.ok_or_else(|| {
            let names = Vec::from_iter(listeners.iter().map(|it| &*it.name)).join(", ");
            ConfigError::invalid(SECURITY_LISTENER, name, format!("one of {names}"))
        })?;
        let protocol = security.protocol;
        let has_tls = match &*scheme.to_ascii_lowercase() {
            "" => protocol.has_tls(),
            "https" if protocol.has_tls() => true,
            // Without TLS, a listener that relies on certificates would authenticate no client.
            "http" if protocol.has_sasl() || !protocol.has_tls() => false,
            "http" | "https" => {
                let (name, protocol) = (&security.name, protocol.name());
                return Err(invalid(&format!(
                    "without {scheme}://, because listener {name} is {protocol}; {SECURITY_LISTENER} selects another"
                )));
            }
            _ => return Err(malformed()),
        };
        Ok(Some(Endpoint { host, port, has_tls, security: security.clone() }))
    }
}

/// What names the subject of a key or a value.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum SubjectStrategy {
    Topic,
    Record,
    TopicAndRecord,
}

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct Validation {
    /// `None` if keys are not checked.
    pub key: Option<SubjectStrategy>,
    pub value: Option<SubjectStrategy>,
    pub checks_payload: bool,
    /// Otherwise violations are only counted and logged.
    pub rejects: bool,
}

/// How the registry restricts the producers of a topic.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum SchemaPolicy {
    /// Only the registry writes.
    Managed,
    Validated(Validation),
}

impl SchemaPolicy {
    pub(super) fn read(topic: &Overrides) -> Option<SchemaPolicy> {
        if is_managed(topic) {
            return Some(SchemaPolicy::Managed);
        }
        let get = |name| topic.get(name).map_or("", |it| it.trim());
        let strategy = |is_enabled, class| {
            get(is_enabled).eq_ignore_ascii_case("true").then(|| match get(class).rsplit('.').next() {
                Some("RecordNameStrategy") => SubjectStrategy::Record,
                Some("TopicRecordNameStrategy") => SubjectStrategy::TopicAndRecord,
                _ => SubjectStrategy::Topic,
            })
        };
        let key = strategy("confluent.key.schema.validation", "confluent.key.subject.name.strategy");
        let value = strategy("confluent.value.schema.validation", "confluent.value.subject.name.strategy");
        key.or(value)?;
        let checks_payload = get("schema.validation.level") == "payload";
        let rejects = get("schema.validation.action") != "log";
        Some(SchemaPolicy::Validated(Validation { key, value, checks_payload, rejects }))
    }
}

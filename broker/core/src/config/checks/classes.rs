//! Settings that name Java classes, which Jackdaw cannot load.
//!
//! Ignoring a class that restricts access would admit clients or requests that the operator means to reject. Such a class
//! fails startup. The exceptions are those with which earlier releases started after a warning: they are logged as errors.

use crate::config::broker::Config;
use crate::config::definition;
use crate::config::error::ConfigError;
use crate::config::table;
use crate::config::values::Values;

pub(in crate::config) const CALLBACK_HANDLER: &str = "sasl.server.callback.handler.class";
/// Kafka's default handler for OAUTHBEARER, which accepts unsigned tokens.
pub(in crate::config) const UNSECURED_VALIDATOR: &str = "OAuthBearerUnsecuredValidatorCallbackHandler";

/// Apache Kafka's own classes, whose work Jackdaw does.
const BUILT_IN: &[&str] = &[
    "BrokerJwtValidator",
    "ClientJwtValidator",
    "CommonNameLoggingSslEngineFactory",
    "DefaultJwtValidator",
    "DefaultKafkaPrincipalBuilder",
    "DefaultSslEngineFactory",
    "JmxReporter",
    "OAuthBearerValidatorCallbackHandler",
    "PlainServerCallbackHandler",
    "SaslServerCallbackHandler",
    "ScramServerCallbackHandler",
    UNSECURED_VALIDATOR,
];

/// What happens when a setting names a custom class.
#[derive(Clone, Copy, PartialEq, Eq)]
enum Severity {
    FailsStartup,
    Error,
    Warning,
}

/// Whether Jackdaw behaves as this class of Apache Kafka, or this provider of the JDK, does.
pub(in crate::config) fn is_built_in(class: &str) -> bool {
    let name = class.rsplit('.').next().unwrap_or_default();
    class.starts_with("org.apache.kafka.") && BUILT_IN.contains(&name)
        || name == "RackAwareReplicaSelector"
        || class == "SunJSSE"
}

/// None if the setting names no class, or one that is built in.
fn severity(key: &str, class: &str) -> Option<Severity> {
    let base = table::base_name(key);
    let severity = match base {
        "sasl.oauthbearer.jwt.validator.class" | "security.providers" | "ssl.engine.factory.class" | "ssl.provider" => {
            Severity::FailsStartup
        }
        "alter.config.policy.class.name" | "create.topic.policy.class.name" | "principal.builder.class" => {
            if base == key { Severity::Error } else { Severity::FailsStartup }
        }
        // The SASL settings reject a handler that applies to OAUTHBEARER.
        CALLBACK_HANDLER | "client.quota.callback.class" => Severity::Error,
        "kafka.metrics.reporters" | "metric.reporters" | "replica.selector.class" => Severity::Warning,
        _ => return None,
    };
    (!definition::list(class).into_iter().all(is_built_in)).then_some(severity)
}

/// The settings with custom classes of one severity, and their values.
fn custom(values: &Values, wanted: Severity) -> impl Iterator<Item = (&str, &str)> {
    let given = values.fixed.iter().map(|(key, given)| (key.as_str(), given.value.trim()));
    given.filter(move |(key, class)| severity(key, class) == Some(wanted))
}

fn no_effect(key: &str, class: &str) -> String {
    format!("{key}={class} has no effect: Jackdaw loads no Java classes.")
}

/// The error for a class that Jackdaw must not run without.
pub(in crate::config) fn cannot_load(key: &str, class: &str) -> ConfigError {
    let message = format!(
        "{key}={class} names Java code that can restrict access, and Jackdaw cannot load it. Remove the setting if the built-in \
         checks and ACLs are sufficient."
    );
    ConfigError::new(key, Some(class), message)
}

/// Checks one setting that is about to be stored as a dynamic setting.
pub(in crate::config) fn check_one(key: &str, class: &str) -> Result<(), ConfigError> {
    if severity(key, class.trim()) == Some(Severity::FailsStartup) { Err(cannot_load(key, class)) } else { Ok(()) }
}

pub(super) fn check(values: &Values, warnings: &mut Vec<String>) -> Vec<ConfigError> {
    warnings.extend(custom(values, Severity::Warning).map(|(key, class)| no_effect(key, class)));
    custom(values, Severity::FailsStartup).map(|(key, class)| cannot_load(key, class)).collect()
}

impl Config {
    /// One message for each Java class that would restrict access in Apache Kafka, and that this broker runs without. They are
    /// logged as errors at startup.
    pub fn ignored_classes(&self) -> Vec<String> {
        let message =
            |(key, class)| format!("{} The restrictions of this class are NOT enforced.", no_effect(key, class));
        custom(&self.values, Severity::Error).map(message).collect()
    }
}

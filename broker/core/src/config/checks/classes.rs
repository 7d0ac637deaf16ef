//! Settings that name Java classes, which Jackdaw cannot load.
//!
//! Ignoring a class that restricts access would admit clients or requests that the operator means to reject, so such a class
//! fails startup. Any other class has no effect.

use crate::config::definition;
use crate::config::error::ConfigError;
use crate::config::values::Values;

pub(in crate::config) const CALLBACK_HANDLER: &str = "sasl.server.callback.handler.class";
/// Kafka's handler for OAUTHBEARER that accepts unsigned tokens.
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

/// The JDK's provider of TLS, and the names of its trust managers.
const OF_THE_JDK: &[&str] = &["PKIX", "SunJSSE", "SunPKIX", "SunX509", "X.509", "X509"];

/// The settings whose Java code can reject a client or a request.
const RESTRICTING: &[&str] = &[
    "alter.config.policy.class.name",
    "client.quota.callback.class",
    "create.topic.policy.class.name",
    "principal.builder.class",
    "sasl.oauthbearer.jwt.validator.class",
    CALLBACK_HANDLER,
    "security.providers",
    "ssl.engine.factory.class",
    "ssl.provider",
    "ssl.trustmanager.algorithm",
];

/// The settings whose classes restrict nothing, but which an operator would miss.
const WARNED_ABOUT: &[&str] = &["kafka.metrics.reporters", "metric.reporters", "replica.selector.class"];

/// Whether Jackdaw behaves as this class of Apache Kafka, or this part of the JDK, does.
fn is_built_in(class: &str) -> bool {
    let name = class.rsplit('.').next().unwrap_or_default();
    class.starts_with("org.apache.kafka.") && BUILT_IN.contains(&name)
        || name == "RackAwareReplicaSelector"
        || OF_THE_JDK.iter().any(|known| known.eq_ignore_ascii_case(class))
}

/// Whether `key` is one of `settings`, and names custom code. The name in a listener's prefix may contain dots.
fn is_custom(key: &str, value: &str, settings: &[&str]) -> bool {
    let is_prefix = |text: &str| text.is_empty() || text.starts_with("listener.name.") && text.ends_with('.');
    settings.iter().any(|setting| key.strip_suffix(setting).is_some_and(is_prefix))
        && !definition::list(value).into_iter().all(is_built_in)
}

/// Rejects a setting, static or dynamic, that names custom code which can restrict access.
pub(in crate::config) fn check_one(key: &str, value: &str) -> Result<(), ConfigError> {
    if !is_custom(key, value, RESTRICTING) {
        return Ok(());
    }
    let class = value.trim();
    let message = format!(
        "{key}={class} names Java code that can restrict access, and Jackdaw cannot load it. Remove the setting if the built-in \
         checks and ACLs are sufficient."
    );
    Err(ConfigError::new(key, Some(class), message))
}

pub(super) fn check(values: &Values, warnings: &mut Vec<String>) -> Vec<ConfigError> {
    let given = || values.fixed.iter().map(|(key, given)| (key, given.value.trim()));
    for (key, class) in given().filter(|(key, class)| is_custom(key, class, WARNED_ABOUT)) {
        warnings.push(format!("{key}={class} has no effect: Jackdaw loads no Java classes."));
    }
    given().filter_map(|(key, class)| check_one(key, class).err()).collect()
}

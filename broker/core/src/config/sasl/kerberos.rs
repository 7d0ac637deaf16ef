//! The GSSAPI settings of listeners, and of this node as a client.

use jackdaw_security::sasl::jaas::{self, Entry};
use jackdaw_security::sasl::kerberos::rules::{RULES, Rules};
use jackdaw_security::sasl::kerberos::{Client, Keytab, LOGIN_MODULE, Service};

use super::{JAAS, Scope, enabled, fault, places};
use crate::config::error::ConfigError;

/// The login module. The setting of the listener's mechanism overrides the JAAS file, which overrides the wider settings.
fn module(scope: &Scope<'_>, of_file: Result<Option<Entry>, String>) -> Result<Entry, String> {
    let places = places(scope.listener, scope.mechanism, JAAS);
    let given = |place: &str| scope.values.given(place).filter(|text| !text.is_empty());
    if given(&places[0]).is_none()
        && let Some(entry) = of_file?
    {
        return Ok(entry);
    }
    for place in &places {
        let Some(text) = given(place) else { continue };
        let entries = jaas::parse(text).map_err(|why| format!("{place} cannot be parsed, because {why}"))?;
        if let Some(entry) = entries.into_iter().find(|entry| entry.is_module(LOGIN_MODULE)) {
            return Ok(entry);
        }
    }
    Err(format!(
        "no keytab is configured. Set {}=com.sun.security.auth.module.{LOGIN_MODULE} required useKeyTab=true \
         keyTab=\"FILE\" principal=\"kafka/HOST@REALM\"; or add that entry to the KafkaServer section of a JAAS file. \
         Without Kerberos, choose from PLAIN, SCRAM-SHA-256, SCRAM-SHA-512, OAUTHBEARER",
        places[0]
    ))
}

/// GSSAPI on a listener that enables it.
pub(super) fn service(scope: &Scope<'_>) -> Result<Service, ConfigError> {
    let Scope { values, listener, .. } = *scope;
    let keytab = module(scope, scope.jaas_of_file()).and_then(|module| Keytab::of(&module)).map_err(|reason| {
        let (key, _) = enabled(values, listener);
        fault(values, &key, format!("Listener {listener} enables GSSAPI ({key}), but {reason}."))
    })?;
    // Kafka ignores rules with the mechanism's prefix, so they must not give a client another user here.
    let [_, places @ ..] = places(listener, scope.mechanism, RULES);
    let rules = places.iter().find_map(|place| values.given(place)).or_else(|| values.fallback(RULES));
    let rules = Rules::parse(rules.unwrap_or_default()).map_err(|reason| fault(values, RULES, format!("{reason}.")))?;
    Ok(Service { keytab, rules })
}

/// How this node authenticates to that listener of other nodes, because the setting `key` is GSSAPI.
pub(super) fn client(scope: &Scope<'_>, key: &str) -> Result<Client, ConfigError> {
    let Scope { values, listener, .. } = *scope;
    let failed = |reason: String| {
        fault(values, key, format!("Listener {listener} connects the nodes with {key}=GSSAPI: {reason}."))
    };
    // The settings are sufficient for a client, so an unreadable JAAS file is no error.
    let module = module(scope, Ok(scope.jaas_of_file().unwrap_or_default())).map_err(failed)?;
    Client::new(|name| scope.text(name), Some(&module)).map_err(failed)
}

//! The GSSAPI settings of listeners, and of this node as a client.
//!
//! [`Sasl`](super::Sasl) is released and has no field for them, so they are read from the values. Loading copies the entries of the
//! JAAS file there first.

use jackdaw_security::sasl::jaas::{self, Entry};
use jackdaw_security::sasl::kerberos::rules::{RULES, Rules};
use jackdaw_security::sasl::kerberos::{Client, GSSAPI, Keytab, LOGIN_MODULE, Service};

use super::{JAAS, NamedJaasFile, TO_CONTROLLERS, enabled, fault, places_of};
use crate::config::error::ConfigError;
use crate::config::listener::Listeners;
use crate::config::values::{Given, Origin, Values};

fn setting<'a>(values: &'a Values, listener: &str, name: &str) -> Option<&'a str> {
    let given = places_of(listener, GSSAPI, name).into_iter().find_map(|place| values.given(&place));
    given.or_else(|| values.fallback(name)).filter(|text| !text.is_empty())
}

pub(super) fn is_enabled(values: &Values, listener: &str) -> bool {
    enabled(values, listener).1.contains(&GSSAPI)
}

/// Sets `listener.name.NAME.gssapi.sasl.jaas.config` from the JAAS file, where it is needed and not set.
pub(in crate::config) fn copy_jaas_file(
    values: &mut Values,
    file: NamedJaasFile<'_>,
    listeners: &Listeners,
    errors: &mut Vec<ConfigError>,
) {
    let Some(file) = file else { return };
    let own = listeners.clients.iter().chain(&listeners.controllers).filter(|own| own.protocol.has_sasl());
    let own: Vec<&str> = own.map(|own| &*own.name).filter(|name| is_enabled(values, name)).collect();
    let is_dialed = values.effective(TO_CONTROLLERS) == Some(GSSAPI);
    let dialed = listeners.to_controllers.iter().filter(|to| is_dialed && to.1.has_sasl()).map(|to| to.0.as_str());
    for listener in own.iter().copied().chain(dialed.filter(|name| !own.contains(name))) {
        let [key, ..] = places_of(listener, GSSAPI, JAAS);
        if values.given(&key).is_some_and(|text| !text.is_empty()) {
            continue;
        }
        match file
            .as_ref()
            .map_err(String::clone)
            .and_then(|file| file.module(file.server_section(listener), LOGIN_MODULE))
        {
            Ok(Some(entry)) => {
                let origin = Origin::Environment("KAFKA_OPTS".to_owned());
                values.fixed.insert(key, Given { value: entry.to_setting(), origin });
            }
            Err(reason) if own.contains(&listener) => {
                errors.push(ConfigError::new(JAAS, None, format!("Listener {listener} uses GSSAPI: {reason}.")));
            }
            // `module` reports a missing entry if it is needed.
            Ok(None) | Err(_) => {}
        }
    }
}

/// The login module in the narrowest setting that has one.
fn module(values: &Values, listener: &str) -> Result<Entry, String> {
    let places = places_of(listener, GSSAPI, JAAS);
    for place in &places {
        let Some(text) = values.given(place).filter(|text| !text.is_empty()) else { continue };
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

/// GSSAPI on a SASL listener; none if it is not enabled.
pub fn service(values: &Values, listener: &str) -> Result<Option<Service>, ConfigError> {
    if !is_enabled(values, listener) {
        return Ok(None);
    }
    let keytab = module(values, listener).and_then(|module| Keytab::of(&module)).map_err(|reason| {
        let (key, _) = enabled(values, listener);
        fault(values, &key, format!("Listener {listener} enables GSSAPI ({key}), but {reason}."))
    })?;
    // Kafka ignores rules with the mechanism's prefix, so they must not give a client another user here.
    let [_, places @ ..] = places_of(listener, GSSAPI, RULES);
    let rules = places.iter().find_map(|place| values.given(place)).or_else(|| values.fallback(RULES));
    let rules = Rules::parse(rules.unwrap_or_default());
    let rules = rules.map_err(|reason| fault(values, RULES, format!("{reason}.")))?;
    let session_ms = setting(values, listener, "connections.max.reauth.ms").and_then(|ms| ms.parse::<u64>().ok());
    Ok(Some(Service { keytab, rules, session_ms: session_ms.filter(|ms| *ms > 0) }))
}

/// How this node authenticates to that listener of other nodes, because the setting `key` is GSSAPI.
pub(super) fn client(values: &Values, listener: &str, key: &str) -> Result<Client, ConfigError> {
    let failed = |reason: String| {
        fault(values, key, format!("Listener {listener} connects the nodes with {key}=GSSAPI: {reason}."))
    };
    let module = module(values, listener).map_err(failed)?;
    Client::new(|name| setting(values, listener, name), Some(&module)).map_err(failed)
}

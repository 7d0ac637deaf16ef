//! The `ssl.*` settings of listeners: those with the prefix of a listener stand over those of all.

use jackdaw_security::tls::Settings;

use super::broker::Config;
use super::definition::{Def, Update};
use super::listener::{self, Listener};
use super::{providers, read_named_file, table};

const CLIENT_AUTH: &str = "ssl.client.auth";

/// Whether a setting of TLS may change while the broker runs.
pub(super) fn is_dynamic(def: &Def) -> bool {
    def.name.starts_with("ssl.") && matches!(def.update, Update::PerBroker)
}

impl Config {
    /// The listeners that are opened and have TLS.
    pub fn listeners_with_tls(&self) -> impl Iterator<Item = &Listener> {
        self.listeners.iter().chain(&self.controller_listeners).filter(|listener| listener.protocol.has_tls())
    }

    /// Whether the dynamic TLS settings of a listener are the same in `other`.
    pub fn has_same_dynamic_tls(&self, other: &Config, listener: &str) -> bool {
        let prefix = format!("listener.name.{}.ssl.", listener.to_ascii_lowercase());
        let (own, other) = (&self.values.dynamic, &other.values.dynamic);
        own.keys().chain(other.keys()).all(|name| !name.starts_with(&prefix) || own.get(name) == other.get(name))
    }

    /// The listener whose name and settings count where controllers are called.
    pub fn controller_listener_name(&self) -> String {
        self.controller_listener_names.first().map(|name| name.to_ascii_uppercase()).unwrap_or_default()
    }

    /// The `ssl.*` settings that hold for a listener, and what their files have in them now; none if it has no TLS. Other
    /// nodes' listeners of that name are called with them too.
    pub fn tls_of(&self, listener: &str) -> Option<Settings> {
        let protocol = listener::protocol(&self.values, listener);
        let prefix = format!("listener.name.{}.", listener.to_ascii_lowercase());
        let value = |name: &'static str| {
            // With SASL, clients say by it who they are: a certificate is asked for only where this very listener wants one.
            let all = || self.values.effective(name).filter(|_| !(protocol.has_sasl() && name == CLIENT_AUTH));
            let key = format!("{prefix}{name}");
            let value = self.values.given(&key).or_else(all)?;
            Some((name, providers::resolve_dynamic_secret(&self.values, &key).unwrap_or_else(|| value.to_owned())))
        };
        let names = table::broker().keys().copied().filter(|name| name.starts_with("ssl."));
        protocol.has_tls().then(|| {
            let values: Vec<(&str, String)> = names.filter_map(value).collect();
            Settings::new(values.iter().map(|(name, value)| (*name, value.as_str())), read_named_file)
        })
    }
}

#[cfg(test)]
mod tests;

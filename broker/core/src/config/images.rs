//! The variables with which the images of Apache, Confluent and Bitnami configure TLS, SASL, the first voters and the internal topics.
//!
//! The start scripts of those images translate them to settings. Here they are defaults: a setting that is given overrides them.

mod bitnami;
pub(super) mod ignored_controllers;
pub(super) mod variables;

use std::collections::BTreeMap;

use jackdaw_security::sasl::client::Credentials;

use super::error::ConfigError;
use super::listener::{Listeners, SecurityProtocol};
use super::roles::Roles;
use super::sources::mounts::{self, Env};
use super::sources::{BITNAMI_PREFIX, read_named_file};
use super::values::{Given, Origin, Values};
use super::{definition, quorum, table};

/// Where the images of Apache and Confluent expect stores and password files.
const SECRETS_DIR: &str = "/etc/kafka/secrets";
/// The variables that name a file in [`SECRETS_DIR`] whose path is the value of a setting.
const STORES: [(&str, &str); 2] =
    [("KAFKA_SSL_KEYSTORE_FILENAME", KEYSTORE), ("KAFKA_SSL_TRUSTSTORE_FILENAME", TRUSTSTORE)];
/// The variables that name a file in [`SECRETS_DIR`] whose content is the value of a setting.
const PASSWORDS: [(&str, &str); 3] = [
    ("KAFKA_SSL_KEYSTORE_CREDENTIALS", "ssl.keystore.password"),
    ("KAFKA_SSL_KEY_CREDENTIALS", "ssl.key.password"),
    ("KAFKA_SSL_TRUSTSTORE_CREDENTIALS", "ssl.truststore.password"),
];
const KEYSTORE: &str = "ssl.keystore.location";
const PEM_KEY: &str = "ssl.keystore.key";
const TRUSTSTORE: &str = "ssl.truststore.location";
const VOTERS: &str = "controller.quorum.voters";

/// The settings that are being completed.
struct Defaults<'a> {
    values: &'a mut Values,
    env: &'a Env,
    errors: &'a mut Vec<ConfigError>,
}

impl Defaults<'_> {
    /// The value of a variable. As in Bitnami's image, `NAME_FILE` names a file that overrides `NAME`.
    fn variable(&mut self, name: &str) -> Option<String> {
        let env = self.env;
        let get = |name: &str| env.get(name).filter(|value| !value.trim().is_empty());
        let of_file = format!("{name}_FILE");
        match get(&of_file) {
            Some(path) => self.read(&of_file, path),
            None => get(name).cloned(),
        }
    }

    /// The text of a file that `variable` leads to, without its final line break.
    fn read(&mut self, variable: &str, path: &str) -> Option<String> {
        let bytes = read_named_file(path).map_err(|error| error.to_string());
        match bytes.and_then(|bytes| jackdaw_security::encoding::decode(&bytes).map_err(|error| error.to_string())) {
            Ok(text) => Some(text.trim_end_matches(['\r', '\n']).to_owned()),
            Err(error) => {
                self.fail(variable, format!("Cannot read {path}: {error}."));
                None
            }
        }
    }

    fn fail(&mut self, variable: &str, message: String) {
        let error = ConfigError::new(variable, None, message).at(&Origin::Environment(variable.to_owned()));
        if !self.errors.contains(&error) {
            self.errors.push(error);
        }
    }

    fn is_given(&self, key: &str) -> bool {
        self.values.given(key).is_some_and(|value| !value.is_empty())
    }

    /// Sets a setting that is not given.
    fn set(&mut self, key: &str, value: &str, variable: &str) {
        let is_inline = key == KEYSTORE && self.is_given(PEM_KEY);
        if self.is_given(key) || is_inline {
            return;
        }
        let origin = Origin::Environment(variable.to_owned());
        if let Some(Err(error)) = table::broker().get(table::base_name(key)).map(|def| def.validate(key, value)) {
            self.errors.push(error.at(&origin));
        }
        self.values.fixed.insert(key.to_owned(), Given { value: value.to_owned(), origin });
    }

    /// The variables of Apache's and Confluent's images.
    fn set_tls_from_secrets_dir(&mut self) {
        let dir = mounts::path(self.env, SECRETS_DIR);
        for (variable, key) in STORES {
            if let Some(name) = self.variable(variable) {
                self.set(key, &dir.join(name.trim()).to_string_lossy(), variable);
            }
        }
        for (variable, key) in PASSWORDS {
            if !self.is_given(key)
                && let Some(name) = self.variable(variable)
                && let Some(password) = self.read(variable, &dir.join(name.trim()).to_string_lossy())
            {
                self.set(key, &password, variable);
            }
        }
    }
}

fn is_bitnami(env: &Env) -> bool {
    env.keys().any(|name| name.starts_with(BITNAMI_PREFIX) || name.starts_with(bitnami::CLIENT_PASSWORDS))
}

/// The JAAS file that Bitnami's image uses without a JVM option.
pub(super) fn mounted_jaas_file(env: &Env) -> Option<String> {
    is_bitnami(env).then(|| mounts::bitnami_file(env, "kafka_jaas.conf")).flatten()
}

/// Takes the voters from `KAFKA_INITIAL_CONTROLLERS`, if this node is one of them. Any other node joins through
/// `controller.quorum.bootstrap.servers`, which by default lists them.
pub(super) fn apply_initial_controllers(values: &mut Values, env: &Env, errors: &mut Vec<ConfigError>) {
    const VARIABLE: &str = super::sources::INITIAL_CONTROLLERS;
    let mut defaults = Defaults { values, env, errors };
    let Some(text) = defaults.variable(VARIABLE) else { return };
    let mut voters = Vec::new();
    for entry in definition::list(&text) {
        // A node chooses its own directory id, and the others learn it when the quorum forms.
        match entry.rsplit_once(':').and_then(|(voter, _directory_id)| quorum::voter(voter)) {
            Some(voter) => voters.push(voter),
            None => {
                return defaults
                    .fail(VARIABLE, format!("Cannot read {entry:?}: an entry is id@host:port:directory-id."));
            }
        }
    }
    let node = defaults.values.int("node.id");
    if Roles::from_values(defaults.values).controller && voters.iter().any(|voter| voter.id == node) {
        let voters: Vec<String> = voters.iter().map(|voter| format!("{}@{}", voter.id, voter.address)).collect();
        defaults.set(VOTERS, &voters.join(","), VARIABLE);
    } else if !defaults.is_given(VOTERS) {
        let addresses: Vec<&str> = voters.iter().map(|voter| voter.address.as_str()).collect();
        defaults.set(variables::BOOTSTRAP, &addresses.join(","), VARIABLE);
    }
}

/// Bitnami's image gives the internal topics one replica, so that groups and transactions work with fewer than three brokers.
/// Where three voters are brokers too, three replicas are possible, and are kept because they survive the loss of a disk.
pub(super) fn apply_internal_topic_defaults(values: &mut Values, env: &Env) {
    const TOPICS: [(&str, Option<&str>); 3] = [
        ("offsets.topic.replication.factor", None),
        ("transaction.state.log.replication.factor", Some("transaction.state.log.min.isr")),
        ("share.coordinator.state.topic.replication.factor", Some("share.coordinator.state.topic.min.isr")),
    ];
    // A file replaces the image's own, which has these defaults.
    let has_file = values.fixed.values().any(|given| matches!(given.origin, Origin::File { .. }));
    if !is_bitnami(env) || !mounts::is_in_image(env) || has_file {
        return;
    }
    let roles = Roles::from_values(values);
    let has_three_brokers = roles.broker && roles.controller && quorum::voters(values).len() >= 3;
    for (factor, min_isr) in TOPICS {
        if has_three_brokers && values.given(factor).is_none_or(|factor| factor.parse().is_ok_and(|it: u16| it >= 3)) {
            continue;
        }
        for key in [Some(factor), min_isr].into_iter().flatten() {
            let one = Given { value: "1".to_owned(), origin: Origin::Derived("the defaults of Bitnami's image") };
            values.fixed.entry(key.to_owned()).or_insert(one);
        }
    }
}

/// Completes the TLS and SASL settings of these listeners. Returns the first SCRAM users.
pub(super) fn apply_security(
    values: &mut Values,
    env: &Env,
    listeners: &Listeners,
    has_jaas_file: bool,
    errors: &mut Vec<ConfigError>,
) -> Vec<Credentials> {
    let mut defaults = Defaults { values, env, errors };
    let own = listeners.clients.iter().chain(&listeners.controllers).map(|own| (&*own.name, own.protocol));
    let dialled = listeners.to_controllers.iter().map(|(name, protocol)| (name.as_str(), *protocol));
    let all: BTreeMap<&str, SecurityProtocol> = own.chain(dialled).collect();
    let with = |has: fn(SecurityProtocol) -> bool| -> Vec<&str> {
        all.iter().filter(|(_, protocol)| has(**protocol)).map(|(name, _)| *name).collect()
    };
    let (with_tls, with_sasl) = (with(SecurityProtocol::has_tls), with(SecurityProtocol::has_sasl));
    if !with_tls.is_empty() {
        defaults.set_tls_from_secrets_dir();
        if is_bitnami(env) {
            bitnami::set_tls(&mut defaults, &with_tls);
        }
    }
    if with_sasl.is_empty() || !is_bitnami(env) {
        return Vec::new();
    }
    bitnami::set_sasl(&mut defaults, &with_sasl, listeners, has_jaas_file)
}

#[cfg(test)]
mod tests;

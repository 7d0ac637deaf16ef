//! The SCRAM credentials that nodes authenticate with. Removing one would disconnect its node, so the controller rejects that.
//!
//! A broker lists its own among the settings of its registration, which outlast its downtime. A dedicated controller has no
//! registration, but keeps a connection to the active controller.

use jackdaw_broker_core::config::Config;
use jackdaw_broker_core::metadata::image::Image;
use jackdaw_security::client::Login;
use jackdaw_security::sasl::Mechanism;
use jackdaw_security::sasl::client::Credentials;

use super::Authentication;

/// The keys in a registration's settings, for the connections to brokers and to controllers.
const KEYS: [&str; 2] = ["scram.credential.inter.broker", "scram.credential.controller"];

fn value(user: &str, mechanism: Mechanism) -> String {
    format!("{mechanism}:{user}")
}

/// The entries for this node's registration. They have no password.
pub(crate) fn registered(config: &Config) -> impl Iterator<Item = (String, String)> {
    let logins = KEYS.into_iter().zip([&config.sasl.to_brokers, &config.sasl.to_controllers]);
    logins.filter_map(|(key, login)| match login {
        Some(Login::With(Credentials::Password { mechanism, name, is_token: false, .. })) => {
            mechanism.hash().map(|_| (key.to_owned(), value(name, *mechanism)))
        }
        _ => None,
    })
}

impl Authentication {
    /// Whether a node authenticates with this credential. Only the active controller knows that of every node.
    pub(crate) fn is_node_credential(&self, config: &Config, image: &Image, user: &str, mechanism: Mechanism) -> bool {
        let wanted = value(user, mechanism);
        let mut of_brokers = image.brokers.values().flat_map(|it| KEYS.map(|key| it.registration.settings.get(key)));
        registered(config).any(|(_, own)| own == wanted)
            || of_brokers.any(|it| it == Some(&wanted))
            || self.scram_sessions.is_used_by_node(user, mechanism)
    }
}

//! The advertised address of a listener that binds to all addresses, and that `advertised.listeners` does not name.
//!
//! | node | advertises |
//! |---|---|
//! | one of a cluster | its host name, as in Kafka |
//! | a single node in the image, configured for another image | its host name, as that image does |
//! | any other single node in the image | the image's default host, to which the port is published |
//! | any other single node | to each client, the address that it connected to; its host name once another broker has joined |

use super::broker::Config;
use super::listener::{self, Listener};
use super::quorum;
use super::sources::mounts::Env;
use super::sources::{IMAGE_ADVERTISED, host_name};
use super::values::{Given, Origin, Values};

const ADVERTISED: &str = "advertised.listeners";
const LISTENERS: &str = "listeners";
const DEFAULT_PORT: u16 = 9092;

/// Adds the missing entries to `advertised.listeners`, and returns a note for each.
pub(super) fn complete(values: &mut Values, env: &Env) -> Vec<String> {
    // The caller reads the listeners again, and reports their errors.
    let listeners = listener::read(values, &mut Vec::new());
    let is_listed = quorum::voters(values).iter().any(|voter| voter.id == values.int("node.id"));
    let is_alone = quorum::is_alone(values, &listeners.controllers);
    let controllers = listeners.controllers.iter().filter(|_| !is_listed && !is_alone);
    let missing = listeners.clients.iter().chain(controllers).filter(|listener| listener.advertised_host.is_none());

    let given = values.list(ADVERTISED);
    let is_replaced = values.fixed.get(LISTENERS).is_some_and(|given| given.origin == Origin::Argument("--listen"));
    let image_default =
        env.get(IMAGE_ADVERTISED).map(|value| value.trim()).filter(|value| !value.is_empty() && !is_replaced);
    // The other images do not start without this setting, unless they get no setting at all.
    let is_for_other_image = image_default.is_some() && values.given("process.roles").is_some();
    let entry = |listener: &Listener| {
        let has_no_host = has_no_host(values, listener);
        let is_by_name =
            if is_alone { is_for_other_image && has_no_host } else { has_no_host || image_default.is_some() };
        if is_by_name && (given.is_empty() || !is_alone) {
            return Some(format!("{}://{}:{}", listener.name, host_name()?, listener.port));
        }
        let default = image_default.filter(|_| is_alone && given.is_empty())?;
        let (name_and_host, _) =
            default.rsplit_once(':').filter(|_| default.starts_with(&format!("{}://", listener.name)))?;
        Some(if listener.port == DEFAULT_PORT {
            default.to_owned()
        } else {
            format!("{name_and_host}:{}", listener.port)
        })
    };
    let added: Vec<String> = missing.filter_map(entry).collect();
    if added.is_empty() {
        return Vec::new();
    }
    let origin = values.fixed.get(ADVERTISED).map_or(Origin::Derived(LISTENERS), |given| given.origin.clone());
    let value = [given.as_slice(), &added].concat().join(",");
    values.fixed.insert(ADVERTISED.to_owned(), Given { value, origin });
    let note =
        |entry| format!("Advertising {entry}. If clients or other nodes cannot reach that address, set {ADVERTISED}.");
    added.iter().map(note).collect()
}

impl Config {
    /// The host that a sole controller registers for a listener that advertises none, so that other brokers can join it.
    pub fn host_for_joining_brokers(&self, listener: &Listener) -> Option<String> {
        let can_be_joined = !self.controller_listeners.is_empty();
        (can_be_joined && listener.advertised_host.is_none() && has_no_host(&self.values, listener)).then(host_name)?
    }
}

/// A note for each address that a sole controller advertises only with other brokers.
pub(super) fn notes_for_joining_brokers(config: &Config) -> impl Iterator<Item = String> {
    config.listeners.iter().filter_map(|listener| {
        let (name, host, port) = (&listener.name, config.host_for_joining_brokers(listener)?, listener.port);
        Some(format!(
            "Advertising {name}://{host}:{port} while other brokers are registered. If clients or those brokers cannot reach \
             that address, set {ADVERTISED}."
        ))
    })
}

/// Whether `listeners` gives it as `NAME://:PORT`. Kafka advertises the host name for that, and rejects `0.0.0.0`.
fn has_no_host(values: &Values, listener: &Listener) -> bool {
    let is_own =
        |entry: &String| entry.split_once("://:").is_some_and(|(it, _)| it.eq_ignore_ascii_case(&listener.name));
    values.list(LISTENERS).iter().any(is_own)
}

//! Who is in the metadata quorum, as the settings say it, and what is nonsense there.

use std::net::IpAddr;

use super::definition;
use super::error::ConfigError;
use super::listener::{Listener, Listeners};
use super::roles::Roles;
use super::values::Values;

const VOTERS: &str = "controller.quorum.voters";
const BOOTSTRAP: &str = "controller.quorum.bootstrap.servers";
const ROLES: &str = "process.roles";
const NAMES: &str = "controller.listener.names";
const ADVERTISED: &str = "advertised.listeners";

/// One entry of `controller.quorum.voters`.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Voter {
    /// Its `node.id`.
    pub id: i32,
    /// Its controller listener, `host:port`.
    pub address: String,
}

/// `host:port`, an IPv6 address in brackets; none where it is neither, or the port 0.
pub fn host_and_port(address: &str) -> Option<(&str, u16)> {
    jackdaw_protocol::address::split_remote(address).filter(|(host, _)| address.starts_with('[') || !host.contains(':'))
}

pub(super) fn voter(text: &str) -> Option<Voter> {
    let (id, address) = text.split_once('@')?;
    let id = id.trim().parse().ok().filter(|id| *id >= 0)?;
    host_and_port(address)?;
    Some(Voter { id, address: address.to_owned() })
}

/// The voters named; unreadable ones are left out.
pub(super) fn voters(values: &Values) -> Vec<Voter> {
    values.list(VOTERS).iter().filter_map(|text| voter(text)).collect()
}

/// The other controllers in `controller.quorum.bootstrap.servers`, which may also list this node.
pub(super) fn bootstrap(values: &Values, own: &[Listener]) -> Vec<String> {
    let mut named = values.list(BOOTSTRAP);
    named.retain(|address| !host_and_port(address).is_some_and(|address| is_own(address, own)));
    let own_voter = voters(values).into_iter().find(|voter| voter.id == values.int("node.id"));
    named.retain(|address| own_voter.as_ref().is_none_or(|voter| voter.address != *address));
    named
}

fn is_own((host, port): (&str, u16), listeners: &[Listener]) -> bool {
    let is_loopback = |host: &str| {
        host.eq_ignore_ascii_case("localhost") || host.parse().is_ok_and(|address: IpAddr| address.is_loopback())
    };
    listeners.iter().any(|own| {
        let told = own.advertised_host.as_ref().is_some_and(|told| told.eq_ignore_ascii_case(host));
        let bound =
            own.host.eq_ignore_ascii_case(host) || is_loopback(host) && (own.is_wildcard() || is_loopback(&own.host));
        told && own.advertised_port.unwrap_or(own.port) == port || bound && own.port == port
    })
}

/// The controller listeners that this node opens: a node alone needs none.
pub(super) fn opened(values: &Values, listeners: &[Listener]) -> Vec<Listener> {
    let named = !is_alone(values, listeners) || [VOTERS, BOOTSTRAP].iter().any(|key| values.given(key).is_some());
    if named { listeners.to_vec() } else { Vec::new() }
}

/// No other node is named.
pub(super) fn is_alone(values: &Values, controllers: &[Listener]) -> bool {
    definition::list(values.effective(VOTERS).unwrap_or_default()).len() < 2
        && bootstrap(values, controllers).is_empty()
        && Roles::from_values(values).controller
}

/// Checks at start.
pub(super) fn check(values: &Values, listeners: &Listeners, errors: &mut Vec<ConfigError>, warnings: &mut Vec<String>) {
    let roles = Roles::from_values(values);
    check_entries(values, errors);
    let voters = voters(values);
    check_distinct(values, &voters, errors);
    check_roles(values, roles, listeners, errors);
    check_own(values, roles, &voters, errors);
    check_zookeeper(values, errors);
    let is_alone = is_alone(values, &listeners.controllers);
    if !is_alone {
        check_reachable(values, listeners, &voters, errors);
    }
    if roles.controller && !is_alone {
        check_listener(values, listeners, &voters, errors, warnings);
    }
}

/// The other nodes, and the clients that they tell, need an address to reach this one by; "every address of this machine" is
/// none.
fn check_reachable(values: &Values, listeners: &Listeners, voters: &[Voter], errors: &mut Vec<ConfigError>) {
    let named = voters.iter().any(|voter| voter.id == values.int("node.id"));
    // Where the voters are listed, the list says where each is.
    let controllers = listeners.controllers.iter().filter(|_| !named);
    for listener in listeners.clients.iter().chain(controllers).filter(|listener| listener.advertised_host.is_none()) {
        let (name, port) = (&listener.name, listener.port);
        let message = format!(
            "Listener {listener} binds to all addresses of this machine, and advertises no address to the other \
             nodes of the cluster. Set {ADVERTISED}={name}://HOST:{port}, with a host name or address that the other \
             nodes can reach, or bind the listener to one address: {name}://HOST:{port}."
        );
        errors.push(fault(values, ADVERTISED, message));
    }
}

fn check_entries(values: &Values, errors: &mut Vec<ConfigError>) {
    for text in values.list(VOTERS).iter().filter(|text| voter(text).is_none()) {
        let message = format!("Cannot read {text:?} in {VOTERS}: a voter is id@host:port, such as 1@127.0.0.1:9093.");
        errors.push(fault(values, VOTERS, message));
    }
    for text in values.list(BOOTSTRAP).iter().filter(|text| host_and_port(text).is_none()) {
        let message = format!(
            "Cannot read {text:?} in {BOOTSTRAP}: an entry is host:port of a controller listener, such as 127.0.0.1:9093."
        );
        errors.push(fault(values, BOOTSTRAP, message));
    }
}

fn check_distinct(values: &Values, voters: &[Voter], errors: &mut Vec<ConfigError>) {
    for (at, voter) in voters.iter().enumerate() {
        if voters[..at].iter().any(|other| other.id == voter.id) {
            let message = format!("{VOTERS} names node {} twice: each voter needs a unique id.", voter.id);
            errors.push(fault(values, VOTERS, message));
        } else if let Some(other) = voters[..at].iter().find(|other| other.address == voter.address) {
            let message = format!(
                "{VOTERS} gives nodes {} and {} the same address {}: correct one of them.",
                other.id, voter.id, voter.address
            );
            errors.push(fault(values, VOTERS, message));
        }
    }
}

fn check_roles(values: &Values, roles: Roles, listeners: &Listeners, errors: &mut Vec<ConfigError>) {
    let known = |role: &String| role == "broker" || role == "controller";
    let given = values.list(ROLES);
    if given.is_empty() || !given.iter().all(known) {
        let message = format!("{ROLES} must be broker, controller, or broker,controller.");
        errors.push(fault(values, ROLES, message));
        return;
    }
    if !roles.broker
        && let Some(listener) = listeners.clients.first()
    {
        let message = format!(
            "{ROLES}=controller serves no clients, but listener {} is not in {NAMES}: remove it from listeners, or \
             set {ROLES}=broker,controller.",
            listener.name
        );
        errors.push(fault(values, ROLES, message));
    }
    if !roles.controller
        && let Some(listener) = listeners.controllers.first()
    {
        let message = format!(
            "{ROLES}=broker is not a controller, but listener {} is in {NAMES}: remove it from listeners, or set \
             {ROLES}=broker,controller.",
            listener.name
        );
        errors.push(fault(values, ROLES, message));
    }
}

/// A node that was meant for a cluster must not start as one of its own: it would take data that the others never see.
fn check_own(values: &Values, roles: Roles, voters: &[Voter], errors: &mut Vec<ConfigError>) {
    let (node, text) = (values.int("node.id"), values.effective(VOTERS).unwrap_or_default());
    let named = voters.iter().any(|voter| voter.id == node);
    if roles.controller && !voters.is_empty() && !named {
        let message = format!(
            "{VOTERS}={text} does not name node.id={node}, which is a controller: add {node}@host:port of its \
             controller listener, or set {ROLES}=broker."
        );
        errors.push(fault(values, VOTERS, message));
    }
    if roles.broker && !roles.controller && named {
        let message = format!(
            "{VOTERS}={text} names node.id={node}, which is not a controller: set {ROLES}=broker,controller, or \
             remove it from the voters."
        );
        errors.push(fault(values, VOTERS, message));
    }
    if roles.broker && !roles.controller && voters.is_empty() && values.list(BOOTSTRAP).is_empty() {
        let message = format!(
            "{ROLES}=broker needs controllers: name their controller listeners in {BOOTSTRAP}=host:port,..., or set \
             {ROLES}=broker,controller."
        );
        errors.push(fault(values, ROLES, message));
    }
}

/// The brokers of a cluster that ZooKeeper held together name each other nowhere: each would become a cluster of its own, and
/// clients' records scatter over them. The file of a single one, as Kafka shipped it, is taken.
fn check_zookeeper(values: &Values, errors: &mut Vec<ConfigError>) {
    const ZOOKEEPER: &str = "zookeeper.connect";
    let is_given = |key: &&str| values.given(key).is_some_and(|value| !value.is_empty());
    let Some(connect) = values.given(ZOOKEEPER).filter(|connect| !connect.is_empty()) else { return };
    let is_here = |server: &str| matches!(jackdaw_protocol::address::host(server), "localhost" | "127.0.0.1" | "::1");
    let servers = connect.split('/').next().unwrap_or_default();
    let is_single =
        definition::list(servers).into_iter().all(is_here) && matches!(values.given("node.id"), None | Some("0"));
    if is_single || [ROLES, VOTERS, BOOTSTRAP].iter().any(is_given) {
        return;
    }
    let node = values.int("node.id");
    let message = format!(
        "{ZOOKEEPER}={connect} configures a ZooKeeper cluster. Jackdaw does not use ZooKeeper, so each broker with \
         this configuration would form its own cluster. If this broker is the only one, remove {ZOOKEEPER}. \
         Otherwise replace it on all brokers with {ROLES}=broker,controller and {NAMES}=CONTROLLER and \
         {VOTERS}={node}@HOST:9093,ID@HOST:9093,... with the id and host of each; and add CONTROLLER://HOST:9093 to \
         the listeners of each."
    );
    errors.push(fault(values, ZOOKEEPER, message));
}

fn check_listener(
    values: &Values,
    listeners: &Listeners,
    voters: &[Voter],
    errors: &mut Vec<ConfigError>,
    warnings: &mut Vec<String>,
) {
    if listeners.controllers.is_empty() {
        let names = values.effective(NAMES).filter(|names| !names.is_empty()).unwrap_or("CONTROLLER");
        let message = format!(
            "The other controllers cannot reach this one: listeners has none of {NAMES}={names}. Add {names}://host:port to \
             listeners, with {NAMES}={names}."
        );
        errors.push(fault(values, NAMES, message));
    }
    let own = voters.iter().find(|voter| voter.id == values.int("node.id"));
    let told = own.and_then(|own| host_and_port(&own.address));
    if let Some((_, told)) = told
        && !listeners.controllers.is_empty()
        && listeners.controllers.iter().all(|listener| listener.port != told && listener.port != 0)
    {
        warnings.push(format!(
            "{VOTERS} gives this node port {told}, but no controller listener in listeners uses that port: the other \
             nodes can reach it only if the port is forwarded."
        ));
    }
}

fn fault(values: &Values, key: &str, message: String) -> ConfigError {
    let error = ConfigError::new(key, values.effective(key), message);
    match values.fixed.get(key) {
        Some(given) => error.at(&given.origin),
        None => error,
    }
}

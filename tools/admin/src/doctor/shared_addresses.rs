//! Reports brokers that advertise the same address, as after a copied file or behind a shared load balancer.

use std::collections::{BTreeMap, BTreeSet};
use std::net::IpAddr;

use jackdaw_protocol::address;

use super::facts::Facts;
use super::finding::{Finding, Severity};

pub(super) const ADVERTISED: &str = "advertised.listeners";

pub(super) fn findings(facts: &Facts) -> Vec<Finding> {
    let mut brokers: BTreeMap<String, BTreeSet<i32>> = BTreeMap::new();
    // A fenced broker may have left its address to its replacement.
    for node in facts.status.nodes.iter().filter(|node| node.broker == Some("active")) {
        // The metadata has only the address of the listener that this client uses.
        let configured = facts.broker_configs.get(&node.id).and_then(|values| values.0.get(ADVERTISED));
        for address in
            node.address.as_deref().into_iter().chain(configured.into_iter().flat_map(|it| remote_addresses(it)))
        {
            brokers.entry(address.to_ascii_lowercase()).or_default().insert(node.id);
        }
    }
    let finding = |(address, ids): (String, BTreeSet<i32>)| {
        let last = ids.last().filter(|_| ids.len() > 1)?;
        let names = Vec::from_iter(ids.iter().map(i32::to_string)).join(", ");
        let finding = Finding::new(
            Severity::Critical,
            "duplicate-address",
            format!("brokers {names} advertise the same address"),
        )
        .with_evidence(format!("each of them advertises {address}"))
        .with_consequence("Requests for one broker reach another, so producers and consumers time out.")
        .with_fix(
            "Give each broker its own address in advertised.listeners, and restart those that change. A load balancer \
                 needs a separate host or port for each broker.",
        )
        .with_command(format!("jackdaw config get {ADVERTISED} --broker {last}"));
        Some(finding)
    };
    brokers.into_iter().filter_map(finding).collect()
}

/// The addresses in a value of `advertised.listeners`, except those that mean another socket on each host.
fn remote_addresses(listeners: &str) -> impl Iterator<Item = &str> {
    let is_local = |host: &str| {
        host.eq_ignore_ascii_case("localhost")
            || host.parse().is_ok_and(|ip: IpAddr| ip.is_loopback() || ip.is_unspecified())
    };
    let addresses = listeners.split(',').filter_map(|listener| Some(listener.trim().split_once("://")?.1));
    addresses.filter(move |it| address::split_remote(it).is_some_and(|(host, _)| !is_local(host)))
}

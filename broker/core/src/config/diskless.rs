//! The settings of diskless topics, and the racks of clients' addresses.

use std::collections::BTreeMap;
use std::net::IpAddr;

use super::error::ConfigError;
use super::values::Values;

pub(super) const ENABLE: &str = "diskless.enable";
const NEED_STORE: [&str; 2] = ["log.diskless.enable", "mirror.remote.storage.enable"];
const NETWORKS: &str = "client.rack.networks";
const URL: &str = "remote.log.storage.url";

pub(super) fn has_store(values: &Values) -> bool {
    values.effective(URL).is_some_and(|url| !url.is_empty())
}

/// Rejects a diskless topic in a cluster without an object store.
pub(super) fn check_topic(topic: &str, own: &BTreeMap<String, String>, broker: &Values) -> Result<(), ConfigError> {
    if has_store(broker) || !own.get(ENABLE).is_some_and(|value| value.trim().eq_ignore_ascii_case("true")) {
        return Ok(());
    }
    let message = format!("Topic {topic}: {ENABLE}=true needs an object store. Set {URL} on every node.");
    Err(ConfigError::new(ENABLE, Some("true"), message))
}

/// The broker setting that cannot take effect, with the message.
pub(super) fn contradiction(values: &Values) -> Option<(&'static str, String)> {
    if let Some(name) = NEED_STORE.into_iter().find(|name| values.flag(name) && !has_store(values)) {
        return Some((name, format!("{name}=true needs an object store. Set {URL} on every node.")));
    }
    let invalid = values.list(NETWORKS).into_iter().find(|entry| Network::parse(entry).is_none())?;
    Some((NETWORKS, format!("{NETWORKS} has the entry {invalid:?}: use RACK=ADDRESS/BITS, such as a=10.0.16.0/20.")))
}

/// The rack of the smallest network in `client.rack.networks` that contains `address`.
pub(super) fn rack_of(values: &Values, address: IpAddr) -> Option<String> {
    let entries = values.list(NETWORKS);
    let containing = entries.iter().filter_map(|entry| Network::parse(entry)).filter(|it| it.contains(address));
    containing.min_by_key(|network| network.host_bits).map(|network| network.rack.to_owned())
}

struct Network<'a> {
    rack: &'a str,
    address: IpAddr,
    host_bits: u32,
}

impl<'a> Network<'a> {
    fn parse(entry: &'a str) -> Option<Network<'a>> {
        let (rack, network) = entry.rsplit_once('=')?;
        let (address, prefix_bits) = network.trim().split_once('/')?;
        let address: IpAddr = address.parse().ok()?;
        let host_bits = if address.is_ipv4() { 32_u32 } else { 128 }.checked_sub(prefix_bits.parse().ok()?)?;
        Some(Network { rack: rack.trim(), address, host_bits }).filter(|network| !network.rack.is_empty())
    }

    fn contains(&self, address: IpAddr) -> bool {
        let bits = |address| match address {
            IpAddr::V4(address) => address.to_ipv6_mapped().to_bits(),
            IpAddr::V6(address) => address.to_bits(),
        };
        (bits(self.address) ^ bits(address)).checked_shr(self.host_bits).unwrap_or(0) == 0
    }
}

#[cfg(test)]
mod tests;

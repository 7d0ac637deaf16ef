//! Turns a mirror's bootstrap servers and client properties into the settings of its connections.

use std::collections::BTreeMap;
use std::sync::Arc;
use std::time::Duration;

use jackdaw_security::client::{ClientSecurity, Login};

use super::SourceError;
use crate::net::tls::Dial;
use crate::peer::PeerConfig;
use crate::spawn;

/// For each of TCP, TLS and SASL; SCRAM takes three round trips.
const CONNECT_TIMEOUT: Duration = Duration::from_secs(10);
/// A connection is closed after this time without a byte while a response is due. A source that throttles reads no
/// request for as long as its throttle time.
const SILENCE_TIMEOUT: Duration = Duration::from_secs(60);
/// The TCP user timeout, which must outlast the packet loss of a wide area network.
const UNACKNOWLEDGED_TIMEOUT: Duration = Duration::from_secs(20);
/// The largest response. The source sends the first batch of a Fetch response whatever its size.
const MAX_RESPONSE_BYTES: usize = 256 * 1024 * 1024;
/// The memory of an unused connection, without its copy of the SASL settings.
const CONNECTION_BYTES: usize = 2048;
/// The memory of the connections to all bootstrap servers of a mirror.
const MAX_BOOTSTRAP_BYTES: usize = 4 * 1024 * 1024;

/// The settings of a mirror's connections. The properties come from a request, so they may name no file of this broker,
/// except for a keytab that the controller has allowed.
pub(super) fn peer_config(mirror: &str, properties: &BTreeMap<String, String>) -> Result<PeerConfig, SourceError> {
    let no_files = |_: &str| Err("a mirror reads no files on the brokers; give the store inline, in PEM".to_owned());
    // This may decrypt a key, and read the system's CAs.
    let security = spawn::in_place(|| ClientSecurity::new(properties, no_files));
    let security = security.map_err(|error| SourceError::Settings(error.to_string()))?;
    let login = match security.login {
        None => None,
        Some(Login::OAuth(endpoint)) if endpoint.tls_options().any(|(name, _)| name.ends_with(".location")) => {
            return Err(SourceError::Settings(
                "an ssl option of sasl.jaas.config names a file, but a mirror reads no files on the brokers; give the \
                 store inline, in PEM, as the option ssl.truststore.certificates"
                    .to_owned(),
            ));
        }
        Some(login @ (Login::With(_) | Login::OAuth(_) | Login::Kerberos(_))) => Some(login),
        Some(Login::TokenFile(_)) => {
            return Err(SourceError::Settings(
                "sasl.oauthbearer.token.endpoint.url names a file, but a mirror reads no files on the brokers; \
                 set it to the URL of the identity provider"
                    .to_owned(),
            ));
        }
    };
    let client_id = properties.get("client.id").map(|id| id.trim()).filter(|id| !id.is_empty());
    Ok(PeerConfig {
        connect_timeout: CONNECT_TIMEOUT,
        request_timeout: SILENCE_TIMEOUT,
        unacknowledged_timeout: UNACKNOWLEDGED_TIMEOUT,
        max_response_bytes: MAX_RESPONSE_BYTES,
        max_in_flight: 1024,
        backoff: Duration::from_millis(50),
        login,
        tls: security.tls.map(|dialer| Arc::new(Dial::to_other_cluster(dialer))),
        ..PeerConfig::new(client_id.map_or_else(|| format!("jackdaw-mirror-{mirror}"), str::to_owned))
    })
}

/// Bounds the product of the bootstrap servers and the properties that each of their connections copies.
pub(super) fn check_size(servers: usize, properties: &BTreeMap<String, String>) -> Result<(), SourceError> {
    let copied = properties.iter().filter(|(name, _)| name.starts_with("sasl."));
    let bytes: usize = copied.map(|(_, value)| value.len()).sum();
    let limit = MAX_BOOTSTRAP_BYTES / (CONNECTION_BYTES + bytes);
    if servers <= limit {
        return Ok(());
    }
    Err(SourceError::Settings(format!(
        "the mirror has {servers} bootstrap servers, but with {bytes} bytes of sasl.* properties the \
         limit is {limit}; list fewer servers"
    )))
}

/// Parses entries of the form `host:port`. An IPv6 address is in brackets.
pub(super) fn addresses(servers: &[String]) -> Result<Vec<(String, u16)>, SourceError> {
    let parse = |server: &str| {
        let address = jackdaw_protocol::address::split_remote(server).map(|(host, port)| (host.to_owned(), port));
        address.ok_or_else(|| SourceError::Settings(format!("the source address {server:?} is not HOST:PORT")))
    };
    let servers = servers.iter().flat_map(|list| list.split(',')).map(str::trim).filter(|server| !server.is_empty());
    let addresses = servers.map(parse).collect::<Result<Vec<_>, _>>()?;
    if addresses.is_empty() { Err(no_servers()) } else { Ok(addresses) }
}

pub(super) fn no_servers() -> SourceError {
    SourceError::Settings("the mirror has no source address; give at least one HOST:PORT".to_owned())
}

#[cfg(test)]
mod tests;

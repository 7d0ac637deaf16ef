//! Protocol versions and cipher suites by the names that Java and IANA give them.

use std::sync::Arc;

use rustls::crypto::{CryptoProvider, ring};
use rustls::{NamedGroup, SupportedCipherSuite, SupportedProtocolVersion, version};

use super::settings::TlsError;

const PROTOCOLS: &str = "ssl.enabled.protocols";
const SUITES: &str = "ssl.cipher.suites";
const SLOW: NamedGroup = NamedGroup::secp384r1;

/// The cryptography under TLS: ring's. A client offers a key for the first of its groups.
#[expect(
    deprecated,
    reason = "it has no key exchange for the time after quantum computers; the crate that has needs cmake"
)]
pub fn cryptography() -> CryptoProvider {
    let mut provider = ring::default_provider();
    provider.kx_groups.sort_by_key(|group| group.name() == SLOW);
    provider
}

/// The same without the group that costs a listener the time of ten other handshakes: rustls chooses it wherever a client knows it, and
/// most do.
pub(super) fn without_slow_group(provider: &CryptoProvider) -> CryptoProvider {
    let mut provider = provider.clone();
    provider.kx_groups.retain(|group| group.name() != SLOW);
    provider
}

/// The names in a list value.
fn list(value: &str) -> Vec<&str> {
    value.split(',').map(str::trim).filter(|name| !name.is_empty()).collect()
}

fn refused(setting: &'static str, value: &str, known: impl Iterator<Item = String>) -> TlsError {
    let known: Vec<String> = known.collect();
    let reason = format!("none of them is supported; the supported cipher suites are: {}", known.join(", "));
    TlsError::Setting { setting, value: value.to_owned(), reason }
}

/// Those of the protocols that are served. Older ones than TLS 1.2 are not.
pub(super) fn protocols(value: Option<&str>) -> Result<Vec<&'static SupportedProtocolVersion>, TlsError> {
    let served = [("TLSv1.3", &version::TLS13), ("TLSv1.2", &version::TLS12)];
    let value = value.unwrap_or("TLSv1.2,TLSv1.3");
    let wanted = list(value);
    let chosen = served.iter().filter(|(name, _)| wanted.contains(name)).map(|(_, version)| *version);
    let chosen: Vec<_> = chosen.collect();
    let names = served.iter().map(|(name, _)| (*name).to_owned());
    if chosen.is_empty() { Err(refused(PROTOCOLS, value, names)) } else { Ok(chosen) }
}

/// The cryptography, with those of the cipher suites that are served: all, if none is named.
pub(super) fn provider(value: Option<&str>) -> Result<Arc<CryptoProvider>, TlsError> {
    let mut provider = cryptography();
    let Some(value) = value.filter(|value| !list(value).is_empty()) else { return Ok(Arc::new(provider)) };
    let names: Vec<String> = provider.cipher_suites.iter().map(name).collect();
    let wanted = list(value);
    provider.cipher_suites.retain(|suite| wanted.contains(&name(suite).as_str()));
    if provider.cipher_suites.is_empty() {
        return Err(refused(SUITES, value, names.into_iter()));
    }
    Ok(Arc::new(provider))
}

/// Rustls marks suites of TLS 1.3 in their names.
fn name(suite: &SupportedCipherSuite) -> String {
    format!("{:?}", suite.suite()).replace("TLS13_", "TLS_")
}

#[cfg(test)]
mod tests;

//! Certificate verification without a handshake, and Java's patterns without a rule, for the targets in `tests/fuzz/`.

use std::time::Duration;

use fancy_regex::Regex;
use rustls::Error;
use rustls::pki_types::{CertificateDer, ServerName, UnixTime};
use rustls::server::danger::ClientCertVerifier;

use super::java_regex;
use super::revocation::Revocations;
use super::trust::{Clients, Trust, check_host};

/// Verifies a client's chain, and then that its certificate is for `localhost`. An invalid revocation list is ignored.
pub fn verify(
    certificate: &CertificateDer<'_>,
    intermediates: &[CertificateDer<'_>],
    trusted: Vec<CertificateDer<'static>>,
    revocation_list: &[u8],
    now_seconds: u64,
) -> [Result<(), Error>; 2] {
    let revoked = Revocations::parse(revocation_list, &trusted).unwrap_or_default();
    let clients = Clients { trust: Trust::new(trusted, revoked), is_required: true };
    let now = UnixTime::since_unix_epoch(Duration::from_secs(now_seconds));
    let host = ServerName::try_from("localhost").expect("it is a host name");
    [clients.verify_client_cert(certificate, intermediates, now).map(drop), check_host(certificate, &host)]
}

/// Whether a pattern in Java's syntax matches the whole text. `None` if it is invalid or too complex.
pub fn java_matches(pattern: &str, text: &str) -> Option<bool> {
    let translated = java_regex::translate(pattern).ok()?;
    Regex::new(&format!("^(?:{})$", translated.pattern)).ok()?.is_match(text).ok()
}

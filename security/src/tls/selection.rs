//! Chooses among the keys of a keystore, for each handshake.
//!
//! In this order, a key is preferred if the peer supports its algorithm, if the peer requested it (a client by the host name, a
//! server by its CAs), and if its certificate is valid now. The order of the keystore breaks ties.

use std::sync::Arc;

use rustls::SignatureScheme;
use rustls::client::ResolvesClientCert;
use rustls::pki_types::{CertificateDer, ServerName, UnixTime};
use rustls::server::{ClientHello, ResolvesServerCert};
use rustls::sign::CertifiedKey;
use x509_cert::der::Encode;

use super::x509::Certificate;
use super::{names, trust};

/// The usable keys of a keystore. Each has a certificate.
#[derive(Debug)]
pub(super) struct Keys(pub(super) Vec<Arc<CertifiedKey>>);

impl Keys {
    /// The first certificate of each key.
    pub(super) fn certificates(&self) -> Vec<CertificateDer<'static>> {
        self.0.iter().map(|key| key.cert[0].clone()).collect()
    }

    fn choose(
        &self,
        schemes: &[SignatureScheme],
        is_requested: impl Fn(&[CertificateDer<'static>]) -> bool,
    ) -> Option<Arc<CertifiedKey>> {
        if let [only] = &self.0[..] {
            return Some(only.clone());
        }
        // The clock by which rustls validates the peer. It passes no time to a resolver.
        let now = UnixTime::now().as_secs();
        let rank = |key: &&Arc<CertifiedKey>| {
            let is_valid = names::validity(&key.cert[0]).is_some_and(|(from, until)| (from..=until).contains(&now));
            (key.key.choose_scheme(schemes).is_none(), !is_requested(&key.cert), !is_valid)
        };
        self.0.iter().min_by_key(rank).cloned()
    }
}

impl ResolvesServerCert for Keys {
    fn resolve(&self, hello: ClientHello<'_>) -> Option<Arc<CertifiedKey>> {
        let host = hello.server_name().and_then(|host| ServerName::try_from(host).ok());
        self.choose(hello.signature_schemes(), |chain| {
            host.as_ref().is_some_and(|host| trust::check_host(&chain[0], host).is_ok())
        })
    }
}

impl ResolvesClientCert for Keys {
    fn resolve(&self, authorities: &[&[u8]], schemes: &[SignatureScheme]) -> Option<Arc<CertifiedKey>> {
        self.choose(schemes, |chain| {
            let parsed = chain.iter().filter_map(|encoded| Certificate::parse(encoded));
            let mut names = parsed.flat_map(|certificate| [certificate.issuer, certificate.subject]);
            names.any(|name| name.to_der().is_ok_and(|name| authorities.contains(&name.as_slice())))
        })
    }

    fn has_certs(&self) -> bool {
        true
    }
}

#[cfg(test)]
mod tests;

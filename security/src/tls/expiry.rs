//! Finds the certificate whose expiry first breaks a node's identity: its own, or that of one of its CAs, up to the root.

use rustls::pki_types::CertificateDer;

use super::x509::Certificate;
use super::{names, signatures};

/// The most CAs that are followed above a certificate. CAs that have signed each other form a cycle.
const MAX_ISSUERS: usize = 10;

/// The first expiry in a certificate chain.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Expiry {
    /// The subject of the node's own certificate.
    pub holder: String,
    /// The subject of the certificate that expires: the holder, or one of its CAs.
    pub subject: String,
    /// In seconds since 1970.
    pub expires_s: u64,
}

impl Expiry {
    /// `chain` begins with the node's own certificate. A keystore usually omits the root, so `trusted` supplies it.
    pub(super) fn of(chain: &[CertificateDer<'static>], trusted: &[CertificateDer<'static>]) -> Option<Expiry> {
        let own = chain.first()?;
        let path = std::iter::successors(Some(own), |certificate| issuer(certificate, chain, trusted));
        let (expires_s, first) =
            path.take(1 + MAX_ISSUERS).filter_map(|it| Some((expires_s(it)?, it))).min_by_key(|(time, _)| *time)?;
        let subject = |certificate| names::subject(certificate).unwrap_or_default();
        Some(Expiry { holder: subject(own), subject: subject(first), expires_s })
    }
}

fn expires_s(certificate: &CertificateDer<'_>) -> Option<u64> {
    names::validity(certificate).map(|(_, until)| until)
}

/// The CA certificate that validates `certificate` for the longest time. A CA has several if it was renewed or cross-signed.
fn issuer<'a>(
    certificate: &CertificateDer<'_>,
    chain: &'a [CertificateDer<'static>],
    trusted: &'a [CertificateDer<'static>],
) -> Option<&'a CertificateDer<'static>> {
    let issued = Certificate::parse(certificate).filter(|it| !it.is_self_issued())?;
    let has_signed =
        |ca: &Certificate<'_>| ca.subject == issued.issuer && signatures::is_signed_by(&issued.signed, ca.key);
    let presented = Vec::from_iter(chain.iter().filter(|it| Certificate::parse(it).is_some_and(|ca| has_signed(&ca))));
    // Peers may trust only the root, so a renewed intermediate CA in the truststore does not replace the presented one.
    let may_replace = |ca: &Certificate<'_>| presented.is_empty() || ca.is_self_issued();
    let listed =
        trusted.iter().filter(|it| Certificate::parse(it).is_some_and(|ca| has_signed(&ca) && may_replace(&ca)));
    presented.iter().copied().chain(listed).max_by_key(|it| expires_s(it))
}

#[cfg(test)]
mod tests;

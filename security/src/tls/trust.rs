//! Whom a certificate must be vouched for by.
//!
//! Beside what authorities signed, a certificate is taken that the truststore itself lists, as Java does: many who have no authority
//! give each side the other's certificate. Who is listed so vouches for nobody else, unless his certificate is that of an authority.

use std::fmt;
use std::sync::Arc;

use rustls::client::danger::{HandshakeSignatureValid, ServerCertVerified, ServerCertVerifier};
use rustls::client::{verify_server_cert_signed_by_trust_anchor, verify_server_name};
use rustls::crypto::{CryptoProvider, WebPkiSupportedAlgorithms, verify_tls12_signature, verify_tls13_signature};
use rustls::pki_types::{CertificateDer, ServerName, UnixTime};
use rustls::server::danger::{ClientCertVerified, ClientCertVerifier};
use rustls::server::{ParsedCertificate, WebPkiClientVerifier};
use rustls::{CertificateError, DigitallySignedStruct, DistinguishedName, Error, RootCertStore, SignatureScheme};

use super::names;
use super::x509_v1::{Old, readable};

/// Certificates that are trusted.
#[derive(Clone)]
pub(super) struct Trust {
    roots: Arc<RootCertStore>,
    /// Those of them that may sign others.
    authorities: Arc<RootCertStore>,
    listed: Arc<Vec<CertificateDer<'static>>>,
}

impl fmt::Debug for Trust {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "{} trusted certificates", self.listed.len())
    }
}

impl Trust {
    pub(super) fn new(listed: Vec<CertificateDer<'static>>) -> Trust {
        let (mut roots, mut authorities) = (RootCertStore::empty(), RootCertStore::empty());
        roots.add_parsable_certificates(listed.iter().cloned());
        authorities.add_parsable_certificates(listed.iter().filter(|own| names::is_authority(own)).cloned());
        Trust { roots: Arc::new(roots), authorities: Arc::new(authorities), listed: Arc::new(listed) }
    }

    /// The authorities that this machine trusts: the only files that are read in this crate.
    pub(super) fn of_system() -> Trust {
        Trust::new(rustls_native_certs::load_native_certs().certs)
    }

    pub(super) fn is_empty(&self) -> bool {
        self.roots.is_empty()
    }

    /// Whether the truststore has this very certificate.
    ///
    /// # Errors
    /// It has, but its time is over, or has not come.
    fn lists(&self, certificate: &CertificateDer<'_>, now: UnixTime) -> Result<bool, Error> {
        if !self.listed.iter().any(|listed| **listed == **certificate) {
            return Ok(false);
        }
        names::validity(certificate).map_or(Ok(true), |validity| holds(validity, now).map(|()| true))
    }

    /// Whether an authority itself has signed a certificate of X.509 version 1; none for one of another version.
    ///
    /// # Errors
    /// None has, or the certificate's time is over, or has not come.
    fn vouches_for_old(
        &self,
        certificate: &CertificateDer<'_>,
        now: UnixTime,
        algorithms: &WebPkiSupportedAlgorithms,
    ) -> Option<Result<(), Error>> {
        let old = Old::parse(certificate)?;
        let validity = names::validity(certificate)?;
        let is_signed = self.authorities.roots.iter().any(|authority| old.is_signed_by(authority, algorithms));
        Some(if is_signed { holds(validity, now) } else { Err(CertificateError::UnknownIssuer.into()) })
    }
}

fn holds((from, until): (u64, u64), now: UnixTime) -> Result<(), Error> {
    match now.as_secs() {
        now if now < from => Err(CertificateError::NotValidYet.into()),
        now if now > until => Err(CertificateError::Expired.into()),
        _ => Ok(()),
    }
}

/// Judges clients. `is_required`: one without a certificate is turned away.
pub(super) fn clients(
    trust: Trust,
    provider: &Arc<CryptoProvider>,
    is_required: bool,
) -> Result<Arc<dyn ClientCertVerifier>, String> {
    let verifier = |roots: &Arc<RootCertStore>| {
        let builder = WebPkiClientVerifier::builder_with_provider(roots.clone(), provider.clone());
        let builder = if is_required { builder } else { builder.allow_unauthenticated() };
        builder.build().map_err(|error| error.to_string())
    };
    let by_all = verifier(&trust.roots)?;
    // It is not made without any.
    let has_authorities = !trust.authorities.is_empty();
    let by_authority = has_authorities.then(|| verifier(&trust.authorities)).transpose()?;
    Ok(Arc::new(Clients { trust, by_all, by_authority, algorithms: provider.signature_verification_algorithms }))
}

#[derive(Debug)]
struct Clients {
    trust: Trust,
    /// Tells clients whose certificates are taken, and checks signatures.
    by_all: Arc<dyn ClientCertVerifier>,
    by_authority: Option<Arc<dyn ClientCertVerifier>>,
    algorithms: WebPkiSupportedAlgorithms,
}

impl ClientCertVerifier for Clients {
    fn client_auth_mandatory(&self) -> bool {
        self.by_all.client_auth_mandatory()
    }

    fn root_hint_subjects(&self) -> &[DistinguishedName] {
        self.by_all.root_hint_subjects()
    }

    fn verify_client_cert(
        &self,
        end_entity: &CertificateDer<'_>,
        intermediates: &[CertificateDer<'_>],
        now: UnixTime,
    ) -> Result<ClientCertVerified, Error> {
        if self.trust.lists(end_entity, now)? {
            return Ok(ClientCertVerified::assertion());
        }
        if let Some(vouched) = self.trust.vouches_for_old(end_entity, now, &self.algorithms) {
            return vouched.map(|()| ClientCertVerified::assertion());
        }
        let by_authority = self.by_authority.as_ref().ok_or(CertificateError::UnknownIssuer)?;
        by_authority.verify_client_cert(end_entity, intermediates, now)
    }

    fn verify_tls12_signature(
        &self,
        message: &[u8],
        cert: &CertificateDer<'_>,
        dss: &DigitallySignedStruct,
    ) -> Result<HandshakeSignatureValid, Error> {
        self.by_all.verify_tls12_signature(message, &readable(cert), dss)
    }

    fn verify_tls13_signature(
        &self,
        message: &[u8],
        cert: &CertificateDer<'_>,
        dss: &DigitallySignedStruct,
    ) -> Result<HandshakeSignatureValid, Error> {
        self.by_all.verify_tls13_signature(message, &readable(cert), dss)
    }

    fn supported_verify_schemes(&self) -> Vec<SignatureScheme> {
        self.by_all.supported_verify_schemes()
    }
}

/// Judges servers.
#[derive(Debug)]
pub(super) struct Servers {
    pub(super) trust: Trust,
    pub(super) algorithms: WebPkiSupportedAlgorithms,
    /// The certificate must be for the host that was dialled.
    pub(super) checks_host: bool,
}

impl Servers {
    /// Whoever it is for.
    fn check_trust(
        &self,
        certificate: &CertificateDer<'_>,
        intermediates: &[CertificateDer<'_>],
        now: UnixTime,
    ) -> Result<(), Error> {
        if self.trust.lists(certificate, now)? {
            return Ok(());
        }
        if let Some(vouched) = self.trust.vouches_for_old(certificate, now, &self.algorithms) {
            return vouched;
        }
        let parsed = ParsedCertificate::try_from(certificate)?;
        let (roots, algorithms) = (&self.trust.authorities, self.algorithms.all);
        verify_server_cert_signed_by_trust_anchor(&parsed, roots, intermediates, now, algorithms)
    }

    /// Where a certificate names no host in its extension, its common name counts, as in Java.
    fn check_host(certificate: &CertificateDer<'_>, host: &ServerName<'_>) -> Result<(), Error> {
        let checked = verify_server_name(&ParsedCertificate::try_from(&readable(certificate))?, host);
        let ServerName::DnsName(wanted) = host else { return checked };
        match names::common_name_as_host(certificate) {
            Some(name) if name.eq_ignore_ascii_case(wanted.as_ref()) => Ok(()),
            _ => checked,
        }
    }
}

impl ServerCertVerifier for Servers {
    fn verify_server_cert(
        &self,
        end_entity: &CertificateDer<'_>,
        intermediates: &[CertificateDer<'_>],
        server_name: &ServerName<'_>,
        _ocsp_response: &[u8],
        now: UnixTime,
    ) -> Result<ServerCertVerified, Error> {
        self.check_trust(end_entity, intermediates, now)?;
        if self.checks_host {
            Servers::check_host(end_entity, server_name)?;
        }
        Ok(ServerCertVerified::assertion())
    }

    fn verify_tls12_signature(
        &self,
        message: &[u8],
        cert: &CertificateDer<'_>,
        dss: &DigitallySignedStruct,
    ) -> Result<HandshakeSignatureValid, Error> {
        verify_tls12_signature(message, &readable(cert), dss, &self.algorithms)
    }

    fn verify_tls13_signature(
        &self,
        message: &[u8],
        cert: &CertificateDer<'_>,
        dss: &DigitallySignedStruct,
    ) -> Result<HandshakeSignatureValid, Error> {
        verify_tls13_signature(message, &readable(cert), dss, &self.algorithms)
    }

    fn supported_verify_schemes(&self) -> Vec<SignatureScheme> {
        self.algorithms.supported_schemes()
    }
}

#[cfg(test)]
mod tests;

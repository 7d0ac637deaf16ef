//! Verifies the certificate of a client or a server.
//!
//! As in Java, a certificate is trusted if a CA in the truststore has issued it, or if the truststore lists it: clusters without a
//! CA give each side the other's certificate. A listed certificate can issue others only if it is a CA certificate.

use std::fmt;

use rustls::client::danger::{HandshakeSignatureValid, ServerCertVerified, ServerCertVerifier};
use rustls::client::verify_server_name;
use rustls::pki_types::{CertificateDer, ServerName, UnixTime};
use rustls::server::ParsedCertificate;
use rustls::server::danger::{ClientCertVerified, ClientCertVerifier};
use rustls::{CertificateError, DigitallySignedStruct, DistinguishedName, Error, SignatureScheme};
use x509_cert::der::Encode;

use super::path::{Authorities, Role, StandIn};
use super::revocation::Revocations;
use super::x509::Certificate;
use super::{names, signatures};

/// A truststore, and the certificates that are revoked.
pub(super) struct Trust {
    pub(super) listed: Vec<CertificateDer<'static>>,
    /// The subjects of `listed`. A client chooses its certificate by them.
    subjects: Vec<DistinguishedName>,
    authorities: Authorities,
    revoked: Revocations,
}

impl fmt::Debug for Trust {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "{} trusted certificates", self.listed.len())
    }
}

impl Trust {
    pub(super) fn new(listed: Vec<CertificateDer<'static>>, revoked: Revocations) -> Trust {
        let parsed = || listed.iter().filter_map(|encoded| Certificate::parse(encoded));
        let subjects = parsed().filter_map(|certificate| Some(certificate.subject.to_der().ok()?.into())).collect();
        let authorities = Authorities::new(parsed().filter(names::is_authority), &revoked);
        Trust { listed, subjects, authorities, revoked }
    }

    /// Whether it has no certificate that can be parsed.
    pub(super) fn is_empty(&self) -> bool {
        self.subjects.is_empty()
    }

    fn verify(
        &self,
        peer: Role,
        encoded: &CertificateDer<'_>,
        intermediates: &[CertificateDer<'_>],
        now: UnixTime,
    ) -> Result<(), Error> {
        let certificate = Certificate::parse(encoded).ok_or(CertificateError::BadEncoding)?;
        if !self.listed.iter().any(|listed| **listed == **encoded) {
            return self.authorities.validate((certificate, peer), intermediates, &self.revoked, now);
        }
        signatures::check_key(certificate.key)?;
        self.revoked.check(&certificate)?;
        match names::validity(encoded) {
            Some((from, _)) if now.as_secs() < from => Err(CertificateError::NotValidYet.into()),
            Some((_, until)) if now.as_secs() > until => Err(CertificateError::Expired.into()),
            _ => Ok(()),
        }
    }
}

/// The methods that the verifiers of clients and of servers share.
macro_rules! handshake_signatures {
    () => {
        fn verify_tls12_signature(
            &self,
            message: &[u8],
            cert: &CertificateDer<'_>,
            dss: &DigitallySignedStruct,
        ) -> Result<HandshakeSignatureValid, Error> {
            signatures::verify_tls12(message, cert, dss)
        }

        fn verify_tls13_signature(
            &self,
            message: &[u8],
            cert: &CertificateDer<'_>,
            dss: &DigitallySignedStruct,
        ) -> Result<HandshakeSignatureValid, Error> {
            signatures::verify_tls13(message, cert, dss)
        }

        fn supported_verify_schemes(&self) -> Vec<SignatureScheme> {
            signatures::schemes()
        }
    };
}

/// Verifies clients.
#[derive(Debug)]
pub(super) struct Clients {
    pub(super) trust: Trust,
    /// A client without a certificate is rejected.
    pub(super) is_required: bool,
}

impl ClientCertVerifier for Clients {
    fn client_auth_mandatory(&self) -> bool {
        self.is_required
    }

    fn root_hint_subjects(&self) -> &[DistinguishedName] {
        &self.trust.subjects
    }

    fn verify_client_cert(
        &self,
        end_entity: &CertificateDer<'_>,
        intermediates: &[CertificateDer<'_>],
        now: UnixTime,
    ) -> Result<ClientCertVerified, Error> {
        self.trust.verify(Role::Client, end_entity, intermediates, now).map(|()| ClientCertVerified::assertion())
    }

    handshake_signatures!();
}

/// Verifies servers.
#[derive(Debug)]
pub(super) struct Servers {
    pub(super) trust: Trust,
    /// The certificate must be for the host that the client connected to.
    pub(super) checks_host: bool,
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
        self.trust.verify(Role::Server, end_entity, intermediates, now)?;
        if self.checks_host {
            check_host(end_entity, server_name)?;
        }
        Ok(ServerCertVerified::assertion())
    }

    handshake_signatures!();
}

/// Checks that a certificate is for this host. As in Java, its common name counts if it has no DNS name among its alternative names.
pub(super) fn check_host(certificate: &CertificateDer<'_>, host: &ServerName<'_>) -> Result<(), Error> {
    let parsed = Certificate::parse(certificate).ok_or(CertificateError::BadEncoding)?;
    let stand_in = StandIn::new(&parsed, Role::Server)?;
    verify_server_name(&ParsedCertificate::try_from(&stand_in.encoded)?, host)
}

#[cfg(test)]
mod tests;

//! Why two sides did not agree on TLS, with what to do about it. "It" is the other side.

use rustls::{AlertDescription as Alert, CertificateError, Error};

use super::path::Violation;
use super::signatures::Unacceptable;

/// Cause and cure.
pub fn explain(error: &Error) -> String {
    let known = match error {
        Error::NoCertificatesPresented => {
            "the peer sent no certificate, but ssl.client.auth=required: configure a keystore on the peer \
             (ssl.keystore.location)"
        }
        Error::InvalidCertificate(error) => return of_certificate(error),
        Error::AlertReceived(alert) => return of_alert(*alert),
        Error::InvalidMessage(_) => {
            "the peer does not use TLS, but this port requires it: set security.protocol=SSL on the client"
        }
        Error::PeerIncompatible(why) => {
            return format!(
                "no TLS protocol or cipher suite in common ({why:?}): compare ssl.enabled.protocols and \
                 ssl.cipher.suites"
            );
        }
        other => return other.to_string(),
    };
    known.to_owned()
}

fn of_certificate(error: &CertificateError) -> String {
    let known = match error {
        CertificateError::Expired | CertificateError::ExpiredContext { .. } => {
            "the peer's certificate has expired, or that of one of its CAs: renew it"
        }
        CertificateError::NotValidYet | CertificateError::NotValidYetContext { .. } => {
            "the peer's certificate is not valid yet: wait, or correct the clocks"
        }
        // Its signer may have the name of a listed one.
        CertificateError::UnknownIssuer | CertificateError::BadSignature => {
            "the peer's certificate is not signed by a trusted CA: add its CA to the truststore \
             (ssl.truststore.location)"
        }
        CertificateError::NotValidForName | CertificateError::NotValidForNameContext { .. } => {
            "the peer's certificate does not match its host name: issue one that includes the host (subjectAltName), \
             or set ssl.endpoint.identification.algorithm to an empty value to disable host name verification"
        }
        CertificateError::Revoked => {
            "the peer's certificate, or that of its CA, is revoked (ssl.crl.location): issue a new one"
        }
        CertificateError::InvalidPurpose => {
            "the extended key usage of the peer's certificate, or of its CA, does not allow this use: a client needs \
             clientAuth, a listener serverAuth, and a node with mutual TLS both"
        }
        CertificateError::Other(other) if other.0.is::<Unacceptable>() || other.0.is::<Violation>() => {
            return format!("the peer's certificate chain is rejected, because {other}");
        }
        other => return format!("the peer's certificate is rejected ({other:?}): issue another"),
    };
    known.to_owned()
}

fn of_alert(alert: Alert) -> String {
    let known = match alert {
        Alert::UnknownCA | Alert::BadCertificate | Alert::CertificateUnknown => {
            "the peer does not trust the certificate of this node: its truststore needs the signing CA, and the \
             certificate must include the host that the peer connected to"
        }
        Alert::CertificateExpired => {
            "the peer reports that the certificate of this node has expired, or that of one of its CAs: renew it"
        }
        Alert::CertificateRevoked => "the peer reports that the certificate of this node is revoked: issue a new one",
        Alert::CertificateRequired => "the peer requires a client certificate: set ssl.keystore.location",
        Alert::HandshakeFailure | Alert::ProtocolVersion => {
            "the peer has no protocol or cipher suite in common with this node, or requires a client certificate: \
             compare ssl.enabled.protocols and ssl.cipher.suites"
        }
        other => return format!("the peer aborted the handshake with {other:?}"),
    };
    known.to_owned()
}

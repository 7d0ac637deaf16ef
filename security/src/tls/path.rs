//! Validates the path from a peer's certificate to a trusted CA.
//!
//! Rustls's webpki builds and checks the path, but by the rules of the web, which exclude certificates that Java accepts: version 1,
//! critical certificate policies, a client whose certificate says `CA:TRUE`. So it gets a *stand-in* for each certificate,
//! with the same names, key, validity and constraints. Where it would verify the signature of a stand-in, [`Originals`] verifies
//! that of the original. Each path that it finds must then pass [`check_path`], on the originals.

use std::cell::Cell;
use std::fmt;
use std::sync::Arc;

use rustls::pki_types::alg_id::AlgorithmIdentifier;
use rustls::pki_types::{CertificateDer, InvalidSignature, SignatureVerificationAlgorithm, UnixTime};
use rustls::{CertificateError, Error, OtherError, RootCertStore};
use webpki::{EndEntityCert, KeyUsage, VerifiedPath};
use x509_cert::der::asn1::{AnyRef, BitStringRef, ObjectIdentifier};
use x509_cert::der::{self, Decode, Encode, Tag};

use super::revocation::Revocations;
use super::signatures::{self, KEY_FAMILIES};
use super::x509::{
    self, ALTERNATIVE_NAMES, BASIC_CONSTRAINTS, Certificate, Extension, NAME_CONSTRAINTS, PublicKey, explicit,
};
use super::{client_rules, names, policies};

const EXTENDED_KEY_USAGE: ObjectIdentifier = ObjectIdentifier::new_unwrap("2.5.29.37");
const ANY_PURPOSE: ObjectIdentifier = ObjectIdentifier::new_unwrap("2.5.29.37.0");
const SERVER_AUTH: ObjectIdentifier = ObjectIdentifier::new_unwrap("1.3.6.1.5.5.7.3.1");
const CLIENT_AUTH: ObjectIdentifier = ObjectIdentifier::new_unwrap("1.3.6.1.5.5.7.3.2");

/// Extensions that may be critical, and that rustls need not see.
const OMITTED: [ObjectIdentifier; 6] = [
    x509::KEY_USAGE,
    EXTENDED_KEY_USAGE,                        // see `check_purpose`
    ObjectIdentifier::new_unwrap("2.5.29.31"), // cRLDistributionPoints
    policies::POLICIES,
    policies::MAPPINGS,
    policies::INHIBIT_ANY,
];

/// The signature algorithm of all stand-ins: a NULL, which no real algorithm has in the place of its OID.
const STAND_IN: &[u8] = &[5, 0];

/// The place of a certificate in a path.
#[derive(Clone, Copy, PartialEq, Eq)]
pub(super) enum Role {
    Client,
    Server,
    Issuer,
}

/// A certificate in the form that rustls accepts.
pub(super) struct StandIn {
    pub(super) encoded: CertificateDer<'static>,
    /// Its `tbsCertificate`.
    message: Vec<u8>,
}

impl StandIn {
    pub(super) fn new(original: &Certificate<'_>, role: Role) -> Result<StandIn, Error> {
        StandIn::encode(original, role).map_err(|_| CertificateError::BadEncoding.into())
    }

    fn encode(original: &Certificate<'_>, role: Role) -> der::Result<StandIn> {
        let algorithm = encode(Tag::Sequence, &[STAND_IN])?;
        let family = encode(Tag::Sequence, &[original.key.family()])?;
        let key = encode(Tag::Sequence, &[&family, &BitStringRef::from_bytes(original.key.bytes)?.to_der()?])?;
        let fields: [&[u8]; 8] = [
            &encode(explicit(0), &[&2u8.to_der()?])?,
            &original.serial.to_der()?,
            &algorithm,
            &original.issuer.to_der()?,
            &original.validity.to_der()?,
            &original.subject.to_der()?,
            &key,
            &encode(explicit(3), &[&encode(Tag::Sequence, &[&extensions(original, role)?])?])?,
        ];
        let message = encode(Tag::Sequence, &fields)?;
        let encoded = encode(Tag::Sequence, &[&message, &algorithm, &BitStringRef::from_bytes(&[0])?.to_der()?])?;
        Ok(StandIn { encoded: encoded.into(), message })
    }
}

fn encode(tag: Tag, parts: &[&[u8]]) -> der::Result<Vec<u8>> {
    AnyRef::new(tag, &parts.concat())?.to_der()
}

/// The extensions of a stand-in. An unknown critical extension stays, so that rustls rejects the certificate.
fn extensions(original: &Certificate<'_>, role: Role) -> der::Result<Vec<u8>> {
    let mut encoded = Vec::new();
    let mut add = |id: &[u8], value: &[u8]| -> der::Result<()> {
        let (id, value) = (encode(Tag::ObjectIdentifier, &[id])?, encode(Tag::OctetString, &[value])?);
        encoded.extend(encode(Tag::Sequence, &[&id, &true.to_der()?, &value])?);
        Ok(())
    };
    // The common name takes the place of a DNS name, and so it is subject to the name constraints of the CAs.
    // For a client, `client_rules` checks that in the way of Java.
    let host = names::common_name_as_host(original).filter(|_| role == Role::Server || !original.is_version_3);
    let host = host.map(|host| encode(names::DNS_NAME, &[host.as_bytes()])).transpose()?;
    for extension in original.extensions.iter().filter(|extension| is_kept(extension, role)) {
        match x509::sequence(extension.value).as_deref() {
            // Rustls ignores the key usage of a CA (RFC 5280, 6.1.4 n).
            _ if extension.is(BASIC_CONSTRAINTS) && !names::is_authority(original) => {}
            // Rustls reads path lengths up to 255, and Java writes 2^31 - 1 for "unlimited".
            Some([is_ca, limit]) if extension.is(BASIC_CONSTRAINTS) && matches!(limit.value(), [1..0x80, _, ..]) => {
                add(extension.id, &encode(Tag::Sequence, &[&is_ca.to_der()?])?)?;
            }
            Some(_) if extension.is(ALTERNATIVE_NAMES) => {
                let listed = AnyRef::from_der(extension.value)?.value();
                add(extension.id, &encode(Tag::Sequence, &[listed, host.as_deref().unwrap_or_default()])?)?;
            }
            _ => add(extension.id, extension.value)?,
        }
    }
    if let Some(host) = host
        && original.extension(ALTERNATIVE_NAMES).next().is_none()
    {
        add(ALTERNATIVE_NAMES.as_bytes(), &encode(Tag::Sequence, &[&host])?)?;
    }
    Ok(encoded)
}

fn is_kept(extension: &Extension<'_>, role: Role) -> bool {
    if extension.is(BASIC_CONSTRAINTS) || extension.is(NAME_CONSTRAINTS) {
        return role == Role::Issuer;
    }
    let is_omitted = OMITTED.iter().any(|id| extension.is(*id))
        || extension.is(policies::CONSTRAINTS) && policies::is_understood(extension.value);
    extension.is(ALTERNATIVE_NAMES) || extension.is_critical && !is_omitted
}

/// Checks that the extended key usage, if there is one, allows the role of the peer.
fn check_purpose(certificate: &Certificate<'_>, peer: Role) -> Result<(), Error> {
    let required = if peer == Role::Server { SERVER_AUTH } else { CLIENT_AUTH };
    let allows = |purpose: &AnyRef<'_>| [required, ANY_PURPOSE].iter().any(|id| purpose.value() == id.as_bytes());
    let mut usages = certificate.extension(EXTENDED_KEY_USAGE);
    match usages.all(|usage| x509::sequence(usage).is_some_and(|purposes| purposes.iter().any(allows))) {
        true => Ok(()),
        false => Err(CertificateError::InvalidPurpose.into()),
    }
}

/// The rule that a correctly signed path violates, and the fix.
#[derive(Debug, thiserror::Error)]
#[error("{0}")]
pub(super) struct Violation(String);

/// The checks that webpki lacks. The path starts with the peer's certificate, and excludes the trusted CA.
fn check_path(path: &[&Certificate<'_>], peer: Role) -> Result<(), Violation> {
    if !policies::are_satisfied(path) {
        let reason = "it has requireExplicitPolicy, and no certificate policy is valid for the whole chain: issue the \
                      certificate again with a policy of its CA";
        return Err(Violation(reason.to_owned()));
    }
    if peer == Role::Client { client_rules::check(path).map_err(Violation) } else { Ok(()) }
}

/// Chooses the variant, and with it the TLS alert.
fn certificate_error(error: webpki::Error) -> CertificateError {
    match error {
        webpki::Error::BadDer | webpki::Error::BadDerTime | webpki::Error::TrailingData(_) => {
            CertificateError::BadEncoding
        }
        webpki::Error::CertNotValidYet { time, not_before } => {
            CertificateError::NotValidYetContext { time, not_before }
        }
        webpki::Error::CertExpired { time, not_after } => CertificateError::ExpiredContext { time, not_after },
        webpki::Error::InvalidCertValidity => CertificateError::Expired,
        webpki::Error::UnknownIssuer => CertificateError::UnknownIssuer,
        webpki::Error::InvalidSignatureForPublicKey => CertificateError::BadSignature,
        other => CertificateError::Other(OtherError(Arc::new(other))),
    }
}

/// Verifies the signatures that keys of one family have made on the originals of a chain.
struct Originals<'a> {
    family: AlgorithmIdentifier,
    chain: &'a [(StandIn, Certificate<'a>)],
}

impl fmt::Debug for Originals<'_> {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "the signatures of {} certificates", self.chain.len())
    }
}

impl SignatureVerificationAlgorithm for Originals<'_> {
    fn verify_signature(&self, key: &[u8], message: &[u8], _: &[u8]) -> Result<(), InvalidSignature> {
        let (_, original) = self.chain.iter().find(|(own, _)| own.message == message).ok_or(InvalidSignature)?;
        let key = PublicKey { algorithm: &self.family, bytes: key };
        signatures::is_signed_by(&original.signed, key).then_some(()).ok_or(InvalidSignature)
    }

    fn public_key_alg_id(&self) -> AlgorithmIdentifier {
        self.family
    }

    fn signature_alg_id(&self) -> AlgorithmIdentifier {
        AlgorithmIdentifier::from_slice(STAND_IN)
    }
}

/// The trusted CAs.
pub(super) struct Authorities {
    roots: RootCertStore,
    /// The subjects of those that cannot be used, with the reason.
    rejected: Vec<(Vec<u8>, Error)>,
}

impl Authorities {
    pub(super) fn new<'a>(listed: impl Iterator<Item = Certificate<'a>>, revoked: &Revocations) -> Authorities {
        let (mut roots, mut rejected) = (RootCertStore::empty(), Vec::new());
        for authority in listed {
            let mut add = || {
                signatures::check_key(authority.key)?;
                // A root CA cannot revoke itself, and may have issued a certificate with its own serial number.
                if !authority.is_self_issued() {
                    revoked.check(&authority)?;
                }
                roots.add(StandIn::new(&authority, Role::Issuer)?.encoded)
            };
            if let Err(reason) = add() {
                rejected.push((authority.subject.value().to_vec(), reason));
            }
        }
        Authorities { roots, rejected }
    }

    /// Checks that one of the CAs has issued `own`, the certificate of a peer, directly or through `intermediates`.
    pub(super) fn validate<'a>(
        &self,
        (own, peer): (Certificate<'a>, Role),
        intermediates: &'a [CertificateDer<'_>],
        revoked: &Revocations,
        now: UnixTime,
    ) -> Result<(), Error> {
        let admit = |certificate: Certificate<'a>, role| -> Result<_, Error> {
            signatures::check_key(certificate.key)?;
            signatures::check_algorithm(&certificate.signed)?;
            revoked.check(&certificate)?;
            check_purpose(&certificate, peer)?;
            Ok((StandIn::new(&certificate, role)?, certificate))
        };
        // A path may not need the certificates that are left out. If none is found, they explain why.
        let (mut issuers, mut left_out) = (vec![own.issuer.value()], None);
        let mut chain = vec![admit(own, peer)?];
        for certificate in intermediates.iter().filter_map(|encoded| Certificate::parse(encoded)) {
            let (is_root, issuer) = (certificate.is_self_issued(), certificate.issuer.value());
            issuers.push(issuer);
            match admit(certificate, Role::Issuer) {
                Ok(admitted) => chain.push(admitted),
                Err(reason) => left_out = left_out.or((!is_root).then_some(reason)),
            }
        }
        self.find_path(&chain, peer, now).map_err(|error| {
            let rejected = self.rejected.iter().find(|(subject, _)| issuers.contains(&subject.as_slice()));
            let reason = left_out.or_else(|| rejected.map(|(_, reason)| reason.clone()));
            reason.filter(|_| error == CertificateError::UnknownIssuer.into()).unwrap_or(error)
        })
    }

    /// The chain starts with the peer's certificate.
    fn find_path(&self, chain: &[(StandIn, Certificate<'_>)], peer: Role, now: UnixTime) -> Result<(), Error> {
        let stand_ins: Vec<CertificateDer<'_>> = chain.iter().map(|(own, _)| own.encoded.as_ref().into()).collect();
        let originals = KEY_FAMILIES.map(|family| Originals { family, chain });
        let algorithms = originals.each_ref().map(|algorithm| algorithm as &dyn SignatureVerificationAlgorithm);
        let own = EndEntityCert::try_from(&stand_ins[0]).map_err(certificate_error)?;
        let violation = Cell::new(None);
        let check = |found: &VerifiedPath<'_>| -> Result<(), webpki::Error> {
            let mut path = vec![&chain[0].1];
            for issuer in found.intermediate_certificates() {
                // Of several originals with the same stand-in, `Originals` has verified the first.
                let original = chain.iter().find(|(stand_in, _)| *stand_in.encoded == *issuer.der());
                path.push(&original.ok_or(webpki::Error::UnknownIssuer)?.1);
            }
            check_path(&path, peer).map_err(|reason| {
                violation.set(Some(reason));
                // Webpki continues with other paths.
                webpki::Error::UnknownIssuer
            })
        };
        // This serves clients too, because stand-ins have no extended key usage.
        let usage = KeyUsage::server_auth();
        let found =
            own.verify_for_usage(&algorithms, &self.roots.roots, &stand_ins[1..], now, usage, None, Some(&check));
        match (found, violation.take()) {
            (Ok(_), _) => Ok(()),
            (Err(_), Some(violation)) => Err(CertificateError::Other(OtherError(Arc::new(violation))).into()),
            (Err(error), None) => Err(certificate_error(error).into()),
        }
    }
}

#[cfg(test)]
mod tests;

//! X.509 version 1 certificates, which have no extensions.
//!
//! Rustls reads only version 3, but Java accepts both. OpenSSL 3.0 issues version 1 if no extension is given
//! (`openssl x509 -req -CA`), so many Kafka clusters use such certificates.

use rustls::crypto::WebPkiSupportedAlgorithms;
use rustls::pki_types::{CertificateDer, TrustAnchor};
use x509_cert::der::asn1::{Any, AnyRef, BitStringRef, ContextSpecific};
use x509_cert::der::{self, Decode, Encode, Reader, Tag, TagMode, TagNumber};
use x509_cert::{Certificate, Version};

/// The parts of such a certificate. They are slices of its encoding: signatures and names are compared byte by byte.
pub(super) struct Old<'a> {
    /// The fields of `tbsCertificate`.
    fields: Vec<AnyRef<'a>>,
    /// `tbsCertificate` with its tag and length.
    signed: &'a [u8],
    issuer: AnyRef<'a>,
    algorithm: AnyRef<'a>,
    signature: BitStringRef<'a>,
}

impl<'a> Old<'a> {
    /// None for a certificate of another version, and for anything that is not a certificate in strict DER.
    pub(super) fn parse(certificate: &'a [u8]) -> Option<Old<'a>> {
        let parts = AnyRef::from_der(certificate).ok()?.sequence(|parts| -> der::Result<_> {
            Ok((parts.tlv_bytes()?, AnyRef::decode(parts)?, BitStringRef::decode(parts)?))
        });
        let (signed, algorithm, signature) = parts.ok()?;
        let fields = Vec::<AnyRef<'a>>::from_der(signed).ok()?;
        // Version 1 has exactly these: no version, no unique ids and no extensions.
        let [_serial, signed_algorithm, issuer, _validity, _subject, _key] = fields[..] else { return None };
        let version = Certificate::from_der(certificate).ok()?.tbs_certificate().version();
        // RFC 5280, 4.1.1.2: the signature covers only the inner copy of the algorithm.
        (version == Version::V1 && signed_algorithm == algorithm).then_some(Old {
            fields,
            signed,
            issuer,
            algorithm,
            signature,
        })
    }

    /// Whether that authority has signed it, which must be one for all names: this certificate cannot say what it is for.
    pub(super) fn is_signed_by(&self, authority: &TrustAnchor<'_>, algorithms: &WebPkiSupportedAlgorithms) -> bool {
        *self.issuer.value() == *authority.subject
            && authority.name_constraints.is_none()
            && self.is_signed_with(&authority.subject_public_key_info, algorithms).unwrap_or(false)
    }

    /// `key` is the content of a `SubjectPublicKeyInfo`, without its tag and length.
    fn is_signed_with(&self, key: &[u8], algorithms: &WebPkiSupportedAlgorithms) -> Option<bool> {
        let parts = AnyRef::new(Tag::Sequence, key)
            .ok()?
            .sequence(|parts| -> der::Result<_> { Ok((AnyRef::decode(parts)?, BitStringRef::decode(parts)?)) });
        let (kind, key) = parts.ok()?;
        let (key, signature) = (key.as_bytes()?, self.signature.as_bytes()?);
        Some(algorithms.all.iter().any(|known| {
            *known.public_key_alg_id() == *kind.value()
                && *known.signature_alg_id() == *self.algorithm.value()
                && known.verify_signature(key, self.signed, signature).is_ok()
        }))
    }

    fn as_version_3(&self) -> der::Result<Vec<u8>> {
        let version = ContextSpecific { tag_number: TagNumber(0), tag_mode: TagMode::Explicit, value: Version::V3 };
        let mut fields = vec![Any::encode_from(&version)?];
        fields.extend(self.fields.iter().copied().map(Any::from));
        vec![Any::encode_from(&fields)?, Any::from(self.algorithm), Any::encode_from(&self.signature)?].to_der()
    }
}

/// A certificate as rustls reads it. One of version 1 becomes one of version 3, whose signature does not fit.
pub(super) fn readable<'a>(certificate: &'a CertificateDer<'_>) -> CertificateDer<'a> {
    let converted = Old::parse(certificate).and_then(|old| old.as_version_3().ok());
    converted.map_or_else(|| CertificateDer::from(&**certificate), CertificateDer::from)
}

#[cfg(test)]
mod tests;

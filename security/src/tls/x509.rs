//! Splits certificates and revocation lists into their fields.
//!
//! A field is decoded only when it is needed. The complete parsers of rustls and `x509_cert` reject certificates that Java
//! accepts, because of their version, a long serial number, or an extension whose OID is a UUID.

use rustls::pki_types::alg_id;
use x509_cert::der::asn1::{AnyRef, BitStringRef, ObjectIdentifier, OctetStringRef, UintRef};
use x509_cert::der::{self, Decode, Reader, SliceReader, Tag, TagNumber, Tagged};

pub(super) const KEY_USAGE: ObjectIdentifier = ObjectIdentifier::new_unwrap("2.5.29.15");
pub(super) const ALTERNATIVE_NAMES: ObjectIdentifier = ObjectIdentifier::new_unwrap("2.5.29.17");
pub(super) const BASIC_CONSTRAINTS: ObjectIdentifier = ObjectIdentifier::new_unwrap("2.5.29.19");
pub(super) const NAME_CONSTRAINTS: ObjectIdentifier = ObjectIdentifier::new_unwrap("2.5.29.30");
/// `id-RSASSA-PSS`, which identifies both keys and signatures.
pub(super) const RSA_PSS: ObjectIdentifier = ObjectIdentifier::new_unwrap("1.2.840.113549.1.1.10");

/// The tag `[number] EXPLICIT`.
pub(super) const fn explicit(number: u32) -> Tag {
    Tag::ContextSpecific { constructed: true, number: TagNumber(number) }
}

/// The values in the content of a constructed value.
pub(super) fn elements(content: &[u8]) -> Option<Vec<AnyRef<'_>>> {
    let (mut reader, mut found) = (SliceReader::new(content).ok()?, Vec::new());
    while !reader.is_finished() {
        found.push(AnyRef::decode(&mut reader).ok()?);
    }
    Some(found)
}

/// The elements of an encoded sequence.
pub(super) fn sequence(encoded: &[u8]) -> Option<Vec<AnyRef<'_>>> {
    Vec::<AnyRef<'_>>::from_der(encoded).ok()
}

/// The OID and the parameters in the content of an `AlgorithmIdentifier`.
pub(super) fn algorithm(content: &[u8]) -> Option<(ObjectIdentifier, Option<AnyRef<'_>>)> {
    let parts = elements(content)?;
    Some((parts.first()?.decode_as().ok()?, parts.get(1).copied()))
}

/// The envelope that certificates and revocation lists share.
pub(super) struct Signed<'a> {
    /// The signed bytes.
    pub(super) message: &'a [u8],
    /// The content of the signature's `AlgorithmIdentifier`.
    pub(super) algorithm: &'a [u8],
    pub(super) signature: &'a [u8],
}

impl<'a> Signed<'a> {
    pub(super) fn parse(encoded: &'a [u8]) -> Option<Signed<'a>> {
        let parts = AnyRef::from_der(encoded).ok()?.sequence(|parts| -> der::Result<_> {
            Ok((parts.tlv_bytes()?, AnyRef::decode(parts)?, BitStringRef::decode(parts)?))
        });
        let (message, algorithm, signature) = parts.ok().filter(|parts| parts.1.tag() == Tag::Sequence)?;
        Some(Signed { message, algorithm: algorithm.value(), signature: signature.as_bytes()? })
    }
}

/// A `SubjectPublicKeyInfo`.
#[derive(Clone, Copy)]
pub(super) struct PublicKey<'a> {
    /// The content of its `AlgorithmIdentifier`.
    pub(super) algorithm: &'a [u8],
    pub(super) bytes: &'a [u8],
}

impl<'a> PublicKey<'a> {
    pub(super) fn parse(info: AnyRef<'a>) -> Option<PublicKey<'a>> {
        let [algorithm, key] = elements(info.value())?[..] else { return None };
        Some(PublicKey { algorithm: algorithm.value(), bytes: key.decode_as::<BitStringRef<'a>>().ok()?.as_bytes()? })
    }

    /// Whether it is an RSA key that may sign only with PSS.
    pub(super) fn is_pss(&self) -> bool {
        algorithm(self.algorithm).is_some_and(|(id, _)| id == RSA_PSS)
    }

    /// The algorithm, with RSA-PSS keys counted as RSA keys.
    pub(super) fn family(&self) -> &'a [u8] {
        static RSA: alg_id::AlgorithmIdentifier = alg_id::RSA_ENCRYPTION;
        if self.is_pss() { &RSA } else { self.algorithm }
    }

    /// The modulus and the exponent of an RSA key, without leading zeros.
    pub(super) fn rsa(&self) -> Option<(&'a [u8], &'a [u8])> {
        let [modulus, exponent] = Vec::<UintRef<'a>>::from_der(self.bytes).ok()?[..] else { return None };
        (*self.family() == *alg_id::RSA_ENCRYPTION).then(|| (modulus.as_bytes(), exponent.as_bytes()))
    }

    /// The size of an RSA key.
    pub(super) fn rsa_bits(&self) -> Option<usize> {
        let (modulus, _) = self.rsa()?;
        Some(modulus.len() * 8 - modulus.first()?.leading_zeros() as usize)
    }
}

/// An extension of a certificate, of a revocation list or of one of its entries.
#[derive(Clone, Copy)]
pub(super) struct Extension<'a> {
    /// The content of its OID.
    pub(super) id: &'a [u8],
    pub(super) is_critical: bool,
    pub(super) value: &'a [u8],
}

impl<'a> Extension<'a> {
    /// Parses the content of `Extensions`; none if an extension is malformed.
    pub(super) fn list(content: &'a [u8]) -> Option<Vec<Extension<'a>>> {
        let parse = |extension: AnyRef<'a>| {
            let (id, is_critical, value) = match elements(extension.value())?[..] {
                [id, value] => (id, false, value),
                [id, is_critical, value] => (id, is_critical.decode_as().ok()?, value),
                _ => return None,
            };
            let value = value.decode_as::<&OctetStringRef>().ok()?.as_bytes();
            (id.tag() == Tag::ObjectIdentifier).then_some(Extension { id: id.value(), is_critical, value })
        };
        elements(content)?.into_iter().map(parse).collect()
    }

    pub(super) fn is(&self, id: ObjectIdentifier) -> bool {
        self.id == id.as_bytes()
    }
}

/// An X.509 certificate of any version.
pub(super) struct Certificate<'a> {
    pub(super) signed: Signed<'a>,
    /// False for versions 1 and 2, which have no extensions.
    pub(super) is_version_3: bool,
    pub(super) serial: AnyRef<'a>,
    pub(super) issuer: AnyRef<'a>,
    pub(super) validity: AnyRef<'a>,
    pub(super) subject: AnyRef<'a>,
    /// The encoding of `key`.
    pub(super) key_info: AnyRef<'a>,
    pub(super) key: PublicKey<'a>,
    pub(super) extensions: Vec<Extension<'a>>,
}

impl<'a> Certificate<'a> {
    /// None for anything that is not a certificate in DER.
    pub(super) fn parse(encoded: &'a [u8]) -> Option<Certificate<'a>> {
        let signed = Signed::parse(encoded)?;
        let fields = sequence(signed.message)?;
        let (version, fields) = match &fields[..] {
            [first, rest @ ..] if first.tag() == explicit(0) => (u8::from_der(first.value()).ok()?, rest),
            all => (0, all),
        };
        let [serial, algorithm, issuer, validity, subject, key_info, ref optional @ ..] = *fields else { return None };
        // RFC 5280, 4.1.1.2: the signature covers only the inner copy of the algorithm.
        if version > 2 || algorithm.value() != signed.algorithm {
            return None;
        }
        let is_unique_id = |field: &&AnyRef<'a>| {
            matches!(field.tag(), Tag::ContextSpecific { number: TagNumber(1 | 2), .. }) && version > 0
        };
        let extensions = match optional[optional.iter().take_while(is_unique_id).count()..] {
            [] => Vec::new(),
            [list] if list.tag() == explicit(3) && version == 2 => {
                Extension::list(AnyRef::from_der(list.value()).ok()?.value())?
            }
            _ => return None,
        };
        let (is_version_3, key) = (version == 2, PublicKey::parse(key_info)?);
        Some(Certificate { signed, is_version_3, serial, issuer, validity, subject, key_info, key, extensions })
    }

    /// The values of the extensions with this OID. A valid certificate has at most one.
    pub(super) fn extension(&self, id: ObjectIdentifier) -> impl Iterator<Item = &'a [u8]> {
        self.extensions.iter().filter(move |extension| extension.is(id)).map(|extension| extension.value)
    }

    /// The elements of an extension that is a sequence; none if it is missing or malformed.
    pub(super) fn entries(&self, id: ObjectIdentifier) -> Vec<AnyRef<'a>> {
        self.extension(id).filter_map(sequence).flatten().collect()
    }

    /// Whether the issuer and the subject are the same, as in the certificate of a root CA.
    pub(super) fn is_self_issued(&self) -> bool {
        self.issuer == self.subject
    }
}

#[cfg(test)]
mod tests;

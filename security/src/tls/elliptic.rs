//! Keys on elliptic curves as Java writes them: without their public half, which the cryptography asks for. The certificate has it.

use pkcs8::PrivateKeyInfoRef;
use rustls::pki_types::CertificateDer;
use x509_cert::der::asn1::{Any, AnyRef, BitStringRef, ContextSpecific, ObjectIdentifier, OctetStringRef};
use x509_cert::der::{self, Decode, Encode, Tag, TagMode, TagNumber, Tagged};

use super::names;

/// `id-ecPublicKey`
const ELLIPTIC: ObjectIdentifier = ObjectIdentifier::new_unwrap("1.2.840.10045.2.1");
/// The tag of `publicKey` in an `ECPrivateKey` (RFC 5915).
const PUBLIC: TagNumber = TagNumber(1);

/// A PKCS8 key with its public half; none if it has one, or needs none.
pub(super) fn completed(key: &[u8], certificate: &CertificateDer<'_>) -> Option<Vec<u8>> {
    let info = PrivateKeyInfoRef::from_der(key).ok().filter(|info| info.algorithm.oid == ELLIPTIC)?;
    let fields = Vec::<AnyRef<'_>>::from_der(info.private_key.as_bytes()).ok()?;
    let [version, secret, optional @ ..] = &fields[..] else { return None };
    if optional.iter().any(|field| field.tag() == Tag::ContextSpecific { constructed: true, number: PUBLIC }) {
        return None;
    }
    let secret = secret.decode_as::<&OctetStringRef>().ok()?.as_bytes();
    let inner = ec_private_key(*version, secret, &names::public_key(certificate)?).ok()?;
    PrivateKeyInfoRef::new(info.algorithm, OctetStringRef::new(&inner).ok()?).to_der().ok()
}

fn ec_private_key(version: AnyRef<'_>, secret: &[u8], public: &[u8]) -> der::Result<Vec<u8>> {
    // A number of fixed length: half that of the point, which has one byte in front.
    let number = &secret[secret.iter().take_while(|byte| **byte == 0).count()..];
    let secret = [&vec![0; (public.len() / 2).saturating_sub(number.len())], number].concat();
    let public =
        ContextSpecific { tag_number: PUBLIC, tag_mode: TagMode::Explicit, value: BitStringRef::from_bytes(public)? };
    vec![Any::from(version), Any::new(Tag::OctetString, secret)?, Any::encode_from(&public)?].to_der()
}

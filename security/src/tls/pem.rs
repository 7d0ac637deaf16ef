//! PEM as Kafka reads it: any white space may stand for a line break, so that a whole file fits into one line of a properties file.

use base64::Engine;
use base64::prelude::BASE64_STANDARD;
use p12_keystore::Pkcs12Archive;
use p12_keystore::error::Error;
use rustls::pki_types::{CertificateDer, PrivateKeyDer, PrivatePkcs1KeyDer, PrivatePkcs8KeyDer, PrivateSec1KeyDer};
use x509_cert::der::asn1::{Any, ContextSpecific, ObjectIdentifier};
use x509_cert::der::{self, Decode, Encode, Tag, TagMode, TagNumber};

use super::key_cost;
use super::pkcs12::{DATA, ENCRYPTED_KEY};
use super::store::{KEY_PASSWORD, StoreError};

const BEGIN: &str = "-----BEGIN ";
const DASHES: &str = "-----";
const ENCRYPTED_LABEL: &str = "ENCRYPTED PRIVATE KEY";

/// What stands between a BEGIN and its END.
struct Section {
    label: String,
    bytes: Vec<u8>,
}

/// Whether the bytes are of this form.
pub(super) fn is_pem(bytes: &[u8]) -> bool {
    bytes.windows(BEGIN.len()).any(|window| window == BEGIN.as_bytes())
}

fn sections(text: &[u8]) -> Result<Vec<Section>, StoreError> {
    let text = String::from_utf8_lossy(text);
    let damaged = |what: &str| StoreError::Damaged(what.to_owned());
    let mut found = Vec::new();
    let mut rest = &*text;
    while let Some((_, begun)) = rest.split_once(BEGIN) {
        let (label, begun) = begun.split_once(DASHES).ok_or_else(|| damaged("a BEGIN line is truncated"))?;
        let end = format!("-----END {label}-----");
        let (body, behind) = begun.split_once(&end).ok_or_else(|| damaged(&format!("{end} is missing")))?;
        // A header of the times before PKCS8.
        if body.contains("Proc-Type:") {
            return Err(StoreError::Encryption(format!("legacy PEM {label}")));
        }
        let packed: String = body.split_whitespace().collect();
        let bytes = BASE64_STANDARD.decode(packed);
        let bytes = bytes.map_err(|error| damaged(&format!("a {label} is not valid base64: {error}")))?;
        found.push(Section { label: label.to_owned(), bytes });
        rest = behind;
    }
    Ok(found)
}

/// All certificates, in their order.
pub(super) fn certificates(text: &[u8]) -> Result<Vec<CertificateDer<'static>>, StoreError> {
    let sections = sections(text)?.into_iter().filter(|section| section.label.ends_with("CERTIFICATE"));
    Ok(sections.map(|section| section.bytes.into()).collect())
}

/// All certificate revocation lists.
pub(super) fn revocation_lists(text: &[u8]) -> Result<Vec<Vec<u8>>, StoreError> {
    Ok(sections(text)?.into_iter().filter(|section| section.label == "X509 CRL").map(|section| section.bytes).collect())
}

/// All encrypted private keys, in DER.
pub(super) fn encrypted_keys(text: &[u8]) -> Result<Vec<Vec<u8>>, StoreError> {
    let sections = sections(text)?.into_iter().filter(|section| section.label == ENCRYPTED_LABEL);
    Ok(sections.map(|section| section.bytes).collect())
}

/// The first private key.
pub(super) fn key(text: &[u8], password: Option<&str>) -> Result<PrivateKeyDer<'static>, StoreError> {
    for Section { label, bytes } in sections(text)? {
        return Ok(match label.as_str() {
            "PRIVATE KEY" => PrivatePkcs8KeyDer::from(bytes).into(),
            ENCRYPTED_LABEL => {
                let password = password.unwrap_or_default();
                let key = decrypt(&bytes, password).map_err(|error| error.for_password(password, KEY_PASSWORD))?;
                PrivatePkcs8KeyDer::from(key).into()
            }
            "RSA PRIVATE KEY" => PrivatePkcs1KeyDer::from(bytes).into(),
            "EC PRIVATE KEY" => PrivateSec1KeyDer::from(bytes).into(),
            _ => continue,
        });
    }
    Err(StoreError::NoKey)
}

/// Decrypts an `EncryptedPrivateKeyInfo` of PKCS8.
pub(super) fn decrypt(bytes: &[u8], password: &str) -> Result<Vec<u8>, StoreError> {
    let _turn = key_cost::admit(bytes)?;
    let info = pkcs8::EncryptedPrivateKeyInfoRef::try_from(bytes).ok();
    let Some(info) = info.filter(|info| info.encryption_algorithm.pbes2().is_some()) else {
        return decrypt_as_in_pkcs12(bytes, password);
    };
    let opened = info.decrypt(password).map_err(|_| StoreError::WrongPassword(KEY_PASSWORD))?;
    Ok(opened.as_bytes().to_vec())
}

/// Java 17 reads no other encrypted PEM than with a cipher of PKCS12 (`openssl pkcs8 -topk8 -v1 PBE-SHA1-3DES`). The reader of such
/// stores knows these ciphers: it gets a store that has this key alone.
fn decrypt_as_in_pkcs12(info: &[u8], password: &str) -> Result<Vec<u8>, StoreError> {
    let store = pkcs12_with_key(info)
        .map_err(|error| StoreError::Damaged(format!("its encrypted private key is not valid DER: {error}")))?;
    let opened = Pkcs12Archive::from_pkcs12(&store, password).map_err(|error| match error {
        Error::UnpadError | Error::InvalidPrivateKey => StoreError::WrongPassword(KEY_PASSWORD),
        Error::InvalidParameters => key_cost::above_pkcs12_limit(),
        other => StoreError::Encryption(other.to_string()),
    })?;
    opened.keys.first().map(|found| found.key.as_der().to_vec()).ok_or(StoreError::NoKey)
}

/// A PKCS12 store (RFC 7292) that holds one `EncryptedPrivateKeyInfo`.
pub(super) fn pkcs12_with_key(info: &[u8]) -> der::Result<Vec<u8>> {
    // `SafeBag` and `ContentInfo` have the same shape: a type, and a value of that type.
    let typed = |kind: ObjectIdentifier, value: Any| -> der::Result<Any> {
        let value = ContextSpecific { tag_number: TagNumber(0), tag_mode: TagMode::Explicit, value };
        Any::encode_from(&vec![Any::encode_from(&kind)?, Any::encode_from(&value)?])
    };
    let data = |only: Any| -> der::Result<Any> { typed(DATA, Any::new(Tag::OctetString, vec![only].to_der()?)?) };
    let key = typed(ENCRYPTED_KEY, Any::from_der(info)?)?;
    vec![Any::encode_from(&3u8)?, data(data(key)?)?].to_der()
}

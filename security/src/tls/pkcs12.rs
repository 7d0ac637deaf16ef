//! Opens PKCS12 stores (RFC 7292).
//!
//! The standard allows BER, and Bouncy Castle writes it: lengths are indefinite, and strings come in pieces. [`p12_keystore`]
//! reads only DER, so such a store is converted first.

use ::pkcs12::pfx::Pfx;
use p12_keystore::error::Error;
use p12_keystore::{KeyStore, Pkcs12Archive, Pkcs12ImportPolicy};
use x509_cert::der::asn1::{Any, AnyRef, ObjectIdentifier};
use x509_cert::der::{self, Decode, Encode, Length, Tag};

use super::x509::explicit;

/// The content type `data` of PKCS7.
pub(super) const DATA: ObjectIdentifier = ObjectIdentifier::new_unwrap("1.2.840.113549.1.7.1");
/// `pkcs8ShroudedKeyBag`
pub(super) const ENCRYPTED_KEY: ObjectIdentifier = ObjectIdentifier::new_unwrap("1.2.840.113549.1.12.10.1.2");
/// `keyBag`
const PLAIN_KEY: ObjectIdentifier = ObjectIdentifier::new_unwrap("1.2.840.113549.1.12.10.1.1");

const CONSTRUCTED: u8 = 0x20;
const OCTET_STRING: u8 = 0x04;
const OID: u8 = 0x06;
const SEQUENCE: u8 = 0x30;
const SET: u8 = 0x31;
const EXPLICIT_0: u8 = 0xa0;
const IMPLICIT_0: u8 = 0x80;
/// Stores nest about ten levels deep. The limit protects the stack.
const MAX_DEPTH: usize = 32;

/// Opens a store in DER or BER.
pub(super) fn open(bytes: &[u8], password: &str) -> Result<KeyStore, Error> {
    let open = |bytes: &[u8]| {
        let store = KeyStore::from_pkcs12(bytes, password, Pkcs12ImportPolicy::Strict)?;
        // Java marks the certificates that it trusts. OpenSSL marks none, and then all are trusted.
        match store.entries_len() {
            0 => KeyStore::from_pkcs12(bytes, password, Pkcs12ImportPolicy::Raw),
            _ => Ok(store),
        }
    };
    match open(bytes) {
        Err(Error::DerError(_)) => open(&converted(bytes, password)?),
        opened => opened,
    }
}

/// Opens a store whose keys have a password of their own. A key for which `decrypt` returns none is left out.
pub(super) fn open_with(
    bytes: &[u8],
    password: &str,
    decrypt: impl Fn(&[u8]) -> Option<Vec<u8>>,
) -> Result<KeyStore, Error> {
    let mut store = Pfx::from_der(&converted(bytes, password)?)?;
    let mut parts = Vec::<Vec<Any>>::from_der(store.auth_safe.content.value())?;
    for part in &mut parts {
        let [kind, wrapper] = &mut part[..] else { continue };
        if kind.value() != DATA.as_bytes() {
            continue;
        }
        let mut bags = Vec::new();
        for mut bag in Vec::<Vec<Any>>::from_der(AnyRef::from_der(wrapper.value())?.value())? {
            if let [kind, key, ..] = &mut bag[..]
                && kind.value() == ENCRYPTED_KEY.as_bytes()
            {
                let Some(plain) = decrypt(key.value()) else { continue };
                (*kind, *key) = (Any::encode_from(&PLAIN_KEY)?, Any::new(explicit(0), plain)?);
            }
            bags.push(bag);
        }
        *wrapper = Any::new(explicit(0), Any::new(Tag::OctetString, bags.to_der()?)?.to_der()?)?;
    }
    store.auth_safe.content = Any::new(Tag::OctetString, parts.to_der()?)?;
    KeyStore::from_pkcs12(&store.to_der()?, password, Pkcs12ImportPolicy::Strict)
}

/// The contents of a store in DER, without decrypting or verifying anything.
pub(super) fn contents(bytes: &[u8]) -> der::Result<Vec<u8>> {
    let store = Pfx::from_der(&to_der(bytes, Payload::Kept)?)?;
    let payload = store.auth_safe.content.value();
    Ok(to_der(payload, Payload::Converted).unwrap_or_else(|_| payload.to_vec()))
}

/// Verifies the MAC of a store in BER, and returns the store in DER, without a MAC.
fn converted(bytes: &[u8], password: &str) -> Result<Vec<u8>, Error> {
    let envelope = to_der(bytes, Payload::Kept)?;
    let mut store = Pfx::from_der(&envelope)?;
    // The MAC covers the payload as it was written. It is verified before the payload is parsed and decrypted, which may fail.
    // With another password than the key's, one decryption in 256 has valid padding, and fails as an invalid key.
    match Pkcs12Archive::from_pkcs12(&envelope, password) {
        Ok(_) | Err(Error::DerError(_) | Error::Pkcs5Error(_) | Error::UnpadError | Error::InvalidPrivateKey) => {}
        Err(error) => return Err(error),
    }
    let payload = to_der(store.auth_safe.content.value(), Payload::Converted)?;
    (store.auth_safe.content, store.mac_data) = (Any::new(Tag::OctetString, payload)?, None);
    Ok(store.to_der()?)
}

/// What happens to the BER that a `ContentInfo` of type `data` holds in its octet string.
#[derive(Clone, Copy, PartialEq)]
enum Payload {
    Kept,
    Converted,
}

/// A value with a definite length.
struct Value {
    tag: u8,
    content: Vec<u8>,
}

impl Value {
    fn to_der(&self) -> der::Result<Vec<u8>> {
        Ok([&[self.tag][..], &Length::try_from(self.content.len())?.to_der()?, &self.content].concat())
    }
}

fn to_der(mut ber: &[u8], payload: Payload) -> der::Result<Vec<u8>> {
    read(&mut ber, payload, 0)?.0.to_der()
}

fn take<'a>(input: &mut &'a [u8], len: usize) -> der::Result<&'a [u8]> {
    input.split_off(..len).ok_or_else(|| der::Error::incomplete(Length::ZERO))
}

/// None for the indefinite form.
fn read_length(input: &mut &[u8]) -> der::Result<Option<usize>> {
    Ok(match take(input, 1)?[0] {
        short @ ..0x80 => Some(short.into()),
        0x80 => None,
        long => {
            let digits = take(input, usize::from(long - 0x80))?;
            Some(digits.iter().fold(0usize, |len, digit| len.saturating_mul(256).saturating_add(usize::from(*digit))))
        }
    })
}

/// Reads one value. Also returns the joined contents of its elements, which are its string if it is a string in pieces.
fn read(input: &mut &[u8], payload: Payload, depth: usize) -> der::Result<(Value, Vec<u8>)> {
    let tag = take(input, 1)?[0];
    let len = read_length(input)?;
    if tag & CONSTRUCTED == 0 {
        let content = take(input, len.ok_or(der::ErrorKind::IndefiniteLength)?)?.to_vec();
        return Ok((Value { tag, content }, Vec::new()));
    }
    if depth > MAX_DEPTH {
        return Err(der::ErrorKind::NestingDepth.into());
    }
    let mut elements = Vec::new();
    if let Some(len) = len {
        let mut content = take(input, len)?;
        while !content.is_empty() {
            elements.push(read(&mut content, payload, depth + 1)?);
        }
    } else {
        while !input.starts_with(&[0, 0]) {
            elements.push(read(input, payload, depth + 1)?);
        }
        take(input, 2)?;
    }
    let joined: Vec<u8> = elements.iter().flat_map(|(element, _)| &element.content).copied().collect();
    if tag == OCTET_STRING | CONSTRUCTED {
        return Ok((Value { tag: OCTET_STRING, content: joined }, Vec::new()));
    }
    let is_data = |kind: &Value| tag == SEQUENCE && kind.tag == OID && kind.content == DATA.as_bytes();
    match &mut elements[..] {
        // `ContentInfo`. Its payload has no further `ContentInfo`.
        [(kind, _), (wrapper, string)] if is_data(kind) && payload == Payload::Converted => {
            wrapper.content = Value { tag: OCTET_STRING, content: to_der(string, Payload::Kept)? }.to_der()?;
        }
        // `EncryptedContentInfo`, whose string has an implicit tag.
        [(kind, _), _algorithm, (pieces, string)] if is_data(kind) && pieces.tag == EXPLICIT_0 => {
            *pieces = Value { tag: IMPLICIT_0, content: std::mem::take(string) };
        }
        _ => {}
    }
    let mut encoded = elements.iter().map(|(element, _)| element.to_der()).collect::<der::Result<Vec<_>>>()?;
    if tag == SET {
        encoded.sort();
    }
    Ok((Value { tag, content: encoded.concat() }, joined))
}

#[cfg(test)]
mod tests;

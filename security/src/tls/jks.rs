//! Java's own keystore, JKS.
//!
//! ```text
//! FE ED FE ED | version: u32 (1 or 2) | entries: u32 | entry... | SHA-1 of the password, "Mighty Aphrodite" and all before
//! entry:  1 | alias: text | made: u64 | key: bytes | chain: u32, certificate...      a private key
//!         2 | alias: text | made: u64 | certificate                                  a trusted certificate
//! certificate: its type (version 2 only): text | bytes
//! text: u16 length, bytes; bytes: u32 length, bytes
//! ```
//!
//! A key is an `EncryptedPrivateKeyInfo` whose cipher is Sun's: salt (20 bytes), the key XOR a chain of SHA-1, a checksum (20).

use ring::digest::{Context, SHA1_FOR_LEGACY_USE_ONLY, SHA1_OUTPUT_LEN};
use x509_cert::der::asn1::{AnyRef, ObjectIdentifier, OctetStringRef};
use x509_cert::der::{self, Decode};
use x509_cert::spki::AlgorithmIdentifierRef;

use super::store::StoreError;

const MAGIC: &[u8] = &[0xfe, 0xed, 0xfe, 0xed];
const SEAL: &[u8] = b"Mighty Aphrodite";
const SUNS_CIPHER: ObjectIdentifier = ObjectIdentifier::new_unwrap("1.3.6.1.4.1.42.2.17.1.1");

/// What a store has.
pub(super) enum Entry<'a> {
    /// A private key, still encrypted, and its certificates.
    Key {
        protected: &'a [u8],
        chain: Vec<&'a [u8]>,
    },
    Certificate(&'a [u8]),
}

pub(super) fn is_jks(bytes: &[u8]) -> bool {
    bytes.starts_with(MAGIC)
}

/// Reads all entries. Without a password, nobody knows whether somebody changed the file; that is enough for certificates, as
/// in Java.
pub(super) fn entries<'a>(bytes: &'a [u8], password: Option<&str>) -> Result<Vec<Entry<'a>>, StoreError> {
    let (body, seal) = bytes.split_at_checked(bytes.len().saturating_sub(SHA1_OUTPUT_LEN)).ok_or_else(cut)?;
    if let Some(password) = password
        && sha1(&[&utf16(password), SEAL, body]) != seal
    {
        return Err(StoreError::WrongPassword(""));
    }
    let mut reader = Reader(body.strip_prefix(MAGIC).ok_or_else(cut)?);
    let version = reader.number()?;
    let mut entries = Vec::new();
    for _ in 0..reader.number()? {
        let kind = reader.number()?;
        reader.text()?;
        reader.take(8)?;
        entries.push(match kind {
            1 => {
                let protected = reader.bytes()?;
                let count = reader.number()?;
                Entry::Key {
                    protected,
                    chain: (0..count).map(|_| reader.certificate(version)).collect::<Result<_, _>>()?,
                }
            }
            2 => Entry::Certificate(reader.certificate(version)?),
            other => return Err(StoreError::Damaged(format!("it has an entry of unknown type {other}"))),
        });
    }
    Ok(entries)
}

/// The private key as PKCS8.
pub(super) fn unlock(protected: &[u8], password: &str) -> Result<Vec<u8>, StoreError> {
    let (cipher, sealed) = encrypted_private_key_info(protected)
        .map_err(|error| StoreError::Damaged(format!("its private key is not valid DER: {error}")))?;
    if cipher != SUNS_CIPHER {
        return Err(StoreError::Encryption("not the JKS cipher".to_owned()));
    }
    let (salt, sealed) = sealed.split_at_checked(SHA1_OUTPUT_LEN).ok_or_else(cut)?;
    let (sealed, check) = sealed.split_at_checked(sealed.len().saturating_sub(SHA1_OUTPUT_LEN)).ok_or_else(cut)?;
    let password = utf16(password);
    let (mut key, mut link) = (Vec::with_capacity(sealed.len()), salt.to_vec());
    for block in sealed.chunks(SHA1_OUTPUT_LEN) {
        link = sha1(&[&password, &link]);
        key.extend(block.iter().zip(&link).map(|(sealed, link)| sealed ^ link));
    }
    if sha1(&[&password, &key]) == check { Ok(key) } else { Err(StoreError::WrongPassword("")) }
}

fn cut() -> StoreError {
    StoreError::Damaged("it is truncated".to_owned())
}

fn sha1(parts: &[&[u8]]) -> Vec<u8> {
    let mut context = Context::new(&SHA1_FOR_LEGACY_USE_ONLY);
    parts.iter().for_each(|part| context.update(part));
    context.finish().as_ref().to_vec()
}

fn utf16(password: &str) -> Vec<u8> {
    password.encode_utf16().flat_map(u16::to_be_bytes).collect()
}

/// The cipher and the encrypted data. The type of the `pkcs8` crate accepts only the ciphers of PKCS5.
fn encrypted_private_key_info(bytes: &[u8]) -> der::Result<(ObjectIdentifier, &[u8])> {
    AnyRef::from_der(bytes)?.sequence(|fields| {
        Ok((AlgorithmIdentifierRef::decode(fields)?.oid, <&OctetStringRef>::decode(fields)?.as_bytes()))
    })
}

struct Reader<'a>(&'a [u8]);

impl<'a> Reader<'a> {
    fn take(&mut self, len: usize) -> Result<&'a [u8], StoreError> {
        let (taken, rest) = self.0.split_at_checked(len).ok_or_else(cut)?;
        self.0 = rest;
        Ok(taken)
    }

    fn number(&mut self) -> Result<u32, StoreError> {
        Ok(self.take(4)?.iter().fold(0, |number, byte| number << 8 | u32::from(*byte)))
    }

    fn bytes(&mut self) -> Result<&'a [u8], StoreError> {
        let len = self.number()?;
        self.take(len as usize)
    }

    fn text(&mut self) -> Result<&'a [u8], StoreError> {
        let len = self.take(2)?.iter().fold(0, |len, byte| len << 8 | usize::from(*byte));
        self.take(len)
    }

    fn certificate(&mut self, version: u32) -> Result<&'a [u8], StoreError> {
        if version == 2 {
            self.text()?;
        }
        self.bytes()
    }
}

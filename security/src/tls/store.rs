//! Keystores and truststores: what a file has, whatever its form.

use std::sync::MutexGuard;

use p12_keystore::error::Error;
use p12_keystore::{KeyStore, KeyStoreEntry};
use rustls::pki_types::{CertificateDer, PrivateKeyDer, PrivatePkcs8KeyDer};

use super::jks::{self, Entry};
use super::signatures::Unacceptable;
use super::{elliptic, key_cost, pem, pkcs12};

pub(super) const KEY_PASSWORD: &str = "ssl.key.password";
const STORE_PASSWORD: &str = "ssl.keystore.password";
const TRUST_PASSWORD: &str = "ssl.truststore.password";

/// Why a store gives nothing.
#[derive(Clone, Debug, PartialEq, Eq, thiserror::Error)]
pub enum StoreError {
    /// It cannot be read.
    #[error("it cannot be read: {0}")]
    Unreadable(String),
    /// None of the forms.
    #[error("it is neither PEM nor a PKCS12 or JKS keystore")]
    Unknown,
    /// It has certificates at most.
    #[error("it has no private key")]
    NoKey,
    /// A key alone, or nothing.
    #[error("it has no certificate")]
    NoCertificate,
    /// The setting that gives the password is to be corrected.
    #[error("the password is wrong: correct {0}")]
    WrongPassword(&'static str),
    /// The setting that gives the password is missing.
    #[error("it is protected by a password: set {0}")]
    NoPassword(&'static str),
    /// Protected in another way than is read.
    #[error(
        "its private key uses unsupported encryption ({0}): encrypt it again with openssl pkcs8 -topk8 -v2 \
         aes-256-cbc"
    )]
    Encryption(String),
    /// It begins well.
    #[error("it is corrupt: {0}")]
    Damaged(String),
    /// It is intact, but its algorithm is weak or unsupported.
    #[error(transparent)]
    Unacceptable(#[from] Unacceptable),
    /// A file of certificate revocation lists cannot be used.
    #[error("{0}")]
    Revocation(String),
}

impl StoreError {
    /// Names the setting that has the wrong password. An empty password is tried where none is set.
    pub(super) fn for_password(self, tried: &str, setting: &'static str) -> StoreError {
        match self {
            StoreError::WrongPassword(_) if tried.is_empty() => StoreError::NoPassword(setting),
            StoreError::WrongPassword(_) => StoreError::WrongPassword(setting),
            other => other,
        }
    }
}

/// A private key, and the certificates that vouch for it, its own first.
#[derive(Debug)]
pub struct Identity {
    /// The certificates.
    pub chain: Vec<CertificateDer<'static>>,
    /// The key.
    pub key: PrivateKeyDer<'static>,
}

enum Form {
    Pem,
    Pkcs12,
    Jks,
}

impl Form {
    fn of(bytes: &[u8]) -> Result<Form, StoreError> {
        match bytes {
            _ if jks::is_jks(bytes) => Ok(Form::Jks),
            // A sequence of 128 bytes or more.
            [0x30, 0x80..=0xff, ..] => Ok(Form::Pkcs12),
            _ if pem::is_pem(bytes) => Ok(Form::Pem),
            _ => Err(StoreError::Unknown),
        }
    }
}

impl Identity {
    /// All keys of a keystore that the passwords open; at least one. Without `key_password`, a key has the password of the store.
    ///
    /// # Errors
    /// It has no key, no certificate, or another password.
    pub fn from_store(
        bytes: &[u8],
        password: Option<&str>,
        key_password: Option<&str>,
    ) -> Result<Vec<Identity>, StoreError> {
        let password = password.unwrap_or_default();
        let found = match Form::of(bytes)? {
            Form::Pem => return Ok(vec![Identity::from_pem(bytes, bytes, key_password)?]),
            Form::Pkcs12 => Identity::from_pkcs12(bytes, password, key_password.unwrap_or(password))?,
            Form::Jks => Identity::from_jks(bytes, password, key_password.unwrap_or(password))?,
        };
        let (mut opened, mut first_error) = (Vec::new(), None);
        for identity in found {
            match identity.and_then(Identity::completed) {
                Ok(identity) => opened.push(identity),
                Err(error) => first_error = first_error.or(Some(error)),
            }
        }
        if opened.is_empty() { Err(first_error.unwrap_or(StoreError::NoKey)) } else { Ok(opened) }
    }

    fn completed(mut self) -> Result<Identity, StoreError> {
        let own = self.chain.first().ok_or(StoreError::NoCertificate)?;
        if let PrivateKeyDer::Pkcs8(key) = &self.key
            && let Some(key) = elliptic::completed(key.secret_pkcs8_der(), own)
        {
            self.key = PrivatePkcs8KeyDer::from(key).into();
        }
        Ok(self)
    }

    /// From certificates and a key as PEM.
    ///
    /// # Errors
    /// One of them is missing, or the key has another password.
    pub(crate) fn from_pem(chain: &[u8], key: &[u8], password: Option<&str>) -> Result<Identity, StoreError> {
        let chain = pem::certificates(chain)?;
        let key = pem::key(key, password)?;
        Identity { chain, key }.completed()
    }

    fn from_pkcs12(
        bytes: &[u8],
        password: &str,
        key_password: &str,
    ) -> Result<Vec<Result<Identity, StoreError>>, StoreError> {
        // Keytool and OpenSSL use one password for everything. Java's `KeyStore` allows another one for each key.
        let store = open_pkcs12(bytes, password, STORE_PASSWORD).or_else(|error| {
            // The second attempt must not decrypt a store that was rejected for its parameters.
            drop(admit_pkcs12(bytes)?);
            match pkcs12::open_with(bytes, password, |key| pem::decrypt(key, key_password).ok()) {
                Ok(store) if store.private_key_chain().is_some() => Ok(store),
                Ok(_) if !matches!(error, StoreError::Unreadable(_)) => {
                    Err(StoreError::WrongPassword(KEY_PASSWORD).for_password(key_password, KEY_PASSWORD))
                }
                _ => Err(error),
            }
        })?;
        let keys = store.entries().filter_map(|(_, entry)| {
            let KeyStoreEntry::PrivateKeyChain(found) = entry else { return None };
            let chain = found.certs().iter().map(|certificate| certificate.as_der().to_vec().into()).collect();
            Some(Ok(Identity { chain, key: PrivatePkcs8KeyDer::from(found.key().as_der().to_vec()).into() }))
        });
        Ok(keys.collect())
    }

    fn from_jks(
        bytes: &[u8],
        password: &str,
        key_password: &str,
    ) -> Result<Vec<Result<Identity, StoreError>>, StoreError> {
        let entries =
            jks::entries(bytes, Some(password)).map_err(|error| error.for_password(password, STORE_PASSWORD))?;
        let keys = entries.into_iter().filter_map(|entry| {
            let Entry::Key { protected, chain } = entry else { return None };
            let key =
                jks::unlock(protected, key_password).map_err(|error| error.for_password(key_password, KEY_PASSWORD));
            let chain = chain.into_iter().map(|certificate| certificate.to_vec().into()).collect();
            Some(key.map(|key| Identity { chain, key: PrivatePkcs8KeyDer::from(key).into() }))
        });
        Ok(keys.collect())
    }
}

/// The certificates that a truststore lists. Of a private key in there, its own certificate is trusted, as in Java.
///
/// # Errors
/// It has none, or another password.
pub fn trusted(bytes: &[u8], password: Option<&str>) -> Result<Vec<CertificateDer<'static>>, StoreError> {
    let certificates: Vec<CertificateDer<'static>> = match Form::of(bytes)? {
        Form::Pem => pem::certificates(bytes)?,
        Form::Pkcs12 => {
            let store = open_pkcs12(bytes, password.unwrap_or_default(), TRUST_PASSWORD)?;
            let listed = store.entries().filter_map(|(_, entry)| match entry {
                KeyStoreEntry::Certificate(certificate) => Some(certificate),
                KeyStoreEntry::PrivateKeyChain(chain) => chain.certs().first(),
                KeyStoreEntry::Secret(_) => None,
            });
            listed.map(|certificate| certificate.as_der().to_vec().into()).collect()
        }
        Form::Jks => {
            let entries = jks::entries(bytes, password)
                .map_err(|error| error.for_password(password.unwrap_or_default(), TRUST_PASSWORD))?;
            let listed = entries.into_iter().filter_map(|entry| match entry {
                Entry::Certificate(certificate) => Some(certificate),
                Entry::Key { chain, .. } => chain.first().copied(),
            });
            listed.map(|certificate| certificate.to_vec().into()).collect()
        }
    };
    if certificates.is_empty() { Err(StoreError::NoCertificate) } else { Ok(certificates) }
}

fn admit_pkcs12(bytes: &[u8]) -> Result<Option<MutexGuard<'static, ()>>, StoreError> {
    key_cost::admit(pkcs12::contents(bytes).as_deref().unwrap_or(bytes))
}

fn open_pkcs12(bytes: &[u8], password: &str, setting: &'static str) -> Result<KeyStore, StoreError> {
    let _turn = admit_pkcs12(bytes)?;
    pkcs12::open(bytes, password).map_err(|error| match error {
        Error::InvalidParameters => key_cost::above_pkcs12_limit(),
        Error::MacError(_) | Error::Pkcs5Error(_) | Error::UnpadError => {
            StoreError::WrongPassword(setting).for_password(password, setting)
        }
        Error::UnsupportedEncryptionScheme => StoreError::Unreadable(
            "its cipher or MAC is weak or not supported: export it again with openssl pkcs12 -export".to_owned(),
        ),
        other => StoreError::Damaged(other.to_string()),
    })
}

#[cfg(test)]
mod tests;

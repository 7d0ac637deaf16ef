//! Keystores and truststores: what a file has, whatever its form.

use p12_keystore::{KeyStore, KeyStoreEntry, Pkcs12ImportPolicy};
use rustls::pki_types::{CertificateDer, PrivateKeyDer, PrivatePkcs8KeyDer};

use super::jks::{self, Entry};
use super::{elliptic, pem};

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
    /// From the bytes of a keystore. The key has the password of the store, if it has none of its own.
    ///
    /// # Errors
    /// It has no key, no certificate, or another password.
    pub fn from_store(
        bytes: &[u8],
        password: Option<&str>,
        key_password: Option<&str>,
    ) -> Result<Identity, StoreError> {
        let identity = match Form::of(bytes)? {
            Form::Pem => return Identity::from_pem(bytes, bytes, key_password),
            Form::Pkcs12 => Identity::from_pkcs12(bytes, password.ok_or(StoreError::NoPassword(STORE_PASSWORD))?)?,
            Form::Jks => {
                Identity::from_jks(bytes, password.ok_or(StoreError::NoPassword(STORE_PASSWORD))?, key_password)?
            }
        };
        identity.completed()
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
    pub fn from_pem(chain: &[u8], key: &[u8], password: Option<&str>) -> Result<Identity, StoreError> {
        let chain = pem::certificates(chain)?;
        let key = pem::key(key, password)?;
        Identity { chain, key }.completed()
    }

    fn from_pkcs12(bytes: &[u8], password: &str) -> Result<Identity, StoreError> {
        let store = open_pkcs12(bytes, password, STORE_PASSWORD)?;
        let (_, found) = store.private_key_chain().ok_or(StoreError::NoKey)?;
        let chain = found.certs().iter().map(|certificate| certificate.as_der().to_vec().into()).collect();
        Ok(Identity { chain, key: PrivatePkcs8KeyDer::from(found.key().as_der().to_vec()).into() })
    }

    fn from_jks(bytes: &[u8], password: &str, key_password: Option<&str>) -> Result<Identity, StoreError> {
        let entries = jks::entries(bytes, Some(password)).map_err(|error| naming(error, STORE_PASSWORD))?;
        let found = entries.into_iter().find_map(|entry| match entry {
            Entry::Key { protected, chain } => Some((protected, chain)),
            Entry::Certificate(_) => None,
        });
        let (protected, chain) = found.ok_or(StoreError::NoKey)?;
        let key =
            jks::unlock(protected, key_password.unwrap_or(password)).map_err(|error| naming(error, KEY_PASSWORD))?;
        let chain = chain.into_iter().map(|certificate| certificate.to_vec().into()).collect();
        Ok(Identity { chain, key: PrivatePkcs8KeyDer::from(key).into() })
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
            let entries = jks::entries(bytes, password).map_err(|error| naming(error, TRUST_PASSWORD))?;
            let listed = entries.into_iter().filter_map(|entry| match entry {
                Entry::Certificate(certificate) => Some(certificate),
                Entry::Key { chain, .. } => chain.first().copied(),
            });
            listed.map(|certificate| certificate.to_vec().into()).collect()
        }
    };
    if certificates.is_empty() { Err(StoreError::NoCertificate) } else { Ok(certificates) }
}

fn open_pkcs12(bytes: &[u8], password: &str, setting: &'static str) -> Result<KeyStore, StoreError> {
    let open = |policy| {
        KeyStore::from_pkcs12(bytes, password, policy).map_err(|error| match error {
            p12_keystore::error::Error::MacError(_) | p12_keystore::error::Error::Pkcs5Error(_) => {
                if password.is_empty() { StoreError::NoPassword(setting) } else { StoreError::WrongPassword(setting) }
            }
            other => StoreError::Damaged(other.to_string()),
        })
    };
    let store = open(Pkcs12ImportPolicy::Strict)?;
    // Java marks the certificates that it trusts. Where nothing is marked, openssl made the file, and all are meant.
    if store.entries_len() == 0 { open(Pkcs12ImportPolicy::Raw) } else { Ok(store) }
}

/// A wrong password, with the setting that gives it.
fn naming(error: StoreError, setting: &'static str) -> StoreError {
    match error {
        StoreError::WrongPassword(_) => StoreError::WrongPassword(setting),
        other => other,
    }
}

#[cfg(test)]
mod tests;

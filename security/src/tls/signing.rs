//! Loads the private keys that sign handshakes: with ring, except for P-521.

use std::sync::Arc;

use p521::ecdsa::signature::Signer as _;
use pkcs8::PrivateKeyInfoRef;
use rustls::crypto::ring::sign::any_supported_type;
use rustls::pki_types::{PrivateKeyDer, PrivatePkcs1KeyDer, alg_id};
use rustls::sign::{CertifiedKey, Signer, SigningKey};
use rustls::{Error, SignatureAlgorithm, SignatureScheme};
use x509_cert::der::Decode;
use x509_cert::der::asn1::AnyRef;

use super::pss;
use super::signatures::{self, PSS_SCHEMES, Unacceptable};
use super::store::{Identity, StoreError};
use super::x509::{self, Certificate, PublicKey};

/// Why a key cannot be used.
pub(super) enum Unusable {
    /// The first certificate is for another key.
    Mismatch,
    Store(StoreError),
}

/// Loads a key, and checks that it belongs to its first certificate.
pub(super) fn load(Identity { chain, key }: &Identity) -> Result<CertifiedKey, Unusable> {
    let malformed = || Unusable::Store(StoreError::Damaged("its certificate is not valid DER".to_owned()));
    let public = chain.first().and_then(|first| Certificate::parse(first)).ok_or_else(malformed)?.key;
    signatures::check_key(public).map_err(|reason| Unusable::Store(reason.into()))?;
    let key: Arc<dyn SigningKey> = if *public.algorithm == *alg_id::ECDSA_P521 {
        Arc::new(P521::new(key, public).ok_or(Unusable::Mismatch)?)
    } else if public.is_pss() {
        let rsa = with_ring(&PrivatePkcs1KeyDer::from(unwrapped(key)).into(), public)?;
        Arc::new(Pss { rsa, only: pss::Parameters::parse(public.algorithm).map(|parameters| parameters.hash) })
    } else {
        with_ring(key, public)?
    };
    Ok(CertifiedKey::new(chain.clone(), key))
}

fn with_ring(key: &PrivateKeyDer<'_>, public: PublicKey<'_>) -> Result<Arc<dyn SigningKey>, Unusable> {
    let key = any_supported_type(key).map_err(|error| match public.rsa_bits() {
        None | Some(2048 | 3072 | 4096) => StoreError::Damaged(error.to_string()),
        Some(bits) => Unacceptable::Unsupported(format!("a private RSA key of {bits} bits")).into(),
    });
    let key = key.map_err(Unusable::Store)?;
    let matches = key.public_key().is_some_and(|info| {
        AnyRef::from_der(&info).ok().and_then(PublicKey::parse).is_some_and(|own| own.bytes == public.bytes)
    });
    if matches { Ok(key) } else { Err(Unusable::Mismatch) }
}

/// A key in PKCS1 or SEC1, without the PKCS8 envelope that it may have.
fn unwrapped<'a>(key: &'a PrivateKeyDer<'_>) -> &'a [u8] {
    PrivateKeyInfoRef::from_der(key.secret_der()).map_or(key.secret_der(), |info| info.private_key.as_bytes())
}

#[derive(Clone, Debug)]
struct P521(Arc<p521::ecdsa::SigningKey>);

impl P521 {
    /// None unless `key` is the private key of `public`.
    fn new(key: &PrivateKeyDer<'_>, public: PublicKey<'_>) -> Option<P521> {
        let secret = x509::sequence(unwrapped(key))?.get(1)?.value();
        // Writers differ in their leading zeros, which `from_slice` adds as needed.
        let secret = &secret[secret.iter().take_while(|byte| **byte == 0).count()..];
        let key = p521::ecdsa::SigningKey::from_slice(secret).ok()?;
        let public = p521::ecdsa::VerifyingKey::from_sec1_bytes(public.bytes).ok()?;
        (*key.verifying_key() == public).then(|| P521(Arc::new(key)))
    }
}

impl SigningKey for P521 {
    fn choose_scheme(&self, offered: &[SignatureScheme]) -> Option<Box<dyn Signer>> {
        offered.contains(&self.scheme()).then(|| Box::new(self.clone()) as Box<dyn Signer>)
    }

    fn algorithm(&self) -> SignatureAlgorithm {
        SignatureAlgorithm::ECDSA
    }
}

impl Signer for P521 {
    fn sign(&self, message: &[u8]) -> Result<Vec<u8>, Error> {
        let signature: Result<p521::ecdsa::Signature, _> = self.0.try_sign(message);
        Ok(signature.map_err(|error| Error::General(error.to_string()))?.to_der().as_bytes().to_vec())
    }

    fn scheme(&self) -> SignatureScheme {
        SignatureScheme::ECDSA_NISTP521_SHA512
    }
}

/// An RSA key whose certificate restricts it to PSS. It signs as any RSA key does, under the name of another scheme.
#[derive(Debug)]
struct Pss {
    rsa: Arc<dyn SigningKey>,
    /// The hash, if the certificate prescribes one.
    only: Option<&'static ring::digest::Algorithm>,
}

impl SigningKey for Pss {
    fn choose_scheme(&self, offered: &[SignatureScheme]) -> Option<Box<dyn Signer>> {
        let mut allowed = PSS_SCHEMES.iter().filter(|(.., hash)| self.only.is_none_or(|only| only == *hash));
        let (scheme, for_rsa, _) = allowed.find(|(scheme, ..)| offered.contains(scheme))?;
        Some(Box::new(PssSigner { rsa: self.rsa.choose_scheme(&[*for_rsa])?, scheme: *scheme }))
    }

    fn algorithm(&self) -> SignatureAlgorithm {
        SignatureAlgorithm::RSA
    }
}

#[derive(Debug)]
struct PssSigner {
    rsa: Box<dyn Signer>,
    scheme: SignatureScheme,
}

impl Signer for PssSigner {
    fn sign(&self, message: &[u8]) -> Result<Vec<u8>, Error> {
        self.rsa.sign(message)
    }

    fn scheme(&self) -> SignatureScheme {
        self.scheme
    }
}

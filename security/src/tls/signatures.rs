//! Verifies the signatures of certificates and handshakes, and identifies keys and algorithms that are weak or unsupported.
//!
//! Ring does the work where it can. It lacks P-521, ECDSA with SHA-512, and most forms of RSA-PSS.

use std::sync::{Arc, LazyLock};

use p521::ecdsa::signature::hazmat::PrehashVerifier;
use ring::digest::{self, SHA256, SHA384, SHA512};
use rustls::client::danger::HandshakeSignatureValid;
use rustls::crypto::{WebPkiSupportedAlgorithms, verify_tls13_signature_with_raw_key};
use rustls::pki_types::alg_id::{self, AlgorithmIdentifier};
use rustls::pki_types::{InvalidSignature, SignatureVerificationAlgorithm};
use rustls::{CertificateError, DigitallySignedStruct, Error, OtherError, SignatureScheme};
use x509_cert::der::Encode;

use super::pss;
use super::x509::{self, Certificate, PublicKey, Signed};

type Algorithm = &'static dyn SignatureVerificationAlgorithm;

/// The algorithms of the supported keys. RSA includes RSA-PSS.
pub(super) const KEY_FAMILIES: [AlgorithmIdentifier; 5] =
    [alg_id::RSA_ENCRYPTION, alg_id::ECDSA_P256, alg_id::ECDSA_P384, alg_id::ECDSA_P521, alg_id::ED25519];

/// The schemes of RSA-PSS keys (`rsa_pss_pss_*`), each with the scheme that computes the same signature for an RSA key.
pub(super) static PSS_SCHEMES: [(SignatureScheme, SignatureScheme, &digest::Algorithm); 3] = [
    (SignatureScheme::Unknown(0x0809), SignatureScheme::RSA_PSS_SHA256, &SHA256),
    (SignatureScheme::Unknown(0x080a), SignatureScheme::RSA_PSS_SHA384, &SHA384),
    (SignatureScheme::Unknown(0x080b), SignatureScheme::RSA_PSS_SHA512, &SHA512),
];

static P256_SHA512: Ecdsa = Ecdsa { curve: Curve::P256, id: alg_id::ECDSA_SHA512, hash: &SHA512 };
static P384_SHA512: Ecdsa = Ecdsa { curve: Curve::P384, id: alg_id::ECDSA_SHA512, hash: &SHA512 };
static P521_SHA256: Ecdsa = Ecdsa { curve: Curve::P521, id: alg_id::ECDSA_SHA256, hash: &SHA256 };
static P521_SHA384: Ecdsa = Ecdsa { curve: Curve::P521, id: alg_id::ECDSA_SHA384, hash: &SHA384 };
static P521_SHA512: Ecdsa = Ecdsa { curve: Curve::P521, id: alg_id::ECDSA_SHA512, hash: &SHA512 };

/// Ring's algorithms, followed by the slower ones above.
#[expect(deprecated, reason = "for its lack of post-quantum algorithms")]
static ALGORITHMS: LazyLock<WebPkiSupportedAlgorithms> = LazyLock::new(|| {
    let ring = rustls::crypto::ring::default_provider().signature_verification_algorithms;
    let more: [Algorithm; 5] = [&P521_SHA512, &P384_SHA512, &P256_SHA512, &P521_SHA384, &P521_SHA256];
    let mut mapping = ring.mapping.to_vec();
    mapping.push((SignatureScheme::ECDSA_NISTP521_SHA512, more[..1].to_vec().leak()));
    // In TLS 1.2 a scheme fixes only the hash. TLS 1.3 uses the first algorithm of a scheme.
    for (_, algorithms) in &mut mapping {
        let (id, key) = (algorithms[0].signature_alg_id(), algorithms[0].public_key_alg_id());
        let others = more.iter().filter(|other| other.signature_alg_id() == id && other.public_key_alg_id() != key);
        *algorithms = algorithms.iter().chain(others).copied().collect::<Vec<_>>().leak();
    }
    WebPkiSupportedAlgorithms { all: [ring.all, &more].concat().leak(), mapping: mapping.leak() }
});

#[derive(Debug)]
enum Curve {
    P256,
    P384,
    P521,
}

#[derive(Debug)]
struct Ecdsa {
    curve: Curve,
    id: AlgorithmIdentifier,
    hash: &'static digest::Algorithm,
}

impl SignatureVerificationAlgorithm for Ecdsa {
    fn verify_signature(&self, key: &[u8], message: &[u8], signature: &[u8]) -> Result<(), InvalidSignature> {
        let hash = digest::digest(self.hash, message);
        macro_rules! verify {
            ($curve:ident) => {
                $curve::ecdsa::VerifyingKey::from_sec1_bytes(key)
                    .and_then(|key| key.verify_prehash(hash.as_ref(), &$curve::ecdsa::Signature::from_der(signature)?))
            };
        }
        let verified = match self.curve {
            Curve::P256 => verify!(p256),
            Curve::P384 => verify!(p384),
            Curve::P521 => verify!(p521),
        };
        verified.map_err(|_| InvalidSignature)
    }

    fn public_key_alg_id(&self) -> AlgorithmIdentifier {
        match self.curve {
            Curve::P256 => alg_id::ECDSA_P256,
            Curve::P384 => alg_id::ECDSA_P384,
            Curve::P521 => alg_id::ECDSA_P521,
        }
    }

    fn signature_alg_id(&self) -> AlgorithmIdentifier {
        self.id
    }
}

/// Whether `key` has signed a certificate or a revocation list.
pub(super) fn is_signed_by(signed: &Signed<'_>, key: PublicKey<'_>) -> bool {
    if let Some(parameters) = pss::Parameters::parse(signed.algorithm) {
        return parameters.verify(key, signed.message, signed.signature);
    }
    let candidates = ALGORITHMS.all.iter().filter(|known| *known.signature_alg_id() == *signed.algorithm);
    verifies(candidates, key, signed.message, signed.signature)
}

fn verifies<'a>(
    mut candidates: impl Iterator<Item = &'a Algorithm>,
    key: PublicKey<'_>,
    message: &[u8],
    signature: &[u8],
) -> bool {
    let algorithm = candidates.find(|known| *known.public_key_alg_id() == *key.family());
    algorithm.is_some_and(|algorithm| algorithm.verify_signature(key.bytes, message, signature).is_ok())
}

/// The schemes with which a peer may sign the handshake, in the order of preference.
pub(super) fn schemes() -> Vec<SignatureScheme> {
    ALGORITHMS.supported_schemes().into_iter().chain(PSS_SCHEMES.iter().map(|(scheme, ..)| *scheme)).collect()
}

/// Verifies a peer's signature of a TLS 1.2 handshake.
pub(super) fn verify_tls12(
    message: &[u8],
    certificate: &[u8],
    signed: &DigitallySignedStruct,
) -> Result<HandshakeSignatureValid, Error> {
    let key = Certificate::parse(certificate).ok_or(CertificateError::BadEncoding)?.key;
    let scheme = match key.is_pss() {
        true => PSS_SCHEMES.iter().find(|(scheme, ..)| *scheme == signed.scheme).map(|(_, for_rsa, _)| *for_rsa),
        false => Some(signed.scheme),
    };
    let candidates = ALGORITHMS.mapping.iter().filter(|(known, _)| Some(*known) == scheme).flat_map(|(_, all)| *all);
    match verifies(candidates, key, message, signed.signature()) {
        true => Ok(HandshakeSignatureValid::assertion()),
        false => Err(CertificateError::BadSignature.into()),
    }
}

/// Verifies a peer's signature of a TLS 1.3 handshake.
pub(super) fn verify_tls13(
    message: &[u8],
    certificate: &[u8],
    signed: &DigitallySignedStruct,
) -> Result<HandshakeSignatureValid, Error> {
    let parsed = Certificate::parse(certificate).ok_or(CertificateError::BadEncoding)?;
    // Both versions allow the same schemes for these keys.
    if parsed.key.is_pss() {
        return verify_tls12(message, certificate, signed);
    }
    let key = parsed.key_info.to_der().map_err(|_| CertificateError::BadEncoding)?;
    verify_tls13_signature_with_raw_key(message, &key.into(), signed, &ALGORITHMS)
}

/// Why a well-formed key or signature is rejected.
#[derive(Clone, Debug, PartialEq, Eq, thiserror::Error)]
pub enum Unacceptable {
    /// It could be forged.
    #[error("{0} is too weak: issue a new certificate with an ECDSA key or RSA of at least 2048 bits, and SHA-256")]
    Weak(String),
    /// The algorithm is not implemented.
    #[error(
        "{0} is not supported: issue a new certificate with a key of RSA (2048, 3072 or 4096 bits), P-256, P-384, \
         P-521 or Ed25519, and SHA-256, SHA-384 or SHA-512"
    )]
    Unsupported(String),
}

impl From<Unacceptable> for Error {
    fn from(reason: Unacceptable) -> Error {
        CertificateError::Other(OtherError(Arc::new(reason))).into()
    }
}

/// Checks that signatures by this key can be verified, and are secure.
pub(super) fn check_key(key: PublicKey<'_>) -> Result<(), Unacceptable> {
    match key.rsa_bits() {
        // Ring rounds the size up to whole bytes.
        Some(bits @ ..=2040) => return Err(Unacceptable::Weak(format!("an RSA key of {bits} bits"))),
        Some(bits @ 8193..) => return Err(Unacceptable::Unsupported(format!("an RSA key of {bits} bits"))),
        _ if KEY_FAMILIES.iter().any(|family| **family == *key.family()) => return Ok(()),
        _ => {}
    }
    Err(Unacceptable::Unsupported(match oid(key.algorithm).as_str() {
        "1.2.840.10040.4.1" => "a DSA key".to_owned(),
        "1.2.840.10045.2.1" => "the elliptic curve of a key".to_owned(),
        "1.3.101.113" => "an Ed448 key".to_owned(),
        other => format!("the key algorithm {other}"),
    }))
}

/// Checks that this kind of signature can be verified, and is secure.
pub(super) fn check_algorithm(signed: &Signed<'_>) -> Result<(), Unacceptable> {
    let weak = |hash: &str| Err(Unacceptable::Weak(format!("a signature with {hash}")));
    if let Some(parameters) = pss::Parameters::parse(signed.algorithm) {
        return if parameters.is_weak() { weak("SHA-1") } else { Ok(()) };
    }
    if ALGORITHMS.all.iter().any(|known| *known.signature_alg_id() == *signed.algorithm) {
        return Ok(());
    }
    match oid(signed.algorithm).as_str() {
        "1.2.840.113549.1.1.2" => weak("MD2"),
        "1.2.840.113549.1.1.4" => weak("MD5"),
        // With RSA (two OIDs), ECDSA and DSA.
        "1.2.840.113549.1.1.5" | "1.3.14.3.2.29" | "1.2.840.10045.4.1" | "1.2.840.10040.4.3" => weak("SHA-1"),
        other => Err(Unacceptable::Unsupported(format!("the signature algorithm {other}"))),
    }
}

fn oid(algorithm: &[u8]) -> String {
    x509::algorithm(algorithm).map_or_else(|| "(malformed)".to_owned(), |(id, _)| id.to_string())
}

#[cfg(test)]
mod tests;

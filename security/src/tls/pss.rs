//! RSASSA-PSS signatures of certificates and revocation lists (RFC 8017, RFC 4055).
//!
//! Ring verifies only those whose salt is as long as the hash, but OpenSSL 3.0 uses the longest salt that fits. Verification
//! involves no secret, so it need not take constant time.

use num_bigint::BigUint;
use ring::digest::{self, Algorithm, SHA1_FOR_LEGACY_USE_ONLY, SHA256, SHA384, SHA512};
use x509_cert::der::asn1::{AnyRef, ObjectIdentifier};
use x509_cert::der::{Decode, Tagged};

use super::x509::{self, PublicKey, RSA_PSS};

const MGF1: ObjectIdentifier = ObjectIdentifier::new_unwrap("1.2.840.113549.1.1.8");
static HASHES: [(ObjectIdentifier, &Algorithm); 4] = [
    (ObjectIdentifier::new_unwrap("1.3.14.3.2.26"), &SHA1_FOR_LEGACY_USE_ONLY),
    (ObjectIdentifier::new_unwrap("2.16.840.1.101.3.4.2.1"), &SHA256),
    (ObjectIdentifier::new_unwrap("2.16.840.1.101.3.4.2.2"), &SHA384),
    (ObjectIdentifier::new_unwrap("2.16.840.1.101.3.4.2.3"), &SHA512),
];

/// `RSASSA-PSS-params`
pub(super) struct Parameters {
    pub(super) hash: &'static Algorithm,
    mask_hash: &'static Algorithm,
    salt_len: usize,
}

impl Parameters {
    /// Parses the content of an `AlgorithmIdentifier`; none for another algorithm, or for absent or unsupported parameters.
    pub(super) fn parse(algorithm: &[u8]) -> Option<Parameters> {
        let (_, fields) = x509::algorithm(algorithm).filter(|(id, _)| *id == RSA_PSS)?;
        let hash = |algorithm: AnyRef<'_>| {
            let (id, _) = x509::algorithm(algorithm.value())?;
            HASHES.iter().find(|(known, _)| *known == id).map(|(_, hash)| *hash)
        };
        let default = &SHA1_FOR_LEGACY_USE_ONLY;
        let mut parameters = Parameters { hash: default, mask_hash: default, salt_len: 20 };
        for field in x509::elements(fields?.value())? {
            let value = AnyRef::from_der(field.value()).ok()?;
            match (0..4).find(|number| field.tag() == x509::explicit(*number))? {
                0 => parameters.hash = hash(value)?,
                1 => parameters.mask_hash = hash(x509::algorithm(value.value()).filter(|(id, _)| *id == MGF1)?.1?)?,
                2 => parameters.salt_len = value.decode_as::<u16>().ok()?.into(),
                _ if value.value() == [1] => {}
                _ => return None,
            }
        }
        Some(parameters)
    }

    /// Whether the message is hashed with SHA-1.
    pub(super) fn is_weak(&self) -> bool {
        *self.hash == SHA1_FOR_LEGACY_USE_ONLY
    }

    /// RFC 8017, 8.1.2. The limits for the key are those of ring.
    pub(super) fn verify(&self, key: PublicKey<'_>, message: &[u8], signature: &[u8]) -> bool {
        let Some((modulus, exponent)) = key.rsa().filter(|(modulus, _)| modulus.len() == signature.len()) else {
            return false;
        };
        let [modulus, exponent, number] = [modulus, exponent, signature].map(BigUint::from_bytes_be);
        let is_usable = (256..=1024).contains(&signature.len()) && (2..=33).contains(&exponent.bits());
        if self.is_weak() || !is_usable || !modulus.bit(0) || !exponent.bit(0) || number >= modulus {
            return false;
        }
        let (encoded, bits) = (number.modpow(&exponent, &modulus), modulus.bits() - 1);
        encoded.bits() <= bits && self.is_encoding_of(message, &encoded.to_bytes_be(), bits as usize)
    }

    /// RFC 8017, 9.1.2. `number` has at most `bits` bits, and no leading zeros.
    fn is_encoding_of(&self, message: &[u8], number: &[u8], bits: usize) -> bool {
        let len = bits.div_ceil(8);
        let mut encoded = [&vec![0; len - number.len()], number].concat();
        let (block, rest) = encoded.split_at_mut(len - self.hash.output_len() - 1);
        let Some((0xbc, hash)) = rest.split_last() else { return false };
        for (counter, chunk) in (0u32..).zip(block.chunks_mut(self.mask_hash.output_len())) {
            let mask = digest::digest(self.mask_hash, &[hash, &counter.to_be_bytes()].concat());
            chunk.iter_mut().zip(mask.as_ref()).for_each(|(byte, mask)| *byte ^= mask);
        }
        block[0] &= 0xff >> (len * 8 - bits);
        let padding = block.iter().take_while(|byte| **byte == 0).count();
        let Some((1, salt)) = block[padding..].split_first() else { return false };
        let salted = [&[0; 8], digest::digest(self.hash, message).as_ref(), salt].concat();
        salt.len() == self.salt_len && digest::digest(self.hash, &salted).as_ref() == hash
    }
}

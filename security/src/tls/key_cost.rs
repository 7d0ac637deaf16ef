//! Bounds the key derivation of encrypted keys that arrive in a request, which state their own cost. The keys in an operator's
//! own files only need valid parameters.
//!
//! The parameters follow their OID at a depth that depends on the container, so the check searches for the OID. The MAC and the
//! older ciphers of PKCS12 are bounded by [`p12_keystore`], and JKS has no cost parameter.

use std::sync::{Mutex, MutexGuard, PoisonError};

use x509_cert::der::asn1::{AnyRef, ObjectIdentifier};
use x509_cert::der::{Decode, SliceReader};

use super::pem;
use super::store::StoreError;

const PBKDF2: ObjectIdentifier = ObjectIdentifier::new_unwrap("1.2.840.113549.1.5.12");
const SCRYPT: ObjectIdentifier = ObjectIdentifier::new_unwrap("1.3.6.1.4.1.11591.4.11");

const MAX_ITERATIONS: u64 = 2_000_000;
/// Over all of scrypt's lanes, which bounds its time too. OpenSSL's default is 16 MiB.
const MAX_SCRYPT_MIB: u64 = 64;

/// Held during a derivation with scrypt, so that concurrent requests do not multiply its memory.
static SCRYPT_TURN: Mutex<()> = Mutex::new(());

/// Checks the cost of each encrypted key in PEM. Malformed PEM passes, because none of it is decrypted.
///
/// # Errors
/// The cost and its limit.
pub fn check_pem(text: &[u8]) -> Result<(), StoreError> {
    for key in pem::encrypted_keys(text).unwrap_or_default() {
        if let Some([count]) = parameters(&key, PBKDF2).find(|[count]| *count > MAX_ITERATIONS) {
            return Err(too_costly(&format!("{count} iterations, and the limit is {MAX_ITERATIONS}")));
        }
        for factors in parameters::<3>(&key, SCRYPT) {
            let mib = factors.into_iter().fold(128, u64::saturating_mul).div_ceil(1 << 20);
            if mib > MAX_SCRYPT_MIB {
                return Err(too_costly(&format!("{mib} MiB for scrypt, and the limit is {MAX_SCRYPT_MIB} MiB")));
            }
        }
    }
    Ok(())
}

/// Rejects invalid scrypt parameters in this DER, on which [`pkcs8`] can panic. The caller holds the result while it decrypts.
pub(super) fn admit(encoded: &[u8]) -> Result<Option<MutexGuard<'static, ()>>, StoreError> {
    let mut has_scrypt = false;
    for [cost, block_size, lanes] in parameters(encoded, SCRYPT) {
        if cost < 2 || !cost.is_power_of_two() || block_size == 0 || lanes == 0 {
            let reason = format!("its scrypt parameters N={cost}, r={block_size}, p={lanes} are invalid");
            return Err(StoreError::Damaged(reason));
        }
        has_scrypt = true;
    }
    Ok(has_scrypt.then(|| SCRYPT_TURN.lock().unwrap_or_else(PoisonError::into_inner)))
}

/// The error for a derivation that [`p12_keystore`] has rejected.
pub(super) fn above_pkcs12_limit() -> StoreError {
    too_costly("more than 1000000 iterations or 1 GiB, or has invalid parameters")
}

fn too_costly(need: &str) -> StoreError {
    StoreError::Unreadable(format!("its key derivation needs {need}: encrypt it again with the defaults of openssl"))
}

/// For each use of a derivation function, the first `N` integers after the salt.
fn parameters<const N: usize>(encoded: &[u8], function: ObjectIdentifier) -> impl Iterator<Item = [u64; N]> {
    (0..encoded.len()).filter_map(move |at| {
        let rest = encoded[at..].strip_prefix(function.as_bytes())?;
        let sequence = AnyRef::decode(&mut SliceReader::new(rest).ok()?).ok()?;
        let mut fields = SliceReader::new(sequence.value()).ok()?;
        let _salt = AnyRef::decode(&mut fields).ok()?;
        let mut numbers = [0; N];
        for number in &mut numbers {
            *number = u64::decode(&mut fields).ok()?;
        }
        Some(numbers)
    })
}

#[cfg(test)]
mod tests;
